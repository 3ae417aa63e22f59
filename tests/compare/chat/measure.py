"""Chat as customers use it: streamed answers, threads of many turns, a long prompt, and a tool in each turn.

    MANES=… MANES_HOME=… VENV/bin/python measure.py SERVER USERS TURNS [SECONDS_PER_ANSWER [TOOL_STEPS]]

SERVER is `role`, `graph`, `js-ai`, `js-graph`, `js-streamed`, `native`, `native-ai` or `native-node` (Manes with
default settings), or one of the peers `asyncio`, `graph-memory`, `graph-sqlite`, `node` and `node-ai`.
With 0 USERS, it measures the first answer of a new native project or a peer.
VENV needs aiohttp, langchain, langchain-openai and langgraph-checkpoint-sqlite, and the npm packages in `node`.
FOLDER keeps the project and its build. Prints one line of JSON.
"""

import asyncio
import atexit
import json
import os
import random
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from aiohttp import ClientSession, ClientTimeout, TCPConnector, web
from usage import Usage

HERE = Path(__file__).resolve().parent
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
seeded = random.Random(1)
WORDS = ["".join(seeded.choices("etaoinshrdlu", k=seeded.randint(2, 8))) for _ in range(3000)]
PROMPT, PIECES = " ".join(seeded.choices(WORDS, k=1300)), 150
#: The function and the files of each server in JavaScript. The last file is the source.
JAVASCRIPT = {
    **dict.fromkeys(["js-ai", "native-ai", "node-ai"], ("POST", ["route.mjs"])),
    **dict.fromkeys(["js-graph", "native-node"], ("graph", ["agent.mjs"])),
    **dict.fromkeys(["js-streamed", "node"], ("answer", ["agent.mjs", "streamed.mjs"])),
}


def words(count):
    return " ".join(random.choices(WORDS, k=count))


GRAPH = f'''
import random
from langchain.agents import create_agent
from langchain_openai import ChatOpenAI

async def look(n: int) -> str:
    """Returns an order."""
    return " ".join(random.choices({WORDS[:500]!r}, k=170))

def build(saver):
    return create_agent(ChatOpenAI(model="m"), [look], system_prompt={PROMPT!r}, checkpointer=saver)
'''


def chunk(delta, finish=None, **more):
    choice = {"index": 0, "delta": delta, "finish_reason": finish}
    return (
        b"data: %s\n\n"
        % json.dumps(
            {"id": "c", "object": "chat.completion.chunk", "created": 1, "model": "m", "choices": [choice], **more}
        ).encode()
    )


async def stream(request):
    response = web.StreamResponse(headers={"content-type": "text/event-stream"})
    await response.prepare(request)
    return response


async def deltas(response):
    async for line in response.content:
        if line.startswith(b"data: {"):
            event = json.loads(line[6:])
            if "error" in event:
                raise RuntimeError(event["error"])
            for choice in event["choices"]:
                yield choice["delta"]


def serve(port, *routes):
    app = web.Application(client_max_size=1 << 26)
    app.add_routes(routes)
    web.run_app(app, host="127.0.0.1", port=port, backlog=4096, print=None)


def model(port, seconds, steps):
    seen = {"requests": 0, "bytes": 0}

    async def complete(request):
        body = await request.read()
        query = json.loads(body)
        roles = [m["role"] for m in query["messages"]]
        seen["requests"] += 1
        seen["bytes"] += len(body)
        id = f"c{seen['requests']}"
        usage = {"prompt_tokens": len(body) // 4, "completion_tokens": PIECES, "total_tokens": len(body) // 4 + PIECES}
        is_call = query.get("tools") and roles[::-1].index("user") < 2 * steps
        await asyncio.sleep(seconds / 6)
        calls = is_call and [
            {
                "index": 0,
                "id": id,
                "type": "function",
                "function": {
                    "name": query["tools"][0]["function"]["name"],
                    "arguments": json.dumps({"n": seen["requests"]}),
                },
            }
        ]
        finish = "tool_calls" if calls else "stop"
        if not query.get("stream"):
            message = {
                "role": "assistant",
                **({"content": None, "tool_calls": calls} if calls else {"content": words(PIECES) + " END"}),
            }
            await asyncio.sleep(0 if calls else seconds)
            return web.json_response(
                {
                    "id": id,
                    "object": "chat.completion",
                    "created": 1,
                    "model": "m",
                    "usage": usage,
                    "choices": [{"index": 0, "message": message, "finish_reason": finish}],
                }
            )
        response = await stream(request)
        for delta in (
            [{"tool_calls": calls}]
            if calls
            else [{"content": words(1) + " "} for _ in range(PIECES)] + [{"content": "END"}]
        ):
            await response.write(chunk({"role": "assistant", **delta}, id=id))
            if seconds:
                await asyncio.sleep(seconds / PIECES)
        await response.write(chunk({}, finish, id=id, usage=usage) + b"data: [DONE]\n\n")
        return response

    async def order(_):
        return web.Response(text=words(170))

    async def stats(_):
        return web.json_response(seen)

    serve(port, web.post("/v1/chat/completions", complete), web.get("/look", order), web.get("/stats", stats))


def peer(port, kind, url):
    state, threads = {}, {}

    async def plain(thread, text):
        session = state.get("session") or state.setdefault("session", ClientSession(connector=TCPConnector(limit=0)))
        messages = threads.setdefault(thread, [{"role": "system", "content": PROMPT}])
        messages.append({"role": "user", "content": text})
        while True:
            answer, calls = "", None
            async with session.post(
                url + "/v1/chat/completions",
                json={"stream": True, "messages": messages, "tools": [{"function": {"name": "look"}}]},
            ) as response:
                async for delta in deltas(response):
                    calls = delta.get("tool_calls") or calls
                    if delta.get("content"):
                        answer += delta["content"]
                        yield delta["content"]
            messages.append({"role": "assistant", "content": answer, "tool_calls": calls})
            if not calls:
                return
            async with session.get(url + "/look") as response:
                messages.append({"role": "tool", "content": await response.text()})

    async def graph(thread, text):
        if not state:
            import aiosqlite
            from langgraph.checkpoint.memory import InMemorySaver
            from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver

            os.environ.update(OPENAI_API_KEY="none", OPENAI_BASE_URL=url + "/v1")
            exec(GRAPH, state)
            state["graph"] = state["build"](
                InMemorySaver() if kind == "graph-memory" else AsyncSqliteSaver(await aiosqlite.connect("state.db"))
            )
        async for message, _ in state["graph"].astream(
            {"messages": [("user", text)]}, {"configurable": {"thread_id": thread}}, stream_mode="messages"
        ):
            if message.type != "tool" and message.content:
                yield message.content

    async def chat(request):
        query, response = await request.json(), await stream(request)
        async for text in (plain if kind == "asyncio" else graph)(query["user"], query["messages"][-1]["content"]):
            await response.write(chunk({"content": text}))
        return response

    serve(port, web.post("/v1/chat/completions", chat))


def stop(process):
    """Gives a host the time to remove its unpacked programs."""
    process.terminate()
    try:
        process.wait(5)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def start(command, folder):
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    process = subprocess.Popen(
        [str(word).replace("PORT", str(port)) for word in command],
        cwd=folder,
        stdout=subprocess.DEVNULL,
        stderr=open(folder / "log", "a"),
    )
    atexit.register(stop, process)
    for _ in range(9000):
        with socket.socket() as probe:
            if not probe.connect_ex(("127.0.0.1", port)):
                return process, f"http://127.0.0.1:{port}"
        if process.poll() is not None:
            break
        time.sleep(0.1)
    sys.exit((folder / "log").read_text())


def write_graph(kind, folder):
    """Writes a project with its libraries, and returns the name of its source."""
    if kind in JAVASCRIPT:
        _, files = JAVASCRIPT[kind]
        source, link, libraries = files[-1], "node_modules", Path(sys.prefix, "node/node_modules")
        for file in files:
            shutil.copy(HERE / file, folder)
        (folder / "package.json").write_text('{"type": "module"}')
        (folder / "texts.mjs").write_text(f"export const PROMPT = {PROMPT!r}, WORDS = {WORDS[:500]!r};\n")
    else:
        source, link, libraries = "agent.py", ".venv", sys.prefix
        ending = "from langgraph.checkpoint.memory import InMemorySaver\ngraph = build(InMemorySaver())\n"
        if kind == "graph":
            ending = "from manes.frameworks.langgraph import ThreadSaver\ngraph = build(ThreadSaver())\n"
        (folder / source).write_text(GRAPH + ending)
    if not (folder / link).exists():
        (folder / link).symlink_to(libraries)
    return source


def first_run(kind, folder, url):
    """Takes a project to its first answer with an empty MANES_HOME, so installing any build tools counts too."""
    write_graph(kind, folder)
    binary, manifest = os.path.abspath(os.environ["MANES"]), folder / "manes.toml"
    with tempfile.TemporaryDirectory(prefix="home-") as home:
        options = {"cwd": folder, "env": {**os.environ, "MANES_HOME": home}, "input": "", "text": True}
        subprocess.check_output([binary, "new", "chat", "--from", ".", "--native"], **options)
        agent = manifest.read_text().partition("\n[model.default]")[0]
        manifest.write_text(f'{agent}\n[model.default]\nuses = "openai/m"\nurl = "{url}/v1"\n')
        answer = subprocess.check_output([binary, "run", "chat", words(20), "--thread", "first"], **options)
    return [] if "END" in answer else [f"no whole answer: {answer}"]


def report_first(kind, usage, errors):
    first_s = round(usage.processor_s(), 1)
    print(json.dumps({"server": kind, "first_answer_cpu_s": first_s, "errors": len(errors), "error": errors[:1]}))


def manes(kind, folder, url):
    binary = os.path.abspath(os.environ["MANES"])
    os.environ.setdefault("MANES_HOME", str(folder / "home"))
    if kind == "role":
        look = {
            "operationId": "look",
            "parameters": [{"name": "n", "in": "query", "schema": {"type": "integer"}}],
            "responses": {"200": {"description": "ok"}},
        }
        (folder / "shop.json").write_text(
            json.dumps(
                {"openapi": "3.1.0", "info": {"title": "shop", "version": "1"}, "paths": {"/look": {"get": look}}}
            )
        )
        agent = (
            f'[openapi.shop]\nspec = "shop.json"\nurl = "{url}"\n[role.chat]\nprompt = "{PROMPT}"\ntools = ["shop/*"]\n'
        )
    else:
        function = JAVASCRIPT[kind][0] if kind in JAVASCRIPT else "graph"
        agent = (
            f'[agent.chat]\nsource = "{write_graph(kind, folder)}"\nfunction = "{function}"\n'
            'subscribe = ["chat"]\nmodels = ["default"]\nmemory = ["thread/*"]\n'
        )
        if kind.startswith("native"):
            agent += "native = {}\n"
    (folder / "manes.toml").write_text(
        f'{agent}{os.environ.get("AGENT_KEYS", "")}\n[model.default]\nuses = "openai/m"\nurl = "{url}/v1"\n'
    )
    token = subprocess.run(
        [binary, "token", "create", f"shop-{os.getpid()}", "--topics", "chat"],
        cwd=folder,
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    ).stdout.strip()
    return *start([binary, "up", "--no-dashboard", "--listen", "127.0.0.1:PORT"], folder), token


async def measure(kind, users, turns, seconds=3.0, steps=1):
    folder = Path(os.environ.get("FOLDER") or tempfile.mkdtemp(prefix="chat-"))
    folder.mkdir(parents=True, exist_ok=True)
    if "FOLDER" not in os.environ:
        atexit.register(shutil.rmtree, folder, True)
    this = [sys.executable, os.path.abspath(__file__)]
    _, url = start([*this, "model", "PORT", seconds, steps], folder)
    usage, token = Usage(), "none"
    if kind.startswith("native") and not users:
        return report_first(kind, usage, first_run(kind, folder, url))
    if kind in ("role", "graph") or kind.startswith(("js", "native")):
        server, address, token = manes(kind, folder, url)
    elif kind in JAVASCRIPT:
        server, address = start(["node", HERE / "peer.mjs", "PORT", url, write_graph(kind, folder)], folder)
    else:
        server, address = start([*this, "peer", "PORT", kind, url], folder)

    async def cpu():
        """Waits for the work that follows an answer, such as the start of a spare process."""
        for _ in range(30):
            before = usage.processor_s()
            await asyncio.sleep(0.3)
            if usage.processor_s() - before < 0.01:
                break
        return usage.processor_s(), usage.machine_s()

    def stored():
        return sum(
            len(Path(at, name).read_bytes().rstrip(b"\0"))
            for at, _, names in os.walk(folder)
            for name in names
            if name.endswith(".seg") or name.startswith("state.db")
        )

    firsts, errors, memory = [], [], [0]
    async with ClientSession(
        connector=TCPConnector(limit=0), timeout=ClientTimeout(400), headers={"authorization": f"Bearer {token}"}
    ) as session:

        async def converse(user, count):
            await asyncio.sleep(random.random() * seconds)
            for turn in range(count):
                began, first, text = time.time(), None, ""
                query = {
                    "model": "chat",
                    "stream": True,
                    "user": user,
                    "metadata": {"thread": f"t{os.getpid()}"},
                    "messages": [{"role": "user", "content": words(20)}],
                }
                try:
                    async with session.post(address + "/v1/chat/completions", json=query) as response:
                        if not response.ok:
                            raise RuntimeError(await response.text())
                        async for delta in deltas(response):
                            if delta.get("content"):
                                first = first or time.time() - began
                                text += delta["content"]
                    if text.count("END") != 1:
                        raise RuntimeError("not one whole answer: " + text[-200:])
                except Exception as error:
                    return errors.append(f"turn {turn + 1}: {error!r}"[:400])
                firsts.append(first)

        async def watch():
            while True:
                memory.append(await asyncio.to_thread(usage.memory_mib))
                await asyncio.sleep(1)

        await converse("warm", 1)
        if not users:
            return report_first(kind, usage, errors)
        firsts.clear()
        errors.clear()
        if os.environ.get("PID_FILE"):
            Path(os.environ["PID_FILE"]).write_text(str(server.pid))
        size, before, began, watching = stored(), await cpu(), time.time(), asyncio.create_task(watch())
        await asyncio.gather(*(converse(f"u{n}", turns) for n in range(users)))
        watching.cancel()
        took, after, seen = time.time() - began, await cpu(), await (await session.get(url + "/stats")).json()
    done, peak = max(1, len(firsts)), max(memory)
    print(
        json.dumps(
            {
                "server": kind,
                "users": users,
                "turns": turns,
                "answered": len(firsts),
                "seconds": round(took, 1),
                "cpu_ms_per_turn": round(1000 * (after[0] - before[0]) / done, 1),
                "machine_ms_per_turn": round(1000 * (after[1] - before[1]) / done, 1),
                "first_word_p95_s": round(sorted(firsts or [0])[int(0.95 * done)], 2),
                "stored_kib_per_turn": round((stored() - size) / done / 1024, 1),
                "request_kib": round(seen["bytes"] / max(1, seen["requests"]) / 1024, 1),
                "peak_mib": peak,
                "errors": len(errors),
                "error": errors[:1],
            }
        )
    )


mode, *rest = sys.argv[1:]
if mode == "model":
    model(int(rest[0]), float(rest[1]), int(rest[2]))
elif mode == "peer":
    peer(int(rest[0]), *rest[1:])
else:
    asyncio.run(measure(mode, *(kind(value) for kind, value in zip((int, int, float, int), rest, strict=False))))
