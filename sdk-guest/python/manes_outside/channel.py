"""The lines of JSON between the host and this process."""

import contextlib
import json
import os
import queue
import signal
import threading
from collections.abc import Iterator
from typing import IO, Any

_incoming: "queue.SimpleQueue[bytes]" = queue.SimpleQueue()
_output: IO[bytes]
#: Held from a request to its response, because the threads of a call take turns.
_turn = threading.Lock()
#: The id of the process while a call is running. A forked child must not use the channel.
_calling: int | None = None


def start() -> None:
    """Takes the standard streams away from the program and its children."""
    global _output
    lines, _output = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    empty, end = os.pipe()
    os.close(end)
    os.dup2(empty, 0)
    os.dup2(2, 1)
    threading.Thread(target=_read, args=[lines], daemon=True).start()


def _read(lines: IO[bytes]) -> None:
    for line in lines:
        _incoming.put(line)
    if os.getpgrp() == os.getpid():
        # A child must not commit after the host has gone.
        os.killpg(0, signal.SIGKILL)
    os._exit(0)


def receive() -> Any:
    """Waits for the next message."""
    return json.loads(_incoming.get())


def send(message: dict[str, Any]) -> None:
    """Writes a message."""
    _output.write(json.dumps(message).encode() + b"\n")
    _output.flush()


@contextlib.contextmanager
def call() -> Iterator[None]:
    """Allows requests."""
    global _calling
    _calling = os.getpid()
    try:
        yield
    finally:
        with _turn:
            _calling = None


def request(content: Any) -> Any:
    """Asks the guest, and returns its response."""
    with _turn:
        if _calling != os.getpid():
            raise ConnectionError("outside code can send requests only while it is being called")
        send({"request": content})
        return receive()["response"]
