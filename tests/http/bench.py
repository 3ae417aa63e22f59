"""Compares the requests a second of a wasi:http component: `bench.py MANES WASMTIME COMPONENT`. It needs wrk."""

import contextlib
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROUNDS = 3
SECONDS = 5
CONNECTIONS = (1, 64)


@contextlib.contextmanager
def serving(command: list[str], ready: str) -> Iterator[str]:
    """Runs a server, and yields the address that it prints."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as server:
        try:
            assert server.stdout
            yield next(found[1] for line in server.stdout if (found := re.search(ready, line)))
        finally:
            server.terminate()


def rate(url: str, token: str, connections: int) -> float:
    options = ["-t1", f"-c{connections}", f"-d{SECONDS}s", "-H", f"Authorization: Bearer {token}"]
    report = subprocess.check_output(["wrk", *options, url], text=True)
    if "Non-2xx" in report or "Socket errors" in report:
        sys.exit(report)
    return float(report.split("Requests/sec:")[1].split()[0])


def main(manes: str, wasmtime: str, component: str) -> None:
    section = f'[agent.site]\ncomponent = {json.dumps(component)}\nsubscribe = ["site"]\nserve = true\n'
    Path("manes.toml").write_text(f'{section}[model.default]\nuses = "script"\n')
    create = [manes, "token", "create", "bench", "--topics", "site", "--rate", "100000000"]
    token = subprocess.check_output(create, text=True).strip()
    with (
        serving([manes, "up", "--json", "--listen", "127.0.0.1:0"], r'"listen":"(.*?)"') as door,
        serving([wasmtime, "serve", "-Scli", "--addr", "127.0.0.1:0", component], r"(http://\S+)") as plain,
    ):
        urls = (f"{door}/v1/http/site/", plain)
        for connections in CONNECTIONS:
            rounds = [[rate(url, token, connections) for url in urls] for _ in range(ROUNDS)]
            own, other = (statistics.median(rates) for rates in zip(*rounds, strict=True))
            print(f"{connections} connections: Manes {own:.0f}/s, wasmtime {other:.0f}/s, ratio {own / other:.2f}")


if __name__ == "__main__":
    files = [os.path.abspath(file) for file in sys.argv[1:]]
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        os.environ |= {"MANES_HOME": f"{folder}/home", "MANES_LEDGER": f"{folder}/ledger"}
        main(*files)
