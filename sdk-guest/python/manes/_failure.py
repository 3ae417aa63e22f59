"""The reasons why an event was not handled.

Calls of the host raise a subclass of Reject or Retry. So a handler that does not catch the
exception ends in the right way.
"""

#: Delay in milliseconds before the next attempt if a model, a tool or a server does not answer.
UNAVAILABLE_DELAY_MS = 30_000


def check_delay(delay_ms: int) -> None:
    """Raises ValueError if the host cannot wait for this time."""
    if not 0 <= delay_ms < 1 << 32:
        raise ValueError(
            f"a delay of {delay_ms} ms is not possible; the limit is 49 days, so wait in steps"
        )


class Reject(Exception):
    """The event cannot be handled, and a retry would not help. It becomes a dead letter."""


class Retry(Exception):
    """The event cannot be handled now. A later attempt may succeed."""

    def __init__(self, reason: str, delay_ms: int = 0) -> None:
        check_delay(delay_ms)
        super().__init__(reason)
        self.delay_ms = delay_ms


class Denied(Reject):
    """The manifest does not allow this call. The text names the missing grant."""


class Invalid(Reject):
    """The request itself is wrong, for example its arguments."""


class Conflict(Retry):
    """An entry of the memory has another version than expected.

    If the handler does not catch this exception, the event is handled again at once.
    """

    def __init__(self, version: int) -> None:
        super().__init__(f"an entry of the memory has another version than expected: {version}")
        #: The version of the entry, or 0 if there is no entry.
        self.version = version


class OverBudget(Reject):
    """A budget does not allow the call. The text names the budget."""


class Malformed(Reject):
    """The answer of a model did not match the schema."""


class Failed(Reject):
    """The tool failed. The text is written for a model, which can try something else."""


class Unavailable(Retry):
    """There was no answer. If the handler does not catch this exception, the event is retried."""

    def __init__(self, reason: str, delay_ms: int = UNAVAILABLE_DELAY_MS) -> None:
        super().__init__(reason, delay_ms)
