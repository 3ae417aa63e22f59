"""Removes a native program's credentials from data before an encoding or a cut hides them from the host."""

import json

from manes._program import activation

#: The real values of the secrets in ``env``.
values: list[str] = []


def concealed(data: bytes) -> bytes:
    """Keeps the length, on which binary formats depend."""
    for value in filter(None, (each.encode() for each in values)):
        if value in data:
            _warn()
            data = data.replace(value, b"[secret]".ljust(len(value), b"*")[: len(value)])
    return data


def concealed_in_json(text: str) -> str:
    """Also finds a credential whose characters are escaped."""
    for value in filter(None, values):
        for form in (json.dumps(value, ensure_ascii=is_ascii)[1:-1] for is_ascii in (True, False)):
            if form in text:
                _warn()
                text = text.replace(form, "[secret]")
    return text


def _warn() -> None:
    activation.warn_once("a credential of `env` in `[agent.NAME.native]` is stored as [secret]")
