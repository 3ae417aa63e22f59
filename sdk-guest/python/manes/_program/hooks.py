"""Adapts a library right after its import, so that unused libraries cost nothing."""

import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

_adapters: dict[str, list[Callable[[Any], None]]] = {}


class LibraryChanged(BaseException):
    """A patch does not fit the installed version. No library may catch this, so it ends the build."""


def after_import(name: str, adapt: Callable[[Any], None]) -> None:
    """Calls ``adapt`` with a module as soon as it is imported."""
    if name in sys.modules:
        adapt(sys.modules[name])
        return
    if not _adapters:
        sys.meta_path.insert(0, _Finder())
    _adapters.setdefault(name, []).append(adapt)


def replace(owner: object, **attributes: object) -> None:
    """Replaces attributes of a module or a class."""
    for name, value in attributes.items():
        setattr(owner, name, value)


def patch(owner: object, **attributes: object) -> None:
    """Like ``replace``, for a library. It fails if the library no longer has one of the attributes."""
    for name in attributes:
        if not hasattr(owner, name):
            raise LibraryChanged(f"{getattr(owner, '__name__', owner)} has no `{name}`")
    replace(owner, **attributes)


class _Finder:
    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path, target) if name in _adapters else None
        if spec and spec.origin:
            spec.loader = _Loader(name, spec.origin)
        return spec


class _Loader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        try:
            for adapt in _adapters[self.name]:
                adapt(module)
        except AttributeError as error:
            raise LibraryChanged(f"{self.name}: {error}") from None
