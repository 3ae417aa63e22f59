"""The functions that the host gives to each component: settings, attempts and the log.

In a unit test there is no host. Then the functions use the variables of this module, which
``manes.testing`` sets.
"""

from dataclasses import dataclass, field
from typing import TypeVar, overload

from manes._call import HAS_HOST

_Default = TypeVar("_Default")


@dataclass(frozen=True)
class Line:
    """A line of the log."""

    level: str
    message: str
    fields: dict[str, str] = field(default_factory=dict)


if HAS_HOST:
    from wit_world.imports import manes_agent_context_0_1_0 as _context
    from wit_world.imports import manes_agent_log_0_1_0 as _log

    def _setting(key: str) -> str | None:
        return _context.config(key)

    def attempt() -> int:
        return _context.attempt()

    def write(line: Line) -> None:
        _log.write(_log.Level[line.level.upper()], line.message, list(line.fields.items()))

else:
    settings: dict[str, str] = {}
    attempts: int = 1
    lines: list[Line] = []

    def _setting(key: str) -> str | None:
        return settings.get(key)

    def attempt() -> int:
        """Returns the number of this attempt to handle the event: 1 for the first attempt."""
        return attempts

    def write(line: Line) -> None:
        """Writes a line to the log."""
        lines.append(line)


@overload
def config(key: str) -> str | None: ...
@overload
def config(key: str, default: _Default) -> str | _Default: ...
def config(key: str, default: object = None) -> object:
    """Returns a setting from ``config`` in the manifest, or the default if the key is not set."""
    value = _setting(key)
    return default if value is None else value
