"""A program on pydantic-ai."""

import asyncio
import random
from typing import Any

from pydantic import BaseModel
from pydantic_ai import Agent, ModelHTTPError, ToolCallPart, UserPromptPart

MODEL = "openai:gpt-4o-mini"
QUESTION = "What is the weather in Oslo?"
DICE = random.Random()
agent = Agent(MODEL, instructions="Answer briefly.")


class Weather(BaseModel):
    city: str
    degrees: int


@agent.tool_plain
def weather(city: str) -> str:
    """Returns the weather in a city."""
    return f"sunny in {city}"


async def answer(data: dict[str, Any]) -> Any:
    match data["case"]:
        case "tools":
            return (await agent.run(QUESTION)).output
        case "stream":
            async with agent.run_stream(QUESTION) as result:
                pieces = [piece async for piece in result.stream_text(delta=True, debounce_by=None) if piece]
            return {"text": "".join(pieces), "pieces": len(pieces)}
        case "structured":
            return (await Agent(MODEL, output_type=Weather).run(QUESTION)).output
        case "concurrent":
            runs = [Agent(MODEL).run(f"Say {number}") for number in range(data["count"])]
            return [run.output for run in await asyncio.gather(*runs)]
        case "fresh":
            call, prompt = ToolCallPart("weather"), UserPromptPart(QUESTION)
            return {"call": call.tool_call_id, "time": prompt.timestamp, "random": DICE.random()}
        case "refused":
            try:
                return (await agent.run(QUESTION)).output
            except ModelHTTPError as error:
                return {"status": error.status_code, "message": error.message}
