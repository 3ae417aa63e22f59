"""Compares a command that changes one file in a workspace with the same command in bash: bench.py BINARY [FILES…].

A call lasts from the record of its intent to that of its outcome. All content is random, so the ledger shares nothing.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median

CALLS = 21
STARTS = 3
FILE_BYTES = 2048
CHANGED_BYTES = 32768
CHANGE = f"head -c {CHANGED_BYTES} /dev/urandom > 0/0"
MANIFEST = """
[workflow.bench]
steps = [{ do = "repo/run", until = "exit_code = 0", times = 1 }]
[workspace.repo]
template = "checkout"
[model.default]
uses = "script"
"""


@dataclass
class Project:
    binary: Path
    folder: Path

    def create(self, files: int) -> None:
        (self.folder / "manes.toml").write_text(MANIFEST)
        for number in range(files):
            file = self.folder / f"checkout/{number // 20}/{number}"
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(os.urandom(FILE_BYTES))

    @contextmanager
    def host(self) -> Iterator[None]:
        with subprocess.Popen([self.binary, "up", "--json"], cwd=self.folder, stdout=subprocess.PIPE) as host:
            try:
                if not (host.stdout and host.stdout.readline()):
                    sys.exit("the host has not started")
                yield
            finally:
                host.terminate()

    def manes(self, *words: str) -> str:
        return subprocess.check_output([self.binary, "--json", *words], cwd=self.folder, text=True)

    def call_ms(self, command: str, thread: str = "first") -> float:
        flow = json.loads(self.manes("run", "bench", json.dumps({"command": command}), "--thread", thread))["flow"]
        records = [json.loads(line) for line in self.manes("log", "--flow", flow).splitlines()]
        [intent] = [record for record in records if record["kind"] == "intent"]
        [outcome] = [record for record in records if record["kind"] == "outcome" and record["call"] == intent["call"]]
        return float(outcome["time_ns"] - intent["time_ns"]) / 1e6

    def bash_ms(self, command: str) -> float:
        began = time.monotonic()
        subprocess.run(["/bin/bash", "-c", command], cwd=self.folder / "checkout", check=True)
        return (time.monotonic() - began) * 1000

    def ledger_bytes(self) -> int:
        # A segment ends with preallocated zeros.
        return sum(len(file.read_bytes().rstrip(b"\0")) for file in self.folder.glob("ledger/segments/*.seg"))


def measure(project: Project) -> dict[str, float]:
    with project.host():
        first = project.call_ms(CHANGE)
        at_first = project.ledger_bytes()
        calls, plain = zip(*[(project.call_ms(CHANGE), project.bash_ms(CHANGE)) for _ in range(CALLS)], strict=True)
        after_changes = project.ledger_bytes()
        for _ in range(CALLS):
            project.call_ms("true")
        at_last = project.ledger_bytes()
        further = [project.call_ms(CHANGE, f"further-{number}") for number in range(STARTS)]
    restores = []
    for _ in range(STARTS):
        with project.host():
            restores.append(project.call_ms(f"test $(wc -c < 0/0) = {CHANGED_BYTES}"))
    return {
        "the command in bash, ms": median(plain),
        "the call in a workspace, ms": median(calls),
        "the slowest of these calls, ms": max(calls),
        "the changed file, KiB": CHANGED_BYTES / 1024,
        "ledger for a flow with this call, KiB": (after_changes - at_first) / CALLS / 1024,
        "ledger for a flow without a change, KiB": (at_last - after_changes) / CALLS / 1024,
        "ledger after the first use, MiB": at_first / 2**20,
        "the first use (one sample), ms": first,
        "a further workspace, ms": median(further),
        "a restore in a new host, ms": median(restores),
    }


def main() -> None:
    binary = Path(sys.argv[1]).resolve()
    for files in [int(word) for word in sys.argv[2:]] or [10_000, 100_000]:
        with tempfile.TemporaryDirectory() as folder:
            os.environ.update(MANES_HOME=f"{folder}/home", MANES_LEDGER=f"{folder}/ledger")
            project = Project(binary, Path(folder))
            project.create(files)
            print(f"{files:,} files with {files * FILE_BYTES / 2**20:.1f} MiB", flush=True)
            for name, value in measure(project).items():
                print(f"  {name:42}{value:10,.1f}")


if __name__ == "__main__":
    main()
