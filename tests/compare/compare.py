"""Runs the same work with several frameworks, in turns, and prints a table.

    compare.py [--only chat|conversations|pipelines] [--rounds N] [--json FILE] [OPTIONS OF conversations/run.py]

Run it as `./justw compare`, which installs the frameworks first. The waiting conversations come first, and `--rows`
runs only the named rows of them. `--rounds` and `--json` are for the pipelines.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys

from measure import FRAMEWORKS

HERE = os.path.dirname(os.path.abspath(__file__))
TARGET = os.path.join(HERE, "..", "..", "target")
MANES = "Manes"
# The data that is on disk at the end of a flow.
DURABLE = {MANES: "every record, signed", "LangGraph, SQLite": "the state after each step"}
COLUMNS = (
    ("pipeline_ms", "pipeline, ms"),
    ("flows_per_s", "64 at a time, flows/s"),
    ("fan_out_100_ms", "100 agents, ms"),
    ("fan_out_1000_ms", "1,000 agents, ms"),
)


def measure(name, model_ms):
    """One run, in its own process. If it fails, prints the reason and returns None."""
    environment = {
        **os.environ,
        "MODEL_MS": str(model_ms),
        "COMPARE_DIR": TARGET,
        "CREWAI_DISABLE_TELEMETRY": "true",
        "CREWAI_TRACING_ENABLED": "false",
        "OTEL_SDK_DISABLED": "true",
    }
    if name == MANES:
        command = [os.path.join(TARGET, "release", "bench"), "--compare"]
    else:
        command = [sys.executable, os.path.join(HERE, "measure.py"), name]
    ran = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600)
    if ran.returncode != 0:
        print("%s failed:\n%s" % (name, ran.stderr[-2000:]), file=sys.stderr)
        return None
    return json.loads(ran.stdout.splitlines()[-1])


def shown(values):
    """The median and the range of several runs, as text."""
    values = [value for value in values if value is not None]
    if not values:
        return "-"

    def short(value):
        return "%.0f" % value if value >= 100 else "%.1f" % value if value >= 1 else "%.2f" % value

    median = short(statistics.median(values))
    return median if len(values) == 1 else "%s (%s-%s)" % (median, short(min(values)), short(max(values)))


def main():
    parser = argparse.ArgumentParser(epilog="Other options go to conversations/run.py.", allow_abbrev=False)
    parser.add_argument("--only", choices=["chat", "conversations", "pipelines"])
    parser.add_argument("--rows", help="measure only these rows of the conversations")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--json")
    arguments, others = parser.parse_known_args()
    python = os.path.join(HERE, "..", "..", "target", "compare-chat", "bin", "python")
    chat = [os.path.abspath(python), os.path.join(HERE, "chat", "run.py"), "--rounds", str(arguments.rounds)]
    if arguments.only == "chat":
        os.execv(chat[0], chat + others)
    if arguments.rows is not None:
        others += ["--rows", arguments.rows]
    conversations = [sys.executable, os.path.join(HERE, "conversations", "run.py"), *others]
    if arguments.only == "pipelines":
        if others:
            parser.error("the pipelines do not take %s" % " ".join(others))
    elif arguments.only or arguments.rows:
        os.execv(sys.executable, conversations)
    elif status := subprocess.call(chat) or subprocess.call(conversations):
        sys.exit(status)
    names = [MANES, *FRAMEWORKS]
    runs = {model_ms: {name: [] for name in names} for model_ms in (0, 20)}
    for turn in range(arguments.rounds):
        for model_ms, found in runs.items():
            for name in names:
                print("round %d: %s, model of %d ms" % (turn + 1, name, model_ms), file=sys.stderr)
                found[name].append(measure(name, model_ms))
    for model_ms, found in runs.items():
        print("\n%s\n" % ("A model that answers at once" if model_ms == 0 else "A model that takes %d ms" % model_ms))
        print("| | %s | on the disk at the end |" % " | ".join(title for _, title in COLUMNS))
        print("|---%s" % ("|---" * (len(COLUMNS) + 1)) + "|")
        for name, measured in found.items():
            cells = [shown([run and run[key] for run in measured]) for key, _ in COLUMNS]
            print("| %s | %s | %s |" % (name, " | ".join(cells), DURABLE.get(name, "nothing")))
    if arguments.json:
        with open(arguments.json, "w", encoding="utf-8") as file:
            json.dump(runs, file, indent=2)


if __name__ == "__main__":
    main()
