"""The servers that the benchmarks measure, and the client that loads them. All of them listen only on loopback."""

import json
import os
import selectors
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from typing import NoReturn

ROOT = Path(__file__).resolve().parents[2]
FIXTURES = ROOT / "guests/target/wasm32-wasip2/release"
LOOPBACK = "127.0.0.1"
PATIENCE_S = 120
MANIFEST = f"""
results = ["memory.used"]

[agent.remember]
component = "{FIXTURES}/remember.wasm"
subscribe = ["memory.use"]
publish = ["memory.used"]
memory = ["agent/*"]

[agent.site]
component = "{FIXTURES}/site.wasm"
subscribe = ["site"]
serve = true

[model.default]
uses = "script"
"""


@dataclass
class Request:
    path: str
    #: A part of each right answer.
    expected: bytes
    body: object = None


@dataclass
class Server:
    port: int
    #: The processes whose time counts.
    pids: list[int]
    token: str = ""

    def processor_s(self) -> float:
        # This is the clock that `clock_getcpuclockid` returns on Linux.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids)

    def encoded(self, request: Request) -> bytes:
        body = "" if request.body is None else json.dumps(request.body)
        lines = [
            f"{'POST' if body else 'GET'} {request.path} HTTP/1.1",
            f"host: {LOOPBACK}",
            f"authorization: Bearer {self.token or 'none'}",
            "content-type: application/json",
            f"content-length: {len(body)}",
        ]
        return "\r\n".join([*lines, "", body]).encode()

    def send(self, request: Request, count: int, connections: int) -> bytes:
        """Returns the last answer. Each connection sends its next request when it has an answer."""
        message, unsent, last = self.encoded(request), count - connections, b""
        with selectors.DefaultSelector() as selector, ExitStack() as stack:
            for _ in range(connections):
                client = stack.enter_context(socket.create_connection((LOOPBACK, self.port)))
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                client.sendall(message)
                selector.register(client, selectors.EVENT_READ, (client, bytearray()))
            while selector.get_map():
                for key, _ in selector.select(PATIENCE_S) or fail("the server does not answer"):
                    client, received = key.data
                    received += client.recv(1 << 20) or fail("the server has closed a connection")
                    if (body := whole_body(received)) is None:
                        continue
                    last = bytes(body) if request.expected in body else fail(f"wrong answer: {received[:900]!r}")
                    received.clear()
                    unsent -= 1
                    if unsent < 0:
                        selector.unregister(client)
                    else:
                        client.sendall(message)
        return last

    def cost_us(self, request: Request, count: int, connections: int) -> float:
        before = self.processor_s()
        self.send(request, count, connections)
        return (self.processor_s() - before) * 1e6 / count


def fail(why: str) -> NoReturn:
    raise SystemExit(why)


def whole_body(received: bytearray) -> bytearray | None:
    head, gap, body = received.partition(b"\r\n\r\n")
    _, _, length = head.lower().partition(b"content-length: ")
    is_whole = len(body) >= int(length.split()[0]) if length else body.endswith(b"0\r\n\r\n")
    return body if gap and is_whole else None


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server((LOOPBACK, 0))).getsockname()[1] for _ in range(count)]


def await_answer(port: int, path: str, body: object = None) -> None:
    for _ in range(10 * PATIENCE_S):
        with suppress(ConnectionError):
            client = HTTPConnection(LOOPBACK, port, timeout=PATIENCE_S)
            text = None if body is None else json.dumps(body)
            client.request("POST" if text else "GET", path, text, {"content-type": "application/json"})
            if client.getresponse().status < 300:
                return
        time.sleep(0.1)
    fail(f"{path} is not ready")


class Servers(ExitStack):
    """Starts each server in a folder of its own, and ends all of them."""

    def folder(self) -> Path:
        return Path(self.enter_context(tempfile.TemporaryDirectory()))

    def start(self, command: list[object], folder: Path, **variables: str) -> "subprocess.Popen[str]":
        words = [str(word) for word in command]
        process = subprocess.Popen(words, cwd=folder, env=os.environ | variables, stdout=subprocess.PIPE, text=True)
        self.enter_context(process)
        self.callback(process.kill)
        return process

    def manes(self, binary: Path, nats: Path | None = None) -> Server:
        folder, pids = self.folder(), []
        variables = {"MANES_HOME": f"{folder}/home", "MANES_LEDGER": f"{folder}/ledger"}
        if nats:
            port, monitor = free_ports(2)
            options = ["-js", "-sd", folder / "nats", "-a", LOOPBACK, "-p", port, "-m", monitor, "-l", folder / "log"]
            pids.append(self.start([nats, *options], folder).pid)
            await_answer(monitor, "/healthz")
            variables["MANES_LEDGER"] = f"nats://{LOOPBACK}:{port}/bench"
        (folder / "manes.toml").write_text(MANIFEST)
        host = self.start([binary, "up", "--json", "--no-dashboard", "--listen", f"{LOOPBACK}:0"], folder, **variables)
        port = int(json.loads(first_line(host))["listen"].rpartition(":")[2])
        create = [binary, "token", "create", "bench", "--topics", ">", "--read", "--rate", "100000000"]
        token = first_line(self.start(list(create), folder, **variables))
        return Server(port, [host.pid, *pids], token)

    def bare(self, binary: Path) -> Server:
        process = self.start([binary, FIXTURES / "site.wasm"], self.folder())
        return Server(int(first_line(process)), [process.pid])

    def restate(self, packages: Path) -> Server:
        """The server with its default settings, and its service."""
        folder, (ingress, admin, fabric) = self.folder(), free_ports(3)
        service = self.start(["node", Path(__file__).with_name("service.mjs"), packages], folder)
        binary = next(packages.glob("node_modules/@restatedev/restate-server-*/bin/restate-server"))
        addresses = ["--listen-mode", "tcp", "--bind-ip", LOOPBACK, "--advertised-host", LOOPBACK]
        server = self.start(
            [binary, *addresses, "--bind-port", fabric, "--no-logo", "--log-filter", "error"],
            folder,
            DO_NOT_TRACK="1",
            RESTATE_DISABLE_TELEMETRY="true",
            RESTATE_ADMIN__BIND_ADDRESS=f"{LOOPBACK}:{admin}",
            RESTATE_INGRESS__BIND_ADDRESS=f"{LOOPBACK}:{ingress}",
        )
        await_answer(admin, "/deployments", {"uri": f"http://{LOOPBACK}:{first_line(service)}"})
        await_answer(ingress, "/remember/run", [])
        return Server(ingress, [server.pid, service.pid])


def first_line(process: "subprocess.Popen[str]") -> str:
    return (process.stdout and process.stdout.readline().strip()) or fail(f"{process.args!r} has failed")
