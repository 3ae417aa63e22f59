"""Upgrades two hosts of an earlier release, one after the other, while customers use that release's examples/support.

Each version leads while the other one stands by. The checks are those of chaos.py: nothing acknowledged may be lost,
no refund paid twice, no budget exceeded, and no thread out of order.
"""

import argparse
import os
import signal
from pathlib import Path

from chaos import check_copies, note, serve, summarise
from cluster import LANGUAGES, Cluster, Failed, Host, manes, run, until
from customers import Customers, manifest

#: Each stage lasts until both doors have served requests, and the shop has paid this many refunds.
REFUNDS_PER_STAGE = 5


async def restart(cluster: Cluster, customers: Customers, host: Host, program: Path) -> None:
    [other] = [each for each in cluster.hosts if each is not host]
    # Another version builds the agent again with its own SDK, and the hosts have no compilers.
    await manes(program, host.folder, os.environ | {"MANES_HOME": str(LANGUAGES)}, "build")
    await host.stop(signal.SIGTERM)
    await until(f"{other.name} to lead", other.leads)
    host.program, host.command[0] = program, str(program)
    host.start()
    await host.ready()
    note(f"{other.program} leads, and {program} stands by")
    served, refunds = cluster.served.copy(), len(customers.refunds)

    async def has_worked() -> bool:
        return len(cluster.served - served) == 2 and len(customers.refunds) >= refunds + REFUNDS_PER_STAGE

    await until("refunds, and requests at both doors", has_worked)


async def main(new: Path, release: Path) -> None:
    old, example = release / "target/debug/manes", release / "examples/support"
    with Cluster(old) as cluster:
        customers = Customers(cluster, seed=0)
        await cluster.build(example, manifest(await customers.mock.start(), example))
        await cluster.start_servers(1)
        first, second = await cluster.add_host(), await cluster.add_host()

        async def upgrade() -> None:
            for host, program in [(second, new), (first, old), (first, new)]:
                await restart(cluster, customers, host, program)

        await serve(cluster, customers, upgrade)
        summarise(customers)
        if problems := [*customers.check(), *await check_copies(cluster, customers)]:
            raise Failed("\n".join(problems))
        note("all checks have passed")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the new program")
    parser.add_argument("release", type=Path, help="the sources of the earlier release, after `cargo build`")
    options = parser.parse_args()
    run(main(options.manes.resolve(), options.release.resolve()))
