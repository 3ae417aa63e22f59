#!/usr/bin/env python3
"""Runs a NATS server and a service of two partitions in a temporary folder, until Ctrl-C.

MANES names the binary, unless that is in PATH.
"""

import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

EXAMPLE = Path(__file__).resolve().parent
MANES = Path(shutil.which(os.environ.get("MANES", "manes")) or sys.exit("install manes, or set MANES")).resolve()
SIGNALS = [signal.SIGINT, signal.SIGTERM, signal.SIGHUP]
ADVICE = """
Kim belongs to partition 0 and Bob to partition 1, but each door serves both. Try this in another terminal:

    . {settings}
    TOKEN=$(manes token create shop --topics assistant --users '*')
    curl -sS {doors[1]}/v1/runs -H "Authorization: Bearer $TOKEN" \\
      --json '{{"topic": "assistant", "user": "kim", "data": "Where is my order?"}}'
    curl -sS {doors[0]}/v1/runs -H "Authorization: Bearer $TOKEN" \\
      --json '{{"topic": "assistant", "user": "bob", "data": "Hello!"}}'
    manes flows
    manes flows --partition 1
    manes hosts
    manes verify

Ctrl-C stops everything, and deletes the data."""


class Process:
    """A program that writes to NAME.out and NAME.log, and runs until `cleanup` ends."""

    def __init__(self, cleanup: ExitStack, name: str, *command: str | Path) -> None:
        self.name, self.output, self.log = name, Path(f"{name}.out"), Path(f"{name}.log")
        with self.output.open("w") as output, self.log.open("w") as log:
            # Ctrl-C must not reach the server, because the hosts need it while they stop.
            self.child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=log, process_group=0)
        cleanup.callback(self.stop)

    def wait_for(self, text: Callable[[], str]) -> Any:
        """Waits until a text is complete JSON, and returns its value."""
        while self.child.poll() is None:
            with suppress(json.JSONDecodeError):
                return json.loads(text())
            time.sleep(0.1)
        sys.exit(f"{self.name} has ended:\n{self.log.read_text()}")

    def stop(self) -> None:
        self.child.terminate()
        with suppress(subprocess.TimeoutExpired):
            self.child.wait(15)
        self.child.kill()
        self.child.wait()


def start_nats(cleanup: ExitStack) -> str:
    """Returns the address of a new server on a free port."""
    install = [sys.executable, str(EXAMPLE.parents[2] / "tests/nats/server.py"), "--install"]
    program = subprocess.check_output(install, text=True).strip()
    store = {"store_dir": "nats", "sync_interval": "always"}
    Path("nats.conf").write_text(json.dumps({"listen": "127.0.0.1:-1", "ports_file_dir": ".", "jetstream": store}))
    server = Process(cleanup, "nats", program, "--config", "nats.conf")
    [address] = server.wait_for(lambda: "".join(file.read_text() for file in Path().glob("*.ports")))["nats"]
    print(f"server       {address} (process {server.child.pid})", flush=True)
    return str(address)


def start_partition(cleanup: ExitStack, number: int) -> str:
    """Returns the address of its front door."""
    options = ["--manifest", "project/manes.toml", "--partition", str(number), "--listen", "127.0.0.1:0"]
    options += ["--no-dashboard"] if number else []
    host = Process(cleanup, f"partition{number}", MANES, "up", "--json", *options)
    ready = host.wait_for(host.output.read_text)
    print(f"partition {number}  {ready['listen']} (process {host.child.pid})", flush=True)
    return str(ready["listen"]).rstrip("/")


def interrupt(*_: object) -> None:
    # A second signal would interrupt the cleanup.
    for each in SIGNALS:
        signal.signal(each, signal.SIG_IGN)
    sys.exit(0)


def main() -> None:
    for each in SIGNALS:
        signal.signal(each, interrupt)
    with tempfile.TemporaryDirectory(prefix="manes-") as folder, ExitStack() as cleanup:
        os.chdir(folder)
        print(f"logs         {folder}", flush=True)
        shutil.copytree(EXAMPLE, "project", ignore=shutil.ignore_patterns(".manes", "start.py"))
        Path("bin").mkdir()
        Path("bin/manes").symlink_to(MANES)
        variables = {"MANES_HOME": f"{folder}/home", "MANES_LEDGER": f"{start_nats(cleanup)}/shop"}
        os.environ.update(variables)
        doors = [start_partition(cleanup, number) for number in range(2)]
        dashboard: list[str | Path] = [MANES, "dashboard", "--manifest", "project/manes.toml"]
        print(f"dashboard    {subprocess.check_output(dashboard, text=True, stderr=subprocess.DEVNULL).strip()}")
        exports = shlex.join(f"{name}={value}" for name, value in variables.items())
        Path("env").write_text(f'cd {shlex.quote(folder)}\nexport PATH="$PWD/bin:$PATH" {exports}\ncd project\n')
        print(ADVICE.format(settings=shlex.quote(f"{folder}/env"), doors=doors), flush=True)
        while True:
            signal.pause()


if __name__ == "__main__":
    main()
