"""Measures the space that a NATS server needs for a turn of a role, before and after an erasure.

The prompt has 8 KB. A turn has a question of 20 random words, a tool result of 170, and an answer of 150.
"""

import argparse
import asyncio
import json
import random
from pathlib import Path

from cluster import HERE, PATIENCE_S, Cluster, Failed, run
from mock_server import Call, Mock, Reply, sections
from network import joined, request

DICE = random.Random(1)
WORDS = ["".join(DICE.choices("etaoinshrdlu", k=DICE.randint(2, 8))) for _ in range(3000)]


def words(count: int) -> str:
    return " ".join(DICE.choices(WORDS, k=count))


async def measure(options: argparse.Namespace) -> None:
    looked_up: set[str] = set()

    async def reply(call: Call) -> Reply:
        if call.question in looked_up:
            return Reply(words(150), pieces=10)
        looked_up.add(call.question)
        return Reply(json.dumps({"customer": words(1)}), "orders")

    async def converse(user: int) -> None:
        for _ in range(options.turns):
            body = {"model": "chat", "stream": True, "user": f"user{user}", "metadata": {"thread": "t"}}
            body["messages"] = [{"role": "user", "content": words(20)}]
            parts = request(host.port, "/v1/chat/completions", body, authorization=cluster.authorization)
            if '"finish_reason":"stop"' not in (answer := await asyncio.wait_for(joined(parts), PATIENCE_S)):
                raise Failed(f"an incomplete answer: {answer[-300:]}")

    def files(stream: str) -> list[Path]:
        return list(cluster.servers[0].folder.glob(f"jetstream/*/streams/MANES_test{stream}/msgs/*.blk"))

    def on_disk(paths: list[Path]) -> int:
        return sum(path.stat().st_size for path in paths)

    def report(what: str, size: float) -> None:
        print(f"{what}: {size / options.users / options.turns / 1024:.1f} KiB", flush=True)

    with Cluster(options.manes) as cluster:
        url = await Mock(reply, lambda *_: asyncio.sleep(0, words(170))).start()
        role = f'[role.chat]\nprompt = "{words(1300)}"\ntools = ["shop/orders"]\n'
        await cluster.build(HERE / "agent", role + sections(url))
        await cluster.start_servers(1)
        host = await cluster.add_host()
        before = on_disk(files(""))
        await asyncio.gather(*map(converse, range(options.users)))
        report("files of the log", on_disk(files("")) - before)
        report("published events", on_disk(files("_out")))
        await host.manes("forget", "user0", "--yes")
        report("the archive after an erasure", on_disk(files("_archive")) - before)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the program to measure")
    parser.add_argument("--users", type=int, default=100, help="number of users who chat at the same time")
    parser.add_argument("--turns", type=int, default=5, help="number of turns in each thread")
    run(measure(parser.parse_args()))
