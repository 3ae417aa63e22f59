"""Checkpoints: C2SP signed notes over the head of the ledger's tree (FORMAT.md, "Checkpoints").

Invariant: if `open_note` returns a `Checkpoint`, one of the given keys signed exactly its size and
root.
"""

from .errors import Refused
from .hashing import base64_exact, is_hex, sha256
from .limits import CHECKPOINT_BYTES, MAX_U64

DASH = "\u2014 "


class Checkpoint:
    """The size and root of the tree, and the key that signed them."""

    __slots__ = ("size", "root", "key")

    def __init__(self, size, root, key):
        self.size = size
        self.root = root
        self.key = key


def origin_of(ledger):
    return "manes.ledger/" + ledger.hex()


def key_id(origin, key):
    return sha256(origin.encode() + b"\n\x01" + key)[:4]


def open_note(data, ledger, keys, verify, single):
    """Returns the checkpoint in the bytes `data`.

    It must be of `ledger` and signed by one of `keys`. If `single` is true, it must have exactly
    one signature line.
    """
    if len(data) > CHECKPOINT_BYTES:
        raise Refused("the note is over 64 KiB")
    try:
        text = data.decode("utf-8")
    except UnicodeDecodeError as bad:
        raise Refused("the note is not valid UTF-8", bad.start) from None
    if not text.endswith("\n"):
        raise Refused("the last line of the note does not end with a line break", len(data))
    # Only 0a ends a line, so splitlines() would be wrong.
    lines = text[:-1].split("\n")
    if len(lines) < 5 or lines[3] != "":
        raise Refused("the note is not three lines, an empty one and signatures")
    origin = origin_of(ledger)
    if lines[0] != origin:
        raise Refused("the note's origin is %s, not %s" % (ascii(lines[0]), origin), 0)
    size = _size(lines[1])
    root = base64_exact(lines[2], "the note's root")
    if len(root) != 32:
        raise Refused("the note's root has %d bytes, not 32" % len(root))
    signatures = lines[4:]
    if single and len(signatures) != 1:
        raise Refused("the note has %d signature lines, not one" % len(signatures))
    for line in signatures:
        if not line.startswith(DASH):
            raise Refused("a line after the note's empty line does not begin with a dash and a space")
    signed = "\n".join(lines[:3]).encode() + b"\n"
    finding = Refused("no signature line of the note names its origin")
    for line in signatures:
        try:
            return Checkpoint(size, root, _signer(line, origin, keys, signed, verify))
        except Refused as refused:
            # An invalid line is not an error if another line is valid. If no line is valid, the
            # last line that names this origin gives the reason.
            if line.startswith(DASH + origin + " "):
                finding = refused
    raise finding


def head_of(note):
    """Returns the origin, the size and the root in the text `note`, without checking a signature."""
    lines = note.split("\n")
    if len(note.encode()) > CHECKPOINT_BYTES or len(lines) < 5 or lines[3] != "":
        raise Refused("the note is not three lines, an empty one and signatures")
    name, _, ledger = lines[0].partition("/")
    root = base64_exact(lines[2], "the note's root")
    if name != "manes.ledger" or not is_hex(ledger, 32) or len(root) != 32:
        raise Refused("the note is not a checkpoint of a ledger")
    return lines[0], _size(lines[1]), root


def _size(text):
    if not text or any(c not in "0123456789" for c in text) or (text[0] == "0" and text != "0"):
        raise Refused("the note's size is not a decimal number without leading zeros")
    # Check the length first: for a very long number int() raises an exception of its own.
    if len(text) > 20 or int(text) > MAX_U64:
        raise Refused("the note's size is over 64 bits")
    return int(text)


def _signer(line, origin, keys, signed, verify):
    """Returns the key for which this signature line is valid."""
    parts = line[len(DASH):].split(" ")
    if len(parts) != 2 or parts[0] != origin:
        raise Refused("a signature line of the note is not dash, origin and base64")
    signature = base64_exact(parts[1], "a signature of the note")
    if len(signature) != 68:
        raise Refused("a signature of the note has %d bytes, not 4 + 64" % len(signature))
    known = False
    for key in keys:
        if key_id(origin, key) == signature[:4]:
            known = True
            if verify(key, signed, signature[4:]):
                return key
    raise Refused(
        "the note's signature is not valid" if known else "the note is signed by a key that this ledger has not enrolled"
    )
