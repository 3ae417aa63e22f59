"""Requests to models in the format of a provider, for settings that ``manes.models`` lacks::

    from manes import relay

    answer = relay.send("chat", {"messages": [{"role": "user", "content": "Hello"}], "seed": 7})

The host adds the model and its credential, and translates the request if the provider has another
format. Grants, budgets and exceptions are those of ``manes.models``.
"""

import json
from collections.abc import AsyncGenerator, Generator, Iterator, Mapping
from contextlib import closing
from typing import Any

from manes import _data
from manes._relayed import Call, Format

__all__ = ["Format", "send", "send_async", "stream", "stream_async"]


def send(format: Format, body: Mapping[str, Any], model: str = "default", betas: str = "") -> Any:
    """Sends a request, and returns the JSON value of the answer.

    ``model`` is a name in the manifest, and ``betas`` is the header ``anthropic-beta``.
    """
    return json.loads(_start(format, body, model, betas, is_streamed=False).read())


async def send_async(
    format: Format, body: Mapping[str, Any], model: str = "default", betas: str = ""
) -> Any:
    """Like ``send``, but other tasks run in the meantime."""
    return json.loads(await _start(format, body, model, betas, is_streamed=False).read_async())


def stream(
    format: Format, body: Mapping[str, Any], model: str = "default", betas: str = ""
) -> Generator[Any, None, None]:
    """Yields the JSON value of each event of the answer. Closing it cancels the request."""
    with closing(_start(format, body, model, betas, is_streamed=True)) as call:
        while call.is_open:
            yield from _events(call.read())


async def stream_async(
    format: Format, body: Mapping[str, Any], model: str = "default", betas: str = ""
) -> AsyncGenerator[Any, None]:
    """Like ``stream``, but other tasks run in the meantime."""
    with closing(_start(format, body, model, betas, is_streamed=True)) as call:
        while call.is_open:
            for event in _events(await call.read_async()):
                yield event


def _start(
    format: Format, body: Mapping[str, Any], model: str, betas: str, is_streamed: bool
) -> Call:
    if body.get("stream") and not is_streamed:
        raise ValueError('a request with "stream": true needs relay.stream or relay.stream_async')
    text = _data.write({**body, "stream": True} if is_streamed else dict(body))
    return Call(format, text, model, betas, is_streamed)


def _events(text: str) -> Iterator[Any]:
    for event in text.replace("\r\n", "\n").split("\n\n"):
        data = "\n".join(line[5:] for line in event.split("\n") if line.startswith("data:"))
        if data.strip() not in ("", "[DONE]"):
            yield json.loads(data)
