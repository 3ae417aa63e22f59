"""The function of a program: its argument, its result and its failures."""

import sys
from types import SimpleNamespace

import pytest
from manes import Reject, Retry, Unavailable, testing
from manes._program import entry, failures

POINT = "import dataclasses\n@dataclasses.dataclass\nclass P:\n x: int\n"


@pytest.fixture
def run(tmp_path, monkeypatch):
    def run(text, data, function="f", **attributes):
        (tmp_path / "program.py").write_text(text)
        monkeypatch.syspath_prepend(tmp_path)
        return entry.run("program", function, testing.event("ask", data, **attributes))

    monkeypatch.setattr(sys, "argv", [])
    monkeypatch.setattr(sys, "stdin", sys.stdin)
    monkeypatch.setattr("manes._program.activation.event", None)
    yield run
    sys.modules.pop("program", None)


@pytest.mark.parametrize(
    ("text", "data", "result", "kind"),
    [
        ("def f(): ...", 1, "null", "json"),
        ("def f(a): return a", b"\xff", b"\xff", "octet-stream"),
        ("def f(a: str): return a + '!'", 42, "42!", "plain"),
        ("async def f(a: 'Unknown'): return {a['b']}", {"b": 1}, "[1]", "json"),
        ("async def f(a):\n yield a\n yield None\n yield '!'", "ä", "ä!", "plain"),
        ("def f(a): yield from range(a)", 2, "[0,1]", "json"),
        (POINT + "def f(a: P): return P(a.x + 1)", {"x": 1}, '{"x":2}', "json"),
    ],
)
def test_a_function_gets_the_data_and_returns_the_result(run, text, data, result, kind):
    draft = run(text, data)
    assert (draft.topic, draft.data, draft.content_type.split("/")[1]) == ("ask.done", result, kind)


def test_a_text_is_not_parsed(run):
    assert run("f = lambda a: [a]", "1", content_type="text/plain").data == '["1"]'
    assert run("f = lambda a: [a]", "Hi", content_type="application/json").data == '["Hi"]'


def test_a_script_reads_the_data_and_prints_the_result(run):
    script = "import sys\nprint(__name__, input(), sys.argv[1])\nsys.exit(int(sys.argv[1]))"
    assert run(script, 0, "__main__").data == "__main__ 0 0"
    with pytest.raises(SystemExit, match="3"):
        run(script, 3, "__main__")


def test_a_failure_names_the_line_of_the_author(run, tmp_path):
    with pytest.raises(ValueError) as raised:
        run("import json\ndef f(a):\n json.loads(a)", "{")
    failure = failures.judge(raised.value, [str(tmp_path / "program.py")])
    assert isinstance(failure, Reject)
    assert str(failure).startswith("JSONDecodeError: ") and str(failure).endswith("program.py:3)")


def test_only_what_was_unavailable_is_retried():
    broken, status, foreign = OSError(), OSError(), OSError()
    broken.__cause__ = Unavailable("no answer")
    status.response = SimpleNamespace(headers={"manes-error": "unavailable"})
    foreign.response = SimpleNamespace(status_code=503, headers={})
    assert isinstance(failures.judge(ExceptionGroup("", [broken, status]), []), Retry)
    assert isinstance(failures.judge(ExceptionGroup("", [broken, foreign]), []), Reject)


@pytest.mark.parametrize("parameter", ["messages", "messages: 'Unknown'"])
def test_a_parameter_named_messages_gets_the_chat(run, parameter):
    text = f"def f({parameter}): return messages"
    history = {"maneshistory": '[{"role": "assistant", "content": "a"}]'}
    chat = [{"role": "assistant", "content": "a"}, {"role": "user", "content": "b"}]
    assert run(text, "b", extensions=history).json() == chat
    assert run(text, "b").json() == chat[1:]
    assert run(text, [1], extensions=history).json() == [1]
    with pytest.raises(Reject, match="maneshistory"):
        run(text, "b", extensions={"maneshistory": "{"})


@pytest.mark.parametrize(("mapping", "has_advice"), [("os.environ", True), ("{}", False)])
def test_a_missing_variable_gets_advice(run, mapping, has_advice):
    with pytest.raises(KeyError) as raised:
        run(f"import os\n{mapping}['NO_SUCH_VARIABLE']", None)
    assert ("`secrets`" in str(failures.judge(raised.value, []))) == has_advice
