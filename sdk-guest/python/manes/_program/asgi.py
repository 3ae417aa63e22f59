"""A route of a web app, such as one of FastAPI, as the entry of a program."""

import asyncio
import contextlib
import functools
from collections.abc import AsyncIterator
from typing import Any
from urllib.parse import quote, unquote

from manes._event import Draft, Event
from manes._failure import Reject
from manes._program import activation, cookies, kept, leftovers, replies, settings, turn, use_chat, values, wsgi

Message = dict[str, Any]
#: Characters of an error's body that the failure shows.
_SHOWN = 600


async def request(app: Any, event: Event, thread: kept.Thread) -> Draft:
    """Sends the data of the event to the app. Returns the body of its response, or its text for a chat."""
    if thread.is_kept:
        cookies.steady_sessions(app)
    if wsgi.is_app(app):
        app = functools.partial(wsgi.serve, app)
    data = turn.data(event)
    if not turn.messages_field(event):
        return await _request(app, event, thread, data)
    chat = turn.Turn(event)
    reply = await _request(app, event, thread, data | chat.fields())
    if isinstance(reply.data, str):
        text = replies.text_of(reply.data, reply.content_type)
        chat.keep([*chat.messages, *(use_chat.with_calls(reply.data) or [{"role": "assistant", "content": text}])])
        reply = values.draft(reply.topic, text)
    return reply


async def _request(app: Any, event: Event, thread: kept.Thread, data: Any) -> Draft:
    route = settings.get("route")
    method, _, target = route.partition(" ")
    path, _, query = turn.fill(target, event, lambda text: quote(text, safe="")).partition("?")
    body = data if isinstance(data, bytes) else values.write(data).encode()
    kind = event.content_type if isinstance(data, bytes) else "application/json"
    headers = {"host": "localhost", "content-type": kind, "content-length": str(len(body))}
    if thread.cookies:
        headers["cookie"] = "; ".join(map("=".join, thread.cookies.items()))
    scope = {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.4"},
        "http_version": "1.1",
        "method": method,
        "scheme": "http",
        "path": unquote(path),
        "raw_path": path.encode(),
        "root_path": "",
        "query_string": query.encode(),
        "headers": [(name.encode(), value.encode()) for name, value in headers.items()],
        "client": ("127.0.0.1", 0),
        "server": ("localhost", 80),
    }
    inbox: asyncio.Queue[Message] = asyncio.Queue()
    inbox.put_nowait({"type": "http.request", "body": body})
    sent: list[Message] = []

    async def send(message: Message) -> None:
        sent.append(message)

    async with _lifespan(app) as state:
        with thread.variables(with_libraries=True):
            async with leftovers.awaited():
                await app({**scope, "state": state}, inbox.get, send)
            cookies.update(thread.cookies, sent[0].get("headers", ()) if sent else ())
    if thread.cookies and event.thread and not thread.is_kept:
        activation.warn_once('the app forgets its cookies; add `keep = ["variables"]` and `memory = ["thread/*"]`')
    return _result(route, sent, f"{event.topic}.done")


def _result(route: str, sent: list[Message], topic: str) -> Draft:
    if not sent:
        raise Reject(f"{route} has sent no response")
    status, body = sent[0]["status"], b"".join(message.get("body", b"") for message in sent)
    if status >= 300:
        hint = "; `input` in the manifest turns a text into a body" if status in (400, 422) else ""
        raise Reject(f"{route} answers {status}: {body.decode(errors='replace')[:_SHOWN]}{hint}")
    kind = dict(sent[0].get("headers", [])).get(b"content-type", b"text/plain").decode()
    try:
        return Draft(topic, body.decode(), kind.partition(";")[0])
    except UnicodeDecodeError:
        return Draft(topic, body, kind)


@contextlib.asynccontextmanager
async def _lifespan(app: Any) -> AsyncIterator[dict[str, Any]]:
    state: dict[str, Any] = {}
    inbox: asyncio.Queue[Message] = asyncio.Queue()
    outbox: asyncio.Queue[Message] = asyncio.Queue()
    scope = {"type": "lifespan", "asgi": {"version": "3.0"}, "state": state}
    running = asyncio.ensure_future(app(scope, inbox.get, outbox.put))

    async def step(name: str) -> None:
        inbox.put_nowait({"type": f"lifespan.{name}"})
        reply = asyncio.ensure_future(outbox.get())
        await asyncio.wait([reply, running], return_when=asyncio.FIRST_COMPLETED)
        # An app that does not know this protocol raises an error without a reply.
        error = running.exception() if running.done() else None
        if not reply.cancel() and reply.result()["type"].endswith("failed"):
            raise error or Reject(
                reply.result().get("message", f"the {name} of the app has failed")
            )

    await step("startup")
    yield state
    await step("shutdown")
