"""Stubs: artifacts that have a program and name its interpreter (FORMAT.md, "Programs")."""

import re

BEGINNING = b"\0asm\x0d\0\x01\0\0\x32\x11manes:interpreter"
STUB = re.compile(
    re.escape(BEGINNING) + rb"(.{32})\x00([\x80-\xff]{0,4}[\x00-\x7f])(\x0dmanes:program.*)",
    re.DOTALL,
)


def interpreter_of(artifact: bytes) -> "bytes | None":
    """Returns the digest of the interpreter, if the artifact is a stub."""
    found = STUB.fullmatch(artifact)
    if not found:
        return None
    digest, size, section = found.groups()
    if sum((digit & 0x7F) << (7 * place) for place, digit in enumerate(size)) != len(section):
        return None
    try:
        section.decode("utf-8")
    except UnicodeDecodeError:
        return None
    return digest
