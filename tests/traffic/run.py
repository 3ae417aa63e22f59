"""Records chat turns, plants a change in every fiftieth one, and checks that `manes eval` finds exactly those.

    VENV/bin/python run.py MANES role|graph TURNS

For the graph, VENV needs langchain and langchain-openai. FOLDER keeps the project.
"""

import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

BINARY, KIND, TURNS = os.path.abspath(sys.argv[1]), sys.argv[2], int(sys.argv[3])
THREAD = 5
PLANTED = {number for number in range(TURNS) if number % 50 == 3}
OK = {"responses": {"200": {"description": "ok"}}}
ID = {"name": "id", "in": "path", "required": True, "schema": {"type": "string"}}
BODY = {"required": True, "content": {"application/json": {"schema": {"type": "object"}}}}
PATHS = {
    "/orders/{id}": {"get": {"operationId": "order", "parameters": [ID], **OK}},
    "/refunds": {"post": {"operationId": "refund", "requestBody": BODY, **OK}},
}
model, shop = [], []


def words(count):
    return [f"{uuid.uuid4().hex[:8]} " for _ in range(count)]


def decide(query):
    """Looks up the order, and refunds it if asked. The amount depends on the history, so a wrong one shows."""
    messages = query["messages"]
    asked = [place for place, message in enumerate(messages) if message["role"] == "user"]
    wish, number = re.search(r"(refund|find) A(\d+)", str(messages[asked[-1]])).groups()
    step = sum(message["role"] == "tool" for message in messages[asked[-1] :])
    amount = 40 + len(asked) - 5 * ("shipping" in str(messages[0]) and int(number) in PLANTED)
    steps = [("order", {"id": f"A{number}"})]
    if wish == "refund":
        steps.append(("refund", {"body": {"order": f"A{number}", "amount": amount, "note": "".join(words(4))}}))
    if step == len(steps):
        return [{"content": word} for word in words(8)], "stop"
    tool, arguments = steps[step]
    name = next(known["function"]["name"] for known in query["tools"] if known["function"]["name"].endswith(tool))
    function = {"name": name, "arguments": json.dumps(arguments)}
    return [
        {"tool_calls": [{"index": 0, "id": uuid.uuid4().hex, "type": "function", "function": function}]}
    ], "tool_calls"


class Mocks(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def begin(self, kind):
        self.send_response(200)
        self.send_header("content-type", kind)
        self.end_headers()

    def do_GET(self):
        shop.append(self.path)
        self.begin("application/json")
        self.wfile.write(json.dumps({"state": "".join(words(3))}).encode())

    def do_POST(self):
        query = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if self.path == "/refunds":
            self.do_GET()
            return
        model.append(self.path)
        deltas, finish = decide(query)
        head = {"id": uuid.uuid4().hex, "object": "chat.completion.chunk", "created": 1, "model": "m"}
        chunks = [{"choices": [{"index": 0, "delta": {"role": "assistant", **delta}}]} for delta in deltas]
        usage = {"prompt_tokens": 300, "completion_tokens": 20, "total_tokens": 320}
        self.begin("text/event-stream")
        for chunk in [*chunks, {"choices": [{"index": 0, "delta": {}, "finish_reason": finish}], "usage": usage}]:
            time.sleep(0.02)
            self.wfile.write(f"data: {json.dumps(head | chunk)}\n\n".encode())
        self.wfile.write(b"data: [DONE]\n\n")


def write_project(url):
    agent = f'[openapi.shop]\nspec = "shop.json"\nurl = "{url}"\n'
    agent += '[role.chat]\nprompt = "Help the customer."\ntools = ["shop/*"]\n'
    Path("shop.json").write_text(
        json.dumps({"openapi": "3.1.0", "info": {"title": "shop", "version": "1"}, "paths": PATHS})
    )
    if KIND == "graph":
        Path(".venv").unlink(missing_ok=True)
        Path(".venv").symlink_to(sys.prefix)
        Path("agent.py").write_text(Path(__file__).with_name("agent.py").read_text())
        agent = '[agent.chat]\nsource = "agent.py"\nfunction = "graph"\nsubscribe = ["chat"]\nmodels = ["default"]\n'
        agent += f'memory = ["thread/*"]\nenv = ["SHOP"]\nhttp = ["GET {url}/orders/", "POST {url}/refunds"]\n'
    models = f'[model.default]\nuses = "openai/m"\nurl = "{url}/v1"\nprice = {{ input = 3, output = 15 }}\n'
    Path("manes.toml").write_text(agent + models)


def manes(*arguments, code=0):
    done = subprocess.run([BINARY, *arguments], stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == code, f"{arguments} exits with {done.returncode}: {done.stdout[:3000]}"
    return done.stdout


def record():
    token = manes("token", "create", "shop", "--topics", "chat").strip()
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{probe.getsockname()[1]}"

    def converse(first):
        for number in range(first, min(first + THREAD, TURNS)):
            message = {"role": "user", "content": f"{'refund' if number % 2 else 'find'} A{number}"}
            query = {
                "model": "chat",
                "stream": True,
                "user": f"u{first}",
                "metadata": {"thread": "t"},
                "messages": [message],
            }
            headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}
            request = urllib.request.Request(
                f"http://{address}/v1/chat/completions", json.dumps(query).encode(), headers
            )
            with urllib.request.urlopen(request, timeout=600) as response:
                assert b'"error"' not in (text := response.read()), text

    with subprocess.Popen([BINARY, "up", "--json", "--listen", address], stdout=subprocess.PIPE, text=True) as host:
        try:
            assert host.stdout.readline()
            with ThreadPoolExecutor(16) as pool:
                list(pool.map(converse, range(0, TURNS, THREAD)))
        finally:
            host.terminate()


def evaluate(title, code):
    began = time.monotonic()
    report = json.loads(manes("eval", "--since", "1d", "--json", code=code))
    counts = {key: report[key] for key in ["same", "answered", "acted", "unjudged", "requests"]}
    print(f"{KIND}, {title}: {counts} in {time.monotonic() - began:.0f} s", flush=True)
    assert not shop, f"the shop got {shop}"
    return report


def main():
    ThreadingHTTPServer.request_queue_size = 128
    server = ThreadingHTTPServer(("127.0.0.1", 0), Mocks)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    os.environ["SHOP"] = f"http://127.0.0.1:{server.server_port}"
    write_project(os.environ["SHOP"])
    record()
    assert shop.count("/refunds") == TURNS // 2
    shop.clear()
    model.clear()
    assert evaluate("unchanged", 0)["same"] == TURNS and not model

    source = Path("agent.py" if KIND == "graph" else "manes.toml")
    source.write_text(source.read_text().replace("Help the customer.", "Help the customer. Never refund shipping."))
    report = evaluate("changed", 4)
    acted = [turn for turn in report["turns"] if turn["verdict"] == "acted"]
    assert {int(re.search(r"A(\d+)", turn["message"])[1]) for turn in acted} == PLANTED
    assert report["answered"] == TURNS - len(PLANTED)
    assert {field.split(".")[-1] for turn in acted for action in turn["actions"] for field in action["fields"]} == {
        "amount"
    }


with tempfile.TemporaryDirectory() as scratch:
    os.environ.setdefault("MANES_HOME", f"{scratch}/home")
    folder = Path(os.environ.get("FOLDER", f"{scratch}/project"))
    folder.mkdir(exist_ok=True)
    os.chdir(folder)
    main()
