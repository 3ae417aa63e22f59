"""The line for the manifest that moves failing code outside the sandbox."""

import itertools
import linecache
import re
from collections.abc import Iterable
from types import FrameType

from manes._program import activation


def to_move(stack: Iterable[tuple[FrameType, int]]) -> str:
    """Returns the advice for a stack, whose innermost frame comes first."""
    return f'add `outside.names = ["{_name(stack)}"]` to the agent\'s section'


def _name(stack: Iterable[tuple[FrameType, int]]) -> str:
    def is_own(entry: tuple[FrameType, int]) -> bool:
        return entry[0].f_code.co_filename in activation.own_files

    rest = list(itertools.dropwhile(lambda entry: not is_own(entry), stack))
    own = list(itertools.takewhile(is_own, rest))
    if not own:
        return "FILE:FUNCTION"
    # A framework calls a tool, whose result is data. That of its helpers often is not.
    caller = rest[len(own)][0].f_globals.get("__name__", "") if rest[len(own) :] else ""
    frame, line = (
        own[0] if caller in ("", "asyncio.events", "manes._program.entry", "runpy") else own[-1]
    )
    file, name = frame.f_code.co_filename, frame.f_code.co_qualname.partition(".<")[0]
    if name.startswith("<"):
        variable = re.match(r"(\w+)\s*[:=]", linecache.getline(file, line))
        name = variable[1] if variable else ""
    return file.removeprefix("/") + (f":{name}" if name else "")
