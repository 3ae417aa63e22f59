"""Measures the sections of `[nats]` while a round trip between the host and NATS takes 10 ms.

The ledger is a folder. The agent is paused, so each direction is measured alone: the host first reads a full stream,
and then publishes these events to another one. Only a lost, doubled or displaced event fails the run.
"""

import argparse
import asyncio
import base64
import json
import signal
import time
from pathlib import Path
from typing import Any

from bench_events import TARGET, Client, DistantCluster, stored_rate
from cluster import HERE, Failed, run, until
from network import LOOPBACK

SECTIONS = """
[nats.in.notes]
stream = "BENCH_from"
start = "all"
topic = "note"

[nats.out.copies]
topic = "note"
subject = "copies"
stream = "BENCH_to"
"""
MANIFEST = """
results = ["note"]

[role.unused]
prompt = "Say ok."
subscribe = ["note"]
limits = { queue_max = 1000000 }

[model.default]
uses = "script:script.toml"
"""


class StreamClient(Client):
    stream = "BENCH_{}"


async def measure(options: argparse.Namespace) -> None:
    with DistantCluster(options.manes) as cluster:
        await cluster.build(HERE / "agent", MANIFEST)
        # A host that is added before the servers keeps its ledger in a folder.
        host = await cluster.add_host()
        await host.manes("pause", "unused")
        await host.stop(signal.SIGTERM)
        await cluster.start_servers(1)
        server = cluster.servers[0]
        host.variables["NATS_URL"] = f"nats://{await cluster.address(host, server, server.port)}"
        client = StreamClient(*await asyncio.open_connection(LOOPBACK, server.port))
        await client.ask("CREATE", "from", name="BENCH_from", subjects=["notes"], retention="workqueue")
        for number in range(options.events):
            client.publish("notes", {"id": number, "text": "x" * 200})
        await client.wait_for("from", last_seq=options.events)
        with (host.folder / "manes.toml").open("a") as manifest:
            manifest.write(SECTIONS)
        host.start()

        async def has_begun() -> Any:
            return (await client.ask("INFO", "from"))["state"]["consumer_count"] or None

        await until("the consumer", has_begun)
        began = time.monotonic()
        await client.wait_for("from", messages=0)
        rates = {"from a stream": options.events / (time.monotonic() - began)}
        await client.ask("CREATE", "to", name="BENCH_to", subjects=["copies"])
        rates["to a stream"] = stored_rate(await client.wait_for("to", last_seq=options.events))
        for number in range(options.events):
            stored = await client.ask("MSG.GET", "to", seq=number + 1)
            if (found := json.loads(base64.b64decode(stored["message"]["data"]))["id"]) != number:
                raise Failed(f"the event {found} is in the place of {number}")
    print("| work | measured | target |\n|---|---|---|")
    for direction, rate in rates.items():
        missed = "" if rate >= TARGET else ": **missed**"
        print(f"| events a second {direction} | {rate:,.0f} | at least {TARGET:,}{missed} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the program to measure")
    parser.add_argument("--events", type=int, default=10_000, help="number of events")
    options = parser.parse_args()
    if options.events < 2:
        parser.error("a rate needs at least two events")
    run(measure(options))


if __name__ == "__main__":
    main()
