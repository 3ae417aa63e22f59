"""Stand-ins for built-in functions."""

import functools
from collections.abc import Callable
from typing import Any


class Builtin:
    """Like the function that it replaces, it does not become a method in a class."""

    def __init__(self, real: Any, function: Callable[..., Any]) -> None:
        functools.update_wrapper(self, real)
        self._real, self._function = real, function

    @property
    def __call__(self) -> Callable[..., Any]:
        # A method would put its frame between the function and its caller.
        return self._function

    def __eq__(self, other: object) -> bool:
        # Sets such as `os.supports_fd` contain the original.
        return other is self or other is self._real

    def __hash__(self) -> int:
        return hash(self._real)

    def __reduce__(self) -> str:
        return str(self._real.__name__)


def wrap(module: Any, name: str, function: Callable[..., Any]) -> None:
    """Replaces a function of a module with one that gets the original as its first argument."""
    real = getattr(module, name)
    replacement = Builtin(real, functools.partial(function, real))
    replacement.__module__ = module.__name__
    setattr(module, name, replacement)


def wrap_method(kind: Any, name: str, function: Callable[..., Any]) -> None:
    """Like ``wrap``, for a method."""
    real = getattr(kind, name)
    setattr(kind, name, functools.wraps(real)(lambda *given, **named: function(real, *given, **named)))
