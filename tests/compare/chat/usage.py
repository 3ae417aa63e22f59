"""Measures the programs that this process starts, with all their descendants. Run this file to check the method."""

import ctypes
import os
import platform
import re
import signal
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

LIBC = ctypes.CDLL(None, use_errno=True)
PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}
PR_SET_CHILD_SUBREAPER = 36
TICK_S = 1 / os.sysconf("SC_CLK_TCK")
#: What each process of the check uses.
BURNT_S, HELD_MIB = 0.3, 100


def children(pid: int) -> list[int]:
    found: list[int] = []
    with suppress(FileNotFoundError, ProcessLookupError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            found += map(int, read(f"{pid}/task/{thread}/children").split())
    return found


def read(path: str) -> str:
    """A file in /proc, which is empty if its process has ended."""
    try:
        return Path("/proc", path).read_text()
    except (FileNotFoundError, ProcessLookupError):
        return ""


def task_clock() -> int:
    """Opens the counter of `perf stat`. The times in /proc lack every process for which no parent has waited."""
    software, clock, size, close_on_exec = 1, 1, 64, 8
    # Only root may omit `exclude_kernel`. This clock counts the time in the kernel regardless.
    inherit, exclude_kernel = 1 << 1, 1 << 5
    attributes = struct.pack("IIQ24xQ16x", software, size, clock, inherit | exclude_kernel)
    counter = LIBC.syscall(PERF_EVENT_OPEN[platform.machine()], attributes, 0, -1, -1, close_on_exec)
    if counter < 0:
        sys.exit(f"perf_event_open: {os.strerror(ctypes.get_errno())}; kernel.perf_event_paranoid must be at most 2")
    return int(counter)


class Usage:
    """Covers the programs that this thread starts from now on, but not earlier ones, such as a mock."""

    def __init__(self) -> None:
        LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        self.earlier, self.counter = children(os.getpid()), task_clock()
        self.own_s = time.process_time()

    def processor_s(self) -> float:
        """The counter also covers this process, because one that waits for `exec` can miss a later child."""
        return int.from_bytes(os.read(self.counter, 8), sys.byteorder) / 1e9 - (time.process_time() - self.own_s)

    def machine_s(self) -> float:
        """The busy time of the machine, without this process and the earlier ones. It needs an idle machine.

        Unlike `processor_s`, it includes the kernel's work to free the pages and namespaces of an ended process.
        """
        user, nice, system, _, _, interrupts, soft = map(int, read("stat").split()[1:8])
        others = [read(f"{pid}/stat").rpartition(")")[2].split()[11:13] for pid in [os.getpid(), *self.earlier]]
        return (user + nice + system + interrupts + soft - sum(int(each) for both in others for each in both)) * TICK_S

    def descendants(self, pid: int) -> Iterator[int]:
        for child in set(children(pid)).difference(self.earlier):
            yield child
            yield from self.descendants(child)

    def memory_mib(self) -> int:
        """The sum of the proportional set sizes, in which shared pages count once."""
        rollups = "".join(read(f"{pid}/smaps_rollup") for pid in self.descendants(os.getpid()))
        return sum(map(int, re.findall(r"\nPss: *(\d+)", rollups))) // 1024


def burn() -> None:
    with open("/dev/urandom", "rb") as work_for_the_kernel:
        while time.process_time() < BURNT_S:
            work_for_the_kernel.read(1 << 16)


def hide() -> None:
    """Leaves a killed child that nobody has waited for, and an orphan that lives until its input ends."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    if not os.fork():
        burn()
        os.kill(os.getpid(), signal.SIGKILL)
    if not os.fork():
        os.setsid()
        _held = b"x" * (HELD_MIB << 20)
        burn()
        os.close(1)
        sys.stdin.read()
    burn()


def check() -> None:
    usage = Usage()
    with subprocess.Popen([sys.executable, __file__, "hide"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        burn()
        process.stdout.read()
        process.wait()
        seconds, mib = usage.processor_s(), usage.memory_mib()
    print(f"processes that use {3 * BURNT_S:.1f} s and {HELD_MIB} MiB measure {seconds:.2f} s and {mib} MiB")
    sys.exit(round(seconds / BURNT_S) != 3 or round(mib / HELD_MIB) != 1)


if __name__ == "__main__":
    (hide if sys.argv[1:] else check)()
