"""Compares streamed chat in Manes with its peers, as medians of alternating rounds.

    run.py [--rounds N] [--manes BINARY] [--projects FOLDER] [WORD…]

Only the rows whose titles contain one of the words are measured, such as `native` or `Node`.
The projects keep their builds between runs, so give each binary its own folder.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
TARGET = HERE.parents[2] / "target"
#: In a row with this text in its title, the host has that limit for its memory.
LIMIT_MIB = 2048
LIMITED = f"within {LIMIT_MIB} MiB"
#: Equal sizes of the requests show that both sides have kept the same history.
TURN = ["cpu_ms_per_turn", "machine_ms_per_turn", "request_kib"]
#: The title, the server in Manes and its peer, the arguments of measure.py, and the figures.
ROWS = [
    ("a graph, 10 users", ["graph", "graph-sqlite"], "10 3", ["cpu_ms_per_turn"]),
    ("a graph, 100 users", ["graph", "graph-sqlite"], "100 3", ["cpu_ms_per_turn", "peak_mib"]),
    ("a role, 150 users", ["role", "asyncio"], "150 2", ["cpu_ms_per_turn"]),
    ("a role, 1,500 users", ["role", "asyncio"], "1500 2", ["cpu_ms_per_turn", "first_word_p95_s"]),
    ("a graph, 100 tool steps", ["graph", "graph-memory"], "1 1 0 100", ["seconds", "cpu_ms_per_turn"]),
    ("TypeScript on ai, 10 users", ["js-ai", "node-ai"], "10 3", TURN),
    ("TypeScript on LangGraph.js, 10 users", ["js-streamed", "node"], "10 3", TURN),
    # With fewer turns, Node would spend most of its time in its compiler.
    ("TypeScript on ai, 100 users", ["js-ai", "node-ai"], "100 3", TURN),
    ("TypeScript on LangGraph.js, 100 users", ["js-streamed", "node"], "100 3", TURN),
    ("TypeScript with a graph as its entry, 10 users", ["js-graph", "node"], "10 3", TURN),
    ("native Node on ai, 10 users", ["native-ai", "node-ai"], "10 3", TURN),
    *(
        (f"a {kind}, {turns} turns", [kind], f"1 {turns} 0", ["stored_kib_per_turn"])
        for kind in ("graph", "role")
        for turns in (5, 50)
    ),
    *(
        (f"native {language}, {work}", servers, arguments, figures)
        for language, servers in [("Python", ["native", "graph-sqlite"]), ("Node", ["native-node", "node"])]
        for work, arguments, figures in [
            ("10 users", "10 3", TURN),
            ("a new project", "0 0 0", ["first_answer_cpu_s"]),
            (f"200 users {LIMITED}", "200 1", ["answered", "peak_mib", "first_word_p95_s", *TURN]),
        ]
    ),
]


def measure(title, server, arguments, options):
    environment = {"MANES_HOME": str(TARGET / "languages"), **os.environ, "MANES": str(options.manes)}
    if LIMITED in title:
        environment["MANES_MEMORY_MIB"] = str(LIMIT_MIB)
    if server == "graph" or server.startswith("js"):
        # The folder keeps the build, and each round gets a new ledger.
        folder = options.projects.resolve() / server
        shutil.rmtree(folder / ".manes/ledger", ignore_errors=True)
        environment["FOLDER"] = str(folder)
    command = [sys.executable, HERE / "measure.py", server, *arguments.split()]
    found = json.loads(subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=True).stdout)
    print(found, file=sys.stderr)
    if found["errors"]:
        sys.exit(f"{server} {arguments}: {found['error'][0]}")
    return found


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--manes", default=os.environ.get("MANES", TARGET / "release/manes"))
    parser.add_argument("--projects", type=Path, default=TARGET / "compare-projects")
    parser.add_argument("words", nargs="*", default=[""])
    options = parser.parse_args()
    subprocess.run([sys.executable, HERE / "usage.py"], stdout=sys.stderr, check=True)
    print("| work | Manes | peer | ratio |\n|---|---|---|---|")
    for title, servers, arguments, figures in ROWS:
        if any(word in title for word in options.words):
            rounds = [[measure(title, each, arguments, options) for each in servers] for _ in range(options.rounds)]
            for figure in figures:
                own, *peer = (statistics.median(run[figure] for run in runs) for runs in zip(*rounds, strict=True))
                beside = f"{servers[1]}: {peer[0]} | {own / peer[0]:.2f}" if peer else " | "
                print(f"| {title}, {figure} | {own} | {beside} |", flush=True)


if __name__ == "__main__":
    main()
