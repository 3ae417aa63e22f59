"""Measures conversations that wait for a model, in Manes, asyncio and LangGraph, and prints tables.

Run it as `./justw compare --only conversations`, which builds and installs everything first. A missed target is bold
in the table, and does not change the exit code.
"""

import argparse
import math
import resource
import signal
import sys
from collections.abc import Callable, Collection
from pathlib import Path

from manes_host import REPO, home_with_compilers
from rows import ROWS, TOOLS, Bench
from tables import print_results


def names(known: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if unknown := [name for name in text.split(",") if name not in known]:
            raise argparse.ArgumentTypeError(f"`{unknown[0]}` is none of {', '.join(known)}")
        return text.split(",")

    return parse


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--rows", type=names(ROWS), default=",".join(ROWS), help="the rows to measure")
    add("--tools", type=names(TOOLS), default=",".join(TOOLS), help="tools of Manes; the memory rows use the first")
    add("--manes", type=Path, default=REPO / "target/release/manes", help="the binary")
    add("--languages", type=Path, default=REPO / "target/languages", help="a MANES_HOME with the compiler for Python")
    add("--conversations", type=int, default=2000, help="size of the rows time, processor and growth")
    add("--in-flight", type=int, default=10_000, help="size of the memory rows")
    add("--events", type=int, default=500, help="size of the rows with 429")
    add("--latency", type=float, default=2, help="seconds of a model turn; half with 429, a tenth in the thread")
    add("--limit", type=float, default=480, help="seconds after which a run counts as a miss")
    options = parser.parse_args()
    if options.conversations <= 0 or options.conversations % 10:
        parser.error("--conversations has to be a positive multiple of 10")
    if not all(0 < value < math.inf for value in (options.in_flight, options.events, options.latency, options.limit)):
        parser.error("sizes and times have to be positive")
    if not options.manes.is_file():
        parser.error(f"{options.manes} does not exist; build it, or name another binary with --manes")
    return options


def main() -> None:
    options = parse_options()
    # An exception ends the programs and removes the folders.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    # The mock and the peers need a descriptor for each request in flight.
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with home_with_compilers(options.languages) as home:
        bench = Bench(options, home)
        rows = [row for name in options.rows for row in ROWS[name](bench)]
    print_results(bench.runs, rows)


if __name__ == "__main__":
    main()
