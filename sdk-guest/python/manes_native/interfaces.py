"""The modules that componentize-py would generate from ``wit``. Their values have the form that serde gives them."""

import base64
import functools
import sys
from collections.abc import Callable
from types import ModuleType, SimpleNamespace
from typing import Any

from manes_native import channel

#: The calls between ``start`` and ``finish``.
started: dict[int, channel.Request] = {}


class Err(Exception):
    """The error of a result."""

    def __init__(self, value: object) -> None:
        self.value = value


class _Case:
    """A case of a variant that the host has sent."""

    __match_args__ = ("value",)

    def __init__(self, value: object) -> None:
        self.value = value


@functools.cache
def _case(name: str) -> type[_Case]:
    return type(name, (_Case,), {})


def read(value: Any, variant: str = "Outcome") -> Any:
    """Converts a value of the host. ``variant`` is the type of a case at this place."""
    match value:
        case list():
            return [read(each) for each in value]
        case {"Ok": result}:
            return read(result)
        case {"Err": error}:
            raise Err(read(error, "Error"))
        case {"Text": text}:
            return _Case(text)
        case {"Binary": numbers}:
            return _Case(bytes(numbers))
        case {"status": _, "body": body}:
            content = body["text"].encode() if "text" in body else base64.b64decode(body["base64"])
            return SimpleNamespace(**{**value, "body": content})
        case {"stop": str(stop)}:
            return read({**value, "stop": {"name": stop}})
        case dict() if (name := next(iter(value), "")).istitle():
            return _case(f"{variant}_{name}")(read(value[name]))
        case dict():
            return SimpleNamespace(**{key: read(each) for key, each in value.items()})
    return value


def _record(fields: str) -> Callable[..., object]:
    return lambda *values: dict(zip(fields.split(), values, strict=True))


def _enum(cases: str) -> dict[str, str]:
    return {name.upper(): name for name in cases.split()}


def _http_request(method: str, url: str, headers: object, body: bytes) -> object:
    try:
        content = {"text": body.decode()}
    except UnicodeDecodeError:
        content = {"base64": base64.b64encode(body).decode()}
    return {"method": method, "url": url, "headers": headers, "body": content}


def _binary(data: bytes) -> object:
    # This module is loaded before the SDK.
    from manes._program import credentials

    return {"Binary": list(credentials.concealed(bytes(data)))}


def _call(function: str, *arguments: object) -> Any:
    return read(channel.Request(function, arguments).result())


def _functions(interface: str, names: str) -> dict[str, object]:
    return {name.replace("-", "_"): functools.partial(_call, f"{interface}.{name}") for name in names.split()}


def _in_steps(function: str) -> dict[str, object]:
    def start(*arguments: object) -> int:
        request = channel.Request(function, arguments)
        started[request.id] = request
        return request.id

    return {
        "start": start,
        "read": lambda number: started[number].piece(),
        "finish": lambda number: read(started.pop(number).result()),
    }


def _config(key: str) -> Any:
    is_known = key in ("manes.program", "manes.models")
    return channel.opening["config"].get(key) if is_known else _call("context.config", key)


def _log(level: str, text: str, fields: object) -> None:
    if channel.is_open():
        channel.send({"log": [level, text, fields]})
    else:
        print(f"{level.lower()}: {text}", file=sys.stderr)


_MODULES: dict[str, dict[str, object]] = {
    "agent_context": {"config": _config, "attempt": lambda: channel.opening["attempt"]},
    "agent_log": {"write": _log, "Level": _enum("Trace Debug Info Warn Error")},
    "agent_types": {
        "Event": SimpleNamespace,
        "Draft": _record("topic content_type data delay_ms extensions"),
        "Payload_Text": _record("Text"),
        "Payload_Binary": _binary,
    },
    "calls_calls": {"cancel": lambda number: started.pop(number).cancel()},
    "calls_http_calls": {**_in_steps("http.send"), "Request": _http_request},
    "calls_model_calls": _in_steps("chat.complete"),
    "calls_relay_calls": {
        **_in_steps("relay.send"),
        "Request": _record("model format betas body"),
        "Format": _enum("Chat Responses Messages"),
    },
    "calls_tool_calls": _in_steps("tools.call"),
    "flow_tasks": {
        **_functions("tasks", "start wait cancel"),
        **{name: _case(name) for name in ("Outcome", "Outcome_Done", "Outcome_Failed")},
    },
    "http_client": {**_functions("http", "send"), "Request": _http_request},
    "llm_chat": {
        **_functions("chat", "ask complete"),
        **{f"Message_{name}": _record(name) for name in ("System", "User", "Attachment", "Assistant", "Tool")},
        "Attachment": _record("media_type data"),
        "Request": _record("model messages tools schema max_tokens temperature"),
        "Tool": _record("name description parameters"),
        "ToolCall": _record("id name arguments"),
        "ToolResult": _record("id text"),
        "Turn": _record("text calls state"),
    },
    "memory_memory": _functions("memory", "get put append remove scan search add add-member remove-member"),
    "schedule_schedules": {**_functions("schedules", "set remove all"), "Schedule": _record("name at zone topic data")},
    "tools_tools": _functions("tools", "available call"),
}


def install() -> None:
    """Makes the modules importable."""
    modules = {f"wit_world.imports.manes_{name}_0_1_0": members for name, members in _MODULES.items()}
    modules |= {"componentize_py_types": {"Err": Err}, "wit_world": {}, "wit_world.imports": {}}
    for name, members in modules.items():
        sys.modules[name] = ModuleType(name)
        vars(sys.modules[name]).update(members)
