"""Measures the processor time of a signed, durable event, as medians of alternating rounds.

    bench.py [--programs FOLDER] [--before MANES] [peers] [nats] [replay] [growth]

FOLDER contains the optimised programs `manes` and `bare`. `--before` adds a comparison with an earlier build.
`./justw bench-core` installs the peers, and runs this script.
"""

import argparse
import json
import statistics
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

from servers import ROOT, Request, Server, Servers

ROUNDS = 3
#: The number of requests in a round, by the number of connections.
COUNTS = {1: 1000, 64: 4000}
PAGE = Request("/v1/http/site/", b"Method::Get")
#: The number of events in a short history.
HISTORY = 5000

Measure = Callable[[], float]


def reads(count: int) -> list[list[str]]:
    return [["get", f"agent/{number}"] for number in range(count)]


def event(calls: int) -> Request:
    body = {"topic": "memory.use", "data": json.dumps(reads(calls)), "wait_ms": 100_000}
    return Request("/v1/events", b'"result":true', body)


def compare(work: str, own: Measure, name: str, other: Measure) -> None:
    """The first round only warms both sides up."""
    rounds = [(own(), other()) for _ in range(1 + ROUNDS)][1:]
    one, two = (statistics.median(costs) for costs in zip(*rounds, strict=True))
    print(f"| {work} | {one:,.0f} µs | {name}: {two:,.0f} µs | {one / two:.2f} |", flush=True)


def compare_servers(work: str, own: tuple[Server, Request], name: str, other: tuple[Server, Request]) -> None:
    for connections, count in COUNTS.items():
        one, two = (partial(server.cost_us, request, count, connections) for server, request in (own, other))
        compare(f"{work}, {connections} connections", one, name, two)


def call_us(host: Server, calls: int) -> float:
    """The cost that one of so many calls adds to an event."""
    many, none = (host.cost_us(event(number), 30_000 // calls, 8) for number in (calls, 0))
    return (many - none) / calls


def peers(servers: Servers, programs: Path) -> None:
    host, bare = servers.manes(programs / "manes"), servers.bare(programs / "bare")
    compare_servers("a `wasi:http` request", (host, PAGE), "wasmtime alone", (bare, PAGE))
    restate = servers.restate(ROOT / "target/restate")
    for calls in (0, 3):
        invocation = Request("/remember/run", b'"done"', reads(calls))
        compare_servers(f"an event with {calls} calls", (host, event(calls)), "Restate", (restate, invocation))


def nats(servers: Servers, programs: Path) -> None:
    program = subprocess.check_output([sys.executable, ROOT / "tests/nats/server.py", "--install"], text=True).strip()
    shared, host = (servers.manes(programs / "manes", nats) for nats in (Path(program), None))
    compare_servers("an event on NATS", (shared, event(0)), "in a folder", (host, event(0)))


def replay(servers: Servers, programs: Path) -> None:
    host = servers.manes(programs / "manes")
    for calls in (3, 300):
        flow = json.loads(host.send(event(calls), 1, 1))["flow"]
        requests = (Request(f"/v1/flows/{flow}/replay", b'"identical"', {}), event(calls))
        again, first = (partial(host.cost_us, request, 100, 1) for request in requests)
        compare(f"the replay of an event with {calls} calls", again, "its first run", first)


def growth(servers: Servers, programs: Path) -> None:
    young, old = (servers.manes(programs / "manes") for _ in range(2))
    young.send(event(3), HISTORY, 64)
    old.send(event(3), 10 * (HISTORY + ROUNDS * 1000), 64)
    late, early = (partial(host.cost_us, event(3), 1000, 64) for host in (old, young))
    compare("an event after ten times as many", late, "before", early)
    many, few = (partial(young.cost_us, PAGE, 6400, connections) for connections in (640, 64))
    compare("a request with 640 connections", many, "with 64", few)
    compare("one of 1,000 calls", partial(call_us, young, 1000), "one of 100", partial(call_us, young, 100))


def regression(servers: Servers, programs: Path, before: Path) -> None:
    host, earlier = servers.manes(programs / "manes"), servers.manes(before)
    for work, request in (("a `wasi:http` request", PAGE), ("an event with 3 calls", event(3))):
        compare_servers(work, (host, request), "before", (earlier, request))
    compare("one more call", partial(call_us, host, 300), "before", partial(call_us, earlier, 300))


def main() -> None:
    parts = {part.__name__: part for part in (peers, nats, replay, growth)}
    parser = argparse.ArgumentParser()
    parser.add_argument("--programs", type=Path, default=ROOT / "target/release")
    parser.add_argument("--before", type=Path)
    parser.add_argument("parts", nargs="*", help=", ".join(parts))
    options = parser.parse_args()
    if unknown := set(options.parts) - set(parts):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    print("| work | Manes | compared with | ratio |\n|---|---|---|---|")
    for name in options.parts or parts:
        with Servers() as servers:
            parts[name](servers, options.programs.resolve())
    if options.before:
        with Servers() as servers:
            regression(servers, options.programs.resolve(), options.before.resolve())


if __name__ == "__main__":
    main()
