"""Checks for the sample `hosted`, which gives frameworks the tools, the people and the memory of the host."""

import json
from functools import partial

from checks import Check
from mock_model import Json, new_id
from mock_server import Scene
from project import PYTHON, Language, expect, expect_equal
from running import Host, event, story

GRANTS = """\
models = ["default"]
memory = ["thread/*"]
tools = ['sky/weather if city = "Oslo"', 'sky/weather if city = "Bergen" ask', "people/support"]

[people.support]

[mcp.sky]
url = "{origin}/mcp"
"""


def prepare(host: Host, **behaviour: object) -> Scene:
    return host.prepare("chat", GRANTS.format(origin=host.project.mock.origin), **behaviour)


def question_of(host: Host, asked: Json) -> Json:
    flow = host.run(asked)
    questions = [each for each in host.project.json("answer") if each["flow"] == flow["flow"]]
    expect(len(questions) == 1, f"the flow has {len(questions)} open questions:\n{story(flow)}")
    return dict(questions[0])


def answer_in_new_host(host: Host, question: Json, *answer: str) -> None:
    host.stop()
    host.start()
    host.project.manes("answer", question["id"], *answer)


def expect_model_read(scene: Scene, text: str, outcome: str) -> None:
    expect_equal("requests", len(scene.exchanges), 2)
    last = scene.exchanges[1]
    expect(outcome in str(last.question.results), f"the model got {last.question.results}, without `{outcome}`")
    expect_equal("text", text, last.answer.text)


def allowed(host: Host, library: str) -> None:
    scene = prepare(host)
    expect_model_read(scene, host.checked(host.run(event("tools", library=library))), "rainy in Oslo")
    expect_equal("calls of the tool", scene.tool_calls, [{"city": "Oslo"}])


def denied(host: Host, library: str) -> None:
    scene = prepare(host, city="Paris")
    expect_model_read(scene, host.checked(host.run(event("tools", library=library)), denied=1), "denied")
    expect_equal("calls of the tool", scene.tool_calls, [])


def approved(host: Host, library: str) -> None:
    scene, asked = prepare(host, city="Bergen"), event("tools", library=library)
    question = question_of(host, asked)
    expect_equal("calls of the tool before the approval", scene.tool_calls, [])
    answer_in_new_host(host, question, "yes")
    expect_model_read(scene, host.checked(host.run(asked)), "rainy in Bergen")
    expect_equal("calls of the tool", scene.tool_calls, [{"city": "Bergen"}])


def interrupt(host: Host, answer: list[str], expected: str) -> None:
    scene, asked = prepare(host), event("interrupt")
    question = question_of(host, asked)
    expect_equal("question", question["question"]["arguments"]["question"], "Which colour?")
    answer_in_new_host(host, question, *answer)
    expect_equal("answer", host.checked(host.run(asked)), expected)
    expect_equal("requests", len(scene.exchanges), 1)


def turn(host: Host, library: str, thread: str, history: list[tuple[str, str]]) -> None:
    """Adds a turn to the history of a thread. The model must see exactly this history."""
    text = new_id("Husk blåbær ")
    answer = host.checked(host.run(event("remember", thread, library=library, text=text)))
    last = host.project.mock.scene.exchanges[-1]
    expect_equal("conversation", last.question.texts, [*history, ("user", text)])
    expect_equal("text", answer, last.answer.text)
    history += [("user", text), ("assistant", answer)]


def remember(host: Host, library: str) -> None:
    """Two threads take turns, with a new host for each round."""
    threads: dict[str, list[tuple[str, str]]] = {new_id("ada-"): [], new_id("ben-"): []}
    for _ in range(2):
        host.stop()
        prepare(host)
        for thread, history in threads.items():
            turn(host, library, thread, history)


def remember_much(host: Host, library: str) -> None:
    """After three turns, the conversation is larger than the 256 KiB of an entry in the memory."""
    prepare(host, words=14_000, spread_s=0)
    thread = new_id("long-")
    history: list[tuple[str, str]] = []
    for _ in range(4):
        turn(host, library, thread, history)


def unfinished(host: Host, library: str) -> None:
    """A graph calls a tool that counts as a write, and fails. The next two turns know that, also in a new host."""
    scene, thread = prepare(host), new_id("failed-")
    history: list[tuple[str, str]] = []
    turn(host, library, thread, history)
    failed = host.run(event("fail", thread, text="Pay!"))
    expect("out of paper" in story(failed), f"the turn has not failed as planned:\n{story(failed)}")
    host.stop()
    host.start()
    answer = host.checked(host.run(event("remember", thread, library=library, text="Well?")))
    texts = scene.exchanges[-1].question.texts
    expect_equal("roles", [role for role, _ in texts], ["user", "assistant", "user", "assistant", "user"])
    expect_equal("the other turns", [*texts[:2], texts[4]], [*history, ("user", "Well?")])
    expect("Pay!" in texts[2][1] and "rainy in Oslo" in texts[3][1], f"the failed turn has become {texts[2:4]}")
    turn(host, library, thread, [*texts, ("assistant", answer)])
    expect_equal("calls of the tool", scene.tool_calls, [{"city": "Oslo"}])


def hosted(language: Language) -> dict[str, Check]:
    with_memory = ["langgraph", "agents"]
    change = ["yes", "--change", json.dumps({"answer": "blue"})]
    return {
        **{
            f"{check.__name__}/{library}": partial(check, library=library)
            for library in [*with_memory, "pydantic_ai" if language is PYTHON else "ai"]
            for check in (allowed, denied, approved)
        },
        "interrupt/answered": partial(interrupt, answer=change, expected="blue"),
        "interrupt/declined": partial(interrupt, answer=["no"], expected="false"),
        **{f"remember/{library}": partial(remember, library=library) for library in with_memory},
        **{f"unfinished/{library}": partial(unfinished, library=library) for library in with_memory},
        **{f"remember-much/{library}": partial(remember_much, library=library) for library in with_memory},
    }
