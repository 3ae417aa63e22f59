"""Answers the calls of the host."""

import asyncio
import functools
import inspect
import json
import os
import sys
import traceback
from pathlib import Path
from typing import Any

from manes._program.own import crossing, errors, typed

from manes_outside import channel, clients, functions, project
from manes_outside.objects import Catalog


class Server:
    """The code in a folder, with its ``plan.json``."""

    def __init__(self, folder: Path) -> None:
        self._copy, self._plan = folder / "project", json.loads((folder / "plan.json").read_text())
        self._descriptions: dict[str, Any] = {}

    def serve(self) -> None:
        """Runs until the host closes the standard input."""
        channel.start()
        clients.install()
        while True:
            message = channel.receive()
            with channel.call():
                answer = self._answer(message)
            channel.send(answer)

    @functools.cached_property
    def _loop(self) -> asyncio.AbstractEventLoop:
        """All calls share it, because a pool of connections belongs to one loop."""
        return asyncio.new_event_loop()

    @functools.cached_property
    def _catalog(self) -> Catalog:
        project.load(self._plan, self._copy)
        catalog = Catalog()
        for about in self._plan["functions"]:
            code = project.functions[about["key"]]
            catalog.add(about["name"], code, functions.Function(code, about))
        for name, about in self._plan["variables"].items():
            value = getattr(sys.modules[about["module"]], name)
            self._descriptions[name] = catalog.describe(
                name, value, about["members"], about["changes"]
            )
            # Equal numbers and texts may be one object.
            is_scalar = value is None or isinstance(value, int | float | str | tuple)
            if self._descriptions[name]["kind"] != "data" and not is_scalar:
                crossing.variables[name] = value
        return catalog

    def _answer(self, message: dict[str, Any]) -> dict[str, Any]:
        name = message["tool"]
        try:
            function = self._catalog.functions.get(name)
        except BaseException as error:
            return {"refused": f"the import of the outside code has failed: {self._explain(error)}"}
        if message.get("describe"):
            if not name:
                return _value(None, [])
            if name not in self._descriptions:
                return {"refused": f"`outside` names no variable {name}"}
            return _value(self._descriptions[name], []) | {"text": self._descriptions[name]["kind"]}
        if function is None:
            return {"inside": True} if self._descriptions else {"refused": f"{name} is not outside"}
        try:
            values = function.values(message["arguments"])
            bound = typed.bind(function.signature, values)
        except Exception as error:
            return {"refused": f"invalid arguments for {name}: {errors.text_of(error)}"}
        before = functions.states(values)
        try:
            result = function.code(*bound.args, **bound.kwargs)
            if inspect.isawaitable(result):
                result = self._loop.run_until_complete(result)
            after = functions.states(values)
            return _value(result, [key for key in before if before[key] != after[key]])
        except BaseException as error:
            text = self._explain(error)
            needs_advice = isinstance(error, crossing.CannotCross) or _advice(error)
            data = errors.encode(error) | {"advice": text if needs_advice else None}
            return {"raise": json.dumps(data), "text": text}

    def _explain(self, error: BaseException) -> str:
        place = ""
        for frame, line in traceback.walk_tb(error.__traceback__):
            if (file := Path(frame.f_code.co_filename)).is_relative_to(self._copy):
                place = f" ({file.relative_to(self._copy)}:{line})"
        return errors.text_of(errors.text_of(error) + place + _advice(error))


def _value(result: Any, changed: list[str]) -> dict[str, Any]:
    try:
        data = crossing.encode(result)
    except crossing.CannotCross as error:
        raise crossing.CannotCross(
            f"the function has run, but its result cannot enter the sandbox: {error}; return a text "
            "or data, or name the function or the variable that uses the result in `outside`"
        ) from None
    return {"value": json.dumps([data, changed]), "text": errors.text_of(result)}


def _advice(error: BaseException) -> str:
    codes = (frame.f_code for frame, _ in traceback.walk_tb(error.__traceback__))
    if isinstance(error, KeyError) and type(os.environ).__getitem__.__code__ in codes:
        return "; grant the variable with `outside.env`"
    is_file = isinstance(error, PermissionError) and error.filename
    if is_file or "unable to open database file" in str(error):
        return "; grant its folder with `outside.directories`"
    if isinstance(error, PermissionError):
        return "; if this is a connection, grant its address with `outside.connect`"
    return ""
