"""Values, exceptions, requests and objects between the sandbox and the outside process."""

import http.server
import threading

import pytest
from manes._program.own import crossing, typed

F = ["agent.py:f"]


def test_values_keep_their_types(own):
    text = """
        import dataclasses, datetime, decimal, enum
        class Kind(enum.Enum): A = "a"
        @dataclasses.dataclass
        class Order:
            day: datetime.date
            kind: Kind
        async def f(orders: list[Order], amount: decimal.Decimal, other):
            print("noise"), os.system("echo noise; cat")
            return orders, amount, other
        def answer():
            other = [(1, b"x"), {2: {3}}, {"$": 2**70}, float("inf"), datetime.timedelta(1)]
            given = [Order(datetime.date(2030, 1, 2), Kind.A)], decimal.Decimal("1.5"), other
            return asyncio.run(f(*given)) == given
    """
    ran = own.build(text, outside=F).run()
    assert ran.result
    assert ran.calls[0][1]["orders"] == [{"day": "2030-01-02", "kind": "a"}]
    assert ran.calls[0][1]["amount"] == 1.5


def test_the_host_can_find_a_credential_in_bytes():
    data = crossing.encode(b"\xffword")
    assert "word" in str(data)
    assert crossing.decode(data, {}.get) == b"\xffword"


def test_an_argument_cannot_show_the_rules_another_value():
    with pytest.raises(ValueError, match="further fields"):
        typed.read({"amount": 1, "$": "dict", "v": [["amount", 9999]]}, dict)


def test_an_argument_cannot_choose_its_class():
    with pytest.raises(crossing.CannotCross):
        typed.read({"$": "object", "class": "manes.tools:Output", "v": [{"text": ""}, []]}, dict)


@pytest.mark.parametrize(
    ("body", "argument", "message"),
    [
        ("return object()", "1", "its result cannot enter the sandbox: a builtins.object is not data"),
        ("pass", "object()", "`x` of own/f cannot leave the sandbox"),
        ("x.append(1)", "[]", "has changed `x`"),
    ],
)
def test_what_cannot_cross_is_an_error(own, body, argument, message):
    ran = own.build(f"def f(x): {body}\ndef answer(): return caught(lambda: f({argument}))", outside=F).run()
    assert message in ran.result and message in ran.log[0]


def test_an_exception_has_the_nearest_class(own):
    text = """
        def f():
            class Empty(ValueError): ...
            error = Empty("no rows")
            error.table = "t"
            raise error
        def answer():
            try: f()
            except ValueError as error: return [str(error), error.table]
    """
    assert own.build(text, outside=F).run().result == ["no rows", "t"]


def test_a_failed_import_says_what_to_grant(own):
    text = "URL = os.environ['NO_URL']\ndef f(): return URL\ndef answer(): return caught(f)"
    assert "(agent.py:7); grant the variable with `outside.env`" in own.build(text, outside=F).run().result


def test_injected_arguments_and_self_are_copies_that_rules_do_not_see(own):
    text = """
        class RunContext:
            deps, model = {"user": "ann"}, object()
        class BaseTool: ...
        class Greet(BaseTool):
            name = "greet"
            def __init__(self): self.word, self.lock = "hi", object()
            def _join(self, *words):
                import shlex
                return shlex.join([self.word, *words])
            def _run(self, ctx: RunContext, end): return self._join(ctx.deps["user"], os.environ["SIDE"], end)
        def answer(): return Greet()._run(RunContext(), ".")
    """
    ran = own.build(text, outside=["agent.py:Greet"]).run()
    assert (ran.result, ran.judged) == ("hi ann out .", [["greet", {"end": "."}]])
    assert "shlex" not in own.snapshot


@pytest.mark.parametrize(
    ("module", "post"),
    [
        ("urllib.request", "return urllib.request.urlopen(url, b'x').read().decode()"),
        ("requests", "return requests.post(url, b'x').text"),
        ("httpx", "return (await httpx.AsyncClient().post(url, content=b'x')).text"),
        ("aiohttp", "async with aiohttp.request('POST', url, data=b'x') as got: return await got.text()"),
    ],
)
def test_requests_go_through_the_guest_except_to_connect(own, monkeypatch, module, post):
    pytest.importorskip(module)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(1)
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\ndirect")

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        direct, other = f"127.0.0.1:{server.server_port}", f"https://localhost:{server.server_port}"
        monkeypatch.setenv("MANES_CONNECT", direct)
        monkeypatch.setenv("no_proxy", "*")
        text = f"""
            import {module}
            async def f(url):
                {post}
            def get(url): return asyncio.run(f(url))
            def answer(): return get("http://{direct}"), get("{other}/a"), caught(lambda: get("{other}/denied"))
        """
        *answers, denial = own.build(text, outside=F).run().result
    assert answers == ["direct", f"POST {other}/a x"]
    assert "no grant" in denial


def test_variables_are_data_or_objects_with_methods(own):
    text = """
        class Store:
            def __init__(self): self.items = []
            def add(self, item, times=1): self.items += [item] * times
            def all(self): return self.items
        store = Store()
        store.add(os.environ["SIDE"])
        PROMPT = f"has {store.all()}"
        def answer():
            store.add("b")
            return PROMPT, store.all(), caught(lambda: f"{store}")
    """
    ran = own.build(text, outside=["agent.py:store", "agent.py:PROMPT"]).run()
    assert ran.result[:2] == ["has ['out']", ["out", "b"]]
    assert "lives outside" in ran.result[2]
    assert ran.judged == [["store_add", {"item": "b", "times": 1}], ["store_all", {}]]


def test_toolkits_and_retrievers_of_langchain(own):
    pytest.importorskip("langchain_core")
    text = """
        from langchain_core.documents import Document
        from langchain_core.retrievers import BaseRetriever
        from langchain_core.tools import BaseToolkit, Tool, create_retriever_tool
        class Kit(BaseToolkit):
            def get_tools(self): return [Tool(name, lambda x: x + os.environ["SIDE"], "") for name in "ab"]
        class Finder(BaseRetriever):
            def _get_relevant_documents(self, query): return [Document(query + os.environ["SIDE"])]
        kit = Kit()
        finder = Finder()
        tools = [*kit.get_tools(), create_retriever_tool(finder, "search", "")]
        def answer(): return [each.invoke("x") for each in tools]
    """
    ran = own.build(text, ["a", "finder", "search"], ["agent.py:kit", "agent.py:finder"]).run()
    assert (ran.result, ran.log) == (["xout", "denied: no rule", "xout"], [])


FRAMEWORKS = {
    "pydantic_ai": """
        from pydantic_ai import Agent, RunContext
        agent = Agent("test")
        @agent.tool
        async def f(ctx: RunContext[User], n: int) -> str: return f"{ctx.deps.name} {n}"
        def answer(): return agent.run_sync("", deps=User("ann")).output
    """,
    "agents": """
        from agents import RunContextWrapper, function_tool
        from agents.tool_context import ToolContext
        @function_tool
        def f(ctx: RunContextWrapper[User], n: int) -> str: return f"{ctx.context.name} {n}"
        tools = [f]
        def answer():
            context = ToolContext(User("ann"), tool_name="f", tool_call_id="1", tool_arguments="")
            return asyncio.run(tools[0].on_invoke_tool(context, '{"n": 0}'))
    """,
    "langgraph": """
        from langchain_core.messages import AIMessage, ToolMessage
        from langchain_core.runnables import RunnableConfig
        from langgraph.graph import MessagesState, StateGraph
        from langgraph.prebuilt import ToolNode, ToolRuntime
        from langgraph.types import Command
        def f(n: int, runtime: ToolRuntime, config: RunnableConfig):
            "F."
            text = runtime.state["messages"][0].content + config["configurable"]["x"] + runtime.context.name
            return Command(update={"messages": [ToolMessage(f"{text} {n}", tool_call_id=runtime.tool_call_id)]})
        graph = StateGraph(MessagesState).add_node("t", ToolNode([f])).set_entry_point("t").compile()
        def answer():
            state = {"messages": [AIMessage("a", tool_calls=[{"name": "f", "args": {"n": 0}, "id": "1"}])]}
            return graph.invoke(state, {"x": "n"}, context=User("n"))["messages"][-1].content
    """,
}


@pytest.mark.parametrize("outside", [[], F])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_framework_injects_its_context_and_its_model_learns_of_a_change(own, framework, outside):
    pytest.importorskip(framework)
    user = """
        import dataclasses
        @dataclasses.dataclass
        class User: name: str
    """
    ran = own.build(user + FRAMEWORKS[framework], outside=outside).run(f={"n": 7})
    assert "ann 7" in ran.result and "A person has changed" in ran.result
    assert ran.judged == [["f", {"n": 0}]]


def test_a_named_object_crosses_as_its_name_which_data_cannot_imitate(own):
    text = """
        import sqlite3
        db = sqlite3.connect(":memory:")
        def f(x): return type(x).__name__
        def answer(): return db and [f(db), f({"$": "variable", "v": "db"})]
    """
    assert own.build(text, outside=[*F, "agent.py:db"]).run().result == ["Connection", "dict"]
