"""A bad week: customers ask for refunds during outages, deployments, key changes and crashes. The shop is the judge.

    target/clients/bin/python tests/week/run.py target/debug/manes --hosts 3 --rule --seed 7
    target/clients/bin/python tests/week/run.py target/debug/manes --hosts 4 --rule --partitions 3

`./justw setup-clients` installs that Python. The seed fixes the customers and the order of the troubles, but not the
timing of the processes. After a failure, the logs and ledgers are kept.
"""

import argparse
import asyncio
import random
import sys
import time
from collections import Counter
from pathlib import Path

# The modules `cluster`, `mock_server` and `network` are shared with the tests of several hosts.
sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "cluster"))

import judge
import openai
from cluster import PATIENCE_S, Cluster, Failed, run
from customers import Customers
from hosts import Hosts
from model import Model
from network import LOOPBACK, Handler, listen
from orders import Order, at_most
from proxy import Proxy
from shop import Shop
from staff import OldStaff, Staff
from troubles import Troubles, release

BEGAN = time.monotonic()


def note(text: str) -> None:
    print(f"{time.monotonic() - BEGAN:6.1f} s  {text}", flush=True)


def tally(counts: Counter[str]) -> str:
    return ", ".join(f"{what}: {count}" for what, count in sorted(counts.items()) if count)


async def address(handler: Handler) -> str:
    return f"http://{LOOPBACK}:{await listen(handler)}"


async def arrival(orders: list[Order]) -> None:
    for order in orders:
        await order.arrived.wait()


async def settle(visits: list[asyncio.Task[None]], staff: Staff) -> None:
    await asyncio.wait(visits)
    while await staff.get("/v1/flows?status=open") or await staff.get("/v1/dead-letters"):
        await asyncio.sleep(0.5)


async def live(options: argparse.Namespace, troubles: Troubles, customers: Customers, staff: Staff) -> None:
    async with asyncio.TaskGroup() as tasks:
        duties = [tasks.create_task(staff.approve()), tasks.create_task(staff.operate())]
        visits = []
        for trouble in troubles.plan(options.days):
            victims = list(troubles.victims(trouble, len(visits) + 1, options.rule))
            staff.orders.update({order.name: order for order in victims})
            visits += [tasks.create_task(customers.visit(order)) for order in victims]
            # After a crash or a deployment, a native program loads its libraries again.
            await at_most(60 if options.native else 15, arrival(victims))
            held = sum(order.arrived.is_set() for order in victims)
            note(f"{trouble.__name__.replace('_', ' ')}: {victims[0].name} to {victims[-1].name}, {held} in place")
            await trouble(victims)
            release(victims)
        await at_most(options.patience, settle(visits, staff))
        for task in duties + visits:
            task.cancel()


async def faults_of_partitions(cluster: Cluster, order: Order, flows: set[str]) -> list[str]:
    """Each flow must be in the partition of its user, and replay from the records there."""
    at_home = set()
    for user, partition in order.threads:
        listed = await cluster.ask(f"/v1/flows?user={user}", seconds=60, manes_partition=str(partition))
        at_home |= {flow["flow"] for flow in listed}
    faults = [f"wrong partition: the flow {flow[:8]} of {order.name}" for flow in flows ^ at_home]
    for flow in flows:
        faults += judge.replayed(flow, await cluster.ask(f"/v1/flows/{flow}/replay", {}, PATIENCE_S))
    return faults


async def verdict(hosts: Hosts, staff: Staff) -> list[str]:
    faults = []
    for order in staff.orders.values():
        flows = [flow for user in dict(order.threads) for flow in await staff.get(f"/v1/flows?user={user}")]
        # During an outage, the request that would tell the model of a denial may never be sent.
        for flow in flows if len(order.approved) > 1 else []:
            order.denied.update(judge.denied_by_once(await staff.get(f"/v1/flows/{flow['flow']}")))
        faults += judge.faults(order, hosts.terms, flows)
        if hosts.partitions > 1:
            faults += await faults_of_partitions(hosts.cluster, order, {flow["flow"] for flow in flows})
    for letter in await staff.get("/v1/dead-letters") + await staff.get("/v1/decisions"):
        faults.append(f"unresolved: the flow {letter['flow'][:8]} of {letter['user']}: {letter['message']}")
    for host in hosts.cluster.hosts:
        host.running()
        await host.manes("verify")
        faults += [f"panic: {host.name}: {line}" for line in host.log.read_text().splitlines() if "panicked" in line]
    return sorted(faults)


async def main(options: argparse.Namespace) -> None:
    orders: dict[str, Order] = {}
    counts: Counter[str] = Counter()
    with Cluster(options.manes) as cluster:
        rule = "with" if options.rule else "without"
        note(f"seed {options.seed}, hosts: {options.hosts}, partitions: {options.partitions}, {rule} the rule")
        model, shop, proxy = Model(orders, counts), Shop(orders, counts), Proxy(cluster, options.seed, counts)
        addresses = await address(model.serve), await address(shop.serve)
        hosts = Hosts(cluster, *addresses, options)
        token = await hosts.start(options.hosts, model.key)
        staff = (OldStaff if options.old else Staff)(hosts, orders, options.seed, counts)
        troubles = Troubles(hosts, model, shop, proxy, random.Random(options.seed), options.outage)
        url, direct = f"{await address(proxy.serve)}/v1", openai.DefaultAsyncHttpxClient(trust_env=False)
        async with openai.AsyncOpenAI(base_url=url, api_key=token, http_client=direct) as client:
            await live(options, troubles, Customers(cluster, client, counts), staff)
        counts["denied refunds"] = sum(len(order.denied) for order in orders.values())
        counts["orders in two partitions"] = sum(len(set(order.threads)) > 1 for order in orders.values())
        counts["unknown outcomes"] = sum(len(order.unknown) for order in orders.values())
        note(f"orders: {len(orders)}, {tally(counts)}")
        if faults := await verdict(hosts, staff):
            raise Failed("\n".join([tally(Counter(fault.partition(":")[0] for fault in faults)), *faults]))
        note("all checks have passed")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("manes", type=Path, help="the program to test")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--hosts", type=int, default=1, help="more than one share a ledger on a NATS server")
    parser.add_argument("--partitions", type=int, default=1, help="they get the hosts in turn, beginning with 0")
    parser.add_argument("--days", type=int, default=1, help="how often each trouble happens")
    parser.add_argument("--outage", type=float, default=0, help="seconds of one long outage of the model")
    parser.add_argument("--patience", type=float, default=240, help="seconds for the answers after the last trouble")
    parser.add_argument("--native", action="store_true", help="run support.py as a native program instead of a role")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--rule", action="store_true", help="grant refunds `once per order`, and try to pay twice")
    mode.add_argument("--old", action="store_true", help="operate with the commands of 0.3.0, which fails")
    chosen = parser.parse_args()
    if not 1 <= chosen.partitions <= chosen.hosts:
        parser.error("--partitions needs a number from 1 to that of --hosts")
    run(main(chosen))
