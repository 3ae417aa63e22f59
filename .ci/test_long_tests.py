"""`long_tests.py` begins with what a change calls for, and forgets nothing that got no time."""

import contextlib
import io
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import long_tests

PARTS = ["sim", "dashboard", "go", "python/unit", "crewai/crew", "mastra/mastra"]


class Selection(unittest.TestCase):
    def setUp(self):
        self.state = Path(self.enterContext(tempfile.TemporaryDirectory()), "turns.json")
        self.enterContext(patch.multiple(long_tests, STATE=self.state, output=lambda *_: "0"))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def started(self, seconds, *paths):
        """The parts that a run starts if each takes one second."""
        started = []

        def finishes(part, remaining):
            started.append(part)
            return remaining >= 1

        with patch.multiple(long_tests, finishes=finishes, changed_paths=lambda _: paths):
            with patch("time.monotonic", lambda: len(started)):
                long_tests.run(PARTS, seconds)
        return started

    def test_paths_call_for_their_parts(self):
        for path, expected in {
            "README.md": [],
            "host/ledger/src/lib.rs": ["sim"],
            "tests/tests/all/dashboard/mod.rs": ["dashboard"],
            "sdk-guest/python/manes/_program/agents/for_crewai.py": ["python/unit", "crewai/crew"],
            "tests/frameworks/mastra/package.json": ["mastra/mastra"],
        }.items():
            self.assertEqual([part for part in PARTS if long_tests.calls_for(path, part)], expected)

    def test_what_got_no_time_precedes_the_next_change(self):
        self.assertEqual(self.started(1.5, "host/api/a", "sdk-guest/go/a"), ["dashboard", "go"])
        self.assertEqual(self.started(-60, "sdk-guest/python/a"), [])
        self.assertEqual(self.started(4, "host/api/a"), ["go", "sim", "python/unit", "dashboard"])

    def test_every_part_gets_a_turn_among_constant_changes(self):
        for seconds in (0.5, 1):
            self.assertEqual({self.started(seconds, "host/api/a", "wit/a")[0] for _ in range(30)}, set(PARTS))

    def test_a_damaged_or_outdated_state_is_harmless(self):
        for text in ("{", '{"passed": "", "due": ["gone"], "turns": ["gone"]}'):
            self.state.write_text(text)
            self.assertEqual(self.started(100), PARTS)


if __name__ == "__main__":
    unittest.main()
