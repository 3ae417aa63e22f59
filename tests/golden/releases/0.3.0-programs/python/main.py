"""Calls what version 0.3.0 added to the SDK for Python."""

import asyncio
from dataclasses import dataclass
from typing import Any

from manes import Agent, Denied, Draft, Event, emit, http, memory, models, relay, tools

agent = Agent("python", "Calls the additions", version="0.3.0", publishes=["python.done"])


@dataclass
class Ask:
    name: str


def body(question: str) -> dict[str, Any]:
    return {"messages": [{"role": "user", "content": question}], "max_tokens": 100}


def delta(chunk: Any) -> str:
    return "".join(choice["delta"].get("content") or "" for choice in chunk["choices"])


@agent.on("python")
async def handle(ask: Ask, event: Event) -> Draft:
    result: dict[str, Any] = {"user": event.user, "thread": event.thread}

    adder = models.Conversation("You add numbers.", tools=tools.available())
    async with asyncio.timeout(600):
        result["model"], output, reply, result["conversation"] = await asyncio.gather(
            models.ask_async("default", f"Greet {ask.name}."),
            tools.call_async("toolbox/add", {"a": 1, "b": 2}),
            models.complete_async(models.Conversation(messages=[models.User("Name a city.")])),
            adder.answer_async("What is 1 plus 2?"),
        )
    result["tool"], result["complete"] = output.data, reply.turn.text

    spare = asyncio.create_task(models.ask_async("default", "Name a city."))
    await asyncio.sleep(0)
    spare.cancel()
    await asyncio.wait([spare])
    result["cancelled"] = spare.cancelled()

    errors = await asyncio.gather(
        http.get_async("no address", headers={"accept": "text/plain"}),
        http.post_async("no address", {"drink": "tea"}, headers={"accept": "text/plain"}),
        http.send_async(http.Request("PUT", "no address", body=b"tea")),
        return_exceptions=True,
    )
    result["http"] = ["denied" if isinstance(error, Denied) else repr(error) for error in errors]

    result["chat"] = relay.send("chat", body("Name a city."))["choices"][0]["message"]["content"]
    river = await relay.send_async("responses", {"input": "Name a river."})
    result["responses"] = river["output"][0]["content"][0]["text"]
    lake = relay.send("messages", body("Name a lake."), model="default", betas="lakes")
    result["messages"] = lake["content"][0]["text"]
    count = body("Count to three.")
    result["stream"] = "".join(map(delta, relay.stream("chat", count)))
    result["stream_async"] = "".join([delta(chunk) async for chunk in relay.stream_async("chat", count)])

    memory.add("user/python/count")
    memory.add("user/python/count", amount=-3)
    entry = memory.get("user/python/count")
    result["counter"] = entry and entry.value
    for drink in ("tea", "coffee", "milk", "tea"):
        memory.add_member("thread/python/", drink)
    memory.remove_member("thread/python/", "coffee")
    result["members"] = memory.members("thread/python/")
    return emit("python.done", result)
