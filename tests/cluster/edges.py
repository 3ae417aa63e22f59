"""A seeded simulation of sources, sinks and schedules, with a real host and a real NATS server.

    python3 tests/cluster/edges.py target/debug/manes 0..1000

Each seed gives a project and steps that disturb it (edges_plan.py). When everything is healed and quiet, the counts
must add up (edges_law.py). A seed repeats its steps, but not their timing. The small disks need `unshare`.
"""

import argparse
import asyncio
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from cluster import REPOSITORY, Failed, run
from edges_law import Fault, clock, faults
from edges_plan import plan
from edges_world import Programs, World
from network import LOOPBACK, Refused, joined, listen, read_body, read_head

IN_NAMESPACE = "MANES_TEST_IN_NAMESPACE"
#: On a slow machine, a schedule can keep the agent busy for ever.
BUSY_S = 10
AGENT = REPOSITORY / "guests/target/wasm32-wasip2/release/script.wasm"


class Shop:
    """Notes each write to `/SEED/NAME`, and answers a little later, so that kills meet open calls."""

    def __init__(self) -> None:
        self.writes: defaultdict[int, list[tuple[str, str]]] = defaultdict(list)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        path, headers = await read_head(reader)
        await joined(read_body(reader, headers))
        _, seed, name = path.split("/")
        self.writes[int(seed)].append((name, headers["idempotency-key"]))
        await asyncio.sleep(random.random() / 20)
        writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
        await writer.drain()


async def judge_when_quiet(world: World, seconds: float) -> list[Fault]:
    """Sends a last message, and waits until nothing is missing, or until the same has been missing for `seconds`."""
    await world.send("plain")
    changed, pause = time.monotonic(), 0.2
    missing: list[Fault] = []
    while True:
        await asyncio.sleep(pause := min(pause * 1.3, 2))
        try:
            is_busy = await world.is_busy()
            await world.observe()
        except (OSError, EOFError, Refused):
            if time.monotonic() > changed + seconds:
                raise
            continue
        found = faults(world.facts, world.facts.messages[-1].name)
        before, missing = missing, [fault for fault in found if fault.may_pass]
        if missing != before:
            changed = time.monotonic()
        if time.monotonic() >= changed + (seconds if missing else BUSY_S * is_busy):
            return found


class Simulation:
    def __init__(self, options: argparse.Namespace, programs: Programs, shop: Shop, port: int) -> None:
        self.options, self.programs, self.shop, self.port = options, programs, shop, port
        self.seeds_of: defaultdict[str, list[int]] = defaultdict(list)
        self.is_compiled = asyncio.Event()
        # A released program may lack this key.
        self.knows_overlap = b'"overlap"' in subprocess.check_output([programs.manes, "schema"])

    async def play(self, seed: int) -> None:
        project, steps = plan(seed)
        project = project if self.knows_overlap else replace(project, may_overlap=True)
        folder = Path(tempfile.mkdtemp(prefix=f"manes-{seed}-"))
        world = World(folder, self.programs, project, f"http://{LOOPBACK}:{self.port}/{seed}")
        world.facts.writes = self.shop.writes[seed]
        found: list[Fault] = []
        done = []
        try:
            await world.begin(has_small_disk=any(step.action == "fill_disk" for step in steps))
            self.is_compiled.set()
            for step in steps:
                first = f" (from m{len(world.facts.messages)})" * (step.action == "send")
                done.append(f"{clock(time.time())} {step}{first}")
                await getattr(world, step.action)(*step.arguments)
            found = await judge_when_quiet(world, self.options.patience)
            while not found and world.facts.asking:
                done.append(f"allow the repetition of {world.facts.asking}")
                await world.allow_repetitions()
                found = await judge_when_quiet(world, self.options.patience)
        except (Failed, Refused, OSError, EOFError, subprocess.SubprocessError) as error:
            found = [Fault("failed step", f"{type(error).__name__}: {error}")]
        finally:
            self.is_compiled.set()
            world.close(keeps_files=bool(found))
        if not found:
            shutil.rmtree(folder)
            return
        for kind in {fault.kind for fault in found}:
            self.seeds_of[kind].append(seed)
        lines = [f"MANES_SEED={seed}: {fault.kind}: {fault.text}" for fault in found]
        print(*lines, f"  {project}", *(f"    {step}" for step in done), f"  files: {folder}", sep="\n", flush=True)


async def simulate(options: argparse.Namespace, programs: Programs) -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(options.jobs))
    shop = Shop()
    simulation = Simulation(options, programs, shop, await listen(shop.serve))
    seeds = sorted({seed for some in options.seeds for seed in some})
    waiting = iter(seeds)

    async def work(is_first: bool) -> None:
        # The first host compiles the agent for all.
        if not is_first:
            await simulation.is_compiled.wait()
        for seed in waiting:
            await simulation.play(seed)

    async with asyncio.TaskGroup() as workers:
        for number in range(options.jobs):
            workers.create_task(work(number == 0))
    if kinds := simulation.seeds_of:
        raise Failed("".join(f"\n{kind}: seeds {sorted(failed)}" for kind, failed in sorted(kinds.items())))
    print(f"the counts add up for {len(seeds)} seeds")


def seeds_in(text: str) -> range:
    first, _, end = text.partition("..")
    return range(int(first), int(end or int(first) + 1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("manes", type=Path, help="the program to test")
    parser.add_argument("seeds", type=seeds_in, nargs="+", help="seeds like 7, or ranges like 0..500")
    parser.add_argument("--jobs", type=int, default=16, help="number of seeds that run at once")
    parser.add_argument("--patience", type=float, default=120, help="seconds without progress that make a fault")
    parser.add_argument("--agent", type=Path, default=AGENT, help="the fixture `script`")
    parser.add_argument("--nats", type=Path, help="the NATS server; by default that of tests/nats/server.py")
    options = parser.parse_args()
    if IN_NAMESPACE not in os.environ:
        command = ["unshare", "--map-root-user", "--mount", sys.executable, *sys.argv]
        os.execvpe("unshare", command, os.environ | {IN_NAMESPACE: "1"})
    install = [sys.executable, str(REPOSITORY / "tests/nats/server.py"), "--install"]
    nats = options.nats or Path(subprocess.check_output(install, text=True).strip())
    run(simulate(options, Programs(options.manes.resolve(), nats.resolve(), options.agent.resolve())))


if __name__ == "__main__":
    main()
