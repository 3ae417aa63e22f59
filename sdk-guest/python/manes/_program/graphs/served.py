"""A turn of a graph for a chat client, which gets an answer and can ask for the state."""

import asyncio
import dataclasses
import json
from collections.abc import Awaitable, Callable
from typing import Any

from langchain_core.messages import convert_to_messages  # type: ignore[import-not-found]
from langgraph.channels import LastValue  # type: ignore[import-not-found]

from manes._event import Draft, Event
from manes._failure import Reject
from manes._program import activation, turn, values
from manes._program.graphs import interrupts, request
from manes.frameworks._releases import Command, id_of, unfinished

_MAX_STATE_BYTES = 512 * 1024
_STEPS = ("updates", "custom")


async def serve(
    graph: Any, run: Callable[..., Awaitable[Any]], given: Any, config: Any, event: Event
) -> Draft:
    """Runs or continues a graph, and returns the event for its result."""
    asked = request.options()
    before = await _snapshot(graph, config)
    continues = "resume" in asked or asked.get("proceed")
    given = _continuation(asked, before) if continues else request.with_input(given)
    modes = [mode for mode in _STEPS if mode in (asked.get("modes") or ())]
    stream_mode = sorted({"values", "updates", *modes})
    chunks = await run(given, stream_mode=stream_mode)
    while await interrupts.may_continue(graph, config):
        chunks += await run(None, stream_mode=stream_mode)
    state, questions = _outcome(chunks)
    after = await _snapshot(graph, config)
    waiting = [task.name for task in unfinished(after)] if after else []

    is_replaced = not continues and isinstance(graph.channels.get("messages"), LastValue)
    known = _messages(before.values) if before and not is_replaced else []
    added = _added(known, _messages(state), None if continues else turn.text(event))
    fields = dict(state) if isinstance(state, dict) else {}
    is_chat = "messages" in fields or questions or waiting
    if is_chat and (continues or isinstance(values.data(event), str)):
        state = _answer(added, questions, bool(waiting))
    else:
        state = request.shown({**fields, "__interrupt__": questions} if questions else state)
    draft = values.draft(f"{event.topic}.done", state)
    if not asked.get("state"):
        return draft
    fields.pop("messages", None)
    steps = [chunk for chunk in chunks if chunk[0] in modes]
    report = _report(fields, messages=added, interrupts=questions, next=waiting, steps=steps)
    return dataclasses.replace(draft, extensions={"manesstate": report})


async def _snapshot(graph: Any, config: Any) -> Any:
    if not graph.checkpointer:
        return None
    if type(graph.checkpointer).__name__ == "SqliteSaver":
        return await asyncio.to_thread(graph.get_state, config)
    return await graph.aget_state(config)


def _continuation(asked: dict[str, Any], before: Any) -> Any:
    if interrupts.has_people():
        raise Reject("this graph asks its own people, and a client cannot answer for them")
    if not before or not before.tasks:
        raise Reject("the graph does not wait in this thread; send a message instead")
    if "resume" not in asked:
        return None
    if not Command:
        raise Reject("this version of LangGraph takes no answer to an interrupt; upgrade it")
    answer = asked["resume"]
    ids = [id_of(each) for task in unfinished(before) for each in task.interrupts]
    if isinstance(answer, dict) and answer.keys() & ids:
        return Command(resume=answer)
    if len(ids) > 1:
        raise Reject("several interrupts wait; send an object with an answer for each id")
    # Without the id, LangGraph would take None and {} for no answer.
    return Command(resume={ids[0]: answer} if any(ids) else answer)


def _outcome(chunks: list[Any]) -> tuple[Any, list[dict[str, Any]]]:
    """Returns the last state and the open interrupts."""
    state = None
    questions: dict[Any, Any] = {}
    for mode, chunk in chunks:
        if mode != "custom" and isinstance(chunk, dict) and "__interrupt__" in chunk:
            questions |= {id_of(each): each.value for each in chunk["__interrupt__"]}
        elif mode == "values":
            state = chunk
    return state, [{"id": key, "value": value} for key, value in questions.items()]


def _messages(state: Any) -> list[Any]:
    said = (state.get("messages") if isinstance(state, dict) else None) or []
    try:
        return list(convert_to_messages(said if isinstance(said, list) else [said]))
    except (NotImplementedError, TypeError, ValueError):
        activation.warn_once("the graph's `messages` have a form that LangChain does not know")
        return []


def _added(known: list[Any], now: list[Any], text: str | None) -> list[Any]:
    """Returns the messages after the known ones, and after the user's if the turn has a text."""
    ids = {each.id for each in known if each.id}
    old = [at for at, each in enumerate(now) if each.id in ids or known[at : at + 1] == [each]]
    new = now[max(old, default=-1) + 1 :]
    human = [at for at, each in enumerate(new) if each.type == "human" and text is not None]
    own = [at for at in human if values.text_of(new[at]) == text]
    return new[max(own or human, default=-1) + 1 :]


def _answer(added: list[Any], questions: list[dict[str, Any]], waits: bool) -> str:
    if questions:
        asked = (each["value"] for each in questions)
        return "\n\n".join(
            each if isinstance(each, str) else _json(each) or str(each) for each in asked
        )
    texts = (values.text_of(each) for each in added[::-1] if each.type in ("ai", "AIMessageChunk"))
    answer = next(filter(None, texts), "")
    if not answer and not waits:
        activation.warn_once(
            "the graph has added no AI message with a text, so the answer is empty"
        )
    return answer


def _json(value: object) -> str | None:
    try:
        return values.write(value)
    except (TypeError, ValueError, RecursionError):
        return None


def _report(fields: dict[str, Any], **lists: list[Any]) -> str:
    """Returns the state as JSON, with as many of its parts as fit."""
    report: dict[str, Any] = {"values": {}, **{name: [] for name in lists}}
    parts = [(name, report, _json({name: value})) for name, value in lists.items()]
    parts += [(f"values.{key}", report["values"], _json({key: fields[key]})) for key in fields]
    room = _MAX_STATE_BYTES
    # Steps that only a joining client might want must not displace the state.
    streamed = request.options().get("stream")
    last = "steps" if isinstance(streamed, list) and not any(m in streamed for m in _STEPS) else ""
    for name, owner, text in sorted(parts, key=lambda part: (part[0] == last, len(part[2] or ""))):
        if text and (size := len(text.encode())) <= room:
            room -= size
            owner.update(json.loads(text))
        else:
            report.setdefault("left_out", []).append(name)
            reason = "the state is larger than 512 KiB" if text else "it has no JSON form"
            activation.warn_once(f"the client does not get `{name}`, because {reason}")
    return values.write(report)
