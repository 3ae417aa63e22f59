"""The host passes the bytes of a header as text: UTF-8, with a character for private use for any other byte."""

_ESCAPES = {0xDC00 + byte: 0xEF00 + byte for byte in range(0x80, 0x100)}
_BYTES = {escape: surrogate for surrogate, escape in _ESCAPES.items()}


def text(value: bytes | bytearray) -> str:
    """Returns the text for the host."""
    return value.decode(errors="surrogateescape").translate(_ESCAPES)


def data(text: str) -> bytes:
    """Returns the bytes for a client."""
    return text.translate(_BYTES).encode(errors="surrogateescape")
