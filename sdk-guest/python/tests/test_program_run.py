"""The function of a program: its argument, its result and its failures."""

from types import SimpleNamespace

import pytest
from manes import Reject, Retry, Unavailable, testing
from manes._program import failures, values

POINT = "import dataclasses\n@dataclasses.dataclass\nclass P:\n x: int\n"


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
    with pytest.raises(Reject, match="SystemExit: 3, after it had printed: __main__ 3 3"):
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


def test_a_command_gets_its_arguments_and_the_text_stays_one_of_them(run):
    program = """
import argparse
def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--task")
    parser.add_argument("--user")
    print(*vars(parser.parse_args()).values())
"""
    setting = {"args": ["--task={text}", "--user={user}"]}
    assert run(program, "--help {user}", "main", setting, user="ada").data == "--help {user} ada"


def test_a_chat_for_the_terminal_answers_once_and_says_that_it_forgets(run):
    program = "while True:\n try: print(input('You: ').upper())\n except Exception: pass"
    assert run(program, "a\nb", "__main__", {"args": []}, thread="t").data == "A\nB"
    assert "forgets" in testing.log()[-1].message


@pytest.mark.parametrize(("function", "advice"), [("__main__", "`function`"), ("f", "args = []")])
def test_an_empty_answer_gets_a_warning(run, function, advice):
    run("def f(): print('done')", "a", function)
    assert advice in testing.log()[-1].message


def test_input_turns_a_text_into_arguments(run):
    program, setting = "def f(a, b): return [a, b]", {"input": {"a": "{text}", "b": ["{thread}"]}}
    assert run(program, '"', "f", setting, thread="t").json() == ['"', ["t"]]
    assert run(program, {"a": 1, "b": 2}, "f", setting).json() == [1, 2]
    with pytest.raises(Reject, match="input = "):
        run(program, "a")


APP = """
import json
async def app(scope, receive, send):
    if scope["type"] == "lifespan":
        for step in ("startup", "shutdown"):
            await receive()
            scope["state"]["step"] = step
            await send({"type": f"lifespan.{step}.complete"})
        return
    body = json.loads((await receive())["body"])
    headers = [(b"content-type", b"application/json")]
    await send({"type": "http.response.start", "status": body["status"], "headers": headers})
    answer = json.dumps([scope["raw_path"].decode(), scope["state"]["step"], body.get("text")]).encode()
    for piece in (answer[:3], answer[3:]):
        await send({"type": "http.response.body", "body": piece, "more_body": True})
"""


def test_a_web_app_starts_and_gets_a_request(run):
    setting = {"route": "POST /chat/{thread}", "input": {"status": 200, "text": "{text}"}}
    assert run(APP, "hi", "app", setting, thread="a/b?").json() == [
        "/chat/a%2Fb%3F",
        "startup",
        "hi",
    ]
    with pytest.raises(Reject, match="answers 422"):
        run(APP, {"status": 422}, "app", setting)


CHAT_APP = """
import json
async def app(scope, receive, send):
    if scope["type"] == "http":
        said = " ".join(each["content"] for each in json.loads((await receive())["body"])["messages"])
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", KIND)]})
        await send({"type": "http.response.body", "body": BODY.replace("SAID", said).encode()})
"""


@pytest.mark.parametrize(
    ("kind", "body"),
    [
        (b"text/plain", "(SAID)"),
        (b"text/event-stream", "event: status\ndata: Searching\n\ndata: (\n\ndata: SAID)\n\n"),
        (b"text/event-stream", 'data: {"token": "(SAID)"}\n\ndata: {"answer": "(SAID)"}\n\n'),
        (b"application/json", '{"id": "1", "message": {"content": "(SAID)"}}'),
        (b"text/plain", '9:{"toolName": "a"}\n0:"("\n0:"SAID)"\n'),
        (
            b"text/event-stream",
            'data: {"choices": [{"delta": {"content": "(SAID)"}}]}\n\ndata: [DONE]\n\n',
        ),
        (
            b"text/event-stream",
            'data: {"type": "reasoning-delta", "delta": "hm"}\n\ndata: {"type": "text-delta", "delta": "(SAID)"}\n\n',
        ),
    ],
)
def test_a_route_for_a_chat_page_gets_the_conversation(run, kind, body):
    setting = {"route": "POST /chat", "input": {"messages": "{messages}"}, "thread": "thread/a/"}
    program = f"KIND, BODY = {kind!r}, {body!r}{CHAT_APP}"
    answers = [run(program, text, "app", setting, thread="t").data for text in "ab"]
    assert answers == ["(a)", "(a (a) b)"]


def test_an_error_in_the_stream_of_a_chat_fails_the_event(run):
    setting = {"route": "POST /chat", "input": {"messages": "{messages}"}}
    body = 'data: {"type": "text-delta", "delta": "a"}\n\ndata: {"type": "error", "errorText": "gone"}\n\n'
    with pytest.raises(Reject, match="gone"):
        run(f"KIND, BODY = b'text/event-stream', {body!r}{CHAT_APP}", "a", "app", setting)


def test_a_function_gets_the_conversation_of_its_thread(run):
    setting = {"input": {"messages": "{messages}"}, "thread": "thread/a/"}
    program = "def f(messages): return str(len(messages))"
    assert [run(program, text, "f", setting, thread="t").data for text in "ab"] == ["1", "3"]


def test_a_function_that_lacks_the_conversation_of_its_thread_gets_a_warning(run):
    for attributes in ({}, {"thread": "t"}):
        run("def f(messages): return 'b'", "a", **attributes)
        assert any("lacks the earlier turns" in line.message for line in testing.log()) == bool(attributes)


def test_a_decorator_may_supply_further_arguments(run):
    program = (
        "import functools\ndef g(a, b): return a + b\nf = functools.wraps(g)(lambda a: g(a, '!'))"
    )
    assert run(program, "a").data == "a!"


def test_a_message_of_an_early_langchain_has_a_text_and_a_json_form():
    pydantic = pytest.importorskip("pydantic.v1")
    message = pydantic.create_model("Message", content=(object, ...))
    parts = ["a", {"type": "thinking", "text": "?"}, {"type": "text", "text": "b"}]
    assert [values.text_of(message(content=each)) for each in ("ab", parts)] == ["ab", "ab"]
    assert values.write([message(content="a")]) == '[{"content":"a"}]'


@pytest.mark.parametrize(
    ("text", "function", "setting"),
    [
        ("def f(a): 1 / 0", "f", {}),
        ("def f(): 1 / 0", "f()", {}),
        ("import sys\nsys.argv[1]\ndef f(): 1 / 0", "f", {"args": ["{text}"]}),
        ("1 / 0", "__main__", {}),
    ],
)
def test_a_trial_calls_nothing(run, text, function, setting):
    assert run(text, "", function, setting | {"only_load": True}) is None
    assert testing.log() == []


@pytest.mark.parametrize(
    ("text", "function", "message"),
    [
        ("\n1 / 0", "f", "program.py:2)"),
        ("raise SystemExit('no key')", "f", "no key"),
        ("f = 1", "f", "has the type int"),
        ("f = 1", "f.answer", "'answer'"),
        ("\nreturn", "__main__", "program.py, line 2"),
    ],
)
def test_a_trial_fails_if_the_program_could_not_start(run, tmp_path, text, function, message):
    with pytest.raises((Exception, SystemExit)) as raised:
        run(text, "", function, {"only_load": True})
    assert message in str(failures.judge(raised.value, [str(tmp_path / "program.py")]))


def test_a_text_that_arrives_twice_gets_a_warning(run):
    assert run("import sys\nprint(sys.argv[1], sys.stdin.read())", "a", "__main__", {"args": ["{text}"]}).data == "a a"
    assert "twice" in testing.log()[-1].message


def test_an_agent_of_an_older_pydantic_ai_is_an_entry():
    from manes._program import agents

    assert agents.is_agent(type("Agent", (), {"__module__": "pydantic_ai.agent"})())
