"""Sends HTTP requests through the guest. The adapters get it in place of ``_program.exchange``."""

import base64
from collections.abc import AsyncIterator, Iterator
from dataclasses import asdict, dataclass

from manes._failure import Denied, Invalid, Malformed, OverBudget, Unavailable
from manes._program.own import crossing

from manes_outside import channel

FAILURES = (Denied, Invalid, Malformed, OverBudget, Unavailable)


@dataclass(frozen=True)
class Request:
    """A request of any client."""

    method: str
    url: str
    headers: list[tuple[str, str]]
    body: bytes
    timeout: float | None = None

    def header(self, name: str) -> str:
        """Returns the values of a header with a lowercase name."""
        return ",".join(value for key, value in self.headers if key.lower() == name)


@dataclass(frozen=True)
class Answer:
    """An answer, whose body arrives in one piece."""

    status: int
    headers: list[tuple[str, str]]
    first: bytes
    rest: None = None

    def __iter__(self) -> Iterator[bytes]:
        yield self.first

    async def __aiter__(self) -> AsyncIterator[bytes]:
        yield self.first

    def close(self) -> None:
        """Nothing is left to give up."""


def send(request: Request) -> Answer:
    """Sends a request under the agent's grants and budgets."""
    answer = channel.request(asdict(request) | {"body": crossing.readable(request.body)})
    if "error" in answer:
        kinds = {kind.__name__: kind for kind in FAILURES}
        raise kinds.get(answer["error"], TimeoutError)(answer["message"])
    headers = [(name, value) for name, value in answer["headers"]]
    return Answer(answer["status"], headers, base64.b64decode(answer["body"]))


async def send_async(request: Request) -> Answer:
    """Like ``send``. The guest serves one request at a time."""
    return send(request)
