"""A call of ``manes:calls/relay-calls``."""

from typing import Literal, get_args

from manes import _started
from manes._call import call

#: OpenAI's Chat Completions, OpenAI's Responses, or Anthropic's Messages.
Format = Literal["chat", "responses", "messages"]


class Call:
    """A started request to a model. Read it while it is open, or close it."""

    def __init__(
        self, format: Format, body: str, model: str, betas: str, is_streamed: bool
    ) -> None:
        if format not in get_args(Format):
            raise ValueError(f"the format must be one of {get_args(Format)}, not {format!r}")
        host = _started.relay_calls
        if host is None:
            raise RuntimeError("a unit test has no host, so the functions of relay need a mock")
        self._id: int = _started.start(host, host.Request(model, host.Format[format.upper()], betas, body))
        self.is_streamed = is_streamed
        self.is_open = True

    def read(self) -> str:
        """Returns the next piece of the answer. An answer that is not streamed has one piece."""
        if not self.is_open:
            # The host would end the attempt for the use of an old id.
            return ""
        _started.reported.discard(self._id)
        piece: str | None = _started.relay_calls.read(self._id) if self.is_streamed else None
        if piece is not None:
            return piece
        self.is_open = False
        return str(call(_started.relay_calls.finish, self._id))

    async def read_async(self) -> str:
        """Like ``read``, but other tasks run in the meantime. Cancelling it closes the call."""
        try:
            if self.is_open:
                await _started.ready(self._id)
        except BaseException:
            self.close()
            raise
        return self.read()

    def close(self) -> None:
        """Cancels the request, unless it has ended."""
        if self.is_open:
            self.is_open = False
            _started.calls.cancel(self._id)
            # Another task may be waiting for the next piece.
            _started.report(self._id)
            _started.reported.discard(self._id)
