"""A program that knows nothing about Manes. It asks a model with the standard library."""

import asyncio
import hashlib
import json
import os
from dataclasses import dataclass
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

PROMPT = Path("prompt.txt").read_text().strip()


@dataclass
class Guest:
    name: str


def post(question, **settings):
    body = {"model": "gpt-5", "messages": [{"role": "user", "content": question}], **settings}
    headers = {"authorization": f"Bearer {os.environ['OPENAI_API_KEY']}", "content-type": "application/json"}
    return urlopen(Request("https://models.invalid/v1/chat/completions", json.dumps(body).encode(), headers))


async def answer(guest: Guest):
    result = {"hash": hashlib.sha256(guest.name.encode()).hexdigest()[:8]}
    with await asyncio.to_thread(post, PROMPT.format(name=guest.name)) as response:
        result["model"] = json.load(response)["choices"][0]["message"]["content"]
    with post("Count to three.", stream=True) as response:
        chunks = [json.loads(line.removeprefix(b"data: ")) for line in response if line.startswith(b"data: {")]
    result["stream"] = "".join(choice["delta"].get("content") or "" for chunk in chunks for choice in chunk["choices"])
    try:
        post("Name a city.", web_search_options={})
    except HTTPError as error:
        result["search"] = error.code
    result["timer"] = await asyncio.sleep(0.001, "awake")
    return result
