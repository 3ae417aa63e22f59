"""Records the golden projects of a release with the records that single features store.

    python3 tests/golden/releases/record_features.py MANES COMPONENTS [KIND]...

MANES is the program of the release, and COMPONENTS the folder with its test components. Each function in `KINDS` makes
the folder VERSION-KIND, which `tests/tests/all/upgrade/features.rs` continues. The private keys in it protect nothing.

The script needs `faketime`, bubblewrap, and the tools of `just setup-languages`.
"""

import base64
import http.client
import json
import os
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from record_waiting import FAR_FUTURE, HERE, host, nats_server, until

MODEL = '[model.default]\nuses = "script:model.toml"\n'
CHATS = {
    "manes.toml": f"""\
[role.clerk]
prompt   = "You are a clerk."
skills   = ["refunds"]
tools    = ["inn/book"]
restrict = ["inn/book once per note"]

[mcp.inn]
command = ["python3", "inn.py"]
ask     = true

[agent.site]
component = "site.wasm"
subscribe = ["site"]
serve     = true
http      = ["POST shop.example/orders ask"]

[agent.broken]
component = "broken.wasm"
subscribe = ["broken"]
serve     = true

{MODEL}""",
    "model.toml": """\
reply = [
  { when = "Book", calls = [{ name = "inn/book", arguments = { note = "1234-5678-90" } }] },
  { when = "Book again", calls = [{ name = "inn/book", arguments = { note = "1234567890" } }] },
  { when = "Refund", calls = [{ name = "clerk-skills/read", arguments = { skill = "refunds" } }] },
  { when = "*", text = "Noted." },
]
""",
    "refunds/SKILL.md": "---\nname: refunds\ndescription: Decides about refunds.\n---\n\nRefund within 30 days.\n",
}
#: A server that traps. The test components have no names, so their failures record no stack.
BROKEN = """(component
  (import "wasi:http/types@0.2.0" (instance $types
    (export "incoming-request" (type (sub resource))) (export "response-outparam" (type (sub resource)))))
  (alias export $types "incoming-request" (type $request)) (alias export $types "response-outparam" (type $out))
  (core module $m (func $route (export "f") (param i32 i32) unreachable)) (core instance $i (instantiate $m))
  (func $handle (param "request" (own $request)) (param "response-out" (own $out)) (canon lift (core func $i "f")))
  (instance $handler (export "handle" (func $handle))) (export "wasi:http/incoming-handler@0.2.0" (instance $handler)))
"""
PREPARED = {
    "manes.toml": f"""\
[agent.teller]
source    = "teller.js"
function  = "answer"
subscribe = ["teller"]
env       = ["CURRENCY"]
tools     = ["own/refund ask"]

{MODEL}""",
    "model.toml": "",
    "teller.js": """\
const currency = process.env.CURRENCY;

async function refund(order) {
  return `${order} is paid in ${currency}`;
}

export async function answer(order) {
  return await refund(order);
}
""",
}
CELLS = {
    "manes.toml": f"""\
[agent.teller]
source    = "teller.py"
function  = "answer"
subscribe = ["teller"]
tools     = ["own/refund ask"]

[agent.teller.native]

[role.coder]
prompt = "You are a programmer."
tools  = ["repo/*"]

[workspace.repo]
template = "checkout"
connect  = ["127.0.0.1:PORT"]

{MODEL}""",
    "model.toml": """\
[[reply]]
when = "Change"

[[reply.calls]]
name = "repo/run"
arguments.command = '''
rm old; echo changed >> notes; mkdir docs; ln -s ../notes docs/link
head -c 140000 /dev/zero > large; : > /dev/tcp/127.0.0.1/PORT'''

[[reply]]
when  = "Look"
calls = [{ name = "repo/run", arguments = { command = "echo $(ls; cat docs/link; wc -c < large)" } }]

[[reply]]
after = "repo/run"
text  = "Done."
""",
    "teller.py": """\
import random
import time


def refund(order, receipt):
    return f"{order} is paid in crowns"


def answer(order):
    return refund(order, f"{time.time()}-{random.random()}")
""",
    "checkout/notes": "first\n",
    "checkout/old": "obsolete\n",
}
PARTITIONS = {
    "manes.toml": f"""\
partitions = 2

[role.clerk]
prompt      = "You are a clerk."
concurrency = 8

{MODEL}""",
    "model.toml": '[[reply]]\ntext = "Noted."\n',
}
AUDITED = {
    "manes.toml": f"""\
[role.clerk]
prompt = "You are a clerk."
tools  = ["shop/refund", "shop/close ask"]
budget = ["20 amount of shop/refund per flow"]

[capability.shop]
component   = "shop.wasm"
directories = [{{ host = "/proc/self/cwd/shop", guest = "/shop", access = "read-write" }}]

[agent.site]
component = "site.wasm"
subscribe = ["site"]
serve     = true
stream    = true

{MODEL}""",
    "model.toml": """\
reply = [
  { when = "Refund", calls = [{ name = "shop/refund", arguments = { order = "A1", amount = 12 } }] },
  { after = "shop/refund", calls = [{ name = "shop/close", arguments = { order = "A1" } }] },
  { after = "shop/close", calls = [{ name = "shop/refund", arguments = { order = "A2", amount = 9 } }] },
  { when = "*", text = "Noted." },
]
""",
}
CONFLICTS = {
    "manes.toml": f"""\
[agent.counter]
component = "remember.wasm"
subscribe = ["counter"]
publish   = ["memory.used"]
memory    = ["shared/*"]
tools     = ["shop/close ask"]
attempts  = 2

[capability.shop]
component   = "shop.wasm"
directories = [{{ host = "/proc/self/cwd/shop", guest = "/shop", access = "read-write" }}]

{MODEL}""",
    "model.toml": "",
}
#: These sections name servers that exist only during the recording.
CONNECTIONS = """
[witness.notary]
url = "{url}"
key = "{key}"

[nats]
url = "{nats}"

[nats.in.questions]
subject = "questions"
topic   = "clerk"
user    = "X-User"

[nats.out.answers]
topic = "clerk.done"
"""


@dataclass
class Recording:
    """Uses the project in the current folder."""

    program: Path
    components: Path
    flows: dict[str, str] = field(default_factory=dict)

    def manes(self, command: str, code: int = 0) -> Any:
        ran = subprocess.run([self.program, "--json", *shlex.split(command)], stdout=subprocess.PIPE, check=False)
        assert ran.returncode == code, ran
        return json.loads(ran.stdout)

    def run(self, name: str, arguments: str, code: int = 0) -> None:
        self.flows[name] = self.manes(f"run --timeout 600 {arguments}", code)["flow"]

    def post(self, name: str, control: str, path: str, body: Any, status: int = 200) -> http.client.HTTPMessage:
        """Sends a request in the thread `name`, and does not wait for the end of a stream."""
        headers = {"Manes-User": "ada", "Manes-Thread": name, "Manes-History": "whole"}
        with closing(http.client.HTTPConnection("localhost")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.connect(control)
            connection.request("POST", path, json.dumps(body), headers | {"Content-Type": "application/json"})
            response = connection.getresponse()
            assert response.status == status, (path, response.status, response.read())
        self.flows[name] = self.manes("flows --last 1")[0]["flow"]
        return response.headers

    def refund_twice(self) -> None:
        """The second refund keeps waiting for its approval."""
        self.run("paid", "teller A1", code=6)
        self.manes(f"answer {self.manes('answer')[0]['id']} yes")
        self.run("approval", "teller A2", code=6)


def write(files: dict[str, str]) -> None:
    for name, text in files.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)


def chats(recording: Recording) -> None:
    """Removed turns, a rollback, an attached document, a skill, a question of a tool, rules, wasi:http and a stack."""
    write(CHATS)
    shutil.copyfile(recording.components / "site.wasm", "site.wasm")
    shutil.copyfile(HERE.parents[1] / "mcp/asking.py", "inn.py")
    sys.path += map(str, Path("home/tools").resolve().glob("componentize-py-*"))
    Path("broken.wasm").write_bytes(import_module("wasmtime").wat2wasm(BROKEN))
    with host(recording.program, FAR_FUTURE) as control:

        def say(name: str, *contents: Any, stream: bool = False) -> None:
            answer = {"role": "assistant", "content": "Noted."}
            messages = [each for content in contents for each in (answer, {"role": "user", "content": content})][1:]
            recording.post(
                name, control, "/v1/chat/completions", {"model": "clerk", "messages": messages, "stream": stream}
            )

        recording.post("served", control, "/v1/http/site/echo", "a kettle", 201)
        recording.post("trapped", control, "/v1/http/broken/", "", 500)
        recording.run("skill", "clerk Refund")
        recording.run("form", "clerk Book", code=6)
        table = base64.b64encode(b"item,price\nteapot,12\n").decode()
        say("attached", [{"type": "file", "file": {"filename": "a.csv", "file_data": f"data:text/csv;base64,{table}"}}])

        for town in ["Bergen", "Oslo"]:
            run = {"assistant_id": "clerk", "input": {"messages": [{"role": "user", "content": town}]}}
            threads = "/v1/langgraph/threads"
            headers = recording.post("undone", control, f"{threads}/undone/runs/wait", run | {"metadata": {"a": 1}})
            until(lambda: recording.manes(f"flow {recording.flows['undone']}")["status"] == "done")
        rollback = f"/v1/langgraph{headers['Content-Location']}/cancel?wait=1&action=rollback"
        recording.post("undone", control, rollback, {}, 204)

        for name in ["removed", "removing"]:
            for count in [1, 2, 3]:
                say(name, *["Hello", "Oslo", "Bergen"][:count])
        say("removed", "Hello", "Bergen", "Where?")
        recording.manes("pause clerk")
        say("removing", "Hello", "Bergen", "Where?", stream=True)


def prepared(recording: Recording) -> None:
    """A program whose top level runs once."""
    write(PREPARED)
    recording.manes("deploy")
    # The deployed version counts, so a later release does not build the program again.
    write({"manes.toml": MODEL})
    with host(recording.program, FAR_FUTURE):
        recording.refund_twice()


def cells(recording: Recording) -> None:
    """A native program and a workspace."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        write({name: text.replace("PORT", str(server.getsockname()[1])) for name, text in CELLS.items()})
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", ".venv"], check=True)
        recording.manes("deploy")
        write({"manes.toml": MODEL})
        for user in ["ada", "bob"]:
            recording.run(user, f"coder Change --user {user} --thread bug")
    recording.manes("forget bob --yes")
    with host(recording.program, FAR_FUTURE):
        recording.refund_twice()


def partitions(recording: Recording) -> None:
    """Two partitions on a NATS server, with a compressed archive. The copies of their hosts are left out."""
    write(PARTITIONS)
    with nats_server(Path.cwd()) as ledger:
        os.environ["MANES_LEDGER"] = ledger
        with host(recording.program, None, "--partition", "0"), host(recording.program, None, "--partition", "1"):
            for user in ["ada", "bob", "eve"]:
                recording.run(user, f"clerk 'I am {user}.' --user {user} --thread chat")
            recording.manes("token create shop --topics clerk")
            recording.manes("forget bob --yes")
    for folder in ["copies", "derived"]:
        shutil.rmtree(f"home/{folder}")


@contextmanager
def witness() -> Iterator[dict[str, str]]:
    """Runs a witness, and returns its `url` and its `key`."""
    script = HERE.parents[1] / "verifier/mock_witness.py"
    with (
        tempfile.TemporaryDirectory() as folder,
        subprocess.Popen([sys.executable, "-B", script, folder, "notary.example"], stdout=subprocess.PIPE) as process,
    ):
        try:
            assert process.stdout is not None
            yield json.loads(process.stdout.readline())
        finally:
            process.terminate()


def audited(recording: Recording) -> None:
    """Cosignatures with a receipt and a flow file, a sum in a budget, a streamed response, and subjects on NATS."""
    write(AUDITED)
    Path("shop").mkdir()
    for name in ["shop.wasm", "site.wasm"]:
        shutil.copyfile(recording.components / name, name)
    with witness() as notary, tempfile.TemporaryDirectory() as store, nats_server(Path(store)) as ledger:
        server = urlsplit(ledger)
        connections = CONNECTIONS.format(nats=f"nats://{server.netloc}", **notary)
        write({"manes.toml": AUDITED["manes.toml"] + connections, "witness.key": notary["key"]})
        with host(recording.program, FAR_FUTURE) as control:
            recording.run("noted", "clerk Hello")
            recording.post("streamed", control, "/v1/http/site/echo", "a kettle", 201)
            recording.run("summed", "clerk Refund", code=6)
            with socket.create_connection((server.hostname, server.port or 0)) as client:
                client.recv(4096)
                # The message names no user.
                client.sendall(b"CONNECT {}\r\nPUB questions 8\r\nNobody's\r\n")
                until(lambda: recording.manes("dead"))
    write({"manes.toml": AUDITED["manes.toml"]})
    flow = recording.flows["noted"]
    first = recording.manes(f"flow {flow}")["events"][0]["record"]
    for file, command in {"flow.manes": ["export", flow], "receipt.json": ["receipt", str(first)]}.items():
        Path(file).write_bytes(subprocess.check_output([recording.program, *command]))


def conflicts(recording: Recording) -> None:
    """An attempt that has lost a conflict in the memory. The next one waits for an approval, and then fails."""
    write(CONFLICTS)
    Path("shop").mkdir()
    for name in ["shop.wasm", "remember.wasm"]:
        shutil.copyfile(recording.components / name, name)
    steps = [["count", "shared/closed"], *(["call", "shop/close", {"order": each}] for each in ["A1", "A2"]), ["retry"]]
    with host(recording.program, FAR_FUTURE):
        recording.run("contested", f"counter '{json.dumps(steps)}'", code=6)
        recording.manes("memory set shared/closed 7")
        recording.manes(f"answer {recording.manes('answer')[0]['id']} yes", code=6)


KINDS = {kind.__name__: kind for kind in [chats, prepared, cells, partitions, audited, conflicts]}


def main() -> None:
    program, components = (Path(argument).resolve() for argument in sys.argv[1:3])
    version = subprocess.check_output([program, "--version"], text=True).split()[1]
    for kind in sys.argv[3:] or KINDS:
        with tempfile.TemporaryDirectory() as folder:
            os.chdir(folder)
            os.environ.update(MANES_HOME=f"{folder}/home", MANES_LEDGER="ledger", CURRENCY="crowns")
            Path("home").mkdir(0o700)
            for shared in ["tools", "cache"]:
                target = HERE.parents[2] / "target/languages" / shared
                target.mkdir(0o700, exist_ok=True)
                Path("home", shared).symlink_to(target)
            recording = Recording(program, components)
            KINDS[kind](recording)
            Path("flows.json").write_text(json.dumps(recording.flows, indent=2) + "\n")
            left_out = shutil.ignore_patterns("cache*", "control", "tools", ".manes", ".venv", "node_modules", "*.pid")
            shutil.copytree(folder, HERE / f"{version}-{kind}", ignore=left_out)


if __name__ == "__main__":
    main()
