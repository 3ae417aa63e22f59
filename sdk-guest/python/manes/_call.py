"""Calls of optional interfaces, which only some components import."""

import sys
from collections.abc import Callable
from typing import Any

from manes import _failure, _stacks

#: True in a component and in a native program, and False in a unit test.
HAS_HOST = sys.platform == "wasi" or "manes_native.interfaces" in sys.modules

if HAS_HOST:
    import importlib

    from componentize_py_types import Err as Err

    def interface(name: str) -> Any:
        """Returns the module with the functions and types of an imported interface."""
        return importlib.import_module(f"wit_world.imports.{name}")

else:

    class Err(Exception):
        value: Any

    class _Absent:
        def __getattr__(self, name: str) -> Any:
            caller = sys._getframe(1)
            module = caller.f_globals["__name__"].removeprefix("manes.")
            function = caller.f_code.co_name
            raise RuntimeError(
                f"a unit test has no host, so {module}.{function} needs a mock: "
                f'monkeypatch.setattr({module}, "{function}", …) with pytest, '
                f'or mock.patch.object({module}, "{function}", …) with unittest'
            )

    def interface(name: str) -> Any:
        """Returns an object without functions: a unit test replaces the functions of the SDK."""
        return _Absent()


# The cases of the `error` variants in WIT.
_FAILURES = {
    "Error_Budget": _failure.OverBudget,
    "Error_Conflict": _failure.Conflict,
    "Error_Denied": _failure.Denied,
    "Error_Failed": _failure.Failed,
    "Error_Invalid": _failure.Invalid,
    "Error_Malformed": _failure.Malformed,
    "Error_Unavailable": _failure.Unavailable,
}

#: The number of calls so far.
count = 0


def call(function: Callable[..., Any], *arguments: Any) -> Any:
    """Calls a function of the host, and raises its error as an exception of the SDK."""
    global count
    count += 1
    try:
        return function(*arguments)
    except Err as error:
        failure = _FAILURES[type(error.value).__name__]
        if error.value.value == _stacks.SHOW_STACK:
            _stacks.print_stack()
        raise failure(error.value.value) from None
