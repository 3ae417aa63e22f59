"""Prints the files that contain a text, even if a NATS server has compressed them: stored_text.py TEXT FOLDER…"""

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from io import BytesIO
from pathlib import Path

#: A compressed file has this mark, its size, chunks in the format S2, and a checksum of eight bytes.
COMPRESSED = b"cmp\x01"
#: The further bytes and the least length of a copy that repeats the last offset, by its short length.
LONG_REPEATS = {9: (1, 8), 10: (2, 260), 11: (3, 65540)}


def number(source: BytesIO, size: int) -> int:
    return int.from_bytes(source.read(size), "little")


def varint(source: BytesIO) -> int:
    low = number(source, 1)
    return low if low < 128 else low - 128 + 128 * varint(source)


def expand(source: BytesIO) -> bytearray:
    size, plain, offset = varint(source), bytearray(), 0
    while tag := source.read(1):
        upper, kind = divmod(tag[0], 4)
        if kind == 0:
            plain += source.read(1 + (upper if upper < 60 else number(source, upper - 59)))
            continue
        if kind == 1:
            length, given = 4 + upper % 8, upper // 8 * 256 + number(source, 1)
            if not given and length in LONG_REPEATS:
                further, least = LONG_REPEATS[length]
                length = least + number(source, further)
            offset = given or offset
        else:
            length, offset = 1 + upper, number(source, 2 * kind - 2)
        start = len(plain) - offset
        plain += (plain[start : start + length] * (1 + length // offset))[:length]
    if len(plain) != size:
        raise ValueError(f"a chunk has {len(plain)} bytes instead of {size}")
    return plain


def content(path: Path) -> bytes:
    stored = path.read_bytes()
    if not stored.startswith(COMPRESSED):
        return stored
    source, chunks = BytesIO(stored[len(COMPRESSED) : -8]), []
    varint(source)
    while kind := source.read(1):
        size = number(source, 3)
        chunk = source.read(size)
        # The server may still be writing the last chunk. Each one begins with a checksum.
        chunks.append(expand(BytesIO(chunk[4:])) if kind == b"\0" and len(chunk) == size else chunk[4:])
    return b"".join(chunks)


def files_with(text: str, *folders: Path) -> Iterator[Path]:
    for top in folders:
        for folder, _, names in os.walk(top):
            for path in (Path(folder, name) for name in names):
                with suppress(FileNotFoundError):
                    if path.is_file() and text.encode() in content(path):
                        yield path


if __name__ == "__main__":
    for found in files_with(sys.argv[1], *map(Path, sys.argv[2:])):
        print(found)
