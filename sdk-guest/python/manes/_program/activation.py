"""What the adapters of frameworks know about the running activation, which has its own instance."""

import functools
import sys
from collections.abc import Callable, Container
from types import FrameType

from manes import log
from manes._event import Event

#: The event of a program. It is None during the build, and in an agent written for the SDK.
#: While the top level runs ahead of the events, it is a `later.blank`.
event: Event | None = None
#: True in a process of the project's own Python.
is_native = False
#: The folder of the project, with a slash at its end.
root = "/"
#: The paths of the program's own files.
own_files: Container[str] = ()
#: True while the top level of the program or its factory runs, before its entry gets the event.
is_starting = False
#: True if the entry is a script, whose process would be one conversation.
is_script = False
#: True if the entry got the earlier turns from a client, so that its checkpointer must not add them.
has_history = False
#: True if the thread has kept something that the program has changed.
has_kept = False
#: True if the program has sent a request, or has opened a file in a granted folder for writing.
has_acted = False
#: The number of changes of the files that the thread keeps.
file_changes = 0
#: Functions to call when the program has returned, the last one first.
at_end: list[Callable[[], None]] = []


@functools.cache
def warn_once(message: str) -> None:
    """Writes a warning to the log, unless this activation has already written it."""
    log.warn(message)


def shown(path: str) -> str:
    """Returns a path as the author knows it."""
    return path.removeprefix(root)


def place() -> str:
    """Returns `` (FILE:LINE)`` for the line of the program that is running, if there is one."""
    frame: FrameType | None = sys._getframe(1)
    while frame and not (frame.f_code.co_filename in own_files and frame.f_lineno):
        frame = frame.f_back
    return f" ({shown(frame.f_code.co_filename)}:{frame.f_lineno})" if frame else ""
