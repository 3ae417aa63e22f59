"""A program on the OpenAI Agents SDK."""

import asyncio
import random
from typing import Any

import openai
from agents import Agent, Runner, function_tool, gen_span_id, gen_trace_id
from agents.tracing.util import time_iso
from pydantic import BaseModel

QUESTION = "What is the weather in Oslo?"
DICE = random.Random()


class Weather(BaseModel):
    city: str
    degrees: int


@function_tool
def weather(city: str) -> str:
    """Returns the weather in a city."""
    return f"sunny in {city}"


plain = Agent(name="Assistant", instructions="Answer briefly.", model="gpt-4o-mini")
agent = plain.clone(tools=[weather])


async def answer(data: dict[str, Any]) -> Any:
    match data["case"]:
        case "tools":
            return (await Runner.run(agent, QUESTION)).final_output
        case "stream":
            run, pieces = Runner.run_streamed(agent, QUESTION), 0
            async for event in run.stream_events():
                if event.type == "raw_response_event" and event.data.type == "response.output_text.delta":
                    pieces += bool(event.data.delta)
            return {"text": run.final_output, "pieces": pieces}
        case "structured":
            return (await Runner.run(plain.clone(output_type=Weather), QUESTION)).final_output
        case "concurrent":
            runs = [Runner.run(plain, f"Say {number}") for number in range(data["count"])]
            return [run.final_output for run in await asyncio.gather(*runs)]
        case "fresh":
            return {"trace": gen_trace_id(), "span": gen_span_id(), "time": time_iso(), "random": DICE.random()}
        case "refused":
            try:
                return (await Runner.run(agent, QUESTION)).final_output
            except openai.APIStatusError as error:
                return {"status": error.status_code, "message": error.message}
