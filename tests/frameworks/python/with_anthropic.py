"""A program on Anthropic's SDK."""

import asyncio
import random
import time
import uuid
from typing import Any

import anthropic
from pydantic import BaseModel

client = anthropic.Anthropic()
SETTINGS = {"model": "claude-sonnet-5-5", "max_tokens": 8000}
QUESTION = {"role": "user", "content": "What is the weather in Oslo?"}
SCHEMA = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
TOOLS = [{"name": "weather", "description": "Returns the weather in a city.", "input_schema": SCHEMA}]
STARTED = time.time()


class Weather(BaseModel):
    city: str
    degrees: int


def weather(city: str) -> str:
    return f"sunny in {city}"


def converse(is_streamed: bool) -> dict[str, Any]:
    messages, pieces = [QUESTION], 0
    while True:
        if is_streamed:
            with client.messages.stream(**SETTINGS, messages=messages, tools=TOOLS) as stream:
                pieces += sum(1 for text in stream.text_stream if text)
                message = stream.get_final_message()
        else:
            message = client.messages.create(**SETTINGS, messages=messages, tools=TOOLS)
        if message.stop_reason != "tool_use":
            return {"text": message.content[0].text, "pieces": pieces}
        results = [
            {"type": "tool_result", "tool_use_id": block.id, "content": weather(**block.input)}
            for block in message.content
            if block.type == "tool_use"
        ]
        messages += [{"role": "assistant", "content": message.content}, {"role": "user", "content": results}]


async def ask_all(count: int) -> list[str]:
    async with anthropic.AsyncAnthropic() as other:
        questions = [{"role": "user", "content": f"Say {number}"} for number in range(count)]
        requests = [other.messages.create(**SETTINGS, messages=[question]) for question in questions]
        return [message.content[0].text for message in await asyncio.gather(*requests)]


def answer(data: dict[str, Any]) -> Any:
    match data["case"]:
        case "tools":
            return converse(is_streamed=False)["text"]
        case "stream":
            return converse(is_streamed=True)
        case "structured":
            return client.messages.parse(**SETTINGS, messages=[QUESTION], output_format=Weather).parsed_output
        case "concurrent":
            return asyncio.run(ask_all(data["count"]))
        case "fresh":
            return {"id": uuid.uuid4(), "random": random.random(), "time": STARTED}
        case "refused":
            try:
                return converse(is_streamed=False)
            except anthropic.APIStatusError as error:
                return {"status": error.status_code, "message": error.message}
