"""Imports the build's copy of the program's files, as if they lay in the project."""

import contextlib
import importlib
import os
import sys
from collections.abc import Callable, Iterator
from importlib.machinery import PathFinder, SourceFileLoader
from pathlib import Path
from typing import Any

from manes._program import environment, hooks, keys
from manes._program.own import edits
from manes._program.patches import for_tiktoken

#: The functions of the plan by their keys, without the decorators that stay in the sandbox.
functions: dict[int, Any] = {}


def function(key: int) -> Callable[[Any], Any]:
    """Returns the decorator that an edited file applies."""
    return lambda defined: functions.setdefault(key, defined)


def load(plan: dict[str, Any], copy: Path) -> None:
    """Runs the top level of the outside code."""
    environment.fill()
    hooks.after_import("botocore.session", keys.adapt_botocore)
    hooks.after_import("dotenv.main", _adapt_dotenv)
    if (tables := Path(sys.prefix, "lib/manes/tiktoken/tables")).is_dir():
        hooks.after_import("tiktoken", lambda tiktoken: for_tiktoken.adapt(tiktoken, tables))
    changes = {str(copy / name): each for name, each in plan["edits"].items()}
    texts = {path: Path(path).read_text("utf-8") for path in changes}
    edits.install(sys.modules[__name__], texts, changes)
    os.chdir(plan["project"])
    home, real = Path.cwd(), SourceFileLoader.exec_module

    def exec_module(loader: SourceFileLoader, module: Any) -> None:
        if loader.path in changes:
            module.__file__ = str(home / Path(loader.path).relative_to(copy))
        real(loader, module)

    hooks.replace(SourceFileLoader, exec_module=exec_module)
    sys.meta_path.insert(0, _Finder(plan["names"], [str(copy / root) for root in plan["roots"]]))
    for name in plan["names"]:
        sys.modules.pop(name, None)
    for name in plan["modules"]:
        importlib.import_module(name)


class _Finder:
    """Prefers the copy, even if the program or an editable installation extends ``sys.path``."""

    def __init__(self, names: list[str], roots: list[str]) -> None:
        self._names, self._roots = names, roots

    def find_spec(self, name: str, path: object, target: object = None) -> Any:
        spec = PathFinder.find_spec(name, self._roots) if name in self._names else None
        if spec and spec.submodule_search_locations is not None:
            spec.submodule_search_locations = list(spec.submodule_search_locations)
        return spec


def _adapt_dotenv(dotenv: Any) -> None:
    """The process can see that ``.env`` exists, but gets its variables only from ``outside.env``."""
    real = dotenv.DotEnv.parse

    def parse(file: Any) -> Iterator[Any]:
        with contextlib.suppress(PermissionError):
            yield from real(file)

    hooks.patch(dotenv.DotEnv, parse=parse)
