"""Events at set times.

A schedule belongs to the agent that sets it, and continues until the agent removes it. The agent
needs the grants ``publish = ["report.due"]`` and
``capabilities = ["manes:schedule/schedules"]``::

    from manes import schedules

    schedules.set("morning", "30 8 * * 1-5", "report.due", zone="Europe/Oslo")

The changes count when the attempt ends successfully.
"""

from dataclasses import dataclass
from typing import Any

from manes import _data
from manes._call import HAS_HOST, call, interface

_schedules: Any
if HAS_HOST:
    _schedules = interface("manes_schedule_schedules_0_1_0")
else:
    from manes import _test_schedules as _schedules


@dataclass(frozen=True)
class Schedule:
    """A schedule of this agent."""

    name: str
    #: Minute, hour, day, month and weekday.
    at: str
    #: Topic of the events.
    topic: str
    #: Data of the events: a JSON value.
    data: Any
    #: The time zone. An empty text means UTC.
    zone: str


def set(name: str, at: str, topic: str, data: Any = None, *, zone: str = "") -> None:
    """Adds a schedule, or replaces the one with this name.

    ``at`` has the minute, hour, day, month and weekday, as in ``30 8 * * 1-5``. A sixth field in
    front sets the second. The data of the events needs a JSON form. Without data, it is an empty
    object. The time zone is UTC, or a name such as ``Europe/Oslo``.

    Raises Denied if the agent may not emit the events, and Invalid if the schedule is wrong.
    """
    text = _data.write({} if data is None else data)
    call(_schedules.set, _schedules.Schedule(name, at, zone, topic, text))


def remove(name: str) -> None:
    """Removes a schedule. Without such a schedule, nothing happens."""
    call(_schedules.remove, name)


def all() -> list[Schedule]:
    """Returns the schedules of this agent, in the order of their names."""
    return [
        Schedule(each.name, each.at, each.topic, _data.parse(each.data), each.zone)
        for each in _schedules.all()
    ]
