"""The agent: a description, and a handler for each topic."""

import inspect
import json
from collections.abc import AsyncIterable, Awaitable, Callable, Iterable, Sequence
from typing import Any, TypeVar

from manes import _coroutines, _data, _event
from manes._event import Draft, Event
from manes._failure import Reject

_Drafts = Draft | Iterable[Draft] | None
Handler = Callable[..., _Drafts | Awaitable[_Drafts] | AsyncIterable[Draft]]
_Handler = TypeVar("_Handler", bound=Handler)


class Agent:
    """An agent. Create it once in the source file, and register its handlers with ``on``."""

    def __init__(
        self,
        name: str,
        summary: str = "",
        *,
        version: str = "0.1.0",
        publishes: Sequence[str] = (),
    ) -> None:
        self.name = name
        self.summary = summary
        self.version = version
        self.publishes = list(publishes)
        self.handlers: dict[str, Handler] = {}

    def on(self, topic: str) -> Callable[[_Handler], _Handler]:
        """Registers a function as the handler of a topic.

        In the topic, ``*`` stands for one word, and ``>`` at the end for one or more words. If
        several topics match an event, the handler that was registered first gets it.

        The type of the first parameter is the type of the data: a dataclass, or another type with
        a JSON form. ``str`` also accepts plain text, and ``bytes`` accepts all data. A parameter
        of the type ``Event`` gets the whole event. Without types, the first parameter gets the
        JSON value, and the second one gets the event.

        The handler returns one event, several events or None. It can also yield events, and it can
        be an async function.
        """
        if topic in self.handlers:
            raise ValueError(f"the agent {self.name} already has a handler for {topic!r}")

        def register(handler: _Handler) -> _Handler:
            self.handlers[topic] = handler
            return handler

        return register

    def handle(self, event: Event) -> list[Draft]:
        """Calls the handler for an event, and returns the events to emit.

        Raises Reject if the data does not match the type of the handler, or if the handler creates
        an event and returns None.
        """
        handler = self._handler(event.topic)
        parameters = inspect.signature(handler, eval_str=True).parameters.values()
        arguments = [
            _argument(parameter, default, event)
            for parameter, default in zip(parameters, (Any, Event), strict=False)
        ]
        _event.created.clear()
        result = _coroutines.complete(lambda: handler(*arguments))
        if result is None:
            if _event.created:
                # A common mistake: `emit(…)` without `return`.
                raise Reject(
                    f"{handler.__name__} does not return its event for {_event.created[0]}; "
                    "write `return emit(…)`, or `return []` to drop the event"
                )
            return []
        return [result] if isinstance(result, Draft) else list(result)

    def _handler(self, topic: str) -> Handler:
        for pattern, handler in self.handlers.items():
            if matches(pattern, topic):
                return handler
        raise Reject(f"{self.name} has no handler for the topic {topic}")


def matches(pattern: str, topic: str) -> bool:
    """Returns whether a topic matches a pattern with the wildcards ``*`` and ``>``."""
    expected, words = pattern.split("."), topic.split(".")
    if expected[-1] == ">":
        expected.pop()
        if len(words) <= len(expected):
            return False
        words = words[: len(expected)]
    return len(expected) == len(words) and all(
        one in ("*", word) for one, word in zip(expected, words, strict=True)
    )


def _argument(parameter: inspect.Parameter, default: Any, event: Event) -> Any:
    """Converts the data of an event to the type of a parameter."""
    kind = default if parameter.annotation is parameter.empty else parameter.annotation
    return decode(event, kind)


def decode(event: Event, kind: Any) -> Any:
    """Returns the data of an event as a value of a type, or the whole event for the type Event.

    Raises Reject if the data does not match the type.
    """
    if kind is Event:
        return event
    if kind is bytes:
        return event.data.encode() if isinstance(event.data, str) else event.data
    try:
        try:
            value = event.json()
        except json.JSONDecodeError:
            if kind is not str and kind is not Any:
                raise
            return event.data if isinstance(event.data, str) else event.data.decode()
        return _data.read(kind, value)
    except ValueError as error:
        name = getattr(kind, "__name__", str(kind))
        raise Reject(f"the data of {event.topic} is not a valid {name}: {error}") from error
