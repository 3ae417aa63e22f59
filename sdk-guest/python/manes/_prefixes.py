"""Compares long runs of bytes, such as two versions of a conversation."""

from array import array

#: An array copies its bytes, so it takes only this many.
_PART = 64 * 1024


def starts_with(data: bytes, prefix: bytes | bytearray, start: int = 0) -> bool:
    """Like ``data.startswith``. In a component, that compares single bytes, whereas arrays compare eight at once."""
    whole = len(prefix) // 8 * 8
    if not data.startswith(prefix[whole:], start + whole):
        return False
    ours, theirs = memoryview(data)[start : start + whole], memoryview(prefix)[:whole]
    return all(_words(ours, at) == _words(theirs, at) for at in range(0, whole, _PART))


def _words(data: memoryview, start: int) -> "array[int]":
    words = array("Q")
    words.frombytes(data[start : start + _PART])
    return words
