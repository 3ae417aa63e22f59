#!/usr/bin/env python3
"""Loads a capability into a running host, replaces it under load, and replays flows from before and after.

MANES names the binary, unless that is in PATH. With NATS_URL, a new ledger on that server takes the place of a folder.
"""

import contextlib
import http.client
import itertools
import json
import os
import secrets
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

EXAMPLE = Path(__file__).resolve().parent
MANES = Path(shutil.which(os.environ.get("MANES", "manes")) or sys.exit("demo: install manes, or set MANES")).resolve()
CENTS = {"tea": 300, "bun": 250, "jam": 450}
CLIENTS = 8
#: The least number of orders before the swap, and after it.
ORDERS = 100
#: Replays run one at a time and with a low priority, so the demo takes a sample.
REPLAY_EVERY = 20
WAIT_MS = 120_000


@dataclass
class Order:
    """An order as its client saw it."""

    number: int
    flow: str
    sent: float
    answered: float


@dataclass
class Host:
    """The API of a running host, on its control socket."""

    control: str

    def ask(self, path: str, body: object = None) -> Any:
        with contextlib.closing(http.client.HTTPConnection("manes")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.connect(self.control)
            method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
            connection.request(method, f"/v1/{path}", text, {"Content-Type": "application/json"})
            response = connection.getresponse()
            answer = json.load(response)
        check(response.status in (200, 201), f"{path} failed: {answer}")
        return answer

    def order(self, number: int, wait_ms: int | None = WAIT_MS) -> Order:
        event = {"id": f"order-{number}", "topic": "order.placed", "data": {"number": number, "items": list(CENTS)}}
        sent = time.monotonic()
        flow = self.ask("events", event | {"wait_ms": wait_ms})["flow"]
        return Order(number, flow, sent, time.monotonic())


def check(holds: bool, problem: str) -> None:
    if not holds:
        sys.exit(f"demo: {problem}")


def say(step: str, text: str) -> None:
    print(f"{step:<8}{text}", flush=True)


def manes(*arguments: str) -> Any:
    """Runs a command, and returns its JSON."""
    done = subprocess.run([MANES, *arguments, "--json"], stdout=subprocess.PIPE, check=False)
    check(done.returncode == 0, f"`manes {' '.join(arguments)}` failed")
    return json.loads(done.stdout)


def build() -> None:
    """Builds the project, and version 2 of the capability as prices-2.wasm."""
    source = Path("prices/main.zig")
    first = source.read_text()
    source.write_text(first.replace("const version = 1;", "const version = 2;"))
    manes("build")
    shutil.copy(".manes/build/prices.wasm", "prices-2.wasm")
    source.write_text(first)
    manes("build", "prices")


@contextlib.contextmanager
def running_host() -> Iterator[Host]:
    with subprocess.Popen([MANES, "up", "--json", "--no-dashboard"], stdout=subprocess.PIPE) as process:
        try:
            line = process.stdout.readline() if process.stdout else b""
            check(bool(line), "the host did not start")
            yield Host(json.loads(line)["control"])
        finally:
            process.terminate()


def load(host: Host) -> Order:
    """Places an order that nobody can bill yet, and then loads the capability."""
    flow = host.order(0, wait_ms=None).flow
    check(host.ask(f"flows/{flow}")["status"] == "open", "the first order did not wait")
    say("up", "desk (Zig) is ready; till (JavaScript) and the first order wait for shop:prices/catalog")
    check(manes("load", "prices")["started"] == ["till"], "the till did not start")
    say("load", "`manes load prices` has started the till")
    # An event with the same id joins the flow.
    return host.order(0)


def swap_under_load(host: Host) -> tuple[list[Order], float, float]:
    """Returns the orders, and the times at which the swap began and ended."""
    orders: list[Order] = []
    numbers = itertools.count(1)
    stop = threading.Event()

    def client() -> None:
        try:
            while not stop.is_set():
                orders.append(host.order(next(numbers)))
        finally:
            stop.set()

    def wait_for_orders() -> None:
        wanted = len(orders) + ORDERS
        while len(orders) < wanted and not stop.wait(0.01):
            pass

    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(client) for _ in range(CLIENTS)]
        try:
            wait_for_orders()
            began = time.monotonic()
            manes("swap", "prices", "prices-2.wasm")
            ended = time.monotonic()
            wait_for_orders()
        finally:
            stop.set()
    for each in clients:
        each.result()
    during = sum(order.sent < ended and order.answered > began for order in orders)
    say("swap", f"`manes swap prices prices-2.wasm` overlapped {during} orders of {CLIENTS} clients")
    return orders, began, ended


def billed_version(host: Host, order: Order) -> int:
    """Checks in the ledger that the order got one bill, with the prices of one version."""
    flow = host.ask(f"flows/{order.flow}")
    attempts = [(each["agent"], each["status"]) for each in flow["activations"]]
    check(attempts == [("desk", "done"), ("till", "done")], f"flow {order.flow} made the attempts {attempts}")
    bills = [json.loads(event["data"]) for event in flow["events"] if event["result"]]
    for version in (1, 2):
        prices = [{"cents": cents * version, "version": version} for cents in CENTS.values()]
        if bills == [{"number": order.number, "prices": prices}]:
            return version
    sys.exit(f"demo: flow {order.flow} got the bills {bills}")


def audit(host: Host, orders: list[Order], began: float, ended: float) -> None:
    recorded = Counter(flow["flow"] for flow in manes("flows"))
    check(recorded == Counter(order.flow for order in orders), "the flows in the ledger are not those of the orders")
    counts: Counter[int] = Counter()
    for order in orders:
        version = billed_version(host, order)
        check(order.sent < ended if version == 1 else order.answered > began, f"{order.flow} used version {version}")
        counts[version] += 1
    shares = f"{counts[1]} of version 1, {counts[2]} of version 2"
    say("check", f"{len(orders)} orders got one bill each: {shares}, none mixed")


def replay(host: Host, orders: list[Order]) -> None:
    check({billed_version(host, order) for order in orders} == {1, 2}, "the sample lacks a version")
    manes("unload", "prices", "--force")
    for order in orders:
        reports = host.ask(f"flows/{order.flow}/replay", {})["reports"]
        check([report["identical"] for report in reports] == [True, True], f"flow {order.flow} replays as {reports}")
    say("replay", f"{len(orders)} flows of both versions are identical, although the capability is unloaded")


def main() -> None:
    folder = tempfile.mkdtemp(prefix="hot-load-")
    shutil.copytree(EXAMPLE, folder, ignore=shutil.ignore_patterns(".manes", "node_modules"), dirs_exist_ok=True)
    os.chdir(folder)
    # The demo must not write to a ledger of yours.
    os.environ.pop("MANES_LEDGER", None)
    if server := os.environ.get("NATS_URL"):
        manifest = Path("manes.toml")
        ledger = f"{server.rstrip('/')}/hot-load-{secrets.token_hex(4)}"
        manifest.write_text(f"ledger = {json.dumps(ledger)}\n{manifest.read_text()}")
    build()
    with running_host() as host:
        first = load(host)
        orders, began, ended = swap_under_load(host)
        audit(host, [first, *orders], began, ended)
        replay(host, [first, *orders][::REPLAY_EVERY])
    print(f"All checks passed. To see a flow: cd {folder} && manes flow {orders[-1].flow[:8]}")


if __name__ == "__main__":
    main()
