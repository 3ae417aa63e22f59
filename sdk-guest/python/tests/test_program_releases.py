"""What a graph borrows, written so that it also runs with LangGraph 0.2."""

import json

import pytest
from manes import _host
from test_program_graphs import GRANTED, ask  # noqa: F401

pytest.importorskip("langgraph")

PROGRAM = """
from langgraph.checkpoint.memory import MemorySaver
from langgraph.graph import MessagesState, StateGraph
from langgraph.store.memory import InMemoryStore
class Desk:
    def __init__(self):
        self.store, self.builder = InMemoryStore(), StateGraph(MessagesState)
        self.builder.add_node("reply", self.reply)
        self.builder.set_entry_point("reply")
        self.builder.set_finish_point("reply")
    def reply(self, state):
        self.store.put(("notes",), state["messages"][-1].content, {})
        return {"messages": [("ai", f"{len(state['messages'])} {len(self.store.search(('notes',)))}")]}
"""


@pytest.mark.usefixtures("ask")
@pytest.mark.parametrize("is_served", [False, True])
@pytest.mark.parametrize("options", ["", "MemorySaver()", "interrupt_before=['reply']"])
def test_a_graph_in_an_object_remembers(run, monkeypatch, options, is_served):
    from manes._program.graphs import interrupts, lending, request

    monkeypatch.setattr(lending, "_numbers", iter([0, 0]))
    monkeypatch.setattr(interrupts, "_people", lambda: "people/staff")
    monkeypatch.setattr(interrupts, "_ask", lambda question: True)
    attributes = {"thread": "t", "extensions": {request.ATTRIBUTE: "{}"} if is_served else {}}
    answers = [run(PROGRAM, text, f"Desk().builder.compile({options})", GRANTED, **attributes).data for text in "ab"]
    assert answers == ["1 1", "3 2"]


@pytest.mark.usefixtures("ask")
@pytest.mark.parametrize(("options", "warns"), [("", True), ("MemorySaver()", False)])
def test_a_graph_without_memory_learns_of_inherited_fields(run, monkeypatch, options, warns):
    program = PROGRAM + """
from typing import TypedDict
plain = StateGraph(TypedDict("State", {"task": str, "plan": str}))
plain.add_node("think", lambda state: {"plan": state.get("plan") or state["task"]})
plain.set_entry_point("think")
"""
    monkeypatch.setattr("manes._program.graphs.lending._numbers", iter([0, 0]))
    for task in "ab":
        state = run(program, {"task": task}, f"plain.compile({options})", GRANTED, thread="t").data
        assert json.loads(state)["plan"] == "a"
        assert any("last turn's plan" in line.message for line in _host.lines) == (warns and task == "b")
