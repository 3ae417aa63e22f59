"""The hosts of the shop, and the commands that change them."""

import argparse
import asyncio
import fcntl
import math
import random
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from cluster import PATIENCE_S, REPOSITORY, Cluster, Failed, Host, until
from orders import SMALL

ROLE = """\
[role.support]
prompt = "Refund orders by edition 1 of the handbook."
"""
NATIVE = """\
[agent.support]
source    = "support.py"
function  = "answer"
input     = { messages = "{messages}" }
subscribe = ["support"]
models    = ["default"]
memory    = ["thread/*"]
native    = {}
# The imports can take over 30 seconds on a busy machine. The outage of a soak still lasts longer than this.
limits    = { deadline_ms = 120000 }
"""
MANIFEST = """\
{patience}
{partitions}

{agent}
tools  = ["shop/refund if amount <= {small}{once}", "shop/refund{once} ask leads"]

[people.leads]

[openapi.shop]
spec = "shop.yaml"
url  = "{shop}/{version}"

[model.default]
uses = "openai/mock"
url  = "{model}/{version}/v1"
key  = "secret:model"

[secret.model]
file = "model.key"
"""


def replace(file: Path, text: str) -> None:
    file.with_name("next").write_text(text)
    file.with_name("next").replace(file)


@dataclass
class Term:
    """When a version may be given to new flows: from the start of its command to the end of the next one."""

    version: int
    start: float
    end: float = math.inf


class Hosts:
    def __init__(self, cluster: Cluster, model: str, shop: str, options: argparse.Namespace) -> None:
        self.cluster, self.is_old, self.is_native = cluster, options.old, options.native
        self.partitions, self.random = options.partitions, random.Random(options.seed)
        self.settings = {
            "agent": NATIVE if self.is_native else ROLE,
            "model": model,
            "shop": shop,
            "once": " once per order" if options.rule else "",
            "patience": "" if self.is_old else 'retry_for = "1h"',
            "partitions": f"partitions = {self.partitions}" if self.partitions > 1 else "",
        }
        self.terms = [Term(1, 0)]
        # A command that finds no host would open the ledger itself, so commands and kills take turns.
        self.turn = asyncio.Lock()

    def write(self, folder: Path, version: int) -> None:
        """Writes the files that differ between versions."""
        files = {"manes.toml": MANIFEST.format(version=version, small=SMALL, **self.settings)}
        if self.is_native:
            files["support.py"] = Path(__file__).with_name("support.py").read_text()
        for name, text in files.items():
            replace(folder / name, text.replace("edition 1", f"edition {version}"))

    async def start(self, count: int, key: str) -> str:
        """Returns the token of the customers' application."""
        cluster = self.cluster
        cluster.project.mkdir()
        shutil.copy(Path(__file__).with_name("shop.yaml"), cluster.project)
        self.write(cluster.project, 1)
        if self.is_native:
            (cluster.project / ".venv").symlink_to(sys.prefix)
        (cluster.project / "model.key").write_text(key)
        if count > 1:
            # Other tests must not install the server at the same time.
            with (REPOSITORY / "target/nats.lock").open("w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                await cluster.start_servers(1)
        for number in range(count):
            await cluster.add_host(partition=number % self.partitions)
        staff = await self.command("token", "create", "staff", "--operate", "--approve", "*")
        cluster.authorization = f"Bearer {staff}"
        return await self.command("token", "create", "app", "--topics", "support", "--users", "*")

    async def leader(self, partition: int) -> Host:
        async def find() -> Host | None:
            leaders = [host for host in self.cluster.hosts_of(partition) if host.running() and await host.leads()]
            return leaders[0] if len(leaders) == 1 else None

        return await until("a leader", find) if self.cluster.servers else self.cluster.hosts[0]

    async def command(self, *arguments: str, codes: tuple[int, ...] = (0,)) -> str:
        async with self.turn:
            return await self.execute(*arguments, codes=codes)

    async def execute(self, *arguments: str, codes: tuple[int, ...] = (0,), version: int | None = None) -> str:
        """Runs `manes` on the machine of any leader. Only that machine gets the new version, if there is one."""

        async def once() -> tuple[Host, subprocess.CompletedProcess[str]] | None:
            running = [host.partition for host in self.cluster.hosts if host.process]
            host = await self.leader(self.random.choice(running))
            if version:
                self.write(host.folder, version)
            options = {"cwd": host.folder, "env": host.variables, "input": "", "capture_output": True, "text": True}
            ran = await asyncio.to_thread(subprocess.run, [host.program, *arguments], timeout=PATIENCE_S, **options)
            # On a busy machine, a command can give up at its greeting, before it has asked for anything.
            return None if "retry later, or stop it" in ran.stderr else (host, ran)

        host, ran = await until("a host that answers commands", once)
        report = f"`manes {' '.join(arguments)}` on {host.name} exits with {ran.returncode}:\n{ran.stdout}{ran.stderr}"
        with (self.cluster.folder / "commands.log").open("a") as log:
            print(report, file=log)
        if ran.returncode not in codes:
            raise Failed(report)
        return ran.stdout.strip()

    async def switch(self, version: int, command: str) -> None:
        """The caller must have the turn."""
        self.terms.append(Term(version, time.monotonic()))
        if self.is_old:
            for host in self.cluster.hosts:
                self.write(host.folder, version)
            await self.execute("apply")
        else:
            await self.execute(command, version=version if command == "deploy" else None)
        self.terms[-2].end = time.monotonic()

    async def deploy(self) -> None:
        async with self.turn:
            await self.switch(len(self.terms) + 1, "deploy")

    def can_roll_back(self) -> bool:
        """True if the last change was a deployment."""
        return self.terms[-1].version == len(self.terms) > 1

    async def roll_back(self) -> None:
        async with self.turn:
            await self.switch(self.terms[-2].version, "rollback")

    async def store_key(self, key: str) -> None:
        for host in self.cluster.hosts:
            replace(host.folder / "model.key", key)
        if self.is_old:
            await self.command("apply")

    @asynccontextmanager
    async def without(self, *killed: Host) -> AsyncIterator[None]:
        """Kills hosts of one partition, and starts them again after any takeover. The caller must have the turn."""
        others = [host for host in self.cluster.hosts_of(killed[0].partition) if host not in killed]

        async def another_leads() -> bool:
            return any([await other.leads() for other in others])

        await asyncio.gather(*(host.stop(signal.SIGKILL) for host in killed))
        yield
        if others:
            await until("a takeover", another_leads)
        for host in killed:
            host.start()
        for host in killed:
            await host.ready()

    async def kill(self, host: Host) -> None:
        async with self.turn, self.without(host):
            pass
