"""A program's MCP client gets the host's tools. Tests that need the package ``mcp`` are skipped without it."""

import asyncio
import importlib
import sys
import tomllib

import pytest
from manes import Denied, Failed, tools
from manes._program import exchange, settings, withheld
from manes._program.clients import for_mcp, mcp_sections, mcp_server

SECTIONS = {
    "math": {"command": [".venv/bin/python", "servers/math.py"]},
    "files": {"command": ["npx", "files-server"]},
    "web": {"url": "https://tools.invalid/mcp"},
    "shop": {"url": "https://shop.invalid/mcp/*"},
}


@pytest.fixture(autouse=True)
def calls(monkeypatch):
    async def call(name, arguments):
        calls.append((name, arguments))
        if name.endswith("/wait"):
            await asyncio.Event().wait()
        if error := {"math/pay": Denied("too much"), "math/divide": Failed("by zero")}.get(name):
            raise error
        return tools.Output("3", {"sum": 3})

    calls = []
    granted = [tools.Tool(name, "Adds.", {}) for name in ("math/add", "math2/add", "web/add")]
    monkeypatch.setattr(settings, "get", {"mcp": dict(SECTIONS)}.get)
    monkeypatch.setattr(tools, "available", lambda: granted)
    monkeypatch.setattr(tools, "call_async", call)
    return calls


@pytest.mark.parametrize(
    ("command", "section"),
    [
        ([sys.executable, "/servers/math.py"], "math"),
        (["python3", "./servers/math.py"], "math"),
        (["npx", "-y", "files-server", "/notes/"], "files"),
        (["python", "math.py"], None),
        (["node", "servers/math.py"], None),
        (["npx", "other-server", "notes"], None),
    ],
)
def test_a_command_matches_despite_the_paths_of_the_sandbox(command, section):
    assert mcp_sections.for_command(command) == section


@pytest.mark.parametrize(
    ("url", "section"),
    [
        ("https://tools.invalid/mcp/?key=placeholder", "web"),
        ("https://shop.invalid/mcp/placeholder", "shop"),
        ("https://shop.invalid/mcp2", None),
        ("https://tools.invalid/other", None),
    ],
)
def test_a_section_may_leave_out_the_query(url, section):
    assert mcp_sections.for_url(url) == section


def test_two_matching_sections_are_an_error():
    settings.get("mcp")["twin"] = SECTIONS["web"]
    with pytest.raises(Denied, match="web and twin"):
        mcp_sections.for_url("https://tools.invalid/mcp")


def test_the_section_in_the_error_matches():
    command, url = [sys.executable, "/a.py", 'say "hi"'], "https://ada:pw@new.invalid/mcp?key=pw"
    for missing, server in [
        (mcp_sections.missing_command, command),
        (mcp_sections.missing_url, url),
    ]:
        *section, grant, _ = str(missing(server)).split("`")[1::2]
        [name] = added = tomllib.loads("\n".join(section))["mcp"]
        assert grant == f'tools = ["{name}/*"]' and "pw" not in str(section)
        settings.get("mcp").update(added)
    assert (mcp_sections.for_command(command), mcp_sections.for_url(url)) == ("server", "server2")


def test_the_section_in_the_error_has_the_folders_of_the_project(monkeypatch):
    monkeypatch.setattr(withheld, "paths", {withheld.digest("/notes")})
    error = mcp_sections.missing_command(["files", "/", "/notes", "/srv"])
    assert '["files", ".", "notes", "/srv"]' in str(error)


def test_a_program_finds_the_command_of_its_server(mcp, run, monkeypatch):
    monkeypatch.setenv("PATH", "")
    program = "import shutil\nf = lambda names: list(map(shutil.which, names))"
    assert run(program, ["uvx", "python", "git"]).json() == ["uvx", "python", None]


def test_a_slow_call_delays_no_other_and_can_be_cancelled():
    async def main():
        replies = asyncio.Queue()
        server = mcp_server.Server("math", replies.put_nowait)
        for number, name in enumerate(["wait", "pay", "divide"]):
            server.receive({"id": number, "method": "tools/call", "params": {"name": name}})
        server.receive({"id": 3, "method": "resources/list"})
        answered = [await replies.get() for _ in range(3)]
        [waiting] = asyncio.all_tasks() - {asyncio.current_task()}
        server.receive({"method": "notifications/cancelled", "params": {"requestId": 0}})
        await asyncio.wait([waiting])
        assert replies.empty()
        return answered

    denied, failed, unknown = asyncio.run(main())
    for reply, text in [(denied, "denied: too much"), (failed, "by zero")]:
        assert reply["result"] == {"content": [{"type": "text", "text": text}], "isError": True}
    assert (unknown["id"], unknown["error"]["code"]) == (3, -32601)


@pytest.fixture
def mcp(monkeypatch):
    def patch(owner, **attributes):
        for name, value in attributes.items():
            monkeypatch.setattr(owner, name, value)

    mcp = pytest.importorskip("mcp")
    patch(for_mcp, patch=patch)
    for name in ("stdio", "sse", "streamable_http"):
        getattr(for_mcp, f"adapt_{name}")(importlib.import_module(f"mcp.client.{name}"))
    return mcp


async def use(mcp, transport):
    async with transport as (read, write, *_), mcp.ClientSession(read, write) as session:
        await session.initialize()
        listed = await session.list_tools()
        result = await session.call_tool("add", {"a": 3, "b": None})
        return [tool.name for tool in listed.tools], result.model_dump(by_alias=True)


def test_each_transport_calls_the_tools_of_its_section(mcp, calls):
    server = mcp.StdioServerParameters(command="python", args=["servers/math.py"])
    for transport in (
        mcp.client.stdio.stdio_client(server),
        mcp.client.sse.sse_client(url="https://tools.invalid/mcp", headers={}),
        mcp.client.streamable_http.streamable_http_client("https://tools.invalid/mcp"),
    ):
        names, result = asyncio.run(use(mcp, transport))
        assert names == ["add"]
        assert (result["content"][0]["text"], result["structuredContent"]) == ("3", {"sum": 3})
    assert calls == [(f"{name}/add", {"a": 3, "b": None}) for name in ("math", "web", "web")]


def test_each_transport_names_its_missing_section(mcp, monkeypatch):
    async def deny(request):
        raise Denied("no grant for this request")

    monkeypatch.setattr(exchange, "send_async", deny)
    for transport in (
        mcp.client.stdio.stdio_client(mcp.StdioServerParameters(command="other")),
        mcp.client.sse.sse_client("https://other.invalid/sse"),
        mcp.client.streamable_http.streamable_http_client("https://other.invalid/mcp"),
    ):
        with pytest.raises(Denied, match=r"\[mcp.server\].*other"):
            asyncio.run(use(mcp, transport))
