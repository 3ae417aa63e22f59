"""The lines to and from the host. One thread reads all answers, so any thread and any event loop can wait for one."""

import _thread
import asyncio
import contextlib
import itertools
import json
import os
import threading
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from manes_native import strands

#: The first line of the host.
opening: dict[str, Any] = {}
#: The requests that the host has not yet answered in full.
unanswered: dict[int, "Request"] = {}

_descriptor: int | None = None
_numbers = itertools.count(1)
# A finalizer or the handler of a signal can send a line while its thread is sending another.
_lock, _outbox = threading.RLock(), deque[bytes]()


class Request:
    """A request that has been sent."""

    def __init__(self, function: str, arguments: Iterable[object]) -> None:
        if not is_open():
            raise RuntimeError(f"only the program's main process can call {function}; use a thread instead")
        self.id, self.function = next(_numbers), function
        self._lines: deque[dict[str, Any]] = deque()
        self._wake: Callable[[], object] = lambda: None
        self._before_wait: int | None = None
        line = _encode({"id": self.id, "call": function, "args": list(arguments)})
        unanswered[self.id] = self
        _write(line)

    def receive(self, line: dict[str, Any]) -> None:
        """Takes a piece or the result."""
        self._lines.append(line)
        # The loop that has waited may be closed.
        with contextlib.suppress(RuntimeError):
            self._wake()
        if "result" in line:
            unanswered.pop(self.id, None)

    def wait(self, seconds: float | None = None) -> bool:
        """Waits for a line, and returns whether there is one."""
        while not self._lines:
            arrived = threading.Event()
            self._wake, self._before_wait = arrived.set, strands.current().time
            if not self._lines and not arrived.wait(seconds):
                return False
        return True

    async def ready(self, waiting: "dict[int, asyncio.Future[None]]") -> None:
        """Like ``wait``, but other tasks run in the meantime."""
        while not self._lines:
            arrived = waiting[self.id] = self._future()
            try:
                if not self._lines:
                    await arrived
            finally:
                waiting.pop(self.id, None)

    def _future(self) -> "asyncio.Future[None]":
        loop = asyncio.get_running_loop()
        arrived, self._before_wait = loop.create_future(), strands.current().time
        self._wake = lambda: loop.call_soon_threadsafe(lambda: None if arrived.done() else arrived.set_result(None))
        return arrived

    def piece(self) -> str | None:
        """Waits for the next piece. Returns None if only the result is left."""
        self.wait()
        return str(self._take()["piece"]) if "piece" in self._lines[0] else None

    def result(self) -> Any:
        """Waits for the result. It includes the pieces that nobody has read."""
        unread = "".join(iter(self.piece, None))
        result = self._take()["result"]
        return {"Ok": unread + result["Ok"]} if unread and "Ok" in result else result

    def cancel(self) -> None:
        """Gives up the answer."""
        if unanswered.pop(self.id, None):
            send({"cancel": self.id})
            self.receive({"result": {"Err": {"Unavailable": "the request was cancelled"}}})

    def _take(self) -> dict[str, Any]:
        line = self._lines.popleft()
        if "time" in line or "stream" in line:
            strand = strands.current()
            time = max(self._before_wait or strand.time, (line.get("time") or 0) * 1000)
            strand.resume(time, line.get("stream"))
        self._before_wait = None
        return line


def connect(descriptor: int) -> None:
    """Waits for the first line."""
    global _descriptor
    os.set_inheritable(descriptor, False)
    os.set_blocking(descriptor, True)
    lines = open(descriptor, "rb", closefd=False)
    opening.update(json.loads(lines.readline() or os._exit(0)))
    _descriptor = descriptor
    os.register_at_fork(after_in_child=_disconnect)
    # A program that joins all of `threading.enumerate()` must not find this thread.
    _thread.start_new_thread(_read, (lines,))


def is_open() -> bool:
    """Returns False before the event, and in a process that the program has forked."""
    return _descriptor is not None


def send(message: object) -> None:
    """Sends a line that has no answer."""
    _write(_encode(message))


def _encode(message: object) -> bytes:
    return json.dumps(message, ensure_ascii=False, allow_nan=False).encode(errors="replace") + b"\n"


def _write(line: bytes) -> None:
    assert _descriptor is not None
    with _lock:
        _outbox.append(line)
        if len(_outbox) > 1:
            return
        while _outbox:
            try:
                rest = memoryview(_outbox[0])
                while rest:
                    rest = rest[os.write(_descriptor, rest) :]
            finally:
                _outbox.popleft()


def _read(lines: Iterable[bytes]) -> None:
    try:
        for line in map(json.loads, lines):
            if request := unanswered.get(line.get("id")):
                request.receive(line)
    except (MemoryError, ValueError) as error:
        os.write(2, f"cannot read an answer of the host: {error!r}\n".encode())
    finally:
        os._exit(0)


def _disconnect() -> None:
    global _descriptor
    _descriptor = strands.first = None
    unanswered.clear()
