"""Calls every module of the SDK for Python."""

import json
from dataclasses import dataclass
from typing import Any

from manes import (
    Agent,
    Draft,
    Event,
    Reject,
    Retry,
    attempt,
    config,
    emit,
    http,
    log,
    memory,
    models,
    schedules,
    tasks,
    tools,
)

agent = Agent("python", "Calls every module", version="0.2.0", publishes=["python.done", "judge", "auditor", "tick"])

SCHEMA = {"type": "object", "required": ["city"], "properties": {"city": {"type": "string"}}}


@dataclass
class Ask:
    name: str
    url: str | None = None


@dataclass
class Verdict:
    ok: bool
    why: str


def fetch(url: str) -> Draft:
    response = http.get(url, headers={"accept": "application/json"})
    if response.status != 200:
        raise Retry(response.text(), delay_ms=1000)
    http.post(url, response.json(), headers={"accept": "text/plain"})
    response = http.send(http.Request("PUT", url, headers={"accept": "text/plain"}, body=response.body))
    return Draft("python.done", response.body, content_type=response.headers["content-type"])


@agent.on("python")
def handle(ask: Ask, event: Event) -> Draft:
    if not ask.name:
        raise Reject("the name is empty")
    if ask.url:
        return fetch(ask.url)
    log.info("started", topic=event.topic, source=event.source, attempt=attempt())
    result: dict[str, Any] = {"greeting": f"{config('greeting', 'Ahoy')}, {ask.name}"}

    result["model"] = models.ask("default", f"Greet {ask.name}.")
    chat = models.Conversation("You add numbers.", model="default", tools=tools.available())
    result["chat"] = chat.answer("What is 1 plus 2?")
    request = models.Conversation(messages=[models.User("Name a city.")], schema=SCHEMA, max_tokens=100, temperature=0)
    result["city"] = json.loads(models.complete(request).turn.text)["city"]

    result["tools"] = [tool.name for tool in tools.available()]
    result["tool"] = tools.call("toolbox/add", {"a": 1, "b": 2}).data

    result["task"] = tasks.ask("judge", ask.name, Verdict).why
    result["tasks"] = [verdict.ok for verdict in tasks.ask_all("judge", [ask.name, "Bob"], Verdict)]
    result["passed"] = tasks.votes(["judge", "auditor"], ask.name, 2, lambda verdict: verdict.ok, Verdict).passed
    ids = tasks.start([emit("judge", "Bob", delay_ms=1)])
    result["waited"] = tasks.wait(ids, 1, within_ms=600_000)[0].answer(Verdict).why
    tasks.cancel(ids)

    memory.put("agent/name", ask.name, expected=0)
    entry = memory.get("agent/name")
    if entry is None:
        raise Reject("the entry is missing")
    result["memory"] = entry.value
    key = memory.append("agent/notes/", "green tea")
    result["notes"] = [note.value for note in memory.scan("agent/notes/")]
    result["hits"] = len(memory.search("agent/notes/", "coffee", limit=5))
    memory.remove("agent/name", expected=entry.version)
    memory.remove(key)

    schedules.set("tick", "30 8 * * 1-5", "tick", {"city": "Oslo"}, zone="Europe/Oslo")
    result["schedules"] = [schedule.name for schedule in schedules.all()]
    schedules.remove("tick")
    result["left"] = len(schedules.all()) + len(list(memory.scan("agent/")))
    return emit("python.done", result, extensions={"priority": "low"})
