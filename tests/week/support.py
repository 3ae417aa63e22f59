"""The agent of `--native`. Each deployment changes the edition in this file, so the judge sees which code has run."""

import json
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

from manes import Denied, Failed, tools
from openai import OpenAI

PROMPT = "Refund orders by edition 1 of the handbook."


def refund(arguments: str) -> str:
    try:
        return tools.call("shop/refund", json.loads(arguments)).text
    except (Denied, Failed) as error:
        return str(error)


def answer(messages: list[Any]) -> Iterator[str]:
    [tool] = tools.available()
    offer = {"type": "function", "function": {"name": "refund", "parameters": tool.parameters}}
    client = OpenAI()
    while True:
        # A process that catches up has to find the same time and the same id.
        system = {"role": "system", "content": f"{PROMPT} It is {datetime.now(UTC)}, and this is step {uuid.uuid4()}."}
        pieces = []
        stream = client.chat.completions.create(model="mock", messages=[system, *messages], tools=[offer], stream=True)
        for delta in (choice.delta for chunk in stream for choice in chunk.choices):
            pieces += delta.tool_calls or []
            if delta.content:
                yield delta.content
        if not pieces:
            return
        arguments = "".join(piece.function.arguments or "" for piece in pieces)
        call = {"id": pieces[0].id, "type": "function", "function": {"name": "refund", "arguments": arguments}}
        result = {"role": "tool", "tool_call_id": call["id"], "content": refund(arguments)}
        messages = [*messages, {"role": "assistant", "tool_calls": [call]}, result]
