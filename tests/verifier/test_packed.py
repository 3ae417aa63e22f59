"""Tests packed blocks."""

import io
import unittest

from manes import segment
from manes.errors import Refused
from support import segment_of


def new(data):
    return len(data).to_bytes(3, "little") + data


def reference(offset, length):
    return offset.to_bytes(4, "little") + length.to_bytes(3, "little") + new(b"")


def read(pieces):
    """The first payload lies at offset 32, and the packed one at 52."""
    data = segment_of([b"wxyz", b"\x02" + pieces, b"last"])
    return [block for _, block in segment.frames(io.BytesIO(data), len(data))][1:]


class Packed(unittest.TestCase):
    def test_references_reach_earlier_frames_and_their_own(self):
        self.assertEqual(read(new(b"ab") + reference(56, 2) + reference(33, 2)), [b"ababxy", b"last"])

    def test_other_references_are_refused(self):
        for piece in [reference(56, 3), reference(51, 2), reference(59, 0), reference(56, 2)[:-1]]:
            self.assertRaises(Refused, read, new(b"ab") + piece)

    def test_a_small_payload_cannot_fill_the_memory(self):
        self.assertRaises(Refused, read, new(bytes(1 << 20)) + reference(56, 1 << 20) * 100_000)
