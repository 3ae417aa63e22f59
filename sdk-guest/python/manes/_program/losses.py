"""Warns when the sandbox refuses something, because a tool may catch the error and go on."""

import sys
from collections.abc import Iterator
from types import FrameType

from manes._program import activation

#: Modules that only try to learn about the machine, and have a default.
_PROBING = frozenset({"cpuinfo", "distro", "platform", "uuid"})


def warn(message: str) -> None:
    """Writes a warning with the program's line, unless a library is only testing for a feature."""
    if activation.event and not any(map(_is_probe, library_frames(sys._getframe(1)))):
        activation.warn_once(message + activation.place())


def _is_probe(frame: FrameType) -> bool:
    # The import of a library that fails is reported if it is ever used.
    return frame.f_code.co_name == "<module>" or package_of(frame) in _PROBING


def library_frames(frame: FrameType | None) -> Iterator[FrameType]:
    """Yields a frame and its callers, up to the first one of the program."""
    while frame and frame.f_code.co_filename not in activation.own_files:
        yield frame
        frame = frame.f_back


def package_of(frame: FrameType) -> str:
    """Returns the name of the top module."""
    return str(frame.f_globals.get("__name__", "")).partition(".")[0]


def is_by_library() -> bool:
    """Returns whether an installed package stands between the program and the running function."""
    packages = set(map(package_of, library_frames(sys._getframe(1))))
    return bool(packages - sys.stdlib_module_names - {"manes"})
