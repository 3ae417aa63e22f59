"""Rules for the tools that a program dispatches by itself."""

import json
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from manes import Denied
from manes._program.own import dispatched, rules
from manes._program.routes import Route

USER = {"role": "user", "content": "Pay"}
REFUSED = [{"type": "function_call", "call_id": "no"}, {"call_id": "no", "output": "denied"}]


@pytest.fixture(autouse=True)
def reports(monkeypatch):
    """The host refuses the call with the id ``no``. Its answers are plain lists of calls."""

    def call(name, given):
        if name == "own/:answer":
            calls = json.loads(given["answer"])
            left = [each for each in calls if each["place"] not in given["verdicts"]]
            return SimpleNamespace(data={"calls": calls, "answer": left or None, "refused": json.dumps(REFUSED)})
        if name == "own/pay:result":
            found.append((given["call"], given["text"], given["failed"]))
            return SimpleNamespace(text=given["text"])
        if given["to"] == "no":
            raise Denied("never")
        return SimpleNamespace(data={"arguments": given, "call": given["to"]})

    found = []
    for name, value in {"_call": call, "_allowed": [], "_refused": []}.items():
        monkeypatch.setattr(dispatched, name, value)
    for name, value in {"exact": {"pay"}, "seen": set(), "offered": set()}.items():
        monkeypatch.setattr(rules, name, value)
    return found


def route(kind, **body):
    return Route("m", kind, json.dumps(body))


def judge(request, *ids):
    calls = [{"name": "pay", "id": to, "place": to, "arguments": json.dumps({"to": to})} for to in ids]
    assert dispatched.needs_judging(request)
    return dispatched.judged(request, json.dumps(calls))


def test_a_program_without_rules_needs_no_interface_for_tools():
    text = "import sys; sys.modules['manes.tools'] = None; from manes._program import clients, entry, exchange"
    subprocess.run([sys.executable, "-c", text], cwd=Path(__file__).parents[1], check=True)


def test_a_tool_that_was_not_offered_is_refused_until_the_request_fails():
    assert [judge(route("chat", messages=[USER]), "no") for _ in range(4)] == [None] * 4
    with pytest.raises(Denied, match="keeps making"):
        judge(route("chat", messages=[USER]), "no")


def test_a_late_wrapper_claims_only_the_allowed_call_and_only_once():
    judge(route("chat", messages=[USER]), "a")
    assert [bool(dispatched.claim("pay", {"to": to})) for to in "baa"] == [False, True, False]


@pytest.mark.parametrize(("stored", "added"), [(None, REFUSED), ("r1", REFUSED[1:])])
def test_a_refusal_finds_its_place_in_a_shortened_conversation(stored, added):
    judge(route("responses", input=[USER]), "a", "no")
    result = {"call_id": "a", "output": "paid"}
    body = dispatched.completed(route("responses", input=[result], previous_response_id=stored))
    assert json.loads(body)["input"] == [*added, result]


def test_a_failure_is_reported_once(reports):
    judge(route("messages", messages=[USER]), "a")
    result = {"content": [{"tool_use_id": "a", "content": "down", "is_error": True}]}
    for _ in range(2):
        dispatched.completed(route("messages", messages=[USER, result]))
    assert reports == [("a", "down", True)]


def test_results_without_ids_belong_to_the_calls_in_their_order(reports):
    old, *new = ({"parts": [{"functionResponse": {"name": "pay", "response": {"n": n}}}]} for n in range(3))
    judge(route("gemini", contents=[old, USER]), "a", "b")
    dispatched.completed(route("gemini", contents=[old, USER, *new]))
    assert [(key, json.loads(text)["n"]) for key, text, _ in reports] == [("a", 1), ("b", 2)]
