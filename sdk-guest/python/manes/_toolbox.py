"""The toolbox: functions that language models can choose."""

import inspect
import typing
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from manes import _coroutines, _data
from manes._failure import Failed

_Function = TypeVar("_Function", bound=Callable[..., Any])


class Key(str):
    """The idempotency key of a call. It is the same if the host repeats the call."""


@dataclass(frozen=True)
class Tool:
    """A function with its description for a model."""

    function: Callable[..., Any]
    #: The types of the function's parameters.
    kinds: dict[str, Any]
    #: ``local``, ``read`` or ``write``.
    effect: str
    description: str
    #: JSON schema of the arguments.
    parameters: dict[str, Any]


class Toolbox:
    """A component that provides tools. Create it once in the source file, and register functions::

        bank = Toolbox()

        @bank.write
        def pay(account: str, amount: float, key: Key) -> str:
            "Pays an amount in NOK."

    A model reads the name, the docstring and the types of the parameters. The types can be the same
    as for the data of events. ``Annotated[float, "In NOK"]`` describes a parameter. A parameter of
    the type ``Key`` gets the idempotency key: a tool must not repeat its effect for the same key.

    A model gets a result of the type ``str`` as it is, and every other result as JSON. It also reads
    the text of an exception, such as ``Failed("there is no account 7")``, and can try something else.
    """

    def __init__(self) -> None:
        self.tools: dict[str, Tool] = {}

    def local(self, function: _Function) -> _Function:
        """Registers a tool that uses nothing outside, except the clock and random numbers."""
        return self._register(function, "local")

    def read(self, function: _Function) -> _Function:
        """Registers a tool that reads something outside, and changes nothing there."""
        return self._register(function, "read")

    def write(self, function: _Function) -> _Function:
        """Registers a tool that changes something outside."""
        return self._register(function, "write")

    def call(self, name: str, arguments: dict[str, Any], key: str = "") -> tuple[str, str | None]:
        """Calls a tool. Returns its result as text, and also as JSON if the result is not text.

        Raises Failed if the arguments do not match the types of the parameters.
        """
        tool = self.tools[name]
        given: dict[str, Any] = {}
        try:
            for parameter, kind in tool.kinds.items():
                if kind is Key:
                    given[parameter] = Key(key)
                elif parameter in arguments:
                    given[parameter] = _data.read(kind, arguments[parameter], parameter)
        except _data.Mismatch as error:
            raise Failed(str(error)) from error
        result = _coroutines.complete(lambda: tool.function(**given))
        if isinstance(result, str):
            return result, None
        data = _data.write(result)
        return data, data

    def _register(self, function: _Function, effect: str) -> _Function:
        name = function.__name__
        if name in self.tools:
            raise ValueError(f"the tool {name} is registered twice")
        hints = typing.get_type_hints(function)
        kinds = {each: hints.get(each, Any) for each in inspect.signature(function).parameters}
        description = inspect.getdoc(function) or ""
        try:
            parameters = _data.schema_of_parameters(function, excluded=Key)
        except RecursionError:
            raise TypeError(
                f"a parameter of the tool {name} has a type that contains itself; use dict or Any"
            ) from None
        self.tools[name] = Tool(function, kinds, effect, description, parameters)
        return function
