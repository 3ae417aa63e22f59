"""The tools that the manifest grants to the agent.

The line ``tools = ["files/*"]`` in the agent's section grants tools::

    from manes import tools

    text = tools.call("files/read", {"name": "0042.txt"}).text
"""

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from manes import _data, _started
from manes._call import call as _call
from manes._call import interface

_tools = interface("manes_tools_tools_0_1_0")


@dataclass(frozen=True)
class Tool:
    """The description of a tool."""

    #: ``SERVER/TOOL``.
    name: str
    #: The purpose of the tool, for a model.
    description: str
    #: JSON schema of the arguments.
    parameters: dict[str, Any]


@dataclass(frozen=True)
class Output:
    """The result of a call."""

    #: Text for a model.
    text: str
    #: JSON value, if the tool returns any.
    data: Any = None


def available() -> list[Tool]:
    """Returns the tools that the agent has a grant for."""
    return [
        Tool(tool.name, tool.description, json.loads(tool.parameters))
        for tool in _tools.available()
    ]


def call(name: str, arguments: dict[str, Any]) -> Output:
    """Calls the tool ``SERVER/TOOL``.

    Raises Failed, Invalid, Denied, OverBudget or Unavailable.
    """
    return _output(_call(_tools.call, name, _data.write(arguments)))


async def call_async(name: str, arguments: dict[str, Any]) -> Output:
    """Like ``call``, but other tasks run in the meantime."""
    if _started.tool_calls is None:
        return call(name, arguments)
    return _output(await _started.result(_started.tool_calls, name, _data.write(arguments)))


_own_call = call


def _start_all(calls: Sequence[tuple[str, dict[str, Any]]]) -> list[Callable[[], Output]]:
    """Starts calls together. Returns a function for each one, which waits for its result."""
    host = _started.tool_calls
    # A program that has replaced `call` gets all calls.
    if len(calls) == 1 or host is None or call is not _own_call:
        return [partial(call, name, arguments) for name, arguments in calls]
    ids = [_started.start(host, name, _data.write(arguments)) for name, arguments in calls]
    return [partial(lambda each: _output(_call(host.finish, each)), each) for each in ids]


def _output(output: Any) -> Output:
    return Output(output.text, None if output.data is None else json.loads(output.data))
