"""Three hosts on three NATS servers run examples/support, while hosts and servers are killed, paused and cut off.

Nothing acknowledged may be lost, no refund paid twice, no budget exceeded, and no thread out of order. Afterwards, a
customer is forgotten while one host is away. The seed decides the kinds and lengths of the faults, but not what the
hosts are doing at that moment.
"""

import argparse
import asyncio
import itertools
import json
import random
import signal
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

from cluster import Cluster, Failed, Host, Node, Server, run, until
from customers import EXAMPLE, Customers, manifest
from stored_text import files_with

CANARY = "q7Zk2-canary-Xw94b"
FORGOTTEN = "carla"
CUSTOMERS_AT_ONCE = 4
HARMS = ["kill", "pause", "cut off"]
#: The faults of a round happen together.
ROUNDS = [
    *([(harm, target)] for harm in [*HARMS, "stop"] for target in ["leading host", "other host"]),
    *([(harm, "leading server")] for harm in HARMS),
    [("kill", "leading host"), ("kill", "leading server")],
    [("pause", "leading host"), ("cut off", "other server")],
    [("cut off", "leading host"), ("kill", "other host")],
    [("kill", "leading server"), ("pause", "other server")],
]


def note(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, flush=True)


async def choose(cluster: Cluster, target: str) -> Host | Server:
    nodes = cluster.hosts if target.endswith("host") else cluster.servers

    async def only_leader() -> Host | Server | None:
        leaders = [node for node in nodes if await node.leads()]
        return leaders[0] if len(leaders) == 1 else None

    leader = await until(f"one leader, to find the {target}", only_leader)
    return leader if target.startswith("leading") else random.choice([node for node in nodes if node is not leader])


async def inflict(harm: str, target: str, node: Node, seconds: float) -> None:
    note(f"{harm} the {target}, {node.name}, for {seconds:.1f} s")
    if harm == "pause":
        node.running().send_signal(signal.SIGSTOP)
        await asyncio.sleep(seconds)
        node.running().send_signal(signal.SIGCONT)
    elif harm == "cut off":
        node.is_cut_off = True
        await asyncio.sleep(seconds)
        node.is_cut_off = False
    else:
        await node.stop(signal.SIGKILL if harm == "kill" else signal.SIGTERM)
        await asyncio.sleep(seconds)
        node.start()


async def disturb(cluster: Cluster, dice: random.Random, seconds: float) -> None:
    end = time.monotonic() + seconds
    for faults in itertools.cycle(dice.sample(ROUNDS, len(ROUNDS))):
        await asyncio.sleep(dice.uniform(2, 6))
        if time.monotonic() > end:
            return
        chosen = [(harm, target, await choose(cluster, target), dice.uniform(1, 10)) for harm, target in faults]
        await asyncio.gather(*(inflict(*fault) for fault in chosen))
        for node in [*cluster.servers, *cluster.hosts]:
            await node.ready()


async def serve(cluster: Cluster, customers: Customers, trouble: Callable[[], Awaitable[None]]) -> None:
    """Lets customers come until the faults are over, and waits for their last answers."""
    numbers = itertools.count()

    async def faults() -> None:
        def callers() -> set[str]:
            return {call.host for call in customers.mock.calls}

        await until("model calls of all hosts", lambda: asyncio.sleep(0, len(callers()) == len(cluster.hosts)))
        await asyncio.gather(trouble(), customers.visit(FORGOTTEN, text=CANARY))
        note("the faults are over")

    async def visits() -> None:
        while not disturbing.done():
            number = next(numbers)
            await customers.visit(f"user{number}", is_costly=number % 2 == 0)

    async with asyncio.TaskGroup() as tasks:
        deciding, disturbing = tasks.create_task(customers.decide()), tasks.create_task(faults())
        await asyncio.wait([tasks.create_task(visits()) for _ in range(CUSTOMERS_AT_ONCE)])
        deciding.cancel()


async def check_copies(cluster: Cluster, customers: Customers) -> list[str]:
    """Each copy has to verify, and to have exactly the acknowledged flows."""
    problems = []
    acknowledged = {message.flow for message in customers.messages.values()}
    for host in cluster.hosts:
        await host.manes("verify")
        flows = json.loads(await host.manes("flows", "--json", "--last", str(2 * len(acknowledged))))
        done = {flow["flow"] for flow in flows if flow["topic"] == "support" and flow["status"] == "done"}
        if done != acknowledged:
            problems.append(f"{host.name} lacks the flows {acknowledged - done}, and has also {done - acknowledged}")
        if not cluster.served[host.name]:
            problems.append(f"the front door of {host.name} has served nobody")
    return problems


def with_canary(*nodes: Node) -> Iterator[Path]:
    return files_with(CANARY, *(node.folder for node in nodes))


async def check_forgetting(cluster: Cluster) -> list[str]:
    nodes = [*cluster.hosts, *cluster.servers]
    problems = [f"the search finds no canary on {node.name}" for node in nodes if not any(with_canary(node))]
    away = await choose(cluster, "other host")
    note(f"forget a customer while {away.name} is away")
    await away.stop(signal.SIGKILL)
    await next(host for host in cluster.hosts if host is not away).manes("forget", FORGOTTEN, "--yes")
    away.start()
    await away.ready()
    try:
        await until("the erasure", lambda: asyncio.to_thread(lambda: not any(with_canary(*nodes))), seconds=60)
    except Failed:
        problems += [f"the canary is still in {path}" for path in with_canary(*nodes)]
    for host in cluster.hosts:
        await host.manes("verify")
    return problems


def summarise(customers: Customers) -> None:
    repeated = sum(len(keys) - len(set(keys)) for keys in customers.refunds.values())
    note(f"{len(customers.messages)} messages in {len(customers.threads)} threads, {customers.resumed} streams resumed")
    note(f"{len(customers.refunds)} refunds, {repeated} requests for them repeated with the same key")
    note(f"{customers.stale} questions were listed after their decision")
    note(f"the highest bill of a customer is ${max(customers.bills.values()) / 1e6:.3f}")
    note(f"model calls: {dict(Counter(call.host for call in customers.mock.calls))}")


async def main(options: argparse.Namespace) -> None:
    with Cluster(options.manes, can_cut=True) as cluster:
        note(f"seed {options.seed}, in {cluster.folder}")
        customers = Customers(cluster, options.seed)
        await cluster.build(EXAMPLE, manifest(await customers.mock.start()))
        await cluster.start_servers(3)
        for _ in range(3):
            await cluster.add_host()
        await serve(cluster, customers, lambda: disturb(cluster, random.Random(options.seed), options.seconds))
        summarise(customers)
        problems = list(customers.check())
        try:
            problems += await check_copies(cluster, customers)
            problems += await check_forgetting(cluster)
        except Failed as error:
            problems.append(str(error))
        if problems:
            raise Failed("\n".join(problems))
        note("all checks have passed")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the program to test")
    parser.add_argument("seed", type=int, nargs="?", default=random.randrange(1 << 32))
    parser.add_argument("seconds", type=float, nargs="?", default=240, help="how long the faults go on")
    run(main(parser.parse_args()))
