"""Packed blocks (FORMAT.md, "Packed blocks")."""

from .errors import Refused

BLOCK_BYTES = (1 << 24) - 1


def unpack(stream, start, payload):
    """Returns the block in a payload at the offset `start` of the segment. Leaves `stream` behind the payload."""
    if payload[:1] != b"\x02":
        return payload
    at = 1

    def take(count):
        nonlocal at
        if at + count > len(payload):
            raise Refused("a packed block ends within a piece", start + at)
        at += count
        return payload[at - count : at]

    def number(width):
        return int.from_bytes(take(width), "little")

    block = bytearray(take(number(3)))
    while at < len(payload):
        here, offset, length = start + at, number(4), number(3)
        if offset + length > (start if offset < start else here):
            raise Refused("a reference to bytes that do not lie before it", here)
        stream.seek(offset)
        block += stream.read(length) + take(number(3))
        if len(block) > BLOCK_BYTES:
            raise Refused("a packed block of 16 MiB or more", here)
    stream.seek(start + len(payload))
    return bytes(block)
