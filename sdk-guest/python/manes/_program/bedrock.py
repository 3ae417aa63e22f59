"""Bedrock's errors, and the binary frames that its streams have in place of server-sent events."""

import base64
import binascii
import json
import struct
from collections.abc import Iterator

TYPE = "application/vnd.amazon.eventstream"
#: The exception of botocore for each status of the host.
ERRORS = {
    400: "ValidationException",
    402: "ServiceQuotaExceededException",
    403: "AccessDeniedException",
    502: "ModelErrorException",
    503: "ServiceUnavailableException",
}
#: The type of a header whose value is a text.
_TEXT = 7


def events(piece: str) -> bytes:
    """Returns the frames for ConverseStream."""
    return b"".join(_frame(kind, data) for kind, data in _read(piece))


def chunks(piece: str) -> bytes:
    """Returns the frames for InvokeModelWithResponseStream, which wrap the events of the model."""
    wrapped = ({"bytes": base64.b64encode(data).decode()} for _, data in _read(piece))
    return b"".join(_frame("chunk", json.dumps(each).encode()) for each in wrapped)


def usage(message: str) -> list[tuple[str, str]]:
    """Returns the headers in which InvokeModel repeats the tokens of a message."""
    tokens = json.loads(message).get("usage", {})
    return [
        (f"x-amzn-bedrock-{kind}-token-count", str(tokens.get(f"{kind}_tokens", 0)))
        for kind in ("input", "output")
    ]


def _read(piece: str) -> Iterator[tuple[str, bytes]]:
    for event in filter(None, piece.split("\n\n")):
        kind, _, data = event.removeprefix("event: ").partition("\ndata: ")
        yield kind, data.encode()


def _frame(kind: str, payload: bytes) -> bytes:
    fields = {":event-type": kind, ":content-type": "application/json", ":message-type": "event"}
    headers = b"".join(
        bytes([len(name)]) + name.encode() + struct.pack(">BH", _TEXT, len(value)) + value.encode()
        for name, value in fields.items()
    )
    prelude = struct.pack(">II", 16 + len(headers) + len(payload), len(headers))
    return _checked(_checked(prelude) + headers + payload)


def _checked(data: bytes) -> bytes:
    return data + struct.pack(">I", binascii.crc32(data))
