"""The event loop of asyncio in a component. It waits with ``next`` of ``manes:calls``."""

import asyncio
import math
import time
from collections.abc import Sized

from manes import _started

#: While tasks are ready, the loop asks for ended calls once in this many rounds.
#: Each question is a record.
BUSY_ROUNDS = 100


class Loop(asyncio.BaseEventLoop):
    """A loop without sockets, signals and threads. It is its own selector."""

    _ready: Sized
    _scheduled: Sized

    def __init__(self) -> None:
        super().__init__()
        self._selector = self
        self._busy_rounds = 0
        self._skips_clock = False
        self._now = 0.0
        self._reading = math.inf

    def select(self, timeout: float | None) -> None:
        """Waits until a call has ended, or for ``timeout`` seconds."""
        if timeout is None:
            if not self._wake(None):
                raise RuntimeError("all tasks wait, and no call or timer can wake them")
        elif timeout > 0:
            if not self._wake(math.ceil(timeout * 1000)):
                self.skip(timeout)
        else:
            self._busy_rounds = (self._busy_rounds + 1) % BUSY_ROUNDS if self._ready else 0
            # Calls that have ended come before a timer that is overdue.
            while self._busy_rounds == 0 and _started.waiting and self._wake(0):
                pass

    def skip(self, seconds: float) -> None:
        """This time is over, also for a clock that does not say so, as in a what-if replay."""
        self._now += seconds
        self._reading += seconds

    def _wake(self, within_ms: int | None) -> bool:
        """Wakes the task of the next call that ends. Returns False if there is none."""
        call_id = _started.calls.next(within_ms)
        if call_id is not None:
            _started.report(call_id)
        return call_id is not None

    def _process_events(self, events: None) -> None:
        # The base class now reads the clock for its timers, and each reading is a record.
        self._skips_clock = not self._scheduled

    def time(self) -> float:
        """Returns the seconds since the first reading."""
        if not self._skips_clock:
            # An attempt that continues after a restart of the host can find an earlier time.
            last, self._reading = self._reading, time.monotonic()
            self._now += max(0.0, self._reading - last)
        self._skips_clock = False
        return self._now

    def _write_to_self(self) -> None:
        """There is no other thread that could wake the loop."""


def install() -> None:
    """Makes ``asyncio.run`` use this loop."""
    asyncio.new_event_loop = asyncio.events.new_event_loop = Loop
