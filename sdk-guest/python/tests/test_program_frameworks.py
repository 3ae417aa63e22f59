"""Tools, memory and questions for frameworks. Tests that need a missing framework are skipped."""

import asyncio
import functools
import operator
import re
from types import SimpleNamespace
from typing import Annotated, TypedDict

import pytest
from manes import Agent, Denied, memory, testing, tools
from manes._program import entry, graphs
from manes._program.activation import at_end, warn_once
from manes.frameworks._document import PART, Document
from manes.frameworks._tools import offers

CONFIG = {"configurable": {"thread_id": "a/b"}}


class State(TypedDict):
    words: Annotated[list, operator.add]


@pytest.fixture(autouse=True)
def empty_memory():
    testing.reset()
    warn_once.cache_clear()


def activation(function):
    agent, results = Agent("a"), []

    @agent.on("ask")
    def handle():
        results.append(function())
        while at_end:
            at_end.pop()()

    testing.run(agent, testing.event("ask", thread="trip"))
    return results[0]


def grant(monkeypatch, *names):
    def call(name, arguments):
        asked.append(arguments["question"])
        if arguments["question"] == "no":
            raise Denied("refused")
        return tools.Output("", {"answer": arguments["question"].upper()})

    asked = []
    monkeypatch.setattr(tools, "available", lambda: [tools.Tool(name, "", {}) for name in names])
    monkeypatch.setattr(tools, "call", call)
    return asked


def parallel(*nodes, state=State, saver=None):
    builder = pytest.importorskip("langgraph.graph").StateGraph(state)
    for number, node in enumerate(nodes):
        builder.add_node(f"node{number}", node).add_edge("__start__", f"node{number}")
    return builder.compile(saver)


def asking(*questions):
    interrupt = pytest.importorskip("langgraph.types").interrupt
    return lambda state: {"words": [interrupt(question) for question in questions]}


def test_tools_get_distinct_safe_names_and_report_denials(monkeypatch):
    grant(monkeypatch, "files/read", "a/b.c", "a/b_c", "a/" + "x" * 80, "a/" + "x" * 81)
    names = {offer.name for offer in offers([])}
    assert len(names) == 5 and all(re.fullmatch(r"[\w-]{1,64}", name) for name in names)
    [read] = offers(["files/*"])
    assert (read.name, read.call(question="no")) == ("files__read", "denied: refused")
    with pytest.raises(ValueError, match="no granted tool"):
        offers(["bank/*"])


def test_a_growing_document_keeps_its_old_entries():
    text = "😀" * PART * 20
    activation(lambda: Document("a").write(text))
    before = activation(lambda: list(memory.scan("thread/a/0")))
    activation(lambda: Document("a").write(text + "1"))
    assert activation(lambda: list(memory.scan("thread/a/0")))[:-1] == before
    assert activation(lambda: Document("a").read()) == text + "1"
    activation(lambda: Document("a").write("2"))
    assert activation(lambda: Document("a").read()) == "2"


def test_a_session_outlives_its_activation():
    pytest.importorskip("agents")
    from manes.frameworks.openai_agents import ThreadSession

    def use(method, *arguments):
        return activation(lambda: asyncio.run(getattr(ThreadSession(), method)(*arguments)))

    items = [{"content": text} for text in ("a\nb", "\u2028", "c")]
    use("add_items", items)
    assert use("pop_item") == items[2]
    assert [use("get_items", limit) for limit in (0, 1, 3)] == [[], items[1:2], items[:2]]
    use("clear_session")
    assert use("pop_item") is None


@pytest.mark.parametrize("is_delta", [False, True])
def test_a_saver_keeps_the_state_and_drops_the_history_if_it_can(is_delta):
    delta = pytest.importorskip("langgraph.channels.delta").DeltaChannel
    from manes.frameworks.langgraph import ThreadSaver

    class Deltas(TypedDict):
        words: Annotated[list, delta(lambda old, writes: sum(writes, old))]

    def graph():
        state = Deltas if is_delta else State
        return parallel(lambda _: {"words": ["b"]}, state=state, saver=ThreadSaver())

    for turn in (1, 2, 3):
        state = activation(lambda: graph().invoke({"words": ["a"]}, CONFIG))
        assert state == {"words": ["a", "b"] * turn}
    history = activation(lambda: list(graph().get_state_history(CONFIG)))
    assert len(history) == (9 if is_delta else 1)


def test_a_saver_lets_a_later_event_resume_a_subgraph():
    resume = pytest.importorskip("langgraph.types").Command(resume="blue")
    from manes.frameworks.langgraph import ThreadSaver

    def invoke(given):
        return parallel(parallel(asking("colour")), saver=ThreadSaver()).invoke(given, CONFIG)

    assert "__interrupt__" in activation(lambda: invoke({"words": []}))
    assert activation(lambda: invoke(resume)) == {"words": ["blue"]}


@pytest.fixture
def adapted(monkeypatch):
    pregel = pytest.importorskip("langgraph.pregel").Pregel
    from manes._program.graphs import interrupts

    for name in ("stream", "astream"):
        monkeypatch.setattr(pregel, name, getattr(pregel, name))
    monkeypatch.setattr(interrupts.GraphInterrupt, "__init__", interrupts.GraphInterrupt.__init__)
    interrupts.adapt(pregel)
    interrupts._people.cache_clear()


@pytest.mark.parametrize(
    "run",
    [
        lambda graph, given: graph.invoke(given),
        lambda graph, given: graph.invoke(given, version="v2").value,
        lambda graph, given: asyncio.run(graph.ainvoke(given)),
    ],
)
def test_people_get_each_question_once(adapted, monkeypatch, run):
    asked = grant(monkeypatch, "files/read", "people/staff")
    silent = asking("d")
    graph = parallel(asking("a", "no"), parallel(asking("c")), lambda state: silent(state) and None)
    assert run(graph, {"words": []}) == {"words": ["A", False, "C"]}
    assert sorted(asked) == ["a", "c", "d", "no"]


def test_without_people_an_interrupt_ends_the_run(adapted, monkeypatch):
    grant(monkeypatch, "files/read")
    [interrupt] = parallel(asking("a")).invoke({"words": []})["__interrupt__"]
    assert interrupt.value == "a"


@pytest.mark.parametrize("has_saver", [False, True])
def test_a_graph_that_asks_keeps_bound_and_inherited_settings(adapted, monkeypatch, has_saver):
    from langchain_core.runnables import RunnableLambda
    from langgraph.checkpoint.memory import InMemorySaver

    def settings(state, config):
        return {"words": [config["configurable"][key] for key in ("thread_id", "user")]}

    grant(monkeypatch, "people/staff")
    graph = parallel(asking("a"), settings, saver=InMemorySaver() if has_saver else None)
    for thread, runnable in [
        ("1", graph),
        ("2", RunnableLambda(lambda given: graph.invoke(given))),
    ]:
        bound = runnable.with_config(configurable={"thread_id": thread, "user": "ada"})
        assert bound.invoke({"words": []}) == {"words": ["A", thread, "ada"]}


@pytest.mark.parametrize("mode", ["batched", "per_call"])
@pytest.mark.parametrize("is_approved", [False, True])
def test_people_decide_for_the_middleware(adapted, monkeypatch, mode, is_approved):
    from langchain.agents import create_agent, middleware
    from langchain_core.language_models import GenericFakeChatModel
    from langchain_core.messages import AIMessage

    def pay():
        """Pays."""
        return "paid"

    def call(name, arguments):
        if not is_approved:
            raise Denied("refused")
        return tools.Output("", arguments)

    grant(monkeypatch, "people/staff")
    monkeypatch.setattr(tools, "call", call)
    monkeypatch.setattr(GenericFakeChatModel, "bind_tools", lambda model, *_, **__: model)
    calls = [{"name": "pay", "args": {}, "id": each} for each in "12"]
    model = GenericFakeChatModel(messages=iter([AIMessage("", tool_calls=calls), "done"]))
    review = middleware.HumanInTheLoopMiddleware({"pay": True}, interrupt_mode=mode)
    state = create_agent(model, [pay], middleware=[review]).invoke({"messages": ["a"]})
    paid = [each.text == "paid" for each in state["messages"] if each.type == "tool"]
    assert paid == [is_approved] * 2


def test_savers_with_one_name_take_turns():
    pytest.importorskip("langgraph")
    from manes.frameworks.langgraph import ThreadSaver

    named = {name: parallel(lambda _: {}, saver=ThreadSaver()) for name in "abc"}
    activation(lambda: [named[name].invoke({"words": [name * PART]}, CONFIG) for name in "aba"])
    state = activation(lambda: named["c"].get_state(CONFIG))
    assert state.values == {"words": [name * PART for name in "aba"]}


def test_sessions_with_one_name_take_turns(monkeypatch):
    pytest.importorskip("agents")
    from manes.frameworks import openai_agents

    sessions = {name: openai_agents.ThreadSession() for name in "ab"}
    with monkeypatch.context() as in_component:
        in_component.setattr(openai_agents, "open_document", functools.cache(Document))
        activation(lambda: [asyncio.run(sessions[name].add_items([name])) for name in "aba"])
    assert activation(lambda: asyncio.run(sessions["b"].get_items())) == ["a", "b", "a"]


def test_chunks_of_a_message_are_joined():
    chunk = pytest.importorskip("langchain_core.messages").AIMessageChunk
    assert entry._joined([chunk("a"), chunk([{"type": "text", "text": "b"}]), None, "c"]) == "abc"
    assert entry._joined([chunk("a"), 1]) == [chunk("a"), 1]


def test_nodes_with_the_same_code_keep_their_own_subgraphs(monkeypatch):
    utils = pytest.importorskip("langgraph.pregel._utils")
    monkeypatch.setattr(utils, "dis", utils.dis)
    graphs.cache_disassembly(utils)

    def around(inner):
        return parallel(lambda state: inner.invoke(state))

    for inner in [parallel(lambda _: {}) for _ in range(2)]:
        assert dict(around(inner).get_subgraphs()) == {"node0": inner}
    assert utils.dis.get_instructions.cache_info().hits == 1


def test_a_graph_gets_the_history_of_a_chat():
    def repeat(state):
        return {"messages": [("ai", " ".join(f"{m.type}:{m.text}" for m in state["messages"]))]}

    graph = parallel(repeat, state=pytest.importorskip("langgraph.graph").MessagesState)
    history = {"maneshistory": '[{"role": "assistant", "content": "a"}]'}
    answer = asyncio.run(graphs.invoke(graph, testing.event("ask", "b", extensions=history)))
    assert answer == "ai:a human:b"


def test_without_a_thread_a_saver_lasts_for_one_event(monkeypatch):
    pytest.importorskip("langgraph")
    from manes.frameworks.langgraph import ThreadSaver

    monkeypatch.setattr("manes._program.activation.event", testing.event("ask"))
    graph = parallel(lambda _: {}, saver=ThreadSaver())
    states = activation(lambda: [graph.invoke({"words": [word]}, CONFIG) for word in "ab"])
    [warning] = testing.log()
    assert states[-1] == {"words": ["a", "b"]} and "--thread" in warning.message
    assert activation(lambda: list(memory.scan("thread/"))) == []


@pytest.mark.parametrize(
    ("thread", "has_saver", "tool", "advice"),
    [
        ("trip", True, "people/staff", ["ThreadSaver"]),
        ("trip", False, "people/staff", []),
        (None, True, "files/read", ["people/GROUP"]),
    ],
)
def test_a_silent_loss_gets_one_warning(adapted, monkeypatch, thread, has_saver, tool, advice):
    from langgraph.checkpoint.memory import InMemorySaver

    grant(monkeypatch, tool)
    monkeypatch.setattr("manes._program.turn.own_state", {"thread"})
    monkeypatch.setattr("manes._program.activation.event", testing.event("ask", thread=thread))
    graph = parallel(asking("a"), saver=InMemorySaver() if has_saver else None)
    activation(lambda: [graph.invoke({"words": []}, CONFIG) for _ in range(2)])
    assert all(word in line.message for word, line in zip(advice, testing.log(), strict=True))


def test_a_lasting_handoff_and_an_error_that_the_agents_sdk_hides_cause_warnings(monkeypatch):
    agents = pytest.importorskip("agents")
    from manes._program.agents import for_openai_agents
    from manes._program.turn import Turn

    agent, warnings = agents.Agent(name="shop", handoffs=[agents.Agent(name="till")]), []
    item = SimpleNamespace(output=agents.default_tool_error_function(None, ValueError()))

    async def run(*_, **options):
        return SimpleNamespace(new_items=[item], to_input_list=list, last_agent=agent, final_output="Sorry")

    monkeypatch.setattr(agents.Runner, "run", run)
    monkeypatch.setattr(for_openai_agents.activation, "warn_once", warnings.append)
    turn = Turn(testing.event("ask", "Orders?"))
    turn.state = {"items": [], "agent": "till"}
    asyncio.run(for_openai_agents.run(agent, turn))
    assert "begins at the agent till" in warnings[0]
    assert "if it needs a context" in warnings[1]
