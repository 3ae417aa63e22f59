"""Measures hosts that share a ledger. Each ratio compares two figures of the same run.

Roles send 16 KB with each request. The model streams its answers in pieces, and takes uneven times. It shares the
machine with the clients, the hosts and NATS. A missed target is marked, but only a wrong or missing answer fails
the run. The part `join` needs 23 GB in the temporary folder.
"""

import argparse
import asyncio
import base64
import itertools
import json
import os
import random
import shutil
import signal
import statistics
import sys
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from cluster import HERE, PATIENCE_S, Cluster, Failed, Host, run, until
from mock_server import Call, Mock, Reply, sections
from network import joined, request

PROMPT = random.Random(0).randbytes(8000).hex()
ROLES = f"""
[role.ask]
prompt = "{PROMPT}"

[role.converse]
prompt = "{PROMPT}"
tools  = ["shop/orders"]
"""
BALLAST = """
[role.ballast]
prompt = "Say ok."
model  = "scripted"

[model.scripted]
uses = "script:script.toml"
"""
PYTHON = """
results = ["python.done"]

[agent.python]
source    = "main.py"
subscribe = ["ask", "compute"]
publish   = ["python.done"]
models    = ["default"]
"""


def answer_to(question: str) -> str:
    return f"About {question}:" + " and so on" * 100


def row(work: str, figure: str, target: str = "", is_met: bool = True) -> None:
    print(f"| {work} | {figure} | {target}{'' if is_met else ': **missed**'} |", flush=True)


class Bench(Cluster):
    """A cluster with a model whose speed can be changed, and with clients."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__(options.manes)
        self.options = options
        self.mock = Mock(self.reply, lambda *_: asyncio.sleep(0, "a kettle"))
        self.seconds, self.pieces = 0.2, 20
        #: Answers to questions that begin with "held" wait for this.
        self.release = asyncio.Event()
        self.numbers = itertools.count()

    async def reply(self, call: Call) -> Reply:
        if call.question.startswith("held"):
            await self.release.wait()
        # Both sides of a comparison get the same times. A few very slow answers would hide the time of the hosts.
        dice = random.Random(f"{call.question} {len(call.results)}")
        seconds = self.seconds * dice.uniform(0.7, 1.3)
        if call.question.startswith("converse") and not call.results:
            return Reply('{"customer": "ada"}', "orders", self.pieces, seconds)
        return Reply(answer_to(call.question), None, self.pieces, seconds)

    async def start(self, hosts: int, agents: str = ROLES, is_shared: bool = True) -> None:
        await self.build(HERE / "agent", agents + sections(await self.mock.start()))
        if is_shared:
            await self.start_servers(self.options.servers)
        for _ in range(hosts):
            await self.add_warm_host()

    async def add_warm_host(self, core: int | None = None) -> None:
        host = await self.add_host(core)

        async def has_worked() -> bool:
            await self.load("ask", 8 * len(os.sched_getaffinity(0)))
            return any(call.host == host.name for call in self.mock.calls)

        await until(f"a model call of {host.name}", has_worked)
        self.mock.calls.clear()

    def scaled(self, count: int) -> int:
        return max(1, round(count * self.options.scale))

    async def chat(self, topic: str, question: str, door: Host) -> None:
        body = {"model": topic, "messages": [{"role": "user", "content": question}]}
        answer = await self.ask("/v1/chat/completions", body, PATIENCE_S, door, idempotency_key=question)
        if answer["choices"][0]["message"]["content"] != answer_to(question):
            raise Failed(f"a wrong answer to {question}: {answer}")

    async def stream(self, user: str) -> None:
        """A streamed turn in a thread, at the door of the last host."""
        await asyncio.sleep(random.random() * self.seconds)
        body = {"model": "converse", "stream": True, "user": user, "metadata": {"thread": "t"}}
        body["messages"] = [{"role": "user", "content": user}]
        parts = request(self.hosts[-1].port, "/v1/chat/completions", body, authorization=self.authorization)
        if '"finish_reason":"stop"' not in (answer := await joined(parts)):
            raise Failed(f"an incomplete answer to {user}: {answer[-300:]}")

    async def scripted(self, role: str, door: Host, **audience: str) -> float:
        """The seconds for a flow of a role whose model is a script."""
        began, number = time.monotonic(), next(self.numbers)
        event = {"id": str(number), "topic": role, "data": f"Where is order {number}?", "wait_ms": 1000 * PATIENCE_S}
        answer = await self.ask("/v1/events", event | audience, PATIENCE_S, door)
        if answer["outcome"]["flow"]["status"] != "done":
            raise Failed(f"a flow of {role} has not ended well: {answer}")
        return time.monotonic() - began

    async def load(self, topic: str, events: int, clients: int | None = None) -> float:
        """The seconds until all events have their answers. Without `clients`, they arrive at once."""
        numbers = itertools.islice(self.numbers, events)

        async def client() -> None:
            for number in numbers:
                await self.chat(topic, f"{topic}-{number}", self.hosts[0])

        began = time.monotonic()
        await asyncio.gather(*(client() for _ in range(clients or events)))
        return time.monotonic() - began

    async def hold(self, count: int) -> asyncio.Future[list[None]]:
        """Starts chats at the door of the last host, and returns when the model holds their calls."""
        chats = asyncio.gather(*(self.chat("ask", f"held-{number}", self.hosts[-1]) for number in range(count)))
        await until("the calls to arrive", lambda: asyncio.sleep(0, len(self.mock.calls) >= count))
        return chats

    def shares(self) -> list[float]:
        counts = Counter(call.host for call in self.mock.calls)
        return [counts[host.name] / counts.total() for host in self.hosts]


async def share(options: argparse.Namespace) -> None:
    with Bench(options) as bench:
        await bench.start(hosts=2)
        bench.seconds = 1
        await bench.load("converse", bench.scaled(600), clients=200)
        leader, worker = bench.shares()
    figure = f"{leader:.0%} on the leader, {worker:.0%} on the other"
    row("share of the model calls on two hosts", figure, "at least 35%", min(leader, worker) >= 0.35)


async def plain_seconds(cores: list[int], steps: int) -> float:
    """The time in which one Python process on each core does its part of a computation."""
    command = [sys.executable, "-c", f"sum(number * number % 7 for number in range({steps // len(cores)}))"]
    began = time.monotonic()
    processes = [await asyncio.create_subprocess_exec("taskset", "--cpu-list", str(core), *command) for core in cores]
    if any([await process.wait() for process in processes]):
        raise Failed("a plain process has failed")
    return time.monotonic() - began


async def python(options: argparse.Namespace) -> None:
    cores = sorted(os.sched_getaffinity(0))[:2]
    if len(cores) < 2:
        raise Failed("this part needs two cores")
    rates: dict[str, list[float]] = {"ask": [], "compute": []}
    busiest: dict[str, list[float]] = {"ask": [], "compute": []}
    with Bench(options) as bench:
        bench.seconds = 0.1
        await bench.start(hosts=0, agents=PYTHON)
        for core in cores:
            await bench.add_warm_host(core)
            for topic, events in [("ask", bench.scaled(1200)), ("compute", bench.scaled(400))]:
                before = {host: host.processor_seconds() for host in bench.hosts}
                rates[topic].append(events / await bench.load(topic, events, clients=96))
                busiest[topic].append(max(host.processor_seconds() - began for host, began in before.items()))
    steps = bench.scaled(80_000_000)
    plain = await plain_seconds(cores[:1], steps) / await plain_seconds(cores, steps)
    for topic, work in [("ask", "only asks a model"), ("compute", "also computes")]:
        one, two = rates[topic]
        ratio = two / one / plain
        figure = f"{ratio:.0%} of the {plain:.2f}× of plain processes ({two:.0f} against {one:.0f} events a second)"
        # On a machine with two cores, the second host takes its core from NATS, the model and the clients.
        figure += f"; the busier host needs {busiest[topic][1] / busiest[topic][0]:.0%} of the processor time of one"
        row(f"a Python agent that {work}: two hosts against one, a core each", figure, "at least 90%", ratio >= 0.9)


async def conversations(options: argparse.Namespace) -> None:
    seconds = []
    for is_shared in [False, True]:
        with Bench(options) as bench:
            await bench.start(hosts=1, is_shared=is_shared)
            bench.seconds, count = 2, bench.scaled(2000)
            seconds.append(await bench.load("converse", count))
    folder, shared = seconds
    figure = f"{shared / folder:.2f}× ({shared:.1f} s against {folder:.1f} s)"
    row(f"{count:,} conversations on a shared ledger, against a folder", figure, "at most 1.3×", shared <= 1.3 * folder)


async def ceiling(options: argparse.Namespace) -> None:
    with Bench(options) as bench:
        await bench.start(hosts=2)
        leader = bench.hosts[0]
        for pieces, events in [(1, bench.scaled(4000)), (200, bench.scaled(1000))]:
            bench.seconds, bench.pieces = 0, pieces
            bench.mock.calls.clear()
            before = leader.processor_seconds()
            rate = events / await bench.load("ask", events, clients=128)
            each_ms = 1000 * (leader.processor_seconds() - before) / events
            figure = f"{rate:.0f}; the leader works {each_ms:.1f} ms for each, and makes {bench.shares()[0]:.0%} itself"
            row(f"model calls a second through one leader, pieces of an answer: {pieces}", figure)


async def served(options: argparse.Namespace) -> None:
    for pieces in [150, 1]:
        with Bench(options) as bench:
            await bench.start(hosts=2)
            # A leader that is stopping gives all new attempts to others, until its own have ended.
            held = await bench.hold(1)
            stopping = asyncio.create_task(bench.hosts[0].stop(signal.SIGTERM))
            await asyncio.sleep(0.5)
            bench.seconds, bench.pieces, users = 3, pieces, bench.scaled(300)
            bench.mock.calls.clear()
            before = {host: host.processor_seconds() for host in bench.hosts}
            await asyncio.gather(*(bench.stream(f"converse-{user}") for user in range(users)))
            leader, worker = (1000 * (host.processor_seconds() - began) / users for host, began in before.items())
            if bench.shares()[0] or stopping.done():
                raise Failed("the leader has served a turn, or has stopped too early")
            bench.release.set()
            await asyncio.gather(held, stopping)
        figure = f"{leader / worker:.2f}× ({leader:.1f} against {worker:.1f} ms)"
        row(f"the leader's time for a turn that another host serves, pieces of an answer: {pieces}", figure)


async def kill(options: argparse.Namespace) -> None:
    with Bench(options) as bench:
        await bench.start(hosts=3)
        chats = await bench.hold(max(64, 8 * len(os.sched_getaffinity(0))))
        first = {call.question: call.host for call in bench.mock.calls}
        bench.mock.calls.clear()
        leader = bench.hosts[0]
        await leader.stop(signal.SIGKILL)
        await until("a new leader to repeat a call", lambda: asyncio.sleep(0, bench.mock.calls))
        bench.release.set()
        await chats
        sent, again = Counter(first.values()), Counter(first[call.question] for call in bench.mock.calls)
    figure = ", ".join(f"{again[host.name]} of {sent[host.name]} from {host.name}" for host in bench.hosts)
    work = f"calls sent twice after kill -9 of the leader, {leader.name}"
    row(work, figure, "only its own", set(again) == {leader.name})


async def sigterm(options: argparse.Namespace) -> None:
    with Bench(options) as bench:
        await bench.start(hosts=2)
        leader, worker = bench.hosts
        chats: list[asyncio.Future] = [await bench.hold(bench.scaled(64))]
        sent: dict[str, float] = {}

        async def stop() -> float:
            await asyncio.sleep(3)
            signalled = time.monotonic()
            asyncio.get_running_loop().call_later(5, bench.release.set)
            await leader.stop(signal.SIGTERM)
            await until("the other host to lead", worker.leads)
            await asyncio.sleep(3)
            return signalled

        stopping = asyncio.create_task(stop())
        while not stopping.done():
            question = f"new-{len(sent)}"
            sent[question] = time.monotonic()
            chats.append(asyncio.create_task(bench.chat("ask", question, worker)))
            await asyncio.sleep(1 / bench.scaled(20))
        signalled = stopping.result()
        await asyncio.gather(*chats)
    arrived = {call.question: call.time for call in reversed(bench.mock.calls)}
    before = max(arrived[question] - began for question, began in sent.items() if arrived[question] < signalled)
    after = max(arrived[question] - began for question, began in sent.items() if arrived[question] >= signalled)
    figure = f"{after:.2f} s, against {before:.2f} s before; {len(bench.mock.calls) - len(arrived)} calls sent twice"
    row("longest time from a request to its model call after SIGTERM of the leader", figure, "under 1 s", after < 1)


async def join(options: argparse.Namespace) -> None:
    seconds = []
    with Bench(options) as bench:
        await bench.start(hosts=1, agents=ROLES + BALLAST)
        leader = bench.hosts[0]

        async def fill(size: float) -> None:
            while sum(file.stat().st_size for file in leader.folder.glob(".home/copies/*/segments/*")) < size:
                for _ in range(10):
                    event = {"topic": "ballast", "data": base64.b64encode(os.urandom(150_000)).decode()}
                    await bench.ask("/v1/events", event | {"wait_ms": 60_000}, PATIENCE_S)

        async def once() -> float:
            began = time.monotonic()
            await bench.add_warm_host()
            ended, host = time.monotonic(), bench.hosts.pop()
            await host.stop(signal.SIGTERM)
            shutil.rmtree(host.folder)
            return ended - began

        sizes = [options.scale, 10 * options.scale]
        for gigabytes in sizes:
            await asyncio.gather(*(fill(gigabytes * 1e9) for _ in range(4)))
            seconds.append(statistics.median([await once() for _ in range(3)]))
    small, large = seconds
    work = f"from a new host's start to its first model call: a ledger of {sizes[1]:g} GB against {sizes[0]:g} GB"
    row(work, f"{large / small:.2f}× ({large:.1f} s against {small:.1f} s)", "at most 1.5×", large <= 1.5 * small)


async def takeover(options: argparse.Namespace) -> None:
    times = []
    with Bench(options) as bench:
        await bench.start(hosts=2, agents=ROLES + BALLAST)
        leader, standby = bench.hosts

        async def fill(numbers: Iterator[int], users: range) -> None:
            for number in numbers:
                await bench.scripted("ballast", leader, user=f"user{users[number % len(users)]}", thread="t")

        async def has_caught_up() -> bool:
            return (await leader.manes("hosts")).count("up to date") == 2

        async def once() -> tuple[float, float]:
            await until("the copy of the standby", has_caught_up)
            before, began = standby.processor_seconds(), time.monotonic()
            await leader.stop(signal.SIGKILL)
            await bench.scripted("ballast", standby, user="user0", thread="t")
            return time.monotonic() - began, standby.processor_seconds() - before

        sizes = [bench.scaled(1000), bench.scaled(100_000)]
        for first, turns in itertools.pairwise([0, *sizes]):
            numbers, users = iter(range(first, turns)), range(first // 5, turns // 5 + 1)
            await asyncio.gather(*(fill(numbers, users) for _ in range(64)))
            times.append(await once())
            leader.start()
            await leader.ready()
            leader, standby = standby, leader
    (short, short_work), (long, long_work) = times
    work = f"from kill -9 of the leader to the next answer: after {sizes[1]:,} turns against {sizes[0]:,}"
    figure = f"{long / short:.2f}× ({long:.2f} s against {short:.2f} s)"
    figure += f"; the new leader works {long_work:.2f} s against {short_work:.2f} s"
    row(work, figure, "at most 2×", long <= 2 * short)


def scripted_role(number: int) -> str:
    return f'[role.role{number}]\nprompt = "You are number {number}."\nmodel = "scripted"\n'


async def agents(options: argparse.Namespace) -> None:
    # The first host compiles the role, and the second one shows the memory that a host needs anyway.
    for count in [1, 1, *(max(2, round(count * options.scale)) for count in [10, 100, 1000, 5000])]:
        with Bench(options) as bench:
            await bench.start(hosts=0, agents=BALLAST + "".join(map(scripted_role, range(1, count))), is_shared=False)
            began = time.monotonic()
            host = await bench.add_host()
            await bench.scripted("ballast", host)
            start = time.monotonic() - began
            # The allocator returns free memory after a while.
            await asyncio.sleep(10)
            if count == 1:
                empty_kib = host.memory_kib()
                continue
            kib = host.memory_kib()
            asked = random.choices(range(1, count), k=bench.scaled(200))
            latencies = [await bench.scripted(f"role{number}", host) for number in asked]
            with (host.folder / "manes.toml").open("a") as manifest:
                manifest.write(scripted_role(count))
            before = host.processor_seconds()
            changed = json.loads(await host.manes("apply", "--json"))["changed"]
            await bench.scripted(f"role{count}", host)
            adding = host.processor_seconds() - before
        figure = f"start in {start:.2f} s; {kib / 1024:.0f} MiB"
        # Two equal hosts differ by more than a few roles need.
        if count >= 100:
            figure += f", {(kib - empty_kib) / (count - 1):.0f} KiB for each role"
        row(f"a host with {count:,} roles", f"{figure}; an event takes {1000 * statistics.median(latencies):.1f} ms")
        figure = f"the host works {adding:.2f} s; new records: {len(changed)}"
        row(f"adding a role to {count:,}", figure, "under 1 s, one record", adding < 1 and len(changed) == 1)


PARTS = {part.__name__: part for part in [share, python, conversations, ceiling, served, kill, sigterm, join]}
PARTS |= {part.__name__: part for part in [takeover, agents]}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the program to measure")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS, help="the parts to run")
    parser.add_argument("--servers", type=int, choices=[1, 3], default=1, help="number of NATS servers")
    parser.add_argument("--scale", type=float, default=1, help="factor for the numbers of events")
    options = parser.parse_args()
    print("| work | measured | target |\n|---|---|---|")
    for name in options.only:
        run(PARTS[name](options))


if __name__ == "__main__":
    main()
