"""Failed turns stay in their thread. Tests that need a missing framework are skipped."""

import json

import pytest
from manes import Reject, testing

THREAD = {"thread": "thread/a/"}
CHAT = THREAD | {"input": {"said": "{messages}"}}
TEXTS = "def f(said): return [each['content'] for each in said]"


def chat(*texts):
    roles = ["user", "assistant"]
    return json.dumps([{"role": roles[at % 2], "content": text} for at, text in enumerate(texts)])


FAILED = {"manesunfinished": chat("pay", "paid")}


def test_a_turn_comes_before_the_new_message_and_stays(run):
    run("f = lambda said: 'ok'", "hi", setting=CHAT, thread="t")
    run("f = lambda said: 'done'", "pay", setting=CHAT, thread="t", extensions=FAILED)
    assert run(TEXTS, "?", setting=CHAT, thread="t").json() == "hi ok pay paid pay done ?".split()
    assert testing.log() == []


@pytest.mark.parametrize(
    ("history", "expected"),
    [
        (chat("hi", "ok"), ["hi", "ok", "pay", "paid", "?"]),
        (chat("hi", "ok", "pay"), ["hi", "ok", "pay", "paid", "?"]),
        (chat("pay", "I will"), ["pay", "I will\n\npaid", "?"]),
    ],
)
def test_the_history_of_a_client_doubles_no_turn(run, history, expected):
    extensions = FAILED | {"maneshistory": history}
    assert run(TEXTS, "?", setting=CHAT, thread="t", extensions=extensions).json() == expected


@pytest.mark.parametrize(
    ("program", "function"),
    [("f = lambda text: 1", "f"), ("f = lambda messages: 1", "f"), ("print(1)", "__main__")],
)
def test_a_program_that_cannot_keep_a_turn_says_so(run, program, function):
    run(program, "?", function, THREAD, thread="t", extensions=FAILED)
    assert "forgets a failed turn" in testing.log()[-1].message


def test_an_invalid_attribute_is_named(run):
    with pytest.raises(Reject, match="manesunfinished"):
        run(TEXTS, "?", setting=CHAT, thread="t", extensions={"manesunfinished": "[1]"})


PYDANTIC_AI = """
from pydantic_ai import Agent, ModelResponse, TextPart
from pydantic_ai.models.function import FunctionModel
f = Agent(FunctionModel(lambda said, _: ModelResponse([TextPart(str(len(said)))])))
"""
SESSION = """
from manes.frameworks.openai_agents import ThreadSession
async def f(text):
    await ThreadSession().get_items()
    await ThreadSession().add_items([text, "ok"])
    return len(await ThreadSession().get_items()) - 1
"""


@pytest.mark.parametrize(
    ("library", "program"), [("pydantic_ai", PYDANTIC_AI), ("agents", SESSION)]
)
def test_a_framework_keeps_a_turn(run, library, program):
    pytest.importorskip(library)
    drafts = [
        run(program, "a", "f", THREAD, thread="t", extensions=each) for each in ({}, FAILED, {})
    ]
    assert [each.data for each in drafts] == ["1", "5", "7"] and testing.log() == []


def test_pydantic_ai_has_its_system_prompt_after_a_failed_first_turn(run):
    pytest.importorskip("pydantic_ai")
    program = PYDANTIC_AI.replace("len(said)", "said") + "f.system_prompt(lambda: 'Be brief')"
    assert run(program, "a", "f", THREAD, thread="t", extensions=FAILED).data.count("Be brief") == 1
