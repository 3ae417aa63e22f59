"""The standard streams."""

import codecs
import io
import os
import re
import sys
import tempfile
from typing import Any

from manes._program import scripts
from manes._program.hooks import replace

from manes_native import channel
from manes_native.wrapping import wrap

#: Colours, movements of the cursor, titles and links.
_FOR_TERMINAL = re.compile(rb"\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)")
#: What a spinner or a progress bar has written over.
_OVERWRITTEN = re.compile(rb"(?m)^.*\r(?=[^\r\n])")


class _Printed(io.RawIOBase):
    """Sends what is written to the host."""

    def __init__(self, kind: str, descriptor: int) -> None:
        self.name, self._kind, self._descriptor = f"<{kind}>", kind, descriptor
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._descriptor

    def write(self, data: Any) -> int:
        if not channel.is_open():
            return os.write(self._descriptor, data)
        channel.send({self._kind: self._decoder.decode(bytes(data))})
        return len(data)

    def close(self) -> None:
        """A program may drop a wrapper that it has put around the stream."""


class _OfScript(io.FileIO):
    """A file at a standard descriptor, which the subprocesses of a script share."""

    def __init__(self, descriptor: int, content: bytes = b"") -> None:
        with tempfile.TemporaryFile() as file:
            file.write(content)
            file.seek(0)
            os.dup2(file.fileno(), descriptor)
        super().__init__(descriptor, "r+", closefd=False)

    def getvalue(self) -> bytes:
        printed = os.pread(self.fileno(), os.fstat(self.fileno()).st_size, 0)
        return _OVERWRITTEN.sub(b"", _FOR_TERMINAL.sub(b"", printed))

    def close(self) -> None:
        """As above."""


def install() -> None:
    """Call it before a library can keep one of the streams."""
    for descriptor, kind in enumerate(("stdout", "stderr"), 1):
        buffer = io.BufferedWriter(_Printed(kind, descriptor))
        stream = io.TextIOWrapper(buffer, "utf-8", "backslashreplace", line_buffering=True)
        replace(sys, **{kind: stream, f"__{kind}__": stream})
    replace(scripts, pipes_arguments=False, standard_streams=lambda given: (_OfScript(0, given), _OfScript(1)))
    wrap(os, "get_terminal_size", _terminal_size)


def _terminal_size(real: Any, /, *given: Any) -> Any:
    """A chat for the terminal relies on having one."""
    try:
        return real(*given)
    except OSError:
        return os.terminal_size((80, 24))
