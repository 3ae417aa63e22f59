"""Builds the agent `dice` in each language, sends many large events to it, and replays some of them.

The exit code is 1 if a build or an event fails, two answers have the same random numbers, or a replay
differs. Durations and memory are only printed. `manes setup` installs the tools of the languages.
"""

import argparse
import http.client
import json
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
# The name and the source file of each language. Rust is the first, because the others are compared with it.
LANGUAGES = {
    "rust": ("Rust", "src/lib.rs"),
    "c": ("C", "main.c"),
    "cpp": ("C++", "main.cpp"),
    "zig": ("Zig", "main.zig"),
    "go": ("Go", "agent.go"),
    "js": ("JavaScript", "main.js"),
    "ts": ("TypeScript", "main.ts"),
    "python": ("Python", "main.py"),
}
COLUMNS = (
    "language",
    "component",
    "first build",
    "build after a change",
    "activation, relative to Rust",
    "memory growth",
)
MINUTES_PER_LANGUAGE = 30
WARM_UP_EVENTS = 20
TIMED_EVENTS = 100
# The allocator of the host returns unused memory after about 10 seconds.
IDLE_SECONDS = 13
MIB = 2**20
# If the memory grows by more, the events are sent two more times, to show whether it grows again.
EXPECTED_GROWTH = 16 * MIB


class Failure(Exception):
    """Something does not work in a language."""


class Project:
    """A copy of the agent in one language. Its caches are empty, so the first build compiles everything."""

    def __init__(self, arguments, language, folder):
        self.name, source = LANGUAGES[language]
        self.binary = str(arguments.manes.resolve())
        self.folder = folder / "project"
        self.source = self.folder / source
        self.log = folder / "host.log"
        home = folder / "home"
        home.mkdir(parents=True)
        (home / "tools").symlink_to(arguments.home.resolve() / "tools")
        shutil.copytree(HERE / "dice" / language, self.folder)
        # Go and Zig have their caches in XDG_CACHE_HOME.
        self.environment = {**os.environ, "MANES_HOME": str(home), "XDG_CACHE_HOME": str(folder / "cache")}

    def report(self, text):
        print("%s: %s" % (self.name, text), file=sys.stderr, flush=True)

    def run(self, *command):
        """Runs a command of `manes`, and returns its JSON."""
        command = [self.binary, *command, "--json"]
        ran = subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, text=True)
        if not ran.stdout:
            raise Failure("%s\n%s" % (" ".join(command), ran.stderr[-2000:]))
        return json.loads(ran.stdout)

    def build(self):
        """Builds the component, and returns the duration in seconds and the size in bytes."""
        began = time.monotonic()
        [built] = self.run("build")
        return time.monotonic() - began, built["bytes"]

    def change(self):
        """Changes the summary of the agent."""
        text = self.source.read_text()
        self.source.write_text(text.replace("Rolls dice", "Rolls eight dice"))


class Connection(http.client.HTTPConnection):
    """A connection to the Unix socket of a host."""

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.host)


class Host:
    """A running host with the agent of a project."""

    def __init__(self, project):
        command = [project.binary, "up", "--no-dashboard", "--json"]
        with open(project.log, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                command, cwd=project.folder, env=project.environment, stdout=subprocess.PIPE, stderr=log
            )
        with self.process.stdout as output:
            ready = output.readline()
        if not ready:
            self.process.wait()
            raise Failure("the host did not start\n%s" % project.log.read_text()[-2000:])
        self.socket = json.loads(ready)["control"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()

    def memory(self):
        """The memory of the idle process in bytes."""
        time.sleep(IDLE_SECONDS)
        status = Path("/proc/%d/status" % self.process.pid).read_text()
        return int(status.partition("VmRSS:")[2].split()[0]) * 1024

    def roll(self, size, pause_ms):
        """Sends an event with a text of this size, waits for the answer, and returns the flow."""
        data = json.dumps({"text": "x" * size, "pause_ms": pause_ms})
        request = {"topic": "dice.roll", "data": data, "wait_ms": 600_000}
        connection = Connection(self.socket, timeout=600)
        connection.request("POST", "/v1/events", json.dumps(request))
        reply = json.loads(connection.getresponse().read())
        connection.close()
        flow = (reply.get("outcome") or {}).get("flow")
        if not flow or flow["status"] != "done":
            raise Failure("an event failed: %s" % reply)
        [answer] = [json.loads(event["data"]) for event in flow["events"] if event["result"]]
        if answer["length"] != size:
            raise Failure("a text with %d characters got the answer %s" % (size, answer))
        return {**flow, "answer": answer}

    def roll_often(self, events, size):
        """Sends events, two at a time, and returns their flows."""
        with ThreadPoolExecutor(2) as pool:
            return list(pool.map(lambda _: self.roll(size, pause_ms=1), range(events)))


def check_random_numbers(flows):
    """Each answer has two random numbers, from different sources. Both must be new in each answer."""
    for numbers in zip(*(flow["answer"]["random"] for flow in flows)):
        different = len(set(map(str, numbers)))
        # rand() in C has 31 bits, so two of its numbers can be equal by chance.
        if different < len(numbers) - 1:
            raise Failure("%d answers have only %d different random numbers" % (len(numbers), different))


def check_replays(project, flows):
    for flow in flows:
        replays = project.run("replay", flow["flow"])
        if [(replay["identical"], replay["fuel"]) for replay in replays] != [(True, "equal")]:
            raise Failure("the replay of the flow %s differs: %s" % (flow["flow"], replays))


def memory_growth(host, arguments, report):
    """Sends many events. Returns their flows, and how much the memory of the host has grown."""
    host.roll_often(WARM_UP_EVENTS, arguments.bytes)
    before = host.memory()
    flows, growth = [], EXPECTED_GROWTH + 1
    while growth > EXPECTED_GROWTH and len(flows) < 3 * arguments.events:
        flows += host.roll_often(arguments.events, arguments.bytes)
        growth = host.memory() - before
        report("%d events: %.0f MiB %+.1f MiB" % (len(flows), before / MIB, growth / MIB))
    return flows, growth


def relative_activation(host, rust):
    """The median duration of an activation, relative to Rust. Both hosts take turns, for a fair comparison."""
    times = [
        [each.roll(size=100, pause_ms=0)["activations"][0]["elapsed_ns"] for each in (host, rust)]
        for _ in range(TIMED_EVENTS)
    ]
    own, reference = map(statistics.median, zip(*times))
    return own / reference


def measure(project, rust, arguments):
    """Tests one language, and returns its row of the table. `rust` is the project in Rust, or None."""
    first_build, _ = project.build()
    project.change()
    next_build, size = project.build()
    project.report("built in %.1f s, and after a change in %.1f s" % (first_build, next_build))
    began = time.monotonic()
    with Host(project) as host:
        project.report("the host compiled the component and was ready after %.1f s" % (time.monotonic() - began))
        flows, growth = memory_growth(host, arguments, project.report)
        check_random_numbers(flows)
        replays = flows[: arguments.replays]
        check_replays(project, replays)
        project.report("%d replays are identical" % len(replays))
        if project is rust:
            activation = "1"
        elif rust:
            with Host(rust) as reference:
                activation = "%.1f" % relative_activation(host, reference)
        else:
            activation = "-"
    return (
        project.name,
        "%.1f MB" % (size / 1e6),
        "%.0f s" % first_build,
        "%.1f s" % next_build,
        activation,
        "%.0f MiB" % (growth / MIB),
    )


def time_is_over(*_):
    raise Failure("this took more than %d minutes" % MINUTES_PER_LANGUAGE)


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    binary = HERE.parents[1] / "target" / "release" / "manes"
    home = os.environ.get("MANES_HOME", Path.home() / ".local" / "share" / "manes")
    option = parser.add_argument
    option("--manes", type=Path, metavar="BINARY", default=binary, help="the binary to test")
    option("--home", type=Path, metavar="FOLDER", default=home, help="a MANES_HOME with the installed tools")
    option("--events", type=int, metavar="N", default=300, help="number of events for each language")
    option("--bytes", type=int, metavar="N", default=65536, help="length of the text in an event")
    option("--replays", type=int, metavar="N", default=50, help="number of replays for each language")
    option("--languages", metavar="A,B", default=",".join(LANGUAGES), help="the languages to test")
    option("--table", action="store_true", help="print the results as a Markdown table")
    arguments = parser.parse_args()
    languages = arguments.languages.split(",")
    if unknown := set(languages) - set(LANGUAGES):
        parser.error("unknown languages: %s" % ", ".join(unknown))

    signal.signal(signal.SIGALRM, time_is_over)
    rows, rust = [], None
    with tempfile.TemporaryDirectory(prefix="dice-") as folder:
        for language in (known for known in LANGUAGES if known in languages):
            project = Project(arguments, language, Path(folder) / language)
            if language == "rust":
                rust = project
            signal.alarm(60 * MINUTES_PER_LANGUAGE)
            try:
                rows.append(measure(project, rust, arguments))
            except Exception:  # the other languages follow
                project.report("failed")
                traceback.print_exc()
            signal.alarm(0)
    if arguments.table:
        for row in (COLUMNS, ["---"] * len(COLUMNS), *rows):
            print("| %s |" % " | ".join(row))
    return 0 if len(rows) == len(set(languages)) else 1


if __name__ == "__main__":
    sys.exit(main())
