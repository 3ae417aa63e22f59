"""A project with ``own/`` rules and ``outside``, which ``own_host.py`` runs."""

import json
import os
import subprocess
import sys
from pathlib import Path
from textwrap import dedent
from types import SimpleNamespace

from manes_program import commands, libraries
from manes_program.component import Component

TESTS = Path(__file__).parent
#: Like a framework, it calls a tool without naming it.
PRELUDE = """\
import asyncio, os
def tool(*given, **named): return given[0] if given and callable(given[0]) else lambda f: f
def model(f, /, **arguments): return f(**arguments)
def caught(f):
    try: f()
    except Exception as error: return f"{type(error).__name__}: {error}"
"""


class OwnProject:
    def __init__(self, folder, monkeypatch):
        self.folder, self._set = folder, monkeypatch.setenv
        (folder / ".manes").mkdir()
        monkeypatch.delenv("VIRTUAL_ENV", raising=False)
        monkeypatch.setattr(libraries, "_is_present", lambda *_: True)
        monkeypatch.setattr(Component, "is_current", lambda each: self._note(each._imports))

    def _note(self, imports):
        self.snapshot = {each.module for each in imports}
        return True

    def build(self, text, rules=("*",), outside=(), files=None):
        for name, content in {"agent.py": PRELUDE + dedent(text), **(files or {})}.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(dedent(content))
        self._set("MANES_OWN_RULES", json.dumps(rules))
        self._set("MANES_OUTSIDE", json.dumps(outside))
        out = self.folder / ".manes/out.wasm"
        commands.build(self.folder, "agent.py", "answer", out, out)
        self.program = json.loads(out.with_suffix(".program").read_text())
        self.tools = {each["name"]: each for each in json.loads(out.with_suffix(".own").read_text())["tools"]}
        return self

    def run(self, **verdicts):
        command = [sys.executable, "-B", TESTS / "own_host.py", json.dumps(verdicts)]
        variables = os.environ | {"PYTHONPATH": str(TESTS.parent), "SIDE": "in"}
        ran = subprocess.run(command, cwd=self.folder, env=variables, capture_output=True, text=True, timeout=300)
        assert ran.returncode == 0, ran.stderr
        found = json.loads(ran.stdout.splitlines()[-1])
        return SimpleNamespace(**found, judged=[each for each in found["calls"] if ":" not in each[0]])
