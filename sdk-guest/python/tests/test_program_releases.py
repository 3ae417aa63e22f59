"""What a graph borrows, written so that it also runs with LangGraph 0.2."""

import pytest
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
