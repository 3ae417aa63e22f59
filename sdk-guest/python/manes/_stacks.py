"""Stacks on standard error, where the host finds them.

The module ``traceback`` would look for the sources, and the record would show each such search as a call.
"""

import contextlib
import json
import sys
import traceback
from collections.abc import Iterable
from types import FrameType

#: With this error, a replay asks for the stack of the call at which it stops.
SHOW_STACK = "manes:show-stack"
#: A started call returns this id in place of that error.
SHOW_STACK_ID = 2**64 - 1
#: The host keeps 4 KiB of standard error.
_BYTES_MAX = 3400
_MESSAGE_MAX = 400
_CAUSES_MAX = 3
_SDK = ("manes", "manes_native", "wit_world")
#: Where a component has the standard library and the installed packages.
_LIBRARIES = ("python/", "1/")

#: The folder of the project, with a slash at its end.
root = "/"


def print_traceback(error: BaseException) -> None:
    """Writes the traceback of an uncaught exception, after those of its causes."""
    chain = [error]
    while len(chain) < _CAUSES_MAX and (cause := _cause(chain[0])) is not None and cause not in chain:
        chain.insert(0, cause)
    texts = (_traceback(each, _BYTES_MAX // len(chain)) for each in chain)
    _write("\nThe above exception led to the following one:\n".join(texts))


def print_stack() -> None:
    """Writes the running functions as one line of JSON, the innermost first."""
    places = _places(traceback.walk_stack(sys._getframe()))
    frames = [json.dumps({"function": name, "file": file, "line": line}) for name, file, line in places]
    # The program's own lines are often in the middle, so the outer frames of libraries go first.
    excess = sum(len(frame) + 1 for frame in frames) - _BYTES_MAX
    for index, (_, file, _) in reversed(list(enumerate(places))):
        if excess > 0 and file.lstrip("/").startswith(_LIBRARIES):
            excess -= len(frames.pop(index)) + 1
    _write(f"\nmanes:stack [{','.join(_fit(frames, _BYTES_MAX))}]")


def _cause(error: BaseException) -> BaseException | None:
    """For a group of exceptions, this is its first member."""
    match getattr(error, "exceptions", None):
        case (BaseException() as first, *_):
            return first
    return error.__cause__ if error.__suppress_context__ else error.__context__


def _traceback(error: BaseException, size: int) -> str:
    places = _places(traceback.walk_tb(error.__traceback__))
    lines = [f'  File "{file}", line {line}, in {name}' for name, file, line in places]
    kept = _fit(lines, size - _MESSAGE_MAX)
    if omitted := len(lines) - len(kept):
        kept.insert((len(kept) + 1) // 2, f"  [{omitted} more calls]")
    message = f"{type(error).__name__}: {error}".encode(errors="replace")[:_MESSAGE_MAX].decode(errors="ignore")
    return "\n".join(["Traceback (most recent call last):", *kept, message])


def _places(frames: Iterable[tuple[FrameType, int]]) -> list[tuple[str, str, int]]:
    """Returns the function, the file and the line of each frame that does not belong to the SDK."""
    return [
        (frame.f_code.co_name, frame.f_code.co_filename.removeprefix(root), line or 0)
        for frame, line in frames
        if str(frame.f_globals.get("__name__")).partition(".")[0] not in _SDK
    ]


def _fit(lines: list[str], size: int) -> list[str]:
    """Leaves out the middle of a long stack."""
    kept = lines.copy()
    excess = sum(len(line.encode(errors="replace")) + 1 for line in kept) - size
    while excess > 0:
        excess -= len(kept.pop(len(kept) // 2).encode(errors="replace")) + 1
    return kept


def _write(text: str) -> None:
    # The program may have closed or removed the stream.
    with contextlib.suppress(OSError, ValueError, AttributeError):
        sys.stderr.write(f"{text}\n")
        sys.stderr.flush()
