"""A program on OpenAI's SDK, with Chat Completions and Responses."""

import asyncio
import json
import random
import time
import uuid
from typing import Any

import openai
from dotenv import load_dotenv
from pydantic import BaseModel

load_dotenv()
client = openai.OpenAI()
MODEL = "gpt-4o-mini"
QUESTION = "What is the weather in Oslo?"
STARTED = time.time()


class Place(BaseModel):
    city: str


class Weather(Place):
    degrees: int


TOOLS = [openai.pydantic_function_tool(Place, name="weather", description="Returns the weather in a city.")]


def weather(city: str) -> str:
    return f"sunny in {city}"


def converse(is_streamed: bool) -> dict[str, Any]:
    messages, pieces = [{"role": "user", "content": QUESTION}], 0
    while True:
        if is_streamed:
            with client.chat.completions.stream(model=MODEL, messages=messages, tools=TOOLS) as stream:
                pieces += sum(1 for event in stream if event.type == "content.delta" and event.delta)
                message = stream.get_final_completion().choices[0].message
        else:
            message = client.chat.completions.create(model=MODEL, messages=messages, tools=TOOLS).choices[0].message
        if not message.tool_calls:
            return {"text": message.content, "pieces": pieces}
        messages.append(message)
        for call in message.tool_calls:
            result = weather(**json.loads(call.function.arguments))
            messages.append({"role": "tool", "tool_call_id": call.id, "content": result})


async def ask_all(count: int) -> list[str]:
    async with openai.AsyncOpenAI() as other:
        requests = [other.responses.create(model=MODEL, input=f"Say {number}") for number in range(count)]
        return [response.output_text for response in await asyncio.gather(*requests)]


def answer(data: dict[str, Any]) -> Any:
    match data["case"]:
        case "tools":
            return converse(is_streamed=False)["text"]
        case "stream":
            return converse(is_streamed=True)
        case "structured":
            return client.responses.parse(model=MODEL, input=QUESTION, text_format=Weather).output_parsed
        case "concurrent":
            return asyncio.run(ask_all(data["count"]))
        case "fresh":
            return {"key": client._idempotency_key(), "id": uuid.uuid4(), "random": random.random(), "time": STARTED}
        case "refused":
            try:
                return converse(is_streamed=False)
            except openai.APIStatusError as error:
                return {"status": error.status_code, "message": error.message}
