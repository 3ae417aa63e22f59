"""What `manes new` learns from the sources of a project."""

import pytest
from manes_program import Problem, commands

GRAPH = "from langgraph.graph import StateGraph, MessagesState\n"
AGENTS = "from agents import Agent, Runner, function_tool\n"
GUARD = "\nif __name__ == '__main__':\n    "


@pytest.fixture
def write(tmp_path, monkeypatch):
    def write(files):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        return tmp_path

    monkeypatch.delenv("VIRTUAL_ENV", raising=False)
    return write


def best(project, source=None):
    found = commands.list_entries(project, source)
    entries = [each for each in found if each["rank"] == found[0]["rank"]]
    return [
        {key: each[key] for key in ("function", "args", "route", "input") if each[key] is not None}
        for each in entries
    ]


@pytest.mark.parametrize(
    ("text", "function", "keys"),
    [
        ("\ufeffasync def reply(\r\n    text,\r\n): pass" + GUARD + "reply('a')", "reply", {}),
        (
            "def answer(q): pass\ndef other(q): pass\ndef main():\n    print(answer(input()))",
            "answer",
            {},
        ),
        (
            "def answer(text, user_id): pass",
            "answer",
            {"input": {"text": "{text}", "user_id": "{user}"}},
        ),
        (
            "@agent.tool\ndef weather(city): pass\nprint(agent.run_sync('a'))",
            "__main__",
            {"args": []},
        ),
        (
            "import sys\ndef cut(a): pass" + GUARD + "print(sys.argv[1])",
            "__main__",
            {"args": ["{text}"]},
        ),
        (
            "p.add_argument('-t', '--task', required=True)\np.parse_args()",
            "__main__",
            {"args": ["--task={text}"]},
        ),
        ("a = client.assistants.create()\ndef answer(text): pass", "answer", {}),
        (
            "p.add_argument('--system-prompt')\np.add_argument('--max-input', type=int)\np.parse_args()",
            "__main__",
            {"args": []},
        ),
        (
            GRAPH
            + "class S:\n    system_prompt: str\n    text_in: str\ng = StateGraph(S).compile()",
            "g",
            {"input": {"text_in": "{text}"}},
        ),
        (
            GRAPH
            + "def ask(s): input()\nb = StateGraph(MessagesState)\nb.add_node(ask)\ngraph = b.compile()"
            + GUARD
            + "graph.invoke({})",
            "__main__",
            {"args": []},
        ),
        (
            "ask = commands.add_parser('ask')\nask.add_argument('question')\np.parse_args()",
            "__main__",
            {"args": ["ask", "--", "{text}"]},
        ),
        (
            "@click.group()\ndef main(): ...\n"
            "@main.command()\n@click.argument('query')\ndef look_up(query): ...\nmain()",
            "__main__",
            {"args": ["look-up", "--", "{text}"]},
        ),
        (
            "def run(server: MCPServer): ...\ndef main(): run(MCPServer())" + GUARD + "main()",
            "__main__",
            {"args": []},
        ),
        ("p.add_argument('question')\np.parse_args()", "__main__", {"args": ["--", "{text}"]}),
        (
            GRAPH
            + "def chat(s): pass\nb = StateGraph(MessagesState)\nb.add_node(chat)\nmy = b.compile()\nmy.name = 'a'",
            "my",
            {},
        ),
        (
            GRAPH + "async def make(config):\n    return StateGraph(MessagesState).compile()",
            "make()",
            {},
        ),
        (
            GRAPH
            + "class S:\n    draft: str\n    topic: str\ndef make(): return StateGraph(S).compile()\ng = make()",
            "g",
            {"input": {"topic": "{text}"}},
        ),
        (
            AGENTS + "a = Agent('a')\nb = Agent('b', handoffs=[a])" + GUARD + "Runner.run_sync(b)",
            "b",
            {},
        ),
        (
            AGENTS + "a = Agent('a')\nb = Agent('b')" + GUARD + "main(a, b)",
            "__main__",
            {"args": []},
        ),
        (AGENTS + "class C:\n    seat: str = ''\na = Agent[C]('a')" + GUARD + "main(a)", "a", {}),
        (
            AGENTS + "class C:\n    db: Db\na = Agent[C]('a')" + GUARD + "main(a)",
            "__main__",
            {"args": []},
        ),
        (AGENTS + "a = Agent('a')\nRunner.run_sync(a, 'Hi')", "__main__", {"args": []}),
        (
            "@CrewBase\nclass C: ...\ndef go():\n    inputs = {'size': 2, 'topic': 'AI'}\n    C().kickoff(inputs)",
            "C()",
            {"input": {"size": 2, "topic": "{text}"}},
        ),
        (
            "class Q:\n    tone: str = 'a'\n    message: str\n    thread_id: str\napp = FastAPI()\n"
            "r = APIRouter(prefix='/v1')\n@app.post('/upload')\ndef a(): ...\n@r.post('/chat')\ndef b(q: Q): ...",
            "app",
            {"route": "POST /v1/chat", "input": {"message": "{text}", "thread_id": "{thread}"}},
        ),
    ],
)
def test_the_likeliest_entry_of_a_file(write, text, function, keys):
    assert best(write({"agent.py": text}), "agent.py") == [{"function": function, **keys}]


def test_a_file_that_only_defines_things_is_no_script(write):
    assert (
        best(write({"agent.py": "class A: ...\nclerk = A()\ndef _helper(a): ..."}), "agent.py")
        == []
    )


def test_a_project_offers_its_console_script_but_no_test(write):
    files = {
        "pyproject.toml": "[project.scripts]\nwork = 'shop.cli:run'",
        "src/shop/cli.py": "def run(): ...",
    }
    files |= {
        "tests/a.py": "def answer(a): ...",
        "examples/a.py": "def answer(a): ...",
        "broken.py": "(",
    }
    assert best(write(files)) == [{"function": "run", "args": []}]


def test_a_survey_follows_imports_and_names_all_obstacles(write):
    settings = """
import os, redis, subprocess, ctypes
LIMITS = {"openai:gpt-3": 1}
MODEL, URL = os.getenv("MODEL", "openai:gpt-5"), "https://api.shop.example/"
local = ChatOllama(model="llama3")
servers = {"command": "uvx", "args": ["mcp-server-time"]}
open("shop.db")
"""
    agent = GRAPH + "import settings, mcp\ndef answer(a, store): interrupt(store)"
    found = commands.describe(
        write({"agent.py": agent, "settings.py": settings, "shop.db": ""}), "agent.py", "answer"
    )
    assert [text for text in found["texts"] if text.startswith(("openai", "ollama"))] == [
        "openai:gpt-5",
        "ollama:llama3",
    ]
    assert (found["variables"], found["urls"]) == (["MODEL"], ["https://api.shop.example/"])
    assert (
        found["remembers"]
        and found["uses_store"]
        and found["asks"]
        and not found["has_own_address"]
    )
    assert found["mcp"] == {"time": {"command": ["uvx", "mcp-server-time"]}}
    for words in [
        "langgraph is not installed",
        "mcp is not",
        "subprocess will",
        "ctypes will",
        "a, store",
        "shop.db",
    ]:
        assert words in "\n".join(found["obstacles"])


def test_a_likely_entry_with_a_mistake_is_not_skipped(write):
    with pytest.raises(Problem, match="agent.py:1: SyntaxError"):
        best(write({"agent.py": "def answer(text)", "cleanup.py": "print(1)"}))


def test_a_tool_that_hides_machine_code_is_an_obstacle(write):
    project = write({"crew.py": "from crewai_tools import SerperDevTool, WebsiteSearchTool"})
    found = " ".join(commands.describe(project, "crew.py", "__main__")["obstacles"])
    assert "crew.py:1: WebsiteSearchTool will fail" in found
    assert "SerperDevTool" not in found


def test_a_web_page_is_no_script(write):
    files = {"app.py": "import streamlit as st\nst.write(main())", "cli.py": "print(input())"}
    assert [each["source"] for each in commands.list_entries(write(files))] == ["cli.py"]


def test_a_survey_sees_defaults_and_computed_arguments(write):
    agent = """
import mcp
server = {"command": "npx", "args": ["files", folder]}
OpenAIEmbeddings(), OpenAIEmbeddings(model=chosen)
graph = StateGraph(MessagesState).compile(interrupt_before=[])
"""
    found = commands.describe(write({"agent.py": GRAPH + agent}), "agent.py", "graph")
    assert found["texts"].count("text-embedding-ada-002") == 1 and not found["asks"]
    assert found["mcp"] == {"files": {"command": ["npx", "files", "<folder>"]}}


@pytest.mark.parametrize("file", ["shop.db", "data/shop.db"])
def test_the_advice_to_grant_the_whole_project_moves_the_ledger(write, file):
    project = write({"agent.py": "import sqlite3", file: ""})
    [advice] = commands.describe(project, "agent.py", "__main__")["obstacles"]
    assert ("`ledger = " in advice) == ('host = "."' in advice) == (file == "shop.db")


@pytest.mark.parametrize(
    ("kind", "definition", "function"),
    [
        ("AgentQuery", "", "run"),
        ("ChatSession", "class Base(BaseModel): ...\nclass ChatSession(Base): ...", "run"),
        ("Browser", "class Browser: ...", "__main__"),
        ("Crew", "class Crew(BaseModel):\n async def start(self): ...", "__main__"),
    ],
)
def test_the_definition_of_a_type_says_whether_it_is_data(write, kind, definition, function):
    library = ".venv/lib/python3.11/site-packages/shop"
    agent = f"from shop import {kind}\ndef run(a: {kind}): ...\ndef main(): run({kind}())"
    files = {
        f"{library}/__init__.py": f"from .kinds import {kind}",
        f"{library}/kinds.py": definition,
    }
    [entry] = best(write(files | {"agent.py": agent + GUARD + "main()"}))
    assert entry["function"] == function


def test_a_graph_that_takes_no_text_names_its_fields(write):
    classes = "class Given:\n    mail: dict\nclass State(MessagesState):\n    mail: dict\n"
    graphs = "graph = StateGraph(State, input=Given).compile()\nchat = StateGraph(State).compile()"
    entries = commands.list_entries(write({"main.py": GRAPH + classes + graphs}))
    assert {each["function"]: each["fields"] for each in entries} == {"graph": ("mail",), "chat": ()}


@pytest.mark.parametrize(
    ("head", "lacking"),
    [
        ("@dataclass(kw_only=True)\nclass Given:", ("schema",)),
        ("class Base(BaseModel): ...\nclass Given(Base):", ("schema",)),
        ("class Given(TypedDict):", ()),
    ],
)
def test_a_graph_names_the_fields_that_it_needs_beside_the_text(write, head, lacking):
    fields = ["topic: str", "schema: dict", "tries: int = 3", "notes: Annotated[list, add]"]
    state = "\n    ".join([head, *fields])
    project = write({"main.py": f"{GRAPH}{state}\ngraph = StateGraph(Given).compile()"})
    [entry] = commands.list_entries(project)
    assert (entry["input"], entry["fields"]) == ({"topic": "{text}"}, lacking)


DESK = GRAPH + "class Desk:\n def __init__(self):\n  self.builder = StateGraph(MessagesState)\n"
COMPILED = DESK + "  self.graph = self._build()\n def _build(self): return self.builder.compile()\n"


@pytest.mark.parametrize(
    ("agent", "main", "function", "given"),
    [
        (DESK + "  self.graph = self.builder.compile()", "", "Desk().graph", None),
        (COMPILED, "", "Desk().graph", None),
        (DESK + " def build(self): return self.builder.compile()", "", "Desk().build()", None),
        (COMPILED + "graph = Desk().graph", "", "graph", None),
        (COMPILED + "desk = Desk()", "", "desk.graph", None),
        (
            COMPILED + " def judge(self, firm, day): self.graph.invoke(firm)",
            "desk = Desk()\nprint(desk.judge('ACME', '2024-05-10'))",
            "Desk().judge",
            {"firm": "{text}", "day": "2024-05-10"},
        ),
        (
            "import openai\nclass Desk:\n def __init__(self, key): ...\n def chat(self, message, thread_id=''): ...",
            "import os\ndef page():\n key = os.getenv('KEY')\n Desk(key)",
            "Desk(os.getenv('KEY')).chat",
            {"message": "{text}", "thread_id": "{thread}"},
        ),
        (
            GRAPH + "class S:\n draft: str\n idea: str\n tries: int\ngraph = StateGraph(S).compile()",
            "def page(): graph.invoke({'idea': typed, 'draft': '', 'tries': 0})",
            "graph",
            {"idea": "{text}", "draft": "", "tries": 0},
        ),
    ],
)
def test_the_entry_follows_the_use_that_the_project_makes_of_it(write, agent, main, function, given):
    [entry] = best(write({"desk.py": agent, "main.py": f"from desk import Desk\n{main}"}))
    assert (entry["function"], entry.get("input")) == (function, given)


def test_no_credential_of_the_source_becomes_a_part_of_an_entry(write):
    desk = "import openai\nclass Desk:\n def __init__(self, a=None): ...\n def chat(self, text, token): ...\n"
    [entry] = commands.list_entries(write({"a.py": desk + "def page(): Desk('canary').chat('Hi', 'canary')"}), "a.py")
    assert "canary" not in str(entry) and entry["steps"] == ("add the field token to `input`",)


@pytest.mark.parametrize(
    ("main", "views", "function", "route"),
    [
        (
            "def create_app():\n app = Flask('a')\n app.register_blueprint(views.part, url_prefix='/v2')\n return app",
            "part = Blueprint('a', url_prefix='/v1')\n@part.route('/chat/<session_id>', methods=['POST'])\n"
            "def talk(session_id): return ask(request.get_json().get('message'))['messages']",
            "create_app()",
            "/v2/chat/{thread}",
        ),
        (
            "app = Flask('a')\n@app.route('/chat')\ndef page(): ...\n@app.post('/')\ndef a(): request.json['message']\n"
            "app.run()",
            "",
            "app",
            "/",
        ),
        (
            "TOP = os.getenv('TOP', '/api')\napp = FastAPI()\napp.include_router(views.part, prefix=TOP)",
            "part = APIRouter(prefix='/v1')\n@part.post('/ask')\ndef talk(message: str): ...",
            "app",
            "/api/v1/ask?message={text}",
        ),
    ],
)
def test_a_route_has_its_whole_path(write, main, views, function, route):
    project = write({"main.py": f"from shop import views\n{main}", "shop/views.py": views})
    assert best(project) == [{"function": function, "route": f"POST {route}", "input": {"message": "{text}"}}]


def test_a_command_wins_over_the_agents_behind_it(write):
    files = {
        "setup.py": "setup(entry_points={'console_scripts': ['work=cli:app']})",
        "cli.py": "import typer, team\n@app.command()\ndef go(task: str = typer.Option(None, '--job')): ...",
        "team.py": AGENTS + "planner = Agent('a')\nwriter = Agent('b')",
    }
    assert best(write(files)) == [{"function": "app", "args": ["--job={text}"]}]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (GRAPH + "import json, openai, requests\ntry: import lxml\nexcept ImportError: ...", ""),
        ("import quotes", "quotes depends on numpy, which needs machine code"),
        ("try: import numpy\nexcept ImportError: ...", "numpy needs machine code"),
        ("from bs4 import BeautifulSoup", "bs4 is not known to work in the sandbox"),
        ("def tool(): os.system('date')", "os.system starts processes"),
        ("from langgraph.checkpoint.postgres import PostgresSaver", "langgraph.checkpoint.postgres opens sockets"),
    ],
)
def test_the_reasons_for_the_native_mode(write, text, reason):
    site = ".venv/lib/python3.11/site-packages"
    files = {f"{site}/{name}-1.dist-info/RECORD": f"{name}/__init__.py,," for name in ("numpy", "quotes")}
    files |= {
        f"{site}/quotes-1.dist-info/METADATA": "Requires-Dist: numpy",
        f"{site}/numpy-1.dist-info/METADATA": "Name: numpy",
    }
    found = commands.describe(write(files | {"a.py": text}), "a.py", "__main__")
    assert found["native_reasons"] == ([f"a.py:1: {reason}"] if reason else [])
    assert all("not installed" in each or "`connect`" in each for each in found["native_obstacles"])


def test_a_survey_sees_the_variables_in_a_table(write):
    files = {"a.py": "import b\nfor name in ['SHOP_MODEL']: os.getenv(name)", "b.py": "state = 'NOT_FOUND'"}
    assert commands.describe(write(files), "a.py", "__main__")["variables"] == ["SHOP_MODEL"]


@pytest.mark.parametrize(
    ("imported", "question"),
    [
        ("from prompt_toolkit import PromptSession", "session.prompt('>')"),
        ("from click import prompt", "prompt('>')"),
        ("from rich.prompt import Prompt", "Prompt.ask('>')"),
        ("import questionary", "questionary.text('>').ask()"),
    ],
)
def test_a_chat_wins_over_a_function_that_only_prints(write, imported, question):
    function = "def chat(message):\n    print(message)\n    return {'success': True}"
    project = write({"a.py": f"import openai\n{imported}\n{function}{GUARD}while True: chat({question})"})
    assert best(project) == [{"function": "__main__", "args": []}]
    assert commands.describe(project, "a.py", "__main__")["keep"] == ["variables"]


def test_a_chat_graph_gets_the_ids_that_its_nodes_require(write):
    text = """
class State(MessagesState): user_id: str
def node(state): return state["user_id"]
graph = StateGraph(State).compile()
def go(text):
    inputs = {"user_id": "ada", "messages": [("user", text)]}
    return graph.invoke(inputs)
"""
    given = {"messages": [{"role": "user", "content": "{text}"}], "user_id": "{user}"}
    assert best(write({"a.py": GRAPH + text})) == [{"function": "graph", "input": given}]


def test_a_lock_file_is_no_reason_for_the_native_mode(write):
    project = write({"a.py": "skipped = ['uv.lock']", "uv.lock": ""})
    assert commands.describe(project, "a.py", "__main__")["native_reasons"] == []


LOOP = "while (text := input()) != 'quit': "


@pytest.mark.parametrize(
    ("start", "step", "args"),
    [
        ("p.add_argument('prompt', nargs='?')", "go(text)", []),
        ("p.add_argument('prompt')", "go(text)", ["--", "{text}"]),
        ("p.add_argument('--query')\np.add_argument('--chat', action='store_true')", "go(text)", ["--chat"]),
        ("s.add_parser('chat')\na = s.add_parser('ask')\na.add_argument('query')", "go(text)", ["chat"]),
        ("agent = Agent()", "Runner.run_sync(agent, text, context=shop)", []),
        ("agent = Agent()", "init_db(), Runner.run_sync(agent, text)", []),
        ("agent = Agent()", "Runner.run_sync(agent, text)", None),
        ("def chat(text, history=None): return text", "chat(text, said)", []),
    ],
)
def test_a_chat_wins_where_it_adds_a_memory_or_a_setup(write, start, step, args):
    [entry] = best(write({"a.py": AGENTS + start + GUARD + LOOP + step}))
    assert entry.get("args") == args


@pytest.mark.parametrize(("question", "asks"), [("Run it? [y/N]", True), ("Ask another? (y/n)", False)])
def test_a_confirmation_needs_people(write, question, asks):
    assert commands.describe(write({"a.py": f"input({question!r})"}), "a.py", "__main__")["asks"] == asks


@pytest.mark.parametrize(
    ("client", "name", "model"),
    [
        ("OpenAI(base_url='https://api.deepseek.com')", "'v4'", "deepseek:v4"),
        ("Groq()", "'openai/oss'", "groq:openai/oss"),
        ("Groq()", "os.getenv('MODEL', 'openai/oss')", None),
        ("OpenAI(base_url=os.getenv('URL', 'https://api.deepseek.com'))", "'v4'", None),
        ("OpenAI(base_url=given)", "'gpt-5'", None),
    ],
)
def test_a_known_address_names_the_provider(write, client, name, model):
    found = commands.describe(write({"a.py": f"NAME = {name}\n{client}.create(model=NAME)"}), "a.py", "__main__")
    assert (None if found["has_own_address"] else found["texts"][0]) == model


@pytest.mark.parametrize(("field", "history"), [("content", "{history}"), ("words", None)])
def test_a_route_gets_the_history_that_its_page_would_send(write, field, history):
    kinds = f"class Said:\n role: str\n {field}: str\nclass Body:\n message: str\n history: list[Said] = []\n"
    [entry] = best(write({"a.py": kinds + "app = FastAPI()\n@app.post('/chat')\ndef talk(body: Body): ..."}))
    assert entry["input"].get("history") == history


@pytest.mark.parametrize(
    ("text", "keys"),
    [("OpenAI(api_key=key)", ["KEY"]), ("WeatherProvider(api_key=key)", []), ("Groq(api_key=key), OpenAI()", [])],
)
def test_only_the_key_of_the_only_client_is_that_of_the_model(write, text, keys):
    project = write({"a.py": f"key = os.getenv('KEY')\n{text}"})
    assert commands.describe(project, "a.py", "__main__")["key_variables"] == keys


@pytest.mark.parametrize("tool", ["WebSearchTool()", "{'type': 'web_search_20250305'}"])
def test_a_tool_at_the_provider_is_a_step(write, tool):
    [entry] = commands.list_entries(write({"a.py": f"{AGENTS}agent = Agent(tools=[{tool}])"}))
    assert '"default/web_search", "default/web_search_preview"' in entry["steps"][0]


def test_a_chat_page_wins_over_its_functions(write):
    page = AGENTS + "import streamlit as st\ndef ask(text): st.write(text)\nask(st.chat_input())"
    assert best(write({"a.py": page})) == [{"function": "__main__"}]


def test_the_text_fills_a_blank_state_unless_a_route_carries_its_history(write):
    graph = GRAPH + "class S:\n model: str\n query: str\n history: list\ngraph = StateGraph(S).compile()\n"
    graph += "state = {'model': 'm', 'query': None, 'history': []}\ndef _go(): graph.invoke(state)\n"
    assert best(write({"a.py": graph}))[0]["input"] == {"query": "{text}", "model": "m", "history": []}
    route = "app = FastAPI()\n@app.post('/chat')\ndef talk(query: str): _go()"
    assert best(write({"a.py": graph + route}))[0]["function"] == "app"


def test_a_function_for_a_turn_wins_over_the_factory_of_its_graph(write):
    text = "def build(): return StateGraph(S).compile()\ndef run_turn(session_id, message): return build().invoke(1)"
    assert [each["function"] for each in best(write({"a.py": GRAPH + text}))] == ["run_turn"]


def test_the_address_of_a_reseller_leaves_the_model_to_the_user(write):
    project = write({"a.py": "post('https://openrouter.ai/api/v1', json={'model': 'openai/gpt-5'})"})
    assert commands.describe(project, "a.py", "__main__")["has_own_address"]


@pytest.mark.parametrize(("field", "remembers"), [("plan", False), ("messages", True)])
def test_a_graph_without_a_conversation_gets_no_memory(write, field, remembers):
    text = f"from langgraph.graph import StateGraph\nclass S:\n {field}: list\ngraph = StateGraph(S).compile()"
    assert commands.describe(write({"a.py": text}), "a.py", "graph")["remembers"] == remembers
