"""Measures the processor time of a role's streamed turn in services of 1, 2 and 4 partitions, with one host for each.

The prompt has 8 KB. A turn takes 4 s, calls one tool, and streams 150 pieces in 30 writes. Each user keeps a connection
to a random door. A missed target is marked, but only a wrong or missing answer fails the run.
"""

import argparse
import asyncio
import json
import random
from contextlib import closing
from pathlib import Path
from statistics import median

from bench import row
from bench_storage import words
from cluster import HERE, PATIENCE_S, Cluster, Failed, Host, run, user_of
from mock_server import Call, Mock, Reply, sections
from network import LOOPBACK, encoded, joined, read_body, read_head

COUNTS = [1, 2, 4]
ANSWER_S = 3
ROLE = f'[role.chat]\nprompt = "{words(1300)}"\ntools = ["shop/orders"]\n'


class Service(Cluster):
    def __init__(self, program: Path) -> None:
        super().__init__(program)
        #: The host that has asked the model about each question.
        self.askers: dict[str, str] = {}

    async def start(self, count: int) -> None:
        url = await Mock(self.reply, lambda *_: asyncio.sleep(0, words(170))).start()
        await self.build(HERE / "agent", f"partitions = {count}\n{ROLE}{sections(url)}")
        await self.start_servers(1)
        for partition in range(count):
            await self.add_host(partition=partition)
        # This compiles the role, and opens all connections between the partitions.
        await asyncio.gather(*(self.converse(door.name, home, door, 1) for home in self.hosts for door in self.hosts))

    async def reply(self, call: Call) -> Reply:
        await asyncio.sleep(ANSWER_S / 6)
        if call.question in self.askers:
            return Reply(words(300)[:897] + "END", pieces=150, pieces_per_write=5, seconds=ANSWER_S)
        self.askers[call.question] = call.host
        return Reply(json.dumps({"customer": words(1)}), "orders")

    async def converse(self, name: str, home: Host, door: Host, turns: int) -> None:
        user = user_of(home.partition, len(self.hosts), name)
        reader, writer = await asyncio.open_connection(LOOPBACK, door.port)
        with closing(writer):
            for _ in range(turns):
                question = words(20)
                body = {"model": "chat", "stream": True, "user": user, "metadata": {"thread": "t"}}
                body["messages"] = [{"role": "user", "content": question}]
                writer.write(encoded(door.port, "/v1/chat/completions", body, authorization=self.authorization))
                async with asyncio.timeout(PATIENCE_S):
                    _status, headers = await read_head(reader)
                    answer = await joined(read_body(reader, headers))
                if answer.count("END") != 1 or '"finish_reason":"stop"' not in answer:
                    raise Failed(f"an incomplete answer to {user}: {answer[-300:]}")
                if self.askers[question] != home.name:
                    raise Failed(f"{self.askers[question]} has served {user}, who belongs to {home.name}")

    async def milliseconds(self, users: int, turns: int) -> list[float]:
        """The time of each host, and last that of NATS, divided by the turns of the whole service."""

        async def visit(number: int) -> None:
            await asyncio.sleep(ANSWER_S * number / users)
            await self.converse(f"user{number}", self.hosts[number % len(self.hosts)], random.choice(self.hosts), turns)

        before = {node: node.processor_seconds() for node in [*self.hosts, *self.servers]}
        await asyncio.gather(*map(visit, range(users)))
        return [1000 * (node.processor_seconds() - began) / (users * turns) for node, began in before.items()]


def ratio(work: str, rounds: list[float], target: str = "", most: float = float("inf")) -> None:
    row(work, f"{median(rounds):.2f}× ({min(rounds):.2f} to {max(rounds):.2f})", target, median(rounds) <= most)


async def measure(options: argparse.Namespace) -> None:
    print("| work | measured | target |\n|---|---|---|")
    rounds: dict[int, list[list[float]]] = {count: [] for count in COUNTS}
    for number in range(1, options.rounds + 1):
        for count in COUNTS if number % 2 else reversed(COUNTS):
            users = options.users * (1 if options.same_total else count)
            with Service(options.manes) as service:
                await service.start(count)
                times = await service.milliseconds(users, options.turns)
            rounds[count].append(times)
            hosts = " + ".join(f"{time:.1f}" for time in times[:-1])
            figure = f"{sum(times):.1f} ms: hosts {hosts}, NATS {times[-1]:.1f}"
            row(f"round {number}, partitions: {count}, users: {users}", figure)
    for count in COUNTS[1:]:
        pairs = list(zip(rounds[1], rounds[count], strict=True))
        growth = [sum(times) / sum(one) for one, times in pairs]
        ratio(f"all processes: {count} partitions against one", growth, "at most 1.5×", 1.5)
        capacity = [one[0] / max(times[:-1]) for one, times in pairs]
        ratio(f"capacity of {count} machines against one, extrapolated from the busiest host", capacity)
    shares = [max(times[:-1]) / sum(times) for times in rounds[4]]
    ratio("the busiest of 4 hosts against all processes", shares, "at most a third", 1 / 3)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the program to measure")
    parser.add_argument("--users", type=int, default=100, help="users of each partition; a busier leader batches more")
    parser.add_argument("--same-total", action="store_true", help="divide these users among the partitions instead")
    parser.add_argument("--turns", type=int, default=3, help="number of turns in each thread")
    parser.add_argument("--rounds", type=int, default=3, help="each ratio is the median of so many rounds")
    run(measure(parser.parse_args()))
