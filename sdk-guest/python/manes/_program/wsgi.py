"""Lets a WSGI app, such as one of Flask, answer the request of ``asgi``."""

import asyncio
import inspect
import io
import sys
from collections.abc import Callable
from typing import Any
from urllib.parse import unquote

Message = dict[str, Any]


def is_app(app: Any) -> bool:
    """Returns whether an app takes the two arguments of WSGI, and not the three of ASGI."""
    return hasattr(app, "wsgi_app") or (_takes(app, 2) and not _takes(app, 3))


def _takes(app: Any, count: int) -> bool:
    try:
        inspect.signature(app).bind(*range(count))
    except (TypeError, ValueError):
        return False
    return True


async def serve(app: Any, scope: Message, receive: Any, send: Any) -> None:
    """Acts as an ASGI app."""
    if scope["type"] != "http":
        return
    if hasattr(app, "wsgi_app") and "PROPAGATE_EXCEPTIONS" in getattr(app, "config", ()):
        # Flask's error page would hide the cause, which decides whether the event is retried.
        app.config["PROPAGATE_EXCEPTIONS"] = True
    # A view may start an event loop of its own.
    await send(await asyncio.to_thread(_respond, app, _environ(scope, (await receive())["body"])))


def _environ(scope: Message, body: bytes) -> dict[str, Any]:
    headers = {name.decode(): value.decode("latin-1") for name, value in scope["headers"]}
    return {
        "REQUEST_METHOD": scope["method"],
        "SCRIPT_NAME": "",
        "PATH_INFO": unquote(scope["raw_path"].decode("latin-1"), "latin-1"),
        "QUERY_STRING": scope["query_string"].decode("latin-1"),
        "CONTENT_TYPE": headers["content-type"],
        "CONTENT_LENGTH": headers["content-length"],
        "HTTP_HOST": headers["host"],
        **({"HTTP_COOKIE": headers["cookie"]} if "cookie" in headers else {}),
        "REMOTE_ADDR": scope["client"][0],
        "SERVER_NAME": scope["server"][0],
        "SERVER_PORT": str(scope["server"][1]),
        "SERVER_PROTOCOL": "HTTP/1.1",
        "wsgi.version": (1, 0),
        "wsgi.url_scheme": scope["scheme"],
        "wsgi.input": io.BytesIO(body),
        "wsgi.errors": sys.stderr,
        "wsgi.multithread": False,
        "wsgi.multiprocess": True,
        "wsgi.run_once": True,
    }


def _respond(app: Any, environ: dict[str, Any]) -> Message:
    """Returns the status, the headers and the whole body."""
    response: Message = {"status": 500}
    body = io.BytesIO()

    def start(status: str, headers: list[tuple[str, str]], exc_info: object = None) -> Callable[[bytes], int]:
        response["status"] = int(status.partition(" ")[0])
        response["headers"] = [(name.lower().encode(), value.encode()) for name, value in headers]
        return body.write

    pieces = app(environ, start)
    try:
        body.writelines(pieces)
    finally:
        if hasattr(pieces, "close"):
            pieces.close()
    return response | {"body": body.getvalue()}
