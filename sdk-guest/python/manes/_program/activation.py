"""What the adapters of frameworks know about the running activation, which has its own instance."""

import functools

from manes import log
from manes._event import Event

#: The event of a program. It is None during the build, and in an agent written for the SDK.
event: Event | None = None


@functools.cache
def warn_once(message: str) -> None:
    """Writes a warning to the log, unless this activation has already written it."""
    log.warn(message)
