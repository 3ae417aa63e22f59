"""Notices changes in places that cannot be kept, so that the run can name them."""

import contextlib
import itertools
import re
import sys
from collections.abc import Container, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from manes._program import activation, databases, settings

_EMPTY = re.compile(r"^(\w+)(?::[^=\n]+| )= ?(?:\[\]|\{\})", re.MULTILINE)

#: The name in ``sys.modules`` before which no module belongs to the program.
_boundary = ""


def skip_loaded_modules() -> None:
    """Spares ``own_modules`` the thousands of modules in a snapshot. Call it before the program is imported."""
    global _boundary
    _boundary = __name__
    # A script replaces `__main__`, and so inherits its position.
    for name in filter(sys.modules.__contains__, (_boundary, "__main__")):
        sys.modules[name] = sys.modules.pop(name)


def own_modules() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields the names and the variables of the program's modules that are imported."""
    # A program may replace any other module too, and `keep` must not miss that.
    boundary = "" if _boundary and settings.get("keep") else _boundary
    # Other threads of a native program may import meanwhile, so it needs a copy.
    names = reversed(sys.modules if boundary else list(sys.modules))
    for name in reversed(list(itertools.takewhile(boundary.__ne__, names))):
        module = sys.modules.get(name)
        if type(module) is ModuleType and vars(module).get("__file__") in activation.own_files:
            yield name, vars(module)


class Unseen:
    """Watches new databases in memory, cached functions, large collections and modules that are imported late."""

    def __init__(self, modules: Container[str], connections: list[Any]) -> None:
        self._modules, self._connections = modules, connections
        self._watched: list[tuple[str, Any, tuple[int, str]]] = []

    def watch(self, path: str, value: Any) -> None:
        """Raises an error for an object of another kind."""
        self._watched.append((path, value, self._measure(value)))

    def _measure(self, value: Any) -> tuple[int, str]:
        if hasattr(value, "cache_info"):
            return sum(map(self._is_state, _singletons(value))), "a cached function has made it"
        if hasattr(value, "qsize"):
            return value.qsize(), "it is a queue"
        return len(value), "it is too large"

    def _is_state(self, value: object) -> bool:
        # Settings are usually models of pydantic.
        is_own = type(value).__module__ in self._modules and not hasattr(value, "model_dump")
        return is_own or type(value) in (dict, list, set)

    def changes(self) -> Iterator[tuple[str, str]]:
        """Yields the path of each change, and the reason why it is lost."""
        for path, value, before in self._watched:
            with contextlib.suppress(Exception):
                if self._measure(value) != before:
                    yield path, before[1]
        if any(each.total_changes and each not in self._connections for each in databases.without_file()):
            yield ":memory:", "it is a database without a file that the program opens only after its start"
        for module, variables in own_modules():
            if module not in self._modules:
                source = Path(variables["__file__"]).read_text(errors="replace")
                for name in filter(variables.get, _EMPTY.findall(source)):
                    yield f"{module}.{name}", "its module is imported inside a function"


def _singletons(cached: Any) -> list[object]:
    """Returns the result that a cached function of the program holds, if it takes no arguments."""
    code = cached.__wrapped__.__code__
    if code.co_argcount or code.co_filename not in activation.own_files:
        return []
    return [cached()] if cached.cache_info().currsize else []
