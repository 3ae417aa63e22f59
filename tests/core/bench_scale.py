"""Measures how the start, the memory, `verify`, `backup` and `compact` grow with a ledger of tiny flows.

One ledger grows through all sizes. Each figure is a single run with the files in the page cache, and no host runs
beside a command. Temporary files are in TMPDIR, and need twice the space of the ledger.
"""

import argparse
import json
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path

from bench import event
from servers import LOOPBACK, MANIFEST, Server, Servers, fail, first_line

MIB = 1 << 20
DISK_BYTES_MAX = 8 * 10**9
CONNECTIONS = 64
#: The number of flows between two looks at the disk.
ROUND = 50_000
#: The time without work after which the memory of a host is read.
IDLE_S = 10

Figures = dict[str, float]


def used_bytes(folder: Path) -> int:
    return sum(file.stat().st_blocks * 512 for file in folder.rglob("*") if file.is_file())


def written_bytes(ledger: Path) -> int:
    """Leaves out the zeros of the space that segments have reserved."""
    return sum(len(file.read_bytes().rstrip(b"\0")) for file in ledger.glob("segments/*.seg"))


def idle_memory(host: Server, when: str) -> Figures:
    time.sleep(IDLE_S)
    status = dict(line.split(":", 1) for line in Path(f"/proc/{host.pids[0]}/status").read_text().splitlines())
    fields = {"RssAnon": "idle anonymous memory", "VmRSS": "idle resident memory", "VmHWM": "peak memory"}
    return {f"{when}: {name}, MiB": int(status[field].split()[0]) / 1024 for field, name in fields.items()}


class Project:
    def __init__(self, servers: Servers, program: Path) -> None:
        self.servers, self.program, self.folder = servers, program, servers.folder()
        self.data = self.folder / "data"
        self.home, self.ledger = self.data / "home", self.data / "ledger"
        self.variables = {"MANES_HOME": str(self.home), "MANES_LEDGER": str(self.ledger)}
        self.flows = 0
        (self.folder / "manes.toml").write_text(MANIFEST)
        with self.host():
            create = [program, "token", "create", "bench", "--topics", ">", "--read", "--rate", "100000000"]
            self.token = first_line(servers.start(list(create), self.folder, **self.variables))

    @contextmanager
    def host(self) -> Iterator[Server]:
        """A host that listens, and afterwards stops in order."""
        command = [self.program, "up", "--json", "--no-dashboard", "--listen", f"{LOOPBACK}:0"]
        process = self.servers.start(list(command), self.folder, **self.variables)
        yield Server(int(json.loads(first_line(process))["listen"].rpartition(":")[2]), [process.pid])
        process.terminate()
        if process.wait():
            fail(f"the host has ended with the exit code {process.returncode}")

    def send(self, host: Server, flows: int) -> None:
        host.token = self.token
        host.send(event(0), flows, min(flows, CONNECTIONS))
        self.flows += flows

    def grow(self, size: int) -> Figures:
        with self.host() as host:
            while self.flows < size:
                self.send(host, min(ROUND, size - self.flows))
                if 2 * used_bytes(self.data) > DISK_BYTES_MAX:
                    fail(f"{self.flows:,} flows and their copy need more than {DISK_BYTES_MAX:,} bytes")
            memory = idle_memory(host, "after the load")
        sizes = {"ledger, MiB": written_bytes(self.ledger), "derived files, MiB": used_bytes(self.home / "derived")}
        return {name: count / MIB for name, count in sizes.items()} | memory

    def start(self, name: str) -> Figures:
        """A start lasts until the first flow has its result."""
        began = time.monotonic()
        with self.host() as host:
            self.send(host, 1)
            times = {f"{name}: time, s": time.monotonic() - began, f"{name}: processor time, s": host.processor_s()}
            return times | idle_memory(host, name)

    def command(self, name: str, *arguments: object) -> Figures:
        began = time.monotonic()
        process = self.servers.start([self.program, name, "--json", *arguments], self.folder, **self.variables)
        report = first_line(process)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode or (name == "compact" and json.loads(report)["bodies"] < self.flows):
            fail(f"`manes {name}` has failed: {report}")
        return {
            f"{name}: time, s": time.monotonic() - began,
            f"{name}: processor time, s": usage.ru_utime + usage.ru_stime,
            f"{name}: peak memory, MiB": usage.ru_maxrss / 1024,
        }

    @contextmanager
    def copy(self) -> Iterator[None]:
        """Undoes all changes afterwards. The copy takes the place of the ledger, because the keys name its folder."""
        original, flows = self.data.rename(self.folder / "original"), self.flows
        shutil.copytree(original, self.data)
        os.sync()
        yield
        shutil.rmtree(self.data)
        original.rename(self.data)
        self.flows = flows

    def measure(self, size: int) -> Iterator[Figures]:
        yield self.grow(size)
        yield self.start("start")
        yield self.command("verify")
        yield self.command("backup", self.folder / "backup")
        shutil.rmtree(self.folder / "backup")
        with self.copy():
            shutil.rmtree(self.home / "derived")
            yield self.start("start without derived files")
        with self.copy():
            yield self.command("compact", "--older-than", "1s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("manes", type=Path, help="the program to measure")
    parser.add_argument("sizes", type=int, nargs="*", default=[100_000, 1_000_000], help="numbers of flows")
    options = parser.parse_args()
    sizes: list[int] = options.sizes
    if any(smaller >= larger for smaller, larger in pairwise([0, *sizes])):
        parser.error("the sizes must be positive, and ascend")
    rows: dict[str, list[float]] = {}
    with Servers() as servers:
        project = Project(servers, options.manes.resolve())
        for size in sizes:
            for figures in project.measure(size):
                for name, value in figures.items():
                    print(f"{size:,} flows, {name}: {value:,.2f}", flush=True)
                    rows.setdefault(name, []).append(value)
    heads = ["measure", *(f"{size:,} flows" for size in sizes), *["ratio"] * (len(sizes) - 1)]
    print(f"\n| {' | '.join(heads)} |\n{'|---' * len(heads)}|")
    for name, values in rows.items():
        ratios = [later / earlier for earlier, later in pairwise(values)]
        print(f"| {name} | {' | '.join(f'{number:,.2f}' for number in values + ratios)} |")


if __name__ == "__main__":
    main()
