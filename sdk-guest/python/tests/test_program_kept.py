"""`keep`: what a program has changed comes back in the next event of its thread."""

import ast
import datetime
import fractions
import ipaddress
import json
import re
import sys
import textwrap
import zoneinfo

import pytest
from manes import testing
from manes._program.kept.encoding import Decoder, Encoder
from manes_program import state

KEEP = {"keep": ["variables"], "thread": "thread/a/"}
CHAT = KEEP | {"args": []}


@pytest.fixture
def turn(run):
    def turn(program, text, setting=KEEP, thread="t"):
        function = "__main__" if "args" in setting else "f"
        # `request()` stands for a call of a model.
        start = "import manes.memory\nrequest = lambda: manes.memory.get('agent/a')\n"
        return run(start + textwrap.dedent(program), text, function, setting, thread=thread).data

    return turn


def warnings(without="has answered the first question"):
    return " ".join(line.message for line in testing.log() if without not in line.message)


def test_a_chat_for_the_terminal_continues_without_its_greeting(turn):
    program = """
        def main():
            said = [{"role": "system", "content": "PROMPT"}]
            print("Welcome")
            while True:
                said.append({"role": "user", "content": input("> ")})
                request()
                print([each["content"] for each in said])
        main()
    """
    assert turn(program, "one", CHAT) == "Welcome\n['PROMPT', 'one']"
    assert turn(program, "two\nlines", CHAT) == "['PROMPT', 'one', 'two\\nlines']"
    assert turn(program.replace("PROMPT", "new"), "3", CHAT).startswith("['new', 'one'")
    assert turn(program, "other", CHAT, thread="u") == "Welcome\n['PROMPT', 'other']"
    assert not warnings()


@pytest.mark.skipif(sys.version_info < (3, 13), reason="earlier frames take no new values")
def test_a_local_variable_gets_its_last_value(turn):
    program = """
        def main():
            last = None
            while True:
                text = input()
                print(last, end=request() or "")
                last = text
        main()
    """
    assert [turn(program, text, CHAT) for text in "abc"] == ["None", "a", "b"]


def test_each_event_answers_one_question_of_a_form_and_then_the_chat(turn):
    program = """
        def ask(question):
            return input(question)
        print("Welcome")
        name, town, said = ask("Name? "), ask("Town? "), []
        while (text := input("> ")) != "bye":
            said.append(text)
            request()
            print(name, town, said)
        print("Bye")
    """
    answers = [turn(program, text, CHAT) for text in ("Ada", "Oslo", "a", "b", "bye", "Bo")]
    expected = ["Welcome\nTown?", ">", "Ada Oslo ['a']", "Ada Oslo ['a', 'b']", "Bye"]
    assert answers == [*expected, expected[0]]
    assert "the first question of the script: Name?" in warnings(without="nothing")
    assert not warnings()
    assert turn(program.replace("Name", "Age"), "7", CHAT) == "Town?"
    assert "starts afresh" in warnings()


def test_a_greeting_that_asks_a_model_is_not_repeated_silently(turn):
    program = """
        request()
        said = []
        while True:
            said.append(input())
            print(said)
    """
    turn(program, "a", CHAT)
    assert not warnings()
    turn(program, "b", CHAT)
    assert "has repeated them" in warnings()


@pytest.mark.parametrize(
    ("program", "texts", "last"),
    [
        (
            "said = []\nwhile True:\n text = input('> ')\n if text == '/name': said.append(input('Name? ').upper())\n"
            " else: said.append(text); request()\n print(said)",
            ["a", "/name", "bo", "c", "d"],
            "['a', 'BO', 'c', 'd']",
        ),
        (
            "said = []\nwhile input('Choice:') == '1':\n said.append(input('Question:')); request(); print(said)",
            ["1", "a", "1", "b"],
            "['a', 'b']\nChoice:",
        ),
        (
            "print('Name?'); a = input()\nprint('Age?'); b = input()\nprint(a, b)",
            ["Ada", "7"],
            "Ada 7",
        ),
        ("print([input('Item:') for _ in range(3)])", "abc", "['a', 'b', 'c']"),
    ],
)
def test_each_text_reaches_the_question_that_its_user_has_seen(turn, program, texts, last):
    assert [turn(program, text, CHAT) for text in texts][-1] == last
    assert not warnings()


@pytest.mark.parametrize(
    "start",
    [
        "class S:\n one = None\ndef said():\n S.one = S.one or []\n return S.one",
        "def said(kept=[]): return kept",
        "class S:\n __slots__ = ('all',)\ns = S()\ns.all = []\ndef said(): return s.all",
        "def said(): return globals().setdefault('late', [])",
        "import uuid\nmine, every = uuid.uuid4().hex, {}\ndef said(): return every.setdefault(mine, [])",
        "class S: pass\nbig, s = [{} for _ in range(50_000)], S()\ns.all = []\ndef said(): return s.all",
    ],
)
def test_state_is_found_in_its_usual_places(turn, start):
    program = f"{start}\ndef f(text):\n said().append(text)\n return ''.join(said())"
    assert [turn(program, text) for text in "abc"] == ["a", "ab", "abc"]
    assert not warnings()


def test_what_the_program_loads_itself_is_not_changed_twice(turn, tmp_path):
    (file := tmp_path / "todo.json").write_text('[["A"], ["B"]]')
    program = f"""
        import json, pathlib
        file = pathlib.Path({str(file)!r})
        todo = json.loads(file.read_text())
        def f(text):
            todo.append([text])
            if text.isupper():
                todo.pop(0)
            file.write_text(json.dumps(todo))
            return "".join(name for [name] in todo)
    """
    assert [turn(program, text) for text in "CdEf"] == ["BC", "BCd", "CdE", "CdEf"]
    assert not warnings()
    file.write_text("[]")
    assert turn(program, "g") == "g"
    assert "starts with other items" in warnings()


def test_the_look_for_a_warning_cannot_break_a_program(turn):
    program = """
        import codecs, sys
        class Lazy(dict):
            def __iter__(self): raise OSError
            keys = __iter__
        lazy = Lazy()
        sys.stdin = codecs.getreader("utf-8")(sys.stdin.buffer)
        print(input())
    """
    assert turn(program, "a", {"args": []}) == "a"


def test_without_keep_a_second_question_is_no_part_of_the_result(turn):
    assert turn("print(input('Name?'))\ninput('Age?')", "Ada", {"args": []}) == "Ada"


def test_a_script_finds_the_session_that_it_has_made_up(turn):
    program = """
        import uuid
        mine, sessions = str(uuid.uuid4()), {}
        while True:
            text = input()
            sessions.setdefault(mine, []).append(text)
            request()
            print(sessions[mine], uuid.uuid4())
    """
    first, second = turn(program, "a", CHAT), turn(program, "b", CHAT)
    assert second.startswith("['a', 'b']")
    assert first[-36:] != second[-36:]


def test_objects_keep_their_classes_and_stay_the_same_object(turn):
    program = """
        import collections, dataclasses, datetime, enum
        class Mood(enum.Enum):
            GOOD = 1
        @dataclasses.dataclass(slots=True)
        class Turn:
            text: str
            mood: Mood = Mood.GOOD
            day: datetime.date = datetime.date(2026, 1, 2)
        class Desk:
            def __init__(self):
                self.turns, self.last = collections.defaultdict(list), None
        sales, support = Desk(), Desk()
        active, count = sales, 0
        def f(text):
            global active, count
            same = active.last is None or active.last is active.turns[1, "x"][-1]
            active, count = support, count + 1
            active.last = Turn(text)
            active.turns[1, "x"].append(active.last)
            return f"{count} {same} {support.turns[1, 'x'][0]}"
    """
    turn(program, "a")
    assert (
        turn(program, "b")
        == "2 True Turn(text='a', mood=<Mood.GOOD: 1>, day=datetime.date(2026, 1, 2))"
    )


def test_the_lists_of_a_library_are_kept_and_its_other_fields_are_not(turn):
    program = """
        import argparse
        agent = argparse.Namespace(history=[], is_connected=False)
        def f(text):
            seen = repr(agent)
            agent.history, agent.is_connected = [*agent.history, text], True
            return seen
    """
    turn(program, "a")
    assert turn(program, "b") == "Namespace(history=['a'], is_connected=False)"


def test_an_object_of_a_library_that_is_only_data_is_kept_whole(turn):
    program = """
        import argparse, threading
        board = argparse.Namespace(moves=[], pawns=8, is_white=True)
        client = argparse.Namespace(lock=threading.Lock(), users=0)
        def f(text):
            board.moves.append(text)
            board.pawns, board.is_white = board.pawns - 1, not board.is_white
            client.users += 1
            return f"{board} {client.users}"
    """
    for text in "abc":
        turn(program, text)
    assert turn(program, "d") == "Namespace(moves=['a', 'b', 'c', 'd'], pawns=4, is_white=True) 1"
    assert "without the change of `program.client.users`" in warnings()
    assert "board" not in warnings()


def test_what_cannot_be_kept_is_named_and_no_flag_claims_it(turn):
    program = """
        import threading
        client, is_ready, said = None, False, []
        def f(text):
            global client, is_ready
            if not is_ready:
                client, is_ready = threading.Lock(), True
            with client:
                said.append(text)
            return "".join(said)
    """
    assert [turn(program, text) for text in "ab"] == ["a", "ab"]
    assert "without the change of `program.client`" in warnings()


@pytest.mark.parametrize(
    ("program", "setting", "warning"),
    [
        ("said = {}\ndef f(text):\n    said[text] = 1", {}, "what it has added to `program.said`"),
        ("while True: print(input())", {"args": []}, 'add `keep = ["variables"]`'),
        ("while True: print(input(), request())", CHAT, "forgets this turn"),
        ("def f(a): return a", {"input": {"a": "{txt}"}}, "does not get the text"),
        ("print('What is my balance?')", CHAT, "ignores the text"),
        ("input('Name?')\ninput('Age?')", {"args": []}, "to answer it with the next event"),
        ("input('Name?')\nrequest()\ninput('Age?')", CHAT, "must not repeat requests"),
        (
            "import functools\n@functools.cache\ndef said(): return []\ndef f(text): said().append(text)",
            KEEP,
            "a cached function",
        ),
        ("said = [0] * 30_000\ndef f(text): said.append(text)", KEEP, "it is too large"),
    ],
)
def test_forgetting_is_never_silent(turn, program, setting, warning):
    turn(program, "a", setting)
    assert warning in warnings()


def test_a_program_that_has_lost_a_variable_starts_afresh_and_says_so(turn):
    program = "old = []\ndef f(text):\n    old.append(text)\n    return ''.join(old)"
    turn(program, "a")
    assert turn(program.replace("old", "new"), "b") == "b"
    assert "no longer has program.old" in warnings()


def test_the_memory_cannot_make_the_program_call_something():
    for name in ("os:system", "subprocess:Popen", "builtins:type"):
        with pytest.raises(LookupError):
            Decoder({}).decode(
                {"call": name, "with": ["true"], "items": [], "pairs": [], "state": None}
            )
    values = [b"\xff", {1, 2}, ("a", [1.5]), {"at": "x"}, 2**70, "\ud83d"]
    assert Decoder({}).decode(json.loads(json.dumps(Encoder({}).encode(values)))) == values


@pytest.mark.parametrize(
    ("text", "function", "keep"),
    [
        ("while True: input()", "__main__", ["variables"]),
        ("print(1)", "__main__", []),
        ("while True: subprocess.run(await to_thread(input))", "__main__", ["variables", "files"]),
        ("def f(text): create_engine('sqlite:///a.db').connect().commit()", "f", ["files"]),
        ("db = sqlite3.connect(':memory:')\nagent = Agent()", "agent", ["variables"]),
        ("class Cart:\n def put(self, a): self.items.append(a)\nagent = Agent()", "agent", ["variables"]),
        ("seen = []\ndef f(text): seen.append(text)", "f", ["variables"]),
        ("prices = {}\ndef f(text): return prices[text]", "f", []),
        ("cart = {}\ndef add(a): cart[a] = 1\ngraph = create_agent()", "graph", ["variables"]),
        ("helper = Agent()\nagent = Agent()", "agent", []),
        ("def f(text): SQLiteSession('a', 'b.db')", "f", ["files"]),
        (
            "def f(text): sqlite3.connect('a.db').execute('CREATE TABLE IF NOT EXISTS a (b)')",
            "f",
            ["files"],
        ),
        ("def f(text): open('report.md', 'w')", "f", []),
        (
            "def f(text):\n    if os.path.exists(p): json.load(open(p))\n    open(p, 'w')",
            "f",
            ["files"],
        ),
    ],
)
def test_manes_new_keeps_what_a_program_changes(text, function, keep):
    assert state.to_keep([ast.parse(text)], function) == keep


class Zone(datetime.tzinfo):
    def utcoffset(self, _):
        return datetime.timedelta(hours=2)


def test_time_zones_and_other_small_values_are_kept():
    times = [datetime.datetime(2030, 7, 1, tzinfo=each) for each in (Zone(), zoneinfo.ZoneInfo("Europe/Paris"))]
    values = [*times, fractions.Fraction(1, 3), ipaddress.ip_address("::1"), re.compile("a", re.I), range(3), 1j]
    assert Decoder({}).decode(json.loads(json.dumps(Encoder({}).encode(values * 2)))) == values * 2


def test_an_object_that_cannot_be_restored_fails_the_turn_in_the_sandbox(turn):
    program = """
        class Odd:
            def __init__(self): self.a = 1
            def __setstate__(self, state): raise TypeError("never")
        said = []
        def f(text): return said.append(Odd()) or text
    """
    assert turn(program, "a") == "a"
    with pytest.raises(TypeError, match="never"):
        turn(program, "b")
