"""Rules for the program's own tools, whose bodies stay in the sandbox."""

import pytest
from manes_program import Problem

REFUND = """
@tool
def refund(order: str, amount: int = 10, config: "RunnableConfig" = None): return f"paid {amount}"
def answer():
    text = model(refund, order="A", config=object())
    return [text, caught(lambda: refund("B"))]
"""


def test_without_rules_the_program_is_unchanged_and_its_tools_are_listed(own):
    own.build(REFUND, rules=[])
    assert "own" not in own.program
    assert own.tools == {"refund": {"name": "refund", "outside": False, "parameters": ["order", "amount"]}}


def test_the_host_sees_defaults_and_the_result(own):
    assert own.build(REFUND).run().calls[:2] == [
        ["refund", {"order": "A", "amount": 10}],
        ["refund:result", {"call": 1, "text": "paid 10", "failed": False}],
    ]


@pytest.mark.parametrize(
    ("verdict", "result"),
    [
        ("deny", ["denied: no rule", "Denied: no rule"]),
        ("lost", ["paid 10", None]),
        ("confirmed", ["it has happened", "Failed: own/refund has no result: it has happened"]),
        ({"amount": 5}, ['A person has changed these arguments of refund: {"amount": 5}\npaid 5', None]),
    ],
)
def test_a_model_gets_texts_and_code_gets_exceptions(own, verdict, result):
    assert own.build(REFUND).run(refund=verdict).result == result


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("@agent.tool_plain\nasync def g(): ...", "g"),
        ("@function_tool(name_override='pay')\ndef g(): ...", "pay"),
        ("@tool('Search the web')\ndef g(): ...", "Search_the_web"),
        ("def make():\n  @tool\n  def g(): ...", "g"),
        ("mine = [f]\nAgent(tools=mine + others)", "f"),
        ("create_agent(model, [f])", "f"),
        ("StructuredTool.from_function(func=f, name='pay')", "pay"),
        ("x = tool(f)\nx.name = 'pay'", "pay"),
        ("TOOLS = {'pay': f}", "pay"),
        ("class T(BaseTool):\n  name: str = 'pay'\n  def _run(self): ...", "pay"),
    ],
)
def test_a_tool_has_the_name_that_its_model_sees(own, text, name):
    assert list(own.build(f"def f(): ...\ndef answer(): ...\n{text}").tools) == [name]


def test_two_names_of_one_tool_are_refused(own):
    with pytest.raises(Problem, match="are one tool"):
        own.build("@tool('pay')\ndef f(): ...\ndef answer(): ...", rules=["f", "pay"])


def test_the_denial_of_an_inner_function_stops_its_tool(own):
    text = """
        async def book(amount): ...
        @tool
        async def refund():
            await book(3)
            return "paid"
        def answer(): return asyncio.run(model(refund))
    """
    ran = own.build(text, rules=["book", "misspelt"]).run(book="deny")
    assert (ran.result, ran.judged) == ("denied: no rule", [["book", {"amount": 3}]])
    assert "own/misspelt has matched no tool" in ran.log[0]


def test_a_changed_argument_gets_its_class(own):
    text = """
        from datetime import date
        def book(day: date, /, *rest, **more): return [day.year, rest, more]
        def answer(): return book(date(2030, 1, 2), 1, a=2)
    """
    assert own.build(text, rules=["book"]).run(book={"day": "2031-01-01"}).result == [2031, [1], {"a": 2}]


def test_each_kind_of_langchain_tool_is_judged_once(own):
    pytest.importorskip("langchain_core")
    text = '''
        from langchain_core.tools import BaseTool, StructuredTool, Tool, tool
        @tool(response_format="content_and_artifact")
        def a(x: str):
            """A."""
            return x, 1
        class B(BaseTool):
            name: str = "b"
            description: str = ""
            def _run(self, x: str, run_manager=None): return x
            async def _arun(self, x: str): return self._run(x)
        c = StructuredTool.from_function(lambda x, y=2: x, name="c", description="C")
        d = Tool("d", lambda x: x, "D")
        def use(each):
            call = {"type": "tool_call", "id": "1", "name": each.name, "args": {"x": "v"}}
            return [each.invoke(call).content, asyncio.run(each.ainvoke(call)).content]
        def answer():
            texts = sum(map(use, [a, B(), c, d]), [])
            return [texts, caught(lambda: c.invoke({"x": "v"}))]
    '''
    ran = own.build(text).run()
    assert ran.result == [["v"] * 8, None]
    assert "".join(name for name, _ in ran.judged) == "aabbccddc"
    assert ran.judged[4] == ["c", {"x": "v", "y": 2}]
    assert own.run(**dict.fromkeys("abcd", "deny")).result == [["denied: no rule"] * 8, "Denied: no rule"]


def test_rules_see_the_fields_of_a_model_of_pydantic_1():
    from manes._program.own import typed

    kind = pytest.importorskip("pydantic.v1").create_model("Order", amount=(int, ...))
    assert typed.plain(kind(amount=5)) == {"amount": 5}
    assert typed.convert({"amount": 7}, kind).amount == 7
