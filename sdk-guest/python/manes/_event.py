"""Events that an agent receives, and drafts of events that it emits."""

from dataclasses import dataclass, field
from typing import Any

from manes import _data
from manes._failure import check_delay

#: The extension attributes with the user and the thread of an event.
USER = "manesuser"
THREAD = "partitionkey"


@dataclass(frozen=True)
class Event:
    """An event: an immutable, recorded fact."""

    id: str
    topic: str
    #: The sender: ``agent/NAME`` or ``client/NAME``.
    source: str
    #: Id of the flow. An event and all events that follow from it share this id.
    flow: str
    #: Time of the event: RFC 3339, UTC. It is the same in a replay.
    time: str
    content_type: str
    data: str | bytes
    #: Id of the event whose handler emitted this event.
    cause: str | None = None
    #: CloudEvents extension attributes.
    extensions: dict[str, str] = field(default_factory=dict)

    @property
    def user(self) -> str | None:
        """The user for whom the agent works, or None."""
        return self.extensions.get(USER)

    @property
    def thread(self) -> str | None:
        """The thread that the event belongs to, or None."""
        return self.extensions.get(THREAD)

    def json(self) -> Any:
        """Returns the data as a JSON value."""
        return _data.parse(self.data)


@dataclass(frozen=True)
class Draft:
    """An event to emit. The host sets its id, source, flow, cause and time.

    ``emit`` creates a draft with JSON data. Use this class for text and bytes::

        Draft("report.written", "All is well", content_type="text/plain")
        Draft("chart.drawn", png, content_type="image/png")
    """

    topic: str
    data: str | bytes
    content_type: str = "application/json"
    #: The event is delivered no earlier than after this delay in milliseconds.
    delay_ms: int = 0
    #: CloudEvents extension attributes.
    extensions: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        check_delay(self.delay_ms)

    def json(self) -> Any:
        """Returns the data as a JSON value."""
        return _data.parse(self.data)


#: Topics of the events that `emit` has created for the current handler.
created: list[str] = []


def emit(
    topic: str, data: Any, *, delay_ms: int = 0, extensions: dict[str, str] | None = None
) -> Draft:
    """Creates an event with JSON data. The handler must return it.

    The data can be a dataclass, an enum, or any value that ``json`` can write.
    """
    created.append(topic)
    return Draft(topic, _data.write(data), delay_ms=delay_ms, extensions=extensions or {})
