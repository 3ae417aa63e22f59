"""Turns the data of a call into the arguments of a function."""

import functools
import inspect
import json
import sys
from collections.abc import Callable
from typing import Any

from manes._program.own import crossing, typed

from manes_outside import channel


class Function:
    """Something that the guest may call. ``about`` is its entry in the plan, if it has one."""

    def __init__(self, code: Callable[..., Any], about: dict[str, Any] | None = None) -> None:
        self.code, self.signature, self.hints = code, signature_of(code), typed.hints(code)
        self._about = about or {"injected": [], "uses": {}}

    def values(self, arguments: dict[str, Any]) -> dict[str, Any]:
        """Returns all arguments by name. Only the plan decides which ones bypass the rules."""
        values = {name: typed.read(data, self.hints.get(name)) for name, data in arguments.items()}
        values |= dict.fromkeys(self._about["injected"])
        uses = self._about["uses"]
        copies = json.loads(channel.request("injected")) if uses else {}
        for name in uses:
            hints = typed.hints(self._class).values() if name == "self" else [self.hints.get(name)]
            classes = typed.classes(hints)
            values[name] = crossing.decode(_loosened(copies[name], classes), classes)
        if "self" in self._about["injected"]:
            given = values["self"] or {}
            known = {key: given[key] for key in uses.get("self", ()) if key in given}
            values["self"] = crossing.instance(self._class, known)
        if "cls" in self._about["injected"]:
            values["cls"] = self._class
        return values

    @functools.cached_property
    def _class(self) -> Any:
        return getattr(sys.modules[self._about["module"]], self._about["class"])


def _loosened(data: Any, classes: crossing.Classes) -> Any:
    """Injected state often lacks annotations. An object of an unknown class keeps only its fields."""
    if isinstance(data, list):
        return [_loosened(each, classes) for each in data]
    if not isinstance(data, dict):
        return data
    if data.get("$") == "object" and classes(data["class"]) is None:
        data = {"$": "namespace", "v": data["v"][0]}
    return {key: _loosened(each, classes) for key, each in data.items()}


def signature_of(code: Callable[..., Any]) -> inspect.Signature:
    """Returns the signature. Functions in machine code may have none."""
    try:
        return inspect.signature(code)
    except ValueError:
        return inspect.signature(lambda *arguments, **options: None)


def states(values: dict[str, Any]) -> dict[str, Any]:
    """Returns copies of the arguments, which show later whether the function has changed them."""
    return {name: _state(name, value) for name, value in values.items()}


def _state(name: str, value: Any) -> Any:
    try:
        return crossing.encode(getattr(value, "__dict__", value) if name == "self" else value)
    except crossing.CannotCross as error:
        return str(error)
