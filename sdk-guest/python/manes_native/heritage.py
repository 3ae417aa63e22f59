"""What libraries leave in a parent besides memory: threads, event loops and files. Each turn gets its own."""

import asyncio
import contextlib
import fcntl
import gc
import os
import queue
import selectors
import stat
import tempfile
import threading
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from manes._program.hooks import replace

from manes_native import clock

_postponed: list[Any] = []
_loops: list[Any] = []
#: The mode and the content of each file. A folder has no content.
_files: dict[Path, tuple[int, bytes | None]] = {}
#: The path, the flags and the position of each open file.
_open: dict[int, tuple[str, int, int]] = {}


@contextlib.contextmanager
def postponing_threads() -> Iterator[None]:
    """No thread survives a fork, so daemons start only in the turn, unless somebody seems to wait for them."""
    start, earlier = threading.Thread.start, len(_postponed)
    waits: list[tuple[object, str]] = [(threading.Condition, "wait"), (threading.Thread, "join"), (clock, "real_sleep")]
    originals = [(owner, name, getattr(owner, name)) for owner, name in waits]
    is_active = True

    def postpone(thread: threading.Thread) -> None:
        (_postponed.append if is_active and thread.daemon else start)(thread)

    def waiting(real: Any) -> Any:
        def wait(*given: Any, **named: Any) -> Any:
            while is_active and _postponed[earlier:]:
                start(_postponed.pop())
            return real(*given, **named)

        return wait

    replace(threading.Thread, start=postpone)
    for owner, name, real in originals:
        setattr(owner, name, waiting(real))
    try:
        yield
    finally:
        is_active = False
        for owner, name, real in [*originals, (threading.Thread, "start", start)]:
            setattr(owner, name, real)


def has_threads() -> bool:
    """Ends the idle workers of pools, which start new ones when needed. Returns whether other threads go on."""
    for pool in _instances(ThreadPoolExecutor) if threading.active_count() > 1 else ():
        if pool._threads and not pool._shutdown:
            pool.shutdown()
            replace(pool, _shutdown=False, _threads=set(), _work_queue=queue.SimpleQueue())
            replace(pool, _idle_semaphore=threading.Semaphore(0))
    others = [each for each in threading.enumerate() if each is not threading.current_thread()]
    for thread in others:
        with contextlib.suppress(AssertionError, RuntimeError):
            thread.join(0.2)
    return threading.active_count() > 1


def descriptors() -> dict[int, int]:
    """Returns the type and mode of each open descriptor."""
    found = {}
    for number in map(int, os.listdir("/proc/self/fd")):
        with contextlib.suppress(OSError):
            found[number] = os.fstat(number).st_mode
    return found


def inseparable(given: Collection[int]) -> str | None:
    """Names something that all forks would share, apart from the ``given`` descriptors."""
    with open("/proc/self/maps", "rb") as maps:
        if any(line.split()[1] in (b"rw-s", b"rwxs") for line in maps):
            return "shared memory"
    modes = {number: mode for number, mode in descriptors().items() if number not in given}
    files = [number for number, mode in modes.items() if stat.S_ISREG(mode)]
    if any(fcntl.fcntl(number, fcntl.F_GETFL) & (os.O_ACCMODE | os.O_APPEND) == os.O_RDWR for number in files):
        return "a database, or another file that it reads and writes"
    others = {number for number, mode in modes.items() if not (stat.S_ISDIR(mode) or stat.S_ISCHR(mode))} - {*files}
    # Each turn gets new descriptors for these loops.
    for loop in _instances(asyncio.SelectorEventLoop) if others else ():
        if not loop.is_closed():
            others -= {part.fileno() for part in (loop._selector, loop._ssock, loop._csock)}
    return "a pipe or a connection" if others else None


def collect() -> None:
    """Call it in the parent, after the imports."""
    _loops.extend(each for each in _instances(asyncio.SelectorEventLoop) if not each.is_closed())
    for folder in (Path.home(), Path(tempfile.gettempdir())):
        for path in _walk(folder):
            _files[path] = stat.S_IMODE(path.stat().st_mode), None if path.is_dir() else path.read_bytes()
    for link in Path("/proc/self/fd").glob("*"):
        if (number := int(link.name)) > 2 and link.is_file():
            _open[number] = os.readlink(link), fcntl.fcntl(number, fcntl.F_GETFL), os.lseek(number, 0, os.SEEK_CUR)


def hand_over() -> None:
    """Call it in the process of a turn. Descriptors that turns shared could carry one user's data to another."""
    for path, (mode, content) in _files.items():
        if content is None:
            path.mkdir(mode, parents=True, exist_ok=True)
        elif not path.exists():
            path.write_bytes(content)
            path.chmod(mode)
    for number, (name, flags, position) in _open.items():
        if os.path.exists(name):
            own = os.open(name, flags)
        else:
            own = os.memfd_create("inherited")
            with contextlib.suppress(OSError):
                os.write(own, os.pread(number, os.fstat(number).st_size, 0))
        os.lseek(own, position, os.SEEK_SET)
        os.dup2(own, number, inheritable=False)
        os.close(own)
    for loop in _loops:
        for part in (loop._selector, loop._ssock, loop._csock):
            part.close()
        loop._selector = selectors.DefaultSelector()
        loop._make_self_pipe()
    for thread in _postponed:
        # A fork marks all threads as ended.
        threading.Thread.__init__(thread, None, thread._target, thread.name, thread._args, thread._kwargs, daemon=True)
        thread.start()


def _instances(kind: type) -> list[Any]:
    return [each for each in gc.get_objects() if issubclass(type(each), kind)]


def _walk(folder: Path) -> Iterator[Path]:
    """Yields what lies in a folder, without the read-only folders of the host."""
    for path in sorted(folder.iterdir()) if folder.is_dir() and os.access(folder, os.W_OK) else ():
        if not path.is_symlink() and os.access(path, os.W_OK) and (path.is_file() or path.is_dir()):
            yield path
            yield from _walk(path)
