"""Talks to a host with the official clients of OpenAI and MCP. `front_door::clients` starts the host."""

import asyncio
import os

import httpx2
import openai
from mcp import Client
from mcp.client.streamable_http import streamable_http_client

BASE, TOKEN = os.environ["BASE"], os.environ["TOKEN"]
ANSWER = "It is on its way. 📦"
client = openai.OpenAI(base_url=BASE, api_key=TOKEN)


def ask(text, client=client, **more):
    messages = [{"role": "user", "content": text}]
    return client.chat.completions.create(model="clerk", user="ada", messages=messages, **more)


def refusal(kind, work):
    try:
        work()
    except kind as error:
        return error.body["message"]
    raise AssertionError(f"no {kind}")


assert [model.id for model in client.models.list()] == ["clerk"]
whole = ask("Where is my order?", temperature=0.2)
assert (whole.choices[0].message.content, whole.usage.total_tokens) == (ANSWER, 30), whole
*chunks, last = ask("Where is my order?", stream=True, stream_options={"include_usage": True})
assert "".join(chunk.choices[0].delta.content or "" for chunk in chunks) == f"Let me look.\n\n{ANSWER}"
assert (chunks[-1].choices[0].finish_reason, last.usage.prompt_tokens) == ("stop", 20)
with client.chat.completions.stream(model="clerk", messages=[{"role": "user", "content": "flaky 1"}]) as stream:
    assert stream.get_final_completion().choices[0].message.content.endswith(f"\n\n{ANSWER}")
assert len({ask("once", extra_headers={"Idempotency-Key": "k"}).id for _ in range(2)}) == 1
assert "too long" in refusal(openai.UnprocessableEntityError, lambda: ask("fail"))
assert "too long" in refusal(openai.APIError, lambda: list(ask("fail", stream=True)))
assert "unknown" in refusal(openai.AuthenticationError, lambda: ask("hi", client.with_options(api_key="x")))


async def call_tools():
    http = httpx2.AsyncClient(headers={"Authorization": f"Bearer {TOKEN}", "Manes-User": "ada"}, timeout=600)
    async with http, Client(streamable_http_client(f"{BASE}/mcp", http_client=http)) as mcp:
        assert [tool.name for tool in (await mcp.list_tools()).tools] == ["clerk"]
        assert (await mcp.call_tool("clerk", {"text": "Where is my order?"})).content[0].text == ANSWER
        assert (await mcp.call_tool("clerk", {"text": "fail"})).is_error


asyncio.run(call_tools())
