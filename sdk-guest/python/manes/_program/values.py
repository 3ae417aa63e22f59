"""The argument of a program's function, and the event for its result."""

import dataclasses
import datetime
import decimal
import enum
import inspect
import json
import pathlib
import uuid
from collections import deque
from collections.abc import Callable, Mapping, Set
from typing import Any

from manes._agent import decode
from manes._event import Draft, Event
from manes._failure import Reject
from manes._program import activation, settings, unfinished


def data(event: Event) -> Any:
    """Returns the data of an event: a JSON value, a text or bytes."""
    if not event.content_type.partition(";")[0].strip().endswith("json"):
        return event.data
    try:
        return event.json() if event.data else None
    except ValueError:
        # `manes run` sends a plain text with this content type, too.
        return event.data


def history_of(event: Event) -> list[Any]:
    """Returns the earlier messages that a chat client has sent."""
    try:
        history = json.loads(event.extensions.get("maneshistory", "[]"))
    except ValueError:
        history = None
    if not isinstance(history, list):
        raise Reject("the attribute maneshistory must be a JSON list of messages")
    return history


def conversation(history: list[Any], text: str) -> list[Any]:
    """Returns a client's history, the unfinished turns and the new message."""
    return [*unfinished.after(history), {"role": "user", "content": text}]


def arguments(
    function: Callable[..., Any], event: Event, value: Any
) -> tuple[list[Any], dict[str, Any]]:
    """Returns the data as the first parameter wants it, or by name if one argument is too few."""
    try:
        signature = inspect.signature(function, eval_str=True)
    except NameError:
        # An annotation has a name that is imported only for type checkers.
        code = inspect.unwrap(function).__code__
        names = code.co_varnames[inspect.ismethod(function) : code.co_argcount]
        signature = inspect.Signature(
            [
                inspect.Parameter(name, inspect.Parameter.POSITIONAL_ONLY, default=None)
                for name in names
            ]
        )
    parameters = list(signature.parameters.values())
    needed = [
        each.name
        for each in parameters
        if each.default is each.empty and each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)
    ]
    first = next((each for each in parameters[:1] if each.kind < each.KEYWORD_ONLY), None)
    is_input = settings.get("input") is not None and isinstance(value, dict)
    # A decorator may supply the other arguments.
    is_short = needed[bool(first) :] and not hasattr(function, "__wrapped__")
    if is_short or (is_input and value.keys() <= signature.parameters.keys()):
        if not isinstance(value, dict):
            template = ", ".join(f'{name} = "{{text}}"' for name in needed)
            raise Reject(
                f"the function needs the arguments {', '.join(needed)}; send a JSON object with "
                f"them, or write them in the manifest, as in `input = {{ {template} }}`"
            )
        return [], value
    if first is None:
        return [], {}
    kind = first.annotation
    if first.name == "messages" and isinstance(value, str) and kind is not str:
        value = conversation(history := history_of(event), value)
        activation.has_history = bool(history)
        if event.thread:
            activation.at_end.insert(0, _warn_if_forgetful)
    if hasattr(kind, "model_validate"):
        return [kind.model_validate(value)], {}
    if dataclasses.is_dataclass(kind):
        return [
            decode(dataclasses.replace(event, data=write(value)) if is_input else event, kind)
        ], {}
    return [event.data if kind is str and not isinstance(value, str) else value], {}


def _warn_if_forgetful() -> None:
    if not activation.has_kept:
        activation.warn_once(
            "in a thread, the parameter `messages` lacks the earlier turns; unless the program stores them itself, "
            'set `input = { messages = "{messages}" }` and `memory = ["thread/*"]`'
        )


def text_of(message: Any) -> str:
    """Returns the text in a message of LangChain, whose `text` differs between versions."""
    parts = [message.content] if isinstance(message.content, str) else message.content
    texts = (each for each in parts if isinstance(each, str) or each.get("type") == "text")
    return "".join(each if isinstance(each, str) else each.get("text") or "" for each in texts)


def draft(topic: str, result: object) -> Draft:
    """Returns the event for a result."""
    if isinstance(result, str):
        # Half of a surrogate pair is not text for the host.
        return Draft(topic, result.encode(errors="replace").decode(), "text/plain")
    if isinstance(result, bytes):
        return Draft(topic, result, "application/octet-stream")
    return Draft(topic, write(result))


def write(value: object) -> str:
    """Returns a value as JSON."""
    text = json.dumps(
        value, default=_plain, ensure_ascii=False, allow_nan=False, separators=(",", ":")
    )
    return text.encode(errors="replace").decode()


def _plain(value: Any) -> Any:
    if hasattr(type(value), "model_dump"):
        return value.model_dump(mode="json")
    if hasattr(type(value), "__fields__") and hasattr(value, "dict"):
        # pydantic 1, on which LangChain was built before 0.3.
        return value.dict()
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        names = [field.name for field in dataclasses.fields(value)]
        return {name: getattr(value, name) for name in names if not name.startswith("_")}
    match value:
        case enum.Enum():
            return value.value
        case datetime.date() | datetime.time():
            return value.isoformat()
        case uuid.UUID() | decimal.Decimal() | pathlib.PurePath():
            return str(value)
        case Mapping():
            return dict(value)
        case Set() | deque():
            return list(value)
    raise TypeError(
        f"a value of the type {type(value).__name__} has no JSON form; "
        "return a text, JSON data, a dataclass or a pydantic model"
    )
