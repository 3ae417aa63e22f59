"""Starts programs, talks to them, and measures them from outside."""

import json
import os
import re
import select
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

SAMPLE_S = 0.05
REQUEST_S = 30


class Miss(Exception):
    """A measurement has no result."""


@contextmanager
def started(*command: object, **options: Any) -> Iterator[subprocess.Popen[str]]:
    """Runs a program. At the end, it is killed together with its children."""
    pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(list(map(str, command)), text=True, start_new_session=True, **pipes, **options) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def next_line(process: subprocess.Popen[str], name: str, limit_s: float) -> str:
    """The program must not print another line before this one was read."""
    assert process.stdout
    if not select.select([process.stdout], [], [], limit_s)[0]:
        raise Miss(f"{name} did not answer within {limit_s:g} s")
    if not (line := process.stdout.readline()):
        raise Miss(f"{name} has ended")
    return str(line)


def request(address: str | tuple[str, int], path: str, body: object = None) -> Any:
    """Sends JSON to a Unix socket or a port. A control socket serves only one request for each connection."""
    method, content = ("GET", "") if body is None else ("POST", json.dumps(body))
    head = f"{method} {path} HTTP/1.1\r\nhost: manes\r\nconnection: close\r\ncontent-length: {len(content)}"
    with socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET) as connection:
        connection.settimeout(REQUEST_S)
        connection.connect(address)
        connection.sendall(f"{head}\r\n\r\n{content}".encode())
        received = b"".join(iter(lambda: connection.recv(65536), b""))
    answer = received.partition(b"\r\n\r\n")[2].decode()
    if not received.startswith(b"HTTP/1.1 2"):
        raise Miss(f"{method} {path} failed: {answer or 'no answer'}")
    return json.loads(answer)


def processor_s(pid: int) -> float:
    """The time of all threads. The clock is that of clock_getcpuclockid(3); /proc would count in steps of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)


class Meter:
    """Measures a process from the start of a `with` block until the last call of `read`."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.wall_s = self.processor_s = self.peak_mib = 0.0
        self.ended = threading.Event()
        self.sampler = threading.Thread(target=self.sample)

    def __enter__(self) -> "Meter":
        self.began = time.monotonic(), processor_s(self.pid)
        self.sampler.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.sampler.join()

    def read(self) -> None:
        self.wall_s = time.monotonic() - self.began[0]
        self.processor_s = processor_s(self.pid) - self.began[1]

    def sample(self) -> None:
        # A process that has ended has no such line, or no such file.
        with suppress(OSError), open(f"/proc/{self.pid}/status", "rb", buffering=0) as status:
            while found := re.search(rb"RssAnon:\s*(\d+)", os.pread(status.fileno(), 8192, 0)):
                self.peak_mib = max(self.peak_mib, int(found[1]) / 1024)
                if self.ended.wait(SAMPLE_S):
                    return
