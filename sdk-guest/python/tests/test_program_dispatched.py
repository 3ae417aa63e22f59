"""The SDK's part in judging a model's calls. The host's tests cover the judge itself."""

import json
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from manes import Denied
from manes._program.own import dispatched, rules
from manes._program.routes import Route

END = 'data: call\n\n: manes {"name":"pay"}\n\n'


@pytest.fixture
def steps(monkeypatch):
    """The judge gives these answers in their order. The host refuses each call of a tool."""
    planned = []

    def call(name, given):
        if name != "own/:answer":
            raise Denied("never")
        step = planned.pop(0)
        assert step.pop("expects", {}).items() <= given.items()
        return SimpleNamespace(data=step)

    monkeypatch.setattr(dispatched, "_call", call)
    monkeypatch.setattr(dispatched, "_state", None)
    for name in ("seen", "plain", "written", "offered"):
        monkeypatch.setattr(rules, name, set())
    monkeypatch.setattr(rules, "exact", {"pay"})
    yield planned
    assert not planned


class Call:
    def __init__(self, *pieces):
        self.pieces = list(pieces)

    @property
    def is_open(self):
        return bool(self.pieces)

    def read(self):
        return self.pieces.pop(0)


def exchange(*answers):
    """Returns the bodies that the model gets, and the pieces that the program gets."""
    sent, left, pieces = [], list(answers), []
    route = Route("m", "chat", '{"tools": [{"name": "pay"}]}', is_streamed=True)
    judged = dispatched.Judged(route, lambda body: sent.append(json.loads(body)) or Call(*left.pop(0)))
    while judged.is_open:
        pieces.append(judged.read())
    return sent, pieces


def test_a_program_without_rules_needs_no_interface_for_tools():
    text = "import sys; sys.modules['manes.tools'] = None; from manes._program import clients, entry, exchange"
    subprocess.run([sys.executable, "-c", text], cwd=Path(__file__).parents[1], check=True)


@pytest.mark.parametrize(("functions", "mode"), [(set(), "whole"), ({"pay"}, "pieces")])
def test_an_answer_without_a_ruled_call_needs_no_judge(steps, functions, mode):
    rules.plain |= functions
    sent, pieces = exchange(["data: a\n\n", "data: b\n\n: manes {}\n\n"])
    assert (sent[0]["$judged"], pieces) == (mode, ["data: a\n\n", "data: b\n\n"])


def test_a_request_is_repeated_with_the_state_and_the_body_of_the_judge(steps):
    steps += [
        {"next": "call", "calls": [["0", "own/pay", "{}"]]},
        {
            "next": "repeat",
            "text": "",
            "held": "h",
            "state": "s",
            "expects": {"replies": {"0": {"text": "denied: never"}}},
        },
        {"next": "send", "body": '{"new": 1}', "differs": True, "state": "s", "expects": {"state": "s"}},
        {"next": "finish", "text": "judged", "expects": {"held": "h"}},
    ]
    sent, pieces = exchange([END], ["data: b\n\n: manes {}\n\n"])
    assert (sent[1], pieces) == ({"$judged": "whole", "new": 1}, ["judged"])


def test_the_judge_can_fail_a_request(steps):
    steps.append({"next": "deny", "text": "too often"})
    with pytest.raises(Denied, match="too often"):
        exchange([END])


def test_a_tool_is_left_to_its_code_unless_a_schema_of_its_name_is_written(steps):
    rules.seen.add("pay")
    assert not rules.judged()
    rules.written.add("pay")
    assert rules.judged() == {"pay"}
