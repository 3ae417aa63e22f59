"""Measures the subjects `in` and `out` while a round trip between the host and NATS takes 10 ms.

No agent handles the events. The stream `out` refuses them until all are recorded, so each direction is measured alone.
A missed target is marked, but only a lost, doubled or displaced event fails the run.
"""

import argparse
import asyncio
import base64
import json
import signal
import time
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any

from cluster import HERE, Cluster, Failed, Host, Node, Server, run, until
from network import LOOPBACK, listen

ONE_WAY_S = 0.005
TARGET = 1000
MANIFEST = """
results = ["note"]

[role.unused]
prompt = "Say ok."

[model.default]
uses = "script:script.toml"
"""


async def pass_on_later(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    pieces: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def receive() -> None:
        with suppress(OSError):
            while data := await reader.read(1 << 20):
                pieces.put_nowait((time.monotonic() + ONE_WAY_S, data))
        pieces.put_nowait((0, b""))

    async def deliver() -> None:
        while (piece := await pieces.get())[1]:
            await asyncio.sleep(piece[0] - time.monotonic())
            writer.write(piece[1])
        writer.close()

    await asyncio.gather(receive(), deliver())


class DistantCluster(Cluster):
    """Its hosts are far from the servers."""

    async def address(self, client: Node, server: Server, port: int) -> str:
        async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            far_reader, far_writer = await asyncio.open_connection(LOOPBACK, port)
            await asyncio.gather(pass_on_later(reader, far_writer), pass_on_later(far_reader, writer))

        return await super().address(client, server, await listen(forward) if isinstance(client, Host) else port)


class Client:
    """A program beside the server."""

    stream = "MANES_test_{}"

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer
        writer.write(b'CONNECT {"verbose":false}\r\nSUB answers 1\r\n')

    def publish(self, subject: str, body: Any) -> None:
        text = json.dumps(body)
        self.writer.write(f"PUB {subject} {len(text)}\r\n{text}\r\n".encode())

    async def ask(self, verb: str, direction: str, **request: Any) -> Any:
        self.publish(f"$JS.API.STREAM.{verb}.{self.stream.format(direction)} answers", request)
        while not (line := await self.reader.readuntil(b"\r\n")).startswith(b"MSG"):
            if line.startswith(b"PING"):
                self.writer.write(b"PONG\r\n")
        return json.loads(await self.reader.readexactly(int(line.split()[-1]) + 2))

    async def wait_for(self, direction: str, **state: int) -> Any:
        async def described() -> Any:
            info = await self.ask("INFO", direction)
            return info if "state" in info and state.items() <= info["state"].items() else None

        return await until(f"the stream `{direction}` with {state}", described)


def stored_rate(info: Any) -> float:
    first, last = (datetime.fromisoformat(info["state"][end]) for end in ["first_ts", "last_ts"])
    return (info["state"]["messages"] - 1) / (last - first).total_seconds()


async def plain_rate(client: Client, replicas: int, messages: int) -> float:
    """The server syncs each message, so its disk limits both directions."""
    await client.ask("CREATE", "plain", name="MANES_test_plain", subjects=["plain"], num_replicas=replicas)
    for _ in range(messages):
        client.publish("plain", "x" * 400)
    return stored_rate(await client.wait_for("plain", last_seq=messages))


async def measure(options: argparse.Namespace, users: int) -> None:
    with DistantCluster(options.manes) as cluster:
        await cluster.build(HERE / "agent", MANIFEST + "[nats]\nout_batch = 256\n" * options.batches)
        await cluster.start_servers(options.servers)
        host = await cluster.add_host()
        client = Client(*await asyncio.open_connection(LOOPBACK, cluster.servers[0].port))
        await client.wait_for("in", consumer_count=1)
        settings = (await client.wait_for("out"))["config"]
        await client.ask("UPDATE", "out", **settings | {"max_msg_size": 1})
        await host.stop(signal.SIGTERM)
        host.start()
        await host.ready()

        began, worked = time.monotonic(), host.processor_seconds()
        event = {"specversion": "1.0", "source": "/bench", "type": "note", "partitionkey": "t", "data": "x" * 200}
        for number in range(options.events):
            client.publish("manes.test.in.note", event | {"id": str(number), "manesuser": f"user-{number % users}"})
        await client.wait_for("in", last_seq=options.events, messages=0)
        rates = {"in": options.events / (time.monotonic() - began)}

        await client.ask("UPDATE", "out", **settings)
        rates["out"] = stored_rate(await client.wait_for("out", last_seq=options.events))
        each_ms = 1000 * (host.processor_seconds() - worked) / options.events

        for number in range(options.events):
            stored = await client.ask("MSG.GET", "out", seq=number + 1)
            if (found := json.loads(base64.b64decode(stored["message"]["data"]))["data"]["id"]) != str(number):
                raise Failed(f"the event {found} is in the place of {number}")
        plain = await plain_rate(client, options.servers, options.events)
    print(f"| messages a second that NATS stores without Manes | {plain:,.0f} | |")
    for direction, rate in rates.items():
        target = f"at least {TARGET:,}{'' if rate >= TARGET else ': **missed**'}"
        if direction == "out" and not options.batches:
            target = "one in each round trip"
        print(f"| events a second on `{direction}`, threads: {users:,} | {rate:,.0f} | {target} |", flush=True)
    print(f"| the host's processor time for an event in both directions | {each_ms:.2f} ms | |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the program to measure")
    parser.add_argument("--servers", type=int, choices=[1, 3], default=1, help="number of NATS servers")
    parser.add_argument("--events", type=int, default=10_000, help="number of events")
    parser.add_argument("--batches", action="store_true", help="turn batches on for `out`")
    options = parser.parse_args()
    if options.events < 2:
        parser.error("a rate needs at least two events")
    print("| work | measured | target |\n|---|---|---|")
    for users in [1, min(1000, options.events)]:
        run(measure(options, users))


if __name__ == "__main__":
    main()
