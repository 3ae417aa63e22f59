"""The cookies of a web app, which a thread sends back as a browser would."""

import re
from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

_REMOVAL = re.compile(r"max-age=(0|-)|expires=[^;]*1970", re.IGNORECASE)
#: Only the thread sees such a session, so its key need not be secret.
_KEY = "manes"


def update(jar: dict[str, str], headers: Iterable[tuple[bytes, bytes]]) -> None:
    """Applies the headers of a response."""
    for text in (value.decode(errors="replace") for name, value in headers if name.lower() == b"set-cookie"):
        pair, _, attributes = text.partition(";")
        name, _, jar[name] = pair.strip().partition("=")
        if _REMOVAL.search(attributes):
            del jar[name]


def steady_sessions(app: Any) -> None:
    """Many apps make up the key of their sessions at each start, and would refuse the last event's cookie."""
    sessions: Any = getattr(app, "session_interface", None)
    if type(sessions).__module__ == "flask.sessions" and app.secret_key:
        signer = sessions.get_signing_serializer(SimpleNamespace(secret_key=_KEY, config=app.config))
        sessions.get_signing_serializer = lambda _: signer
    for each in getattr(app, "user_middleware", ()):
        if each.cls.__module__ == "starlette.middleware.sessions" and "secret_key" in getattr(each, "kwargs", ()):
            each.kwargs["secret_key"] = _KEY
