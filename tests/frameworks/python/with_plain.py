"""A program on pydantic and the usual HTTP clients, without a model."""

import asyncio
import random
import secrets
import time
import urllib.request
import uuid
from datetime import datetime
from importlib import metadata
from typing import Any

import aiohttp
import httpx
import requests
import urllib3
from pydantic import BaseModel, Field

DICE = random.Random()
STARTED = time.time()


class Weather(BaseModel):
    city: str
    degrees: int


class Stamp(BaseModel):
    id: uuid.UUID = Field(default_factory=uuid.uuid4)
    now: datetime = Field(default_factory=datetime.now)
    token: str = Field(default_factory=secrets.token_hex)
    number: float = Field(default_factory=random.random)
    roll: float = Field(default_factory=DICE.random)
    started: float = STARTED


async def echo(url: str, weather: Weather) -> Weather:
    async with aiohttp.ClientSession() as session, session.post(url, json=weather.model_dump()) as response:
        weather = Weather(**await response.json())
    async with httpx.AsyncClient() as client:
        return Weather(**(await client.post(url, json=weather.model_dump())).raise_for_status().json())


def answer(data: dict[str, Any]) -> Any:
    assert metadata.version("httpx") == httpx.__version__
    match data["case"]:
        case "fresh":
            return Stamp()
        case "http":
            url = data["url"]
            weather = Weather.model_validate_json(httpx.get(url).text)
            with urllib.request.urlopen(url) as response:
                assert Weather.model_validate_json(response.read()) == weather
            weather = Weather(**requests.post(url, json=weather.model_dump(), timeout=30).json())
            weather = Weather(**urllib3.request("POST", url, json=weather.model_dump()).json())
            return asyncio.run(echo(url, weather))
