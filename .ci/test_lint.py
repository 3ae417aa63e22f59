"""Each checker of `lint.py` finds a fault in a new file, and leaves old files alone."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

LINT = Path(__file__).with_name("lint.py")
GO_MODULE = "module example\n\ngo 1.25\n"
BAD_GO = 'package example\n\nimport "fmt"\n\nfunc {}() {{ fmt.Printf("%d", "text") }}\n'
FAULTS = {
    "unused.py": ("import os\n", "ruff"),
    "tests/unused.py": ("import sys\n", "ruff"),
    "untyped.py": ("def double(number):\n    return 2 * number\n", "mypy"),
    "stop.js": ("debugger;\n", "oxlint"),
    "untyped.js": ("export const double = (number) => 2 * number;\n", "tsc"),
    "wrong.ts": ("export const count: number = 'one';\n", "tsc"),
    "unquoted": ("#!/bin/sh\nrm $1\n", "shellcheck"),
    "example/print.go": (BAD_GO.format("Print"), "go vet"),
    "example/print_wasip1.go": (BAD_GO.format("PrintInComponent"), "go vet"),
}


class Lint(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init", "--quiet")

    def git(self, *arguments):
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com"]
        subprocess.run(["git", *identity, *arguments], cwd=self.folder, check=True)

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_text(text)

    def release(self, files):
        self.write({"example/go.mod": GO_MODULE, **files})
        self.git("add", ".")
        self.git("commit", "--quiet", "--message", "The release")

    def lint(self, release="HEAD"):
        return subprocess.run([sys.executable, LINT, release], cwd=self.folder, capture_output=True, text=True)

    def test_each_fault_in_a_new_file_is_found(self):
        self.release({})
        self.write({name: text for name, (text, _) in FAULTS.items()})
        ran = self.lint()
        self.assertEqual(ran.returncode, 1)
        for name, (_, checker) in FAULTS.items():
            self.assertRegex(ran.stderr, rf"(?s){checker} failed:\n((?! failed:\n).)*{name.removeprefix('example/')}")

    def test_an_old_file_stays_exempt_after_it_was_moved_and_then_rewritten(self):
        self.release({"unused.py": "import os\n"})
        self.git("mv", "unused.py", "moved.py")
        self.git("commit", "--quiet", "--message", "Move it")
        self.write({"moved.py": "import json, sys\n"})
        self.assertEqual(self.lint("HEAD~").returncode, 0)

    def test_old_files_are_exempt_and_tests_need_no_types(self):
        self.release({name: text for name, (text, _) in FAULTS.items()})
        self.git("mv", "unused.py", "moved.py")
        self.write(
            {
                "stop.js": "debugger;\ndebugger;\n",
                "tests/untyped.py": FAULTS["untyped.py"][0],
                "double.test.js": FAULTS["untyped.js"][0],
                "user.py": "import untyped\n\nNAME: str = untyped.__name__\n",
                "user.ts": "export { count } from './wrong.ts';\n",
                "example/good.go": "package example\n",
            }
        )
        ran = self.lint()
        self.assertEqual((ran.stderr, ran.stdout), ("", "new files pass: ruff, mypy, oxlint, tsc, go vet\n"))


if __name__ == "__main__":
    unittest.main()
