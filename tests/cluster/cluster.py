"""Hosts and NATS servers as processes on this machine, each with a folder of its own."""

import asyncio
import hashlib
import itertools
import json
import os
import random
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path
from typing import Any, Self, TypeVar

from network import LOOPBACK, Refused, free_port, joined, listen, probe, relay, request

HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parents[1]
LANGUAGES = REPOSITORY / "target/languages"
#: The limit of each wait. A debug build needs minutes to compile Python.
PATIENCE_S = 600

T = TypeVar("T")


class Failed(Exception):
    """The cluster has not done what it should."""


async def until(what: str, condition: Callable[[], Awaitable[T | None]], seconds: float = PATIENCE_S) -> T:
    end = time.monotonic() + seconds
    while not (value := await condition()):
        if time.monotonic() > end:
            raise Failed(f"waited {seconds} s for {what}")
        await asyncio.sleep(0.1)
    return value


def user_of(partition: int, count: int, prefix: str) -> str:
    """The first user `PREFIX-NUMBER` who belongs to this partition."""

    def home(user: bytes) -> int:
        digest = hashlib.sha256(b"manes/partition/1\0" + len(user).to_bytes(8, "little") + user).digest()
        return int.from_bytes(digest[:4]) % count

    users = (f"{prefix}-{number}" for number in itertools.count())
    return next(user for user in users if home(user.encode()) == partition)


class Node:
    """A process that can be started again."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        self.folder, self.name, self.log = folder, folder.name, folder / "log"
        self.port, self.monitor = free_port(), free_port()
        self.command: list[str] = []
        self.variables = {"PATH": os.environ["PATH"], "HOME": str(folder)}
        self.process: subprocess.Popen[bytes] | None = None
        self.is_cut_off = False

    def start(self) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                self.command, cwd=self.folder, env=self.variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def running(self) -> subprocess.Popen[bytes]:
        if self.process is None or self.process.poll() is not None:
            raise Failed(f"{self.name} has ended by itself:\n{self.log.read_text()[-2000:]}")
        return self.process

    async def stop(self, how: signal.Signals) -> None:
        process = self.running()
        process.send_signal(how)
        code = await asyncio.to_thread(process.wait, PATIENCE_S)
        self.process = None
        if how == signal.SIGTERM and code != 0:
            raise Failed(f"{self.name} has ended with the code {code} after SIGTERM")

    async def answers(self, path: str) -> bool:
        self.running()
        return await probe(self.monitor, path) is not None

    def processor_seconds(self) -> float:
        fields = Path(f"/proc/{self.running().pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def memory_kib(self) -> int:
        """The resident memory that no file backs."""
        return int(Path(f"/proc/{self.running().pid}/status").read_text().partition("RssAnon:")[2].split()[0])


class Server(Node):
    async def ready(self) -> None:
        await until(f"{self.name} to be ready", lambda: self.answers("/healthz"))

    async def leads(self) -> bool:
        """True if this server leads the stream of the ledger."""
        accounts = json.loads(await probe(self.monitor, "/jsz?streams=true") or "{}").get("account_details", [])
        streams = [stream for account in accounts for stream in account.get("stream_detail", [])]
        return any(each["name"] == "MANES_test" and each["cluster"].get("leader") == self.name for each in streams)


class Host(Node):
    def __init__(self, folder: Path, program: Path, partition: int) -> None:
        super().__init__(folder)
        self.program, self.partition = program, partition
        home = folder / ".home"
        home.mkdir(0o700)
        # The hosts share only their machine code, so that each component is compiled once.
        (LANGUAGES / "cache").mkdir(0o700, parents=True, exist_ok=True)
        (home / "cache").symlink_to(LANGUAGES / "cache")
        self.variables |= {"MANES_HOME": str(home), "MOCK_KEY": f"key-of-{self.name}"}
        self.command = [str(program), "up", "--wait", "--no-dashboard"]
        self.command += ["--listen", f"{LOOPBACK}:{self.port}", "--metrics", f"{LOOPBACK}:{self.monitor}"]
        self.command += ["--partition", str(partition)] if partition else []

    async def manes(self, *arguments: str) -> str:
        return await manes(self.program, self.folder, self.variables, *arguments)

    async def ready(self) -> None:
        await until(f"{self.name} to be ready", lambda: self.answers("/readyz"))

    async def leads(self) -> bool:
        return "manes_leader 1" in (await probe(self.monitor, "/metrics") or "").splitlines()

    async def key(self) -> list[str] | None:
        """The arguments of `manes key add` that this host has printed."""
        self.running()
        found = re.search(r"manes key add ([0-9a-f]{64})(?:.*( --partition \d+))?.*\n", self.log.read_text())
        return "".join(found.groups("")).split() if found else None


async def manes(program: Path, folder: Path, variables: dict[str, str], *arguments: str) -> str:
    options = {"cwd": folder, "env": variables, "input": "", "capture_output": True, "text": True}
    ran = await asyncio.to_thread(subprocess.run, [program, *arguments], timeout=PATIENCE_S, **options)
    if ran.returncode != 0:
        raise Failed(f"`manes {' '.join(arguments)}` has failed in {folder.name}:\n{ran.stdout}{ran.stderr}")
    return ran.stdout.strip()


class Cluster:
    """Kills its processes at the end, and keeps their folders only after a failure.

    Without servers, the ledger is in a folder. With `can_cut`, all connections to servers pass through relays.
    """

    def __init__(self, program: Path, can_cut: bool = False) -> None:
        self.program, self.can_cut = program.resolve(), can_cut
        self.folder = Path(tempfile.mkdtemp(prefix="manes-"))
        self.project = self.folder / "project"
        self.servers: list[Server] = []
        self.hosts: list[Host] = []
        self.authorization = ""
        #: The number of successful requests at the front door of each host.
        self.served: Counter[str] = Counter()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        for node in [*self.hosts, *self.servers]:
            if node.process:
                node.process.kill()
                node.process.wait()
        if error:
            print(f"the logs and ledgers are in {self.folder}", file=sys.stderr)
        else:
            shutil.rmtree(self.folder)

    async def build(self, sources: Path, manifest: str) -> None:
        shutil.copytree(sources, self.project, ignore=shutil.ignore_patterns(".manes"))
        shutil.copy(HERE / "shop.yaml", self.project)
        (self.project / "manes.toml").write_text(manifest)
        if "[agent." in manifest:
            await manes(self.program, self.project, os.environ | {"MANES_HOME": str(LANGUAGES)}, "build")

    async def address(self, client: Node, server: Server, port: int) -> str:
        if self.can_cut:
            port = await relay(port, lambda: client.is_cut_off or server.is_cut_off)
        return f"{LOOPBACK}:{port}"

    async def start_servers(self, count: int) -> None:
        install = [sys.executable, REPOSITORY / "tests/nats/server.py", "--install"]
        program = subprocess.check_output(install, text=True).strip()
        self.servers = [Server(self.folder / f"server{number + 1}") for number in range(count)]
        ports = {server: free_port() for server in self.servers}
        # The servers advertise a port that hangs up, so that nobody finds a way around the relays.
        dead_end = await listen(lambda *_: asyncio.sleep(0))
        for server in self.servers:
            config: dict[str, Any] = {
                "server_name": server.name,
                "listen": f"{LOOPBACK}:{server.port}",
                "http": f"{LOOPBACK}:{server.monitor}",
                "jetstream": {"store_dir": str(server.folder), "sync_interval": "always"},
            }
            if others := [other for other in self.servers if other is not server]:
                config["cluster"] = {
                    "name": "manes",
                    "listen": f"{LOOPBACK}:{ports[server]}",
                    "routes": [f"nats://{await self.address(server, other, ports[other])}" for other in others],
                    "advertise": f"{LOOPBACK}:{dead_end}",
                    "no_advertise": True,
                }
            (server.folder / "nats.conf").write_text(json.dumps(config, indent=2))
            server.command = [program, "--config", "nats.conf"]
            server.start()
        for server in self.servers:
            await server.ready()

    def hosts_of(self, partition: int) -> list[Host]:
        return [host for host in self.hosts if host.partition == partition]

    async def add_host(self, core: int | None = None, partition: int = 0) -> Host:
        """The first host of a partition creates its ledger, and enrols the later ones. All accept the same token."""
        host = Host(self.folder / f"host{len(self.hosts) + 1}", self.program, partition)
        self.hosts.append(host)
        shutil.copytree(self.project, host.folder, symlinks=True, dirs_exist_ok=True)
        if addresses := [await self.address(host, server, server.port) for server in self.servers]:
            host.variables["MANES_LEDGER"] = f"nats://{','.join(addresses)}/test"
        if core is not None:
            host.command = ["taskset", "--cpu-list", str(core), *host.command]
        host.start()
        if host is not (first := self.hosts_of(partition)[0]):
            await first.manes("key", "add", *await until(f"the key of {host.name}", host.key))
        await host.ready()
        if not self.authorization:
            scopes = ["--topics", ">", "--approve", "*", "--read", "--rate", "1000000"]
            self.authorization = f"Bearer {await host.manes('token', 'create', 'test', *scopes)}"
        return host

    async def at_any_door(self, action: Callable[[Host], Awaitable[T]], seconds: float, door: Host | None = None) -> T:
        """Repeats an action until a host serves it within `seconds`, as a client behind a load balancer would."""
        end = time.monotonic() + PATIENCE_S
        while True:
            # While the only host restarts, its closed port refuses the request.
            host = door or random.choice([host for host in self.hosts if host.process] or self.hosts)
            try:
                async with asyncio.timeout(seconds):
                    result = await action(host)
                self.served[host.name] += 1
                return result
            except (OSError, EOFError, Refused) as error:
                if isinstance(error, Refused) and error.status < 500 and error.status != 429:
                    raise
                if time.monotonic() > end:
                    raise Failed(f"no host has served a request in {PATIENCE_S} s: {error!r}") from error
            await asyncio.sleep(0.05)

    async def ask(
        self, path: str, body: Any = None, seconds: float = 5, door: Host | None = None, **headers: str
    ) -> Any:
        def once(host: Host) -> Awaitable[str]:
            return joined(request(host.port, path, body, authorization=self.authorization, **headers))

        return json.loads(await self.at_any_door(once, seconds, door))


def run(main: Coroutine[Any, Any, None]) -> None:
    """Runs a script with enough file descriptors. SIGTERM cleans up as Ctrl-C does."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        asyncio.run(main)
    except (Failed, Refused) as error:
        sys.exit(f"failed: {error}")
