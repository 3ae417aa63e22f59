"""A top level that runs ahead of its events. Forked processes stand in for the instances of a component."""

import json
import subprocess
import sys
from pathlib import Path

import manes_build
import pytest

DRAWS = "draws a random value"
EQUAL = {
    "generator": "import random\ndice = random.Random()\nf = lambda: [dice.random(), random.random()]",
    "chosen": "import random\nrandom.seed(42)\na = random.random()\nf = lambda: [a, random.random(), ID()]",
    "released": "import random\nrandom.seed(1)\nrandom.random()\nrandom.seed()\nf = lambda: random.random()",
    "late choice": "import random\ndice = random.Random()\ndice.seed(3)\nf = lambda: [dice.random(), ID()]",
    "library": "import random, library\nrandom.seed(1)\nf = lambda: library.dice.random()",
    "hook": "import os\nn = []\nos.register_at_fork(after_in_child=lambda: n.append(1))\nf = lambda: [n, ID()]",
    "library's hook": "import library\nlibrary.state.append(1)\nf = lambda: [library.state, ID()]",
    "library's time": "from library import loaded\nf = lambda: [loaded // 86400, ID()]",
    "loop": "import asyncio\nloop = asyncio.get_event_loop()\nf = lambda: [loop is asyncio.get_event_loop(), ID()]",
    "output": "import sys, manes\nprint('a')\nmanes.log.warn('b')\nw = sys.stdout.buffer.write\n"
    "f = lambda: [w(b'c'), ID()]",
    "closed": "import sys\nprint('a')\nsys.stdout.close()\nf = ID",
    "logging": "import logging\nlogging.basicConfig()\nf = lambda: [logging.warning('a'), ID()]",
    "database": "import sqlite3\nc = sqlite3.connect(':memory:')\nc.execute('create table t(a)')\n"
    "f = lambda: [c.execute('insert into t values (1)').rowcount, ID()]",
    "growth": "seen = []\nf = lambda: [seen.append(1), seen, ID()]",
}
REFUSED = {
    "import random\nrandom.random()\npass": DRAWS,
    "import random\nrandom.Random().choice('ab')\npass": DRAWS,
    "import random\nrandom.gauss(0, 1)\nrandom.seed(1)": DRAWS,
    "import library\nlibrary.dice.random()\npass": DRAWS,
    "import tempfile\ntempfile.mktemp()\npass": DRAWS,
    "import copy, random\ncopy.copy(random.Random())": "copies the state of a random generator",
    "import random\ntry: random.getstate()\nexcept BaseException: pass": "copies the state of a random generator",
    "import library\nlibrary.loaded + 1": "uses library.loaded, which differs in each event",
    "pass\nraise KeyError('secret')": "raises KeyError",
}
LIBRARIES = """\
import copy, uuid_utils.compat, typing, pydantic; from langchain_core.messages import SystemMessage; \
from langgraph.checkpoint.memory import MemorySaver; from langgraph.store.memory import InMemoryStore; \
from langgraph.graph import StateGraph, MessagesState; from langchain_core.tools import tool
"""
OF_ID, OF_SAVER = "uses the random id of a message", "uses a checkpointer, whose content depends on the thread"
EQUAL_WITH_LIBRARIES = [
    "m = SystemMessage('a')\nSystemMessage('b')\nc, i = m.model_copy(), m.id\nf = lambda: [m.id, c.id, i, ID()]",
    "m = SystemMessage('a')\nm.id = 'own'\nf = lambda: [m.id, ID()]",
    "a, b = MemorySaver(), MemorySaver()\nbuilder = StateGraph(MessagesState).add_node('n', lambda state: {})\n"
    "builder.set_entry_point('n').compile(a, store=InMemoryStore())\n"
    "f = lambda: [type(a).__name__, vars(b).get('_name'), ID()]",
    "now = {}\nextra = pydantic.Field(json_schema_extra=lambda schema: schema.update(now))\n"
    "@tool\ndef t(a: typing.Annotated[int, extra]): 'T'\n@tool\ndef u(a: int): 'U'\n"
    "def f():\n now['title'] = u.description = ID()\n return [x.tool_call_schema.model_json_schema() for x in (t, u)]",
]
REFUSED_WITH_LIBRARIES = {
    "str(SystemMessage('a'))": OF_ID,
    "SystemMessage('a').model_dump_json()": OF_ID,
    "ids = [SystemMessage('a').id]": OF_ID,
    "SystemMessage('a').id[3:]": OF_ID,
    "uuid_utils.compat.uuid4()": DRAWS,
    "get = MemorySaver().get_tuple": OF_SAVER,
    "copy.copy(MemorySaver())": OF_SAVER,
    "InMemoryStore().get(('a',), 'b')": "depends on the user or the thread of the event",
}


def outcomes(folder, texts, libraries="", function="f", **setting):
    given = json.dumps([list(texts), libraries, function, {"thread": "thread/", **setting}])
    command = [sys.executable, "-Bu", Path(__file__).with_name("start_host.py"), given]
    return json.loads(subprocess.check_output(command, cwd=folder, env={"PYTHONPATH": str(manes_build.SDK)}))


def assert_equal_starts(outcome):
    assert outcome["prepared"] == outcome["plain"]
    first, second = outcome["prepared"]
    assert first["result"] != second["result"]


def test_a_program_cannot_tell_that_its_top_level_ran_ahead(tmp_path):
    found = dict(zip(EQUAL, outcomes(tmp_path, EQUAL.values()), strict=True))
    for outcome in found.values():
        assert_equal_starts(outcome)
    assert [(each["output"], each["log"]) for each in found["output"]["prepared"]] == [("a\nc", ["b"])] * 2
    assert "forgets" in found["database"]["prepared"][0]["log"][0]
    assert "program.seen" in found["growth"]["prepared"][0]["log"][0]


def test_a_factory_runs_for_each_event(tmp_path):
    assert_equal_starts(*outcomes(tmp_path, ["def f():\n made = ID()\n return lambda: made"], function="f()"))


def test_a_top_level_that_could_tell_gives_up_with_its_line(tmp_path):
    reasons = [each["prepared"] for each in outcomes(tmp_path, REFUSED)]
    assert reasons == [f"program.py:2 {deed}" for deed in REFUSED.values()]


def test_a_chosen_state_is_not_taken_for_a_missing_seed(tmp_path):
    [outcome] = outcomes(tmp_path, ["import copy, random\ndice = copy.copy(random.Random(0))"])
    assert outcome["prepared"] == f"it {DRAWS}"


@pytest.mark.parametrize(
    ("options", "word"),
    [
        ({"args": []}, "`args`"),
        ({"keep": ["files"]}, "`keep`"),
        ({"only_load": True}, ""),
        ({"function": "__main__"}, ""),
    ],
)
def test_some_entries_never_run_ahead(tmp_path, options, word):
    [outcome] = outcomes(tmp_path, ["f = print"], **options)
    assert outcome["prepared"].partition(" ")[0] == word


def test_messages_and_checkpointers_wait_for_the_event(tmp_path):
    pytest.importorskip("langgraph")
    texts = [LIBRARIES + each for each in (*EQUAL_WITH_LIBRARIES, *REFUSED_WITH_LIBRARIES)]
    found = outcomes(tmp_path, texts, LIBRARIES + "from manes._program import graphs; graphs.adapt()")
    for _ in EQUAL_WITH_LIBRARIES:
        assert_equal_starts(found.pop(0))
    assert [each["prepared"] for each in found] == [f"program.py:2 {deed}" for deed in REFUSED_WITH_LIBRARIES.values()]


def test_a_tool_shows_the_edits_of_its_schema_before_its_first_use(tmp_path):
    pytest.importorskip("langgraph")
    program = (
        "@tool\ndef t(a: int = 1): 'T'\na = t.args_schema.model_fields['a']\n"
        "def f():\n {}\n return [t.model_copy().args, t.args, ID()]"
    )
    edits = ["pass", "a.description = ID()", "a.default = True", "a.annotation = str", "t.args; a.default = 2"]
    for outcome in outcomes(tmp_path, [LIBRARIES + program.format(each) for each in edits], LIBRARIES):
        assert_equal_starts(outcome)


@pytest.mark.parametrize(("name", "setting"), [("__main__", {}), ("json", {"keep": ["variables"]})])
def test_a_module_of_the_program_is_found_in_the_place_of_a_loaded_one(tmp_path, name, setting):
    (tmp_path / "program.py").write_text(
        "from manes._program.kept import unseen\nprint(*dict(unseen.own_modules()), end='')"
    )
    host = f"""if True:
        import os, runpy
        from manes import _host
        from manes._program import activation, kept
        _host.settings["manes.program"] = {json.dumps(setting)!r}
        activation.own_files = [os.path.abspath("program.py")]
        kept.unseen.skip_loaded_modules()
        runpy.run_module("program", run_name={name!r}, alter_sys=True)
    """
    command = [sys.executable, "-Bc", host]
    assert subprocess.check_output(command, cwd=tmp_path, env={"PYTHONPATH": str(manes_build.SDK)}, text=True) == name
