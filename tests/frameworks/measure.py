"""Measures a sample for one row of a Markdown table. README.md explains the columns. This needs Linux."""

import json
import os
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from mock_model import Json
from project import HERE, NATIVE_PYTHON
from running import Host, event, result

COLUMNS = [
    "library",
    "build",
    "first start",
    "size",
    "activation",
    "host memory",
    "edit to result",
    "ledger, first build",
    "ledger, edit",
    "3 calls against 1",
    "processor time",
    "repeated graph run",
]
ROUNDS = 20
REPEATS = 5
MODEL_DELAY_S = 1
MIB = 2**20


def seconds(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def about_process(host: Host, file: str) -> str:
    assert host.process
    return Path(f"/proc/{host.process.pid}/{file}").read_text()


def processor_seconds(host: Host) -> float:
    user, system = about_process(host, "stat").rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def median_seconds(host: Host, events: list[Json]) -> float:
    flows = [host.finish(each) for each in events]
    for flow in flows:
        result(flow)
    return float(statistics.median(flow["activations"][0]["elapsed_ns"] for flow in flows)) / 1e9


def cost(host: Host, case: str, **data: Any) -> tuple[float, float]:
    """The elapsed seconds and the processor seconds of one activation."""
    before = processor_seconds(host)
    elapsed = median_seconds(host, [event(case, **data) for _ in range(ROUNDS)])
    return elapsed, (processor_seconds(host) - before) / ROUNDS


def build(host: Host) -> dict[str, str]:
    project = host.project
    shutil.rmtree(project.folder / ".manes/build", ignore_errors=True)
    began = time.monotonic()
    [built] = project.json("build")
    cells = {"build": f"{time.monotonic() - began:.0f} s", "size": f"{built['bytes'] / MIB:.0f} MiB"}
    cells["first start"] = f"{seconds(host.prepare):.0f} s"
    # The next host has not compiled anything, which would count for its memory.
    host.stop()
    return cells | {"ledger, first build": f"{project.ledger_bytes() / MIB:.1f} MiB"}


def activations(host: Host, case: str) -> dict[str, str]:
    project = host.project
    host.prepare(delay_s=0, spread_s=0, limit_every=0)
    median_seconds(host, [event(case) for _ in range(3)])
    elapsed, used = cost(host, case)
    status = about_process(host, "status")
    resident, peak = (int(status.partition(name)[2].split()[0]) // 1024 for name in ("VmRSS:", "VmHWM:"))
    cells = {"activation": f"{elapsed * 1000:.0f} ms", "host memory": f"{resident} MiB (peak {peak})"}
    cells["processor time"] = f"{used * 1000:.0f} ms"
    if str(project.sample) == "python/langgraph":
        arguments = [str(project.source), f"{project.mock.origin}/v1", str(ROUNDS)]
        output = subprocess.check_output([NATIVE_PYTHON, HERE / "native.py", *arguments], env=project.environment)
        native = float(output)
        _, with_repeats = cost(host, "repeated", count=1 + REPEATS)
        for column, own in [("processor time", used), ("repeated graph run", (with_repeats - used) / REPEATS)]:
            cells[column] = f"{own * 1000:.0f} ms, {own / native:.1f}× native ({native * 1000:.0f} ms)"
    return cells


def overlap(host: Host) -> dict[str, str]:
    host.prepare(delay_s=MODEL_DELAY_S, spread_s=0, limit_every=0)
    one, three = (median_seconds(host, [event("concurrent", count=count) for _ in range(2)]) for count in (1, 3))
    return {"3 calls against 1": f"{three / one:.2f}×"}


def edit(host: Host) -> dict[str, str]:
    project = host.project
    host.stop()
    size, data = project.ledger_bytes(), json.dumps({"case": project.edit()})
    elapsed = seconds(lambda: project.manes("run", "ask", data))
    return {"edit to result": f"{elapsed:.1f} s", "ledger, edit": f"{(project.ledger_bytes() - size) / 1024:.0f} KiB"}


def print_row(cells: list[str]) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


def print_head() -> None:
    print_row(COLUMNS)
    print_row(["---"] + ["---:"] * (len(COLUMNS) - 1))


def measure(host: Host) -> None:
    sample = host.project.sample
    cells = {"library": str(sample)} | build(host)
    cells |= activations(host, "fresh") if sample.library == "plain" else activations(host, "tools") | overlap(host)
    cells |= edit(host)
    print_row([cells.get(column, "") for column in COLUMNS])
