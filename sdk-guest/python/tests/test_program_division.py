"""Which statements ``outside`` takes out of the sandbox, and what it refuses."""

import pytest
from manes_program import Problem, commands

SHOP = """
import sqlite3
LIMIT = 5
db = sqlite3.connect(":memory:")
def prepare(): db.execute("create table t (n)")
prepare()
for n in range(3):
    db.execute("insert into t values (?)", [n])
def unused(): db.close()
def count(): return db.execute("select count(*) + ? from t", [LIMIT]).fetchone()[0]
"""


def test_a_function_takes_its_objects_and_their_preparation(own, capsys):
    own.build(SHOP + "def answer(): return [count(), LIMIT]", outside=["agent.py:count"])
    printed = capsys.readouterr().out
    assert "agent.py, outside: db, prepare, line 12, line 13, count\nagent.py, on both sides: LIMIT" in printed
    assert "sqlite3" not in own.snapshot
    assert own.run().result == [8, 5]


@pytest.mark.parametrize(
    "use",
    [
        "from pkg.shop import count",
        "from pkg.shop import *",
        "from pkg import count",
        "from pkg import *",
        "import pkg.shop\ndef count(): return pkg.shop.count()",
        "def count():\n  from pkg import shop as s\n  return s.count()",
    ],
)
def test_a_module_offers_only_what_the_program_uses(own, use):
    files = {"pkg/shop.py": SHOP, "pkg/__init__.py": "from .shop import count, db\n__all__ = ['count', 'db']"}
    own.build(f"{use}\ndef answer(): return count()", outside=["pkg/shop.py"], files=files)
    assert "sqlite3" not in own.snapshot
    assert list(own.tools) == ["count"]
    assert own.run().result == 8


def test_a_helper_module_follows_and_finds_its_files(own):
    files = {
        "lib/reports.py": "from . import base\ndef read(): return base.TEXT + open('data/a.txt').read()",
        "lib/base.py": """
            import csv, os, pathlib
            assert os.environ["SIDE"] == "out"
            TEXT = (pathlib.Path(__file__).parents[1] / "data/a.txt").read_text()
        """,
        "data/a.txt": "a",
    }
    own.build("from lib.reports import read\ndef answer(): return read()", outside=["lib/reports.py"], files=files)
    assert list(own.program["texts"]) == ["/agent.py", "/lib/reports.py"]
    assert own.run().result == "aa"


def test_the_tools_of_a_module_are_made_in_the_sandbox(own):
    module = """
        import functools, os
        class Tool:
            def __init__(self, func): self.func, self.side = func, os.environ["SIDE"]
        def twice(f): return functools.wraps(f)(lambda: f() + os.environ["SIDE"])
        @twice
        def side(): return os.environ["SIDE"]
        made = Tool(side)
        made.name = "Side"
        TOOLS = [made]
    """
    text = "from m import TOOLS\ndef answer(): return [TOOLS[0].side, TOOLS[0].func()]"
    ran = own.build(text, outside=["m.py"], files={"m.py": module}).run()
    assert (ran.result, ran.judged) == (["in", "outout"], [["Side", {}]])


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("SEEN.append(1)", 'own `SEEN`.*"agent.py:g"'),
        ("alias = SEEN; alias[0] = 1", "own `SEEN`"),
        ("fill(SEEN)", "own `SEEN`"),
        ("g()[0].clear()", "own `"),
        ("global N; N = 1", "own `N`"),
        ("global LATE; LATE = 1", "own `LATE`"),
        ("file.read()", "own `file`"),
        ("yield", "yields"),
        ("interrupt()", "works only in the sandbox"),
    ],
)
def test_what_cannot_be_divided_is_refused(own, body, message):
    text = f"""
        from langgraph.types import interrupt
        SEEN = []
        N = 0
        file = open("x")
        def fill(items): items.append(1)
        def f(): {body}
        def g(): return SEEN, N, LATE, file
        def answer(): return f(), g()
    """
    with pytest.raises(Problem, match=message):
        own.build(text, outside=["agent.py:f"])


@pytest.mark.parametrize(
    ("name", "message"),
    [("agent.py", "entry stays"), ("no.py", "no such file"), ("agent.py:nil", "does not define")],
)
def test_a_wrong_name_is_refused(own, name, message):
    with pytest.raises(Problem, match=message):
        own.build("def answer(): ...", outside=[name])


def test_a_rule_that_outside_code_would_pass_by_is_reported(own, capsys):
    own.build("def book(): ...\ndef f(): book()\ndef answer(): f()", ["f", "book"], ["agent.py:f"])
    assert "own/book do not apply where outside code calls it: f" in capsys.readouterr().out


def test_an_obstacle_has_the_line_for_the_manifest(own):
    own.build("import subprocess\ndef ls(): subprocess.run('ls')\ndef answer(): ls()")
    [obstacle] = commands.describe(own.folder, "agent.py", "answer")["obstacles"]
    assert "[agent.NAME.native]" in obstacle


FACTORY = """
import collections
def make(size=2):
    word = "a"
    queue = collections.deque([word, os.environ["SIDE"]])
    other = collections.deque([], size)
    return [word, queue.pop()]
def answer(): return make()
"""


def test_a_variable_of_a_factory_can_be_named(own):
    assert own.build(FACTORY, outside=["agent.py:make.queue"]).run().result == ["a", "out"]


def test_a_variable_that_depends_on_a_parameter_is_refused(own):
    with pytest.raises(Problem, match="depends on the parameter `size`"):
        own.build(FACTORY, outside=["agent.py:make.other"])


def test_a_statement_that_would_run_too_early_is_refused(own):
    with pytest.raises(Problem, match="agent.py:18 would run outside before agent.py:17"):
        own.build(SHOP + "count()\ndb.commit()\ndef answer(): ...", outside=["agent.py:count"])
