#!/usr/bin/env python3
"""Adds an agent to a shop on NATS, and kills the host again and again while orders arrive.

MANES and NATS_SERVER name the two programs, unless they are in PATH.
"""

import argparse
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from shop import Message, Shop, trace_of

EXAMPLE = Path(__file__).resolve().parent
#: The most orders before each kill, and the number of those that are older than the agent.
BURST = 40
WAIT_S = 100


def program(variable: str, name: str) -> Path:
    found = shutil.which(os.environ.get(variable, name))
    return Path(found or sys.exit(f"demo: install {name}, or set {variable}")).resolve()


def check(holds: bool, fault: str) -> None:
    if not holds:
        sys.exit(f"demo: {fault}")


def start(stack: ExitStack, command: list[Any], **options: Any) -> "subprocess.Popen[bytes]":
    process: subprocess.Popen[bytes] = stack.enter_context(subprocess.Popen(command, **options))
    stack.callback(process.kill)
    return process


def open_shop(stack: ExitStack, folder: Path) -> tuple[Shop, int]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    options = ["-js", "-a", "127.0.0.1", "-p", str(port), "-sd", folder / "nats", "-l", folder / "nats.log"]
    server = start(stack, [program("NATS_SERVER", "nats-server"), *options])
    while True:
        try:
            shop = Shop(port)
            break
        except ConnectionRefusedError:
            check(server.poll() is None, f"the NATS server has not started; see {folder}/nats.log")
            time.sleep(0.05)
    shop.create("ORDERS", "orders.>", "shipping")
    shop.create("REVIEWS", "reviews.>", "support")
    return shop, port


def numbers(messages: list[Message]) -> list[int]:
    return sorted(int(message.headers["X-Order"]) for message in messages)


def demo(stack: ExitStack, folder: Path, kills: int, is_shared: bool) -> None:
    shop, port = open_shop(stack, folder)
    settings = shop.settings("ORDERS")
    url = f"nats://127.0.0.1:{port}"
    manes: list[str | Path] = [program("MANES", "manes"), "--json", *(["--ledger", f"{url}/shop"] if is_shared else [])]
    options: dict[str, Any] = {"cwd": folder, "env": os.environ | {"NATS_URL": url}, "stdout": subprocess.PIPE}
    log = stack.enter_context((folder / "manes.log").open("w"))

    def up() -> "subprocess.Popen[bytes]":
        host = start(stack, [*manes, "up", "--no-dashboard"], stderr=log, **options)
        check(bool(host.stdout and host.stdout.readline()), f"the host has not started; see {log.name}")
        return host

    placed = BURST
    for number in range(placed):
        shop.place(number)
    print(f"shop    {placed} orders are in the stream ORDERS before the agent exists", flush=True)
    for _ in range(kills):
        host = up()
        # A new host first waits for the orders that the last one has not confirmed.
        time.sleep(random.choice([0, 0, 2.5]))
        for _ in range(random.randint(1, BURST)):
            shop.place(placed)
            placed += 1
        time.sleep(random.choice([0, 0, 0.01, 0.05]))
        host.kill()
        host.wait()
    print(f"kill    the host was killed {kills} times while {placed - BURST} further orders arrived", flush=True)

    host, end = up(), time.monotonic() + WAIT_S
    reviews: list[Message] = []
    while len(reviews) < placed and time.monotonic() < end:
        time.sleep(0.2)
        reviews += shop.consume("REVIEWS", "support")
    # A message that comes twice would come by now.
    time.sleep(3)
    host.terminate()
    host.wait()
    reviews += shop.consume("REVIEWS", "support")
    flows = json.loads(subprocess.run([*manes, "flows", "--last", str(2 * placed)], check=True, **options).stdout)

    states = Counter(flow["status"] for flow in flows)
    check(states == {"done": placed}, f"{placed} orders have led to these flows: {dict(states)}")
    check(numbers(reviews) == list(range(placed)), f"{placed} orders have got {len(reviews)} reviews")
    for review in reviews:
        number = int(review.headers["X-Order"])
        check(json.loads(review.body)["fraud"] == (number % 10 == 0), f"order {number} has another one's review")
        check(review.headers["traceparent"] == trace_of(number), f"order {number} has lost its trace")
    print(f"check   {placed} orders became one flow each, and got one review each, with their headers")
    check(numbers(shop.consume("ORDERS", "shipping")) == list(range(placed)), "the shop's consumer has missed orders")
    check(shop.settings("ORDERS") == settings, "the settings of ORDERS have changed")
    print("check   the shop's own consumer got every order, and the settings of ORDERS are unchanged")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kills", type=int, default=25, help="how often the host is killed")
    parser.add_argument("--shared", action="store_true", help="keep the ledger on NATS, instead of in a folder")
    arguments = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="orders-"))
    for name in ("manes.toml", "model.toml"):
        shutil.copy(EXAMPLE / name, folder)
    with ExitStack() as stack:
        demo(stack, folder, arguments.kills, arguments.shared)
    print(f"All checks passed. The project is in {folder}")


if __name__ == "__main__":
    main()
