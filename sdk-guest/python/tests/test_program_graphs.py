"""What a graph borrows. These tests are skipped without LangGraph."""

import functools
import itertools
import json

import pytest
from manes import Denied, Reject, testing, tools
from manes._program import exchange, graphs
from manes_program.bundle import required_ids

pytest.importorskip("langgraph")

GRANTED = {"thread": "thread/a/", "user_store": "user/store/", "store": "agent/store/"}
HEAD = """
import contextlib, dataclasses
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import MessagesState, StateGraph
from langgraph.store.memory import InMemoryStore
def of(node, **options):
    def reply(state, runtime, config):
        return {"messages": [("ai", str(node(state, runtime, config["configurable"])))]}
    return StateGraph(MessagesState, **options).add_node(reply).add_edge("__start__", "reply")
count = lambda state, *_: len(state["messages"])
def note(state, runtime, _):
    text = state["messages"][-1].text
    runtime.store.put(("notes", "a/b"), text.lstrip("-"), None if text[0] == "-" else {})
    return sorted(item.key for item in runtime.store.search(("notes",)))
"""


@pytest.fixture
def ask(run, monkeypatch):
    from langgraph.pregel import Pregel
    from manes._program.graphs import interrupts, lending

    for kind in (lending.InMemorySaver, lending.InMemoryStore, interrupts.GraphInterrupt):
        monkeypatch.setattr(kind, "__init__", kind.__init__)
    for name in ("stream", "astream"):
        monkeypatch.setattr(Pregel, name, getattr(Pregel, name))
    # A failed event of another test has saved nothing, and only a real host discards its instance.
    monkeypatch.setattr("manes.frameworks._checkpoints._unsaved", {})
    monkeypatch.setattr(tools, "available", list)
    interrupts._people.cache_clear()
    graphs.adapt()

    def ask(program, text="a", function="f", setting=GRANTED, **attributes):
        monkeypatch.setattr(lending, "_numbers", itertools.count())
        return run(HEAD + program, text, function, setting, **attributes).data

    return ask


@pytest.mark.parametrize(
    ("program", "function"),
    [
        ("f = of(count).compile()", "f"),
        ("f = of(count)", "f"),
        ("f = of(count).compile(InMemorySaver())", "f"),
        ("def f(config): return of(count).compile()", "f()"),
        ("@contextlib.asynccontextmanager\nasync def f(): yield of(count).compile()", "f()"),
        (
            "graph = of(count).compile(InMemorySaver())\n"
            "f = lambda text: graph.invoke({'messages': [text]}, {'thread_id': '1'})['messages'][-1].text",
            "f",
        ),
    ],
)
def test_a_graph_remembers_its_thread(ask, program, function):
    answers = [ask(program, function=function, thread=thread) for thread in "aab"]
    assert answers == ["1", "3", "1"] and testing.log() == []


def test_a_thread_keeps_its_turns_if_the_clock_goes_back(ask, monkeypatch):
    answers = []
    for year in (60, 50, 40):
        monkeypatch.setattr("langgraph.checkpoint.base.id._last_v6_timestamp", None)
        monkeypatch.setattr("time.time_ns", lambda year=year: year * 31_536_000 * 10**9)
        answers.append(ask("f = of(count)", thread="a"))
    assert answers == ["1", "3", "5"]


def test_a_change_that_no_node_returns_stays_out_of_the_thread(ask):
    """With ``durability="exit"``, LangGraph would save it."""
    node = "lambda state: state['messages'].insert(0, ('system', 'Judge.'))"
    program = f"f = of(count).add_node('judge', {node}).add_edge('reply', 'judge')"
    assert [ask(program, thread="a") for _ in range(2)] == ["1", "3"]


def test_without_the_grant_a_graph_forgets_and_says_so(ask):
    assert [ask("f = of(count)", setting={}, thread="a") for _ in range(2)] == ["1", "1"]
    assert 'memory = ["thread/*"]' in testing.log()[-1].message


def test_the_history_of_a_client_only_begins_a_thread(ask):
    history = {"maneshistory": '[{"role": "assistant", "content": "a"}]'}
    assert [ask("f = of(count)", thread="a", extensions=history) for _ in range(2)] == ["2", "4"]


@pytest.mark.parametrize("store", ["", "store=InMemoryStore()"])
def test_each_user_has_a_store(ask, store):
    turns = [("ada", "a"), ("bob", "b"), ("ada", "c/"), ("ada", "-a"), (None, "d"), (None, "e")]
    answers = [ask(f"f = of(note).compile({store})", text, user=user) for user, text in turns]
    assert answers == ["['a']", "['b']", "['a', 'c/']", "['c/']", "['d']", "['d', 'e']"]


@pytest.mark.parametrize("change", [{"store_index": ["other"]}, {"store_model": "large"}, {"store_embedder": "b"}])
def test_the_manifest_gives_the_store_an_index(ask, monkeypatch, change):
    def embed(request):
        vectors = [[text.count("tea"), text.count("dog")] for text in json.loads(request.body)["input"]]
        return exchange.Answer(200, [], json.dumps({"data": [{"embedding": each} for each in vectors]}).encode())

    monkeypatch.setattr(exchange, "send", embed)
    program = """
def find(state, runtime, _):
    text = state["messages"][-1].text
    found = runtime.store.search(("notes",), query=text, limit=1)
    runtime.store.put(("notes",), text, {"text": text, "other": "tea dog"})
    return [item.key for item in found]
f = of(find).compile()"""
    setting = GRANTED | {"store_index": ["text"], "store_model": "small", "store_embedder": "a"}
    answers = [ask(program, text, setting=setting) for text in ("my tea", "my dog", "a dog?", "tea?")]
    assert answers[2:] == ["['my dog']", "['my tea']"]
    assert not any("older" in line.message for line in testing.log())
    ask(program, "tea!", setting=setting | change)
    assert "older than its `store_index`" in testing.log()[-1].message


def test_a_mark_with_several_names_and_no_embedder_fits():
    from manes._program.graphs.store_index import fits

    item = {"indexed_by": [["$"], ["embeddings", "small"]]}
    assert [fits({"indexed_by": [["$"], [model], "a"]}, item) for model in ("small", "large")] == [True, False]


def test_a_store_without_the_grant_says_that_it_forgets(ask):
    ask("f = of(note).compile(store=InMemoryStore())", setting={})
    assert "user/store/*" in testing.log()[-1].message


def test_a_graph_gets_a_context_and_its_user(ask):
    program = """
@dataclasses.dataclass
class Context:
    user_id: str
    tone: str = "plain"
    tries: int = 1
f = of(lambda _, runtime, settings: [runtime.context, settings["tries"]], context_schema=Context)
"""
    setting = {"config": {"tries": 3, "other": 1}}
    assert (
        ask(program, setting=setting, user="ada")
        == "[Context(user_id='ada', tone='plain', tries=3), 3]"
    )
    assert ask(program, setting=setting) == "[None, 3]"
    assert "--user" in testing.log()[-1].message


def test_a_static_interrupt_asks_people(ask, monkeypatch):
    from manes._program.graphs import interrupts

    def call(name, arguments):
        if arguments["question"]["state"]["messages"][0]["content"] == "no":
            raise Denied("refused")
        return tools.Output("", arguments)

    program = "f = of(count).compile(interrupt_before=['reply'])"
    ask(program)
    assert "nobody is asked" in testing.log()[0].message
    interrupts._people.cache_clear()
    monkeypatch.setattr(tools, "available", lambda: [tools.Tool("people/staff", "", {})])
    monkeypatch.setattr(tools, "call", call)
    assert ask(program, "yes") == "1"
    with pytest.raises(Reject, match="before reply"):
        ask(program, "no")


CALLER = """
import uuid
graph = of(count).compile(InMemorySaver())
def f(messages): return graph.invoke({"messages": messages}, {"thread_id": ID})["messages"][-1].text
"""


def test_a_function_with_the_history_of_a_client_gets_no_turn_twice(ask):
    history = {
        "maneshistory": '[{"role": "user", "content": "a"}, {"role": "assistant", "content": "1"}]'
    }
    program = CALLER.replace("ID", "'1'")
    assert [ask(program, thread="a"), ask(program, thread="a", extensions=history)] == ["1", "3"]


def test_a_function_that_makes_up_its_thread_gets_a_warning(ask):
    for _ in range(2):
        ask(CALLER.replace("ID", "str(uuid.uuid4())"), thread="a")
    assert "new `thread_id`" in testing.log()[-1].message


def test_what_a_factory_puts_into_a_store_does_not_replace_saved_items(ask):
    program = """
def add(state, runtime, _):
    runtime.store.put(("a",), "b", value := {"n": runtime.store.get(("a",), "b").value["n"] + 1})
    return value["n"]
def f():
    (store := InMemoryStore()).put(("a",), "b", {"n": 0})
    return of(add).compile(store=store)
"""
    assert [ask(program, function="f()") for _ in range(2)] == ["1", "2"]


def test_with_its_own_saver_a_later_event_continues_after_a_static_interrupt(ask, monkeypatch):
    monkeypatch.setattr(tools, "available", lambda: [tools.Tool("people/staff", "", {})])
    program = """
from manes.frameworks.langgraph import ThreadSaver
f = of(count).compile(ThreadSaver(), interrupt_before=["reply"])
"""
    assert ask(program, thread="a") == "a"
    assert '"content":"1"' in ask(program, None, thread="a")


FAILED = {
    "manesunfinished": '[{"role": "user", "content": "pay"}, {"role": "assistant", "content": "paid"}]'
}
WRAPPER = """
graph = of(count).compile(InMemorySaver())
def f(text): return graph.invoke({"messages": SAID}, {"thread_id": "1"})["messages"][-1].text
"""


@pytest.mark.parametrize(
    ("program", "setting"),
    [
        ("f = of(count)", {}),
        ("f = of(count)", {"input": {"messages": [{"role": "user", "content": "{text}"}]}}),
        (CALLER.replace("ID", "'1'"), {}),
        (CALLER.replace("ID", "'1'"), {"input": {"messages": "{messages}"}}),
        (WRAPPER.replace("SAID", "text"), {}),
        (WRAPPER.replace("SAID", "[('user', text)]"), {}),
    ],
)
def test_a_graph_keeps_an_unfinished_turn(ask, program, setting):
    turns = [{}, FAILED, {}]
    answers = [
        ask(program, setting=GRANTED | setting, thread="a", extensions=each) for each in turns
    ]
    assert answers == ["1", "5", "7"] and testing.log() == []


@pytest.mark.parametrize(
    ("node", "stops", "resume"),
    [
        ("count", ["reply"], "None"),
        ("lambda *given: interrupt('?') and count(*given)", [], "Command(resume=1)"),
    ],
)
@pytest.mark.parametrize(("text", "expected"), [("go", "pay paid a 3"), ("b", "a pay paid b")])
def test_a_graph_that_waits_keeps_an_unfinished_turn(ask, node, stops, resume, text, expected):
    program = f"""
from langgraph.types import Command, interrupt
graph = of({node}).compile(InMemorySaver(), interrupt_before={stops})
def f(text):
    state = graph.invoke({resume} if text == "go" else dict(messages=[text]), dict(thread_id="1"))
    return " ".join(each.text for each in state["messages"])
"""
    ask(program, thread="a")
    assert ask(program, text, thread="a", extensions=FAILED) == expected
    assert ("may repeat" in str(testing.log())) == (text == "go")
    assert ask(program, "c", thread="a") == f"{expected} c"


def test_a_graph_of_plain_texts_says_that_it_forgets_an_unfinished_turn(ask):
    program = """
import operator, typing
State = typing.TypedDict("State", {"messages": typing.Annotated[list, operator.add]})
f = StateGraph(State).add_node("a", lambda _: {}).add_edge("__start__", "a")
"""
    assert ask(program, {"messages": ["a"]}, thread="a", extensions=FAILED) == '{"messages":["a"]}'
    assert "forgets a failed turn" in testing.log()[-1].message


SERVED = """
from langgraph.config import get_stream_writer
from langgraph.types import interrupt
class State(MessagesState):
    city: object
    notes: object
def single(node, **options):
    return StateGraph(State).add_node("only", node).add_edge("__start__", "only").compile(**options)
say = lambda *values: {"messages": [("ai", " ".join(map(str, values)))]}
"""


@pytest.fixture
def serve(ask, run):
    def serve(graph, text="a", setting=None, extensions=None, **asked):
        attributes = {"manesgraph": json.dumps({"state": True, **asked}), **(extensions or {})}
        program, setting = f"{HEAD}{SERVED}f = {graph}", GRANTED | (setting or {})
        draft = run(program, text, "f", setting, thread="a", extensions=attributes)
        return draft.data, json.loads(draft.extensions.get("manesstate", "null"))

    return serve


def test_a_client_gets_the_state_and_only_the_messages_of_its_turn(serve):
    graph = "single(lambda state: get_stream_writer()(7) or say(len(state['messages'])))"
    serve(graph, input={"city": "Oslo"})
    answer, state = serve(graph, extensions=FAILED, modes=["custom"])
    [message] = state.pop("messages")
    assert (answer, message["type"], message["content"]) == ("5", "ai", "5") and message["id"]
    assert state.pop("steps") == [["custom", 7]]
    assert state == {"values": {"city": "Oslo"}, "interrupts": [], "next": []}
    assert serve("single(lambda _: {})", state=False) == ("", None)
    assert "answer is empty" in testing.log()[-1].message


def test_a_graph_gets_the_id_of_its_assistant_unless_it_has_its_own(ask, monkeypatch):
    def seen(use, more=""):
        program = f"f = of(lambda s, r, c: {{'configurable': c}}['configurable']{use}).compile(){more}"
        monkeypatch.setattr(graphs.turn, "required_ids", required_ids([program.encode()]))
        return ask(program)

    assert seen("['assistant_id']") == graphs.activation.event.topic
    assert seen("['assistant_id']", ".with_config(configurable={'assistant_id': 'own'})") == "own"
    assert seen(".get('assistant_id', 'own')") == "own"


def test_a_client_chooses_neither_the_user_nor_the_thread_nor_the_input_of_the_manifest(serve):
    chosen = dict.fromkeys(["tone", "user_id", "thread_id", "langgraph_auth_user"], "x")
    graph = f"single(lambda s, config: say(s['city'], *map(config['configurable'].get, {chosen})))"
    setting = {"config": {"tone": "dry"}, "input": {"messages": "{text}", "city": "Oslo"}}
    answer, _ = serve(graph, setting=setting, configurable=chosen, input={"city": "x"})
    assert answer == "Oslo x None a None"


@pytest.mark.parametrize("value", ["yes", False, None, {}, {"seat": 1}])
def test_a_client_answers_interrupts(serve, value):
    graph = "single(lambda _: say(interrupt('Sure?'), interrupt({'n': 2})))"
    assert serve(graph)[0] == "Sure?"
    answer, state = serve(graph, resume=value)
    [question] = state["interrupts"]
    assert (answer, question["value"], state["next"]) == ('{"n":2}', {"n": 2}, ["only"])
    answer, state = serve(graph, resume={question["id"]: 3})
    assert (answer, state["interrupts"], state["next"]) == (f"{value} 3", [], [])
    assert testing.log() == []
    with pytest.raises(Reject, match="does not wait"):
        serve(graph, resume=value)


def test_a_client_continues_after_a_static_interrupt(serve):
    graph = "single(lambda _: say('done'), interrupt_before=['only'])"
    answer, state = serve(graph)
    assert (answer, state["next"], testing.log()) == ("", ["only"], [])
    assert serve(graph, "", proceed=True)[0] == "done"


@pytest.mark.parametrize("asked", [{"resume": True}, {"proceed": True}])
def test_a_client_cannot_answer_for_people(serve, monkeypatch, asked):
    graph = "single(lambda _: say(interrupt('Fraud?')))"
    serve(graph)
    graphs.interrupts._people.cache_clear()
    monkeypatch.setattr(tools, "available", lambda: [tools.Tool("people/staff", "", {})])
    monkeypatch.setattr(tools, "call", lambda *_: tools.Output("", {"answer": "no"}))
    with pytest.raises(Reject, match="cannot answer"):
        serve(graph, **asked)
    answer, state = serve(graph, modes=["updates"])
    assert answer == "no" and "Fraud" not in str(state)


@pytest.mark.parametrize("notes", ["b'x'", "float('nan')", "'é' * 300_000"])
def test_a_part_of_the_state_that_cannot_be_sent_is_named(serve, notes):
    answer, state = serve(f"single(lambda _: say('done') | dict(city='Oslo', notes={notes}))")
    assert (answer, state["values"]) == ("done", {"city": "Oslo"})
    assert state["left_out"] == ["values.notes"] and "values.notes" in testing.log()[-1].message


def test_the_steps_of_a_background_run_do_not_displace_the_state(serve):
    graph = "single(lambda _: say('done') | dict(city='x' * 150_000))"
    _, state = serve(graph, input={"notes": "x" * 300_000}, modes=["updates"], stream=["values"])
    assert state["left_out"] == ["steps"]


def test_a_graph_without_messages_returns_only_the_keys_that_the_client_may_see(serve):
    graph = "StateGraph(dict).add_node('a', lambda _: dict(reply='Hi', rest=1, risk=9)).add_edge('__start__', 'a')"
    assert serve(graph, show=["reply"])[0] == "Hi"
    assert serve(graph, show=["re*"])[0] == '{"reply":"Hi","rest":1}'
    with pytest.raises(Reject, match="show_state"):
        serve(graph, show=[])


def test_a_missing_field_of_the_state_names_input(ask, monkeypatch):
    warnings = []
    monkeypatch.setattr(graphs.activation, "warn_once", functools.cache(warnings.append))
    program = """
class State(MessagesState): user_id: str
f = StateGraph(State).add_node("n", lambda state: state["user_id"]).add_edge("__start__", "n")
"""
    with pytest.raises(KeyError):
        ask(program)
    assert any("`input = { user_id" in each for each in warnings)
