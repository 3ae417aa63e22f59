"""The hosts of the shop, and the commands that change them."""

import asyncio
import fcntl
import math
import shutil
import signal
import subprocess
import sys
import time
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
"""
MANIFEST = """\
{patience}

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
    def __init__(self, cluster: Cluster, model: str, shop: str, has_rule: bool, is_old: bool, is_native: bool) -> None:
        self.cluster, self.is_old, self.is_native = cluster, is_old, is_native
        self.settings = {
            "agent": NATIVE if is_native else ROLE,
            "model": model,
            "shop": shop,
            "once": " once per order" if has_rule else "",
            "patience": "" if is_old else 'retry_for = "1h"',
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
        for _ in range(count):
            await cluster.add_host()
        staff = await self.command("token", "create", "staff", "--operate", "--approve", "*")
        cluster.authorization = f"Bearer {staff}"
        return await self.command("token", "create", "app", "--topics", "support", "--users", "*")

    async def leader(self) -> Host:
        async def find() -> Host | None:
            leaders = [host for host in self.cluster.hosts if host.running() and await host.leads()]
            return leaders[0] if len(leaders) == 1 else None

        return await until("a leader", find) if self.cluster.servers else self.cluster.hosts[0]

    async def command(self, *arguments: str, codes: tuple[int, ...] = (0,), version: int | None = None) -> str:
        """Runs `manes` on the leader's machine. Only that machine gets the new version, if there is one."""

        async def once() -> tuple[Host, subprocess.CompletedProcess[str]] | None:
            host = await self.leader()
            if version:
                self.write(host.folder, version)
            options = {"cwd": host.folder, "env": host.variables, "input": "", "capture_output": True, "text": True}
            ran = await asyncio.to_thread(subprocess.run, [host.program, *arguments], timeout=PATIENCE_S, **options)
            # On a busy machine, a command can give up at its greeting, before it has asked for anything.
            return None if "retry later, or stop it" in ran.stderr else (host, ran)

        async with self.turn:
            host, ran = await until("a host that answers commands", once)
        report = f"`manes {' '.join(arguments)}` on {host.name} exits with {ran.returncode}:\n{ran.stdout}{ran.stderr}"
        with (self.cluster.folder / "commands.log").open("a") as log:
            print(report, file=log)
        if ran.returncode not in codes:
            raise Failed(report)
        return ran.stdout.strip()

    async def switch(self, version: int, command: str) -> None:
        self.terms.append(Term(version, time.monotonic()))
        if self.is_old:
            for host in self.cluster.hosts:
                self.write(host.folder, version)
            await self.command("apply")
        else:
            await self.command(command, version=version if command == "deploy" else None)
        self.terms[-2].end = time.monotonic()

    async def deploy(self) -> None:
        await self.switch(len(self.terms) + 1, "deploy")

    def can_roll_back(self) -> bool:
        """True if the last change was a deployment."""
        return self.terms[-1].version == len(self.terms) > 1

    async def roll_back(self) -> None:
        await self.switch(self.terms[-2].version, "rollback")

    async def store_key(self, key: str) -> None:
        for host in self.cluster.hosts:
            replace(host.folder / "model.key", key)
        if self.is_old:
            await self.command("apply")

    async def kill(self, host: Host) -> None:
        """Kills a host and starts it again. If it has led other hosts, one of them takes over first."""

        async def another_leads() -> bool:
            return any([await other.leads() for other in self.cluster.hosts if other is not host])

        async with self.turn:
            await host.stop(signal.SIGKILL)
            if self.cluster.servers:
                await until("a takeover", another_leads)
            host.start()
            await host.ready()
