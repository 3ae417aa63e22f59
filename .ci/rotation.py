"""Runs the tests that the gate of `.ci/run` leaves out, and notes on which commit each part has passed.

A part is due until it has passed on the code of this checkout, so the next call continues an interrupted one.
The exit code is 0 only if no chosen part is due.
"""

import argparse
import contextlib
import fcntl
import hashlib
import json
import os
import re
import signal
import subprocess
import sys
import time
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import NotRequired, TypedDict

RECORD = Path("tests/passed.json")
LOGS = Path("target/rotation")
# The gate checks the manual for each commit. Only the parts that run its commands count it as code.
MANUAL = re.compile(r"docs/|[^/]+\.md$")
# The time limit of a part that states none, and the separate limit of the recipes that it needs.
MINUTES = 60
RECIPES_MINUTES = 180
# nextest gives its tests ten seconds to end.
GRACE_S = 15
POLL_S = 0.05
SHOWN_LINES = 60
INTERRUPTIONS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@dataclass(frozen=True)
class Part:
    name: str
    #: A command of the shell.
    run: str
    #: The recipes that build and install what the command uses.
    needs: str
    minutes: float = MINUTES
    runs_manual: bool = False


class Pass(TypedDict):
    """The last time that a part has passed."""

    commit: str
    #: A hash of the files that were tested. Unlike the commit, it is equal after this record has been committed.
    code: str
    time: str
    seconds: int
    #: The commit on which the part has failed afterwards.
    failed: NotRequired[str]


def output(*command: str) -> str:
    return subprocess.check_output(command, text=True)


def all_parts() -> list[Part]:
    """The long groups outside the gate, each framework sample, and the commands of `rotation.toml`."""
    groups = tomllib.loads(Path("tests/long.toml").read_text())
    samples = re.findall(r"(?m)^\S+(?=:)", output(sys.executable, "-B", "tests/frameworks/run.py", "--list"))
    commands = tomllib.loads(Path(".ci/rotation.toml").read_text())
    tools = "setup-tests build-tests setup-languages"
    return [
        *(
            Part(f"long/{name}", f"MANES_TEST_PART={name} python3 tests/run.py", tools, runs_manual=name == "manual")
            for name, group in groups.items()
            if not group.get("gate")
        ),
        *(Part(f"frameworks/{name}", f"python3 tests/frameworks/run.py {name}", tools) for name in samples),
        *(Part(name, **fields) for name, fields in commands.items()),
    ]


def chosen(parts: list[Part], names: list[str]) -> list[Part]:
    """A name is that of a part, or its beginning up to a slash."""

    def named(name: str) -> list[Part]:
        found = [part for part in parts if f"{part.name}/".startswith(f"{name.rstrip('/')}/")]
        return found or sys.exit(f"no part is named {name}; `--status` lists them")

    return list(dict.fromkeys(part for name in names for part in named(name))) or parts


def is_code(path: str, part: Part) -> bool:
    return path != RECORD.as_posix() and (part.runs_manual or not MANUAL.match(path))


def uncommitted(part: Part) -> list[str]:
    entries = output("git", "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all").split("\0")[:-1]
    return [entry[3:] for entry in entries if is_code(entry[3:], part)]


def code(part: Part) -> str | None:
    """Identifies the files that the part tests. Uncommitted code belongs to no commit, so it gives None."""
    if uncommitted(part):
        return None
    entries = output("git", "ls-tree", "-r", "-z", "HEAD").split("\0")[:-1]
    tested = [entry for entry in entries if is_code(entry.partition("\t")[2], part)]
    return hashlib.sha256("\0".join(tested).encode()).hexdigest()[:16]


def passes() -> dict[str, Pass]:
    try:
        record: dict[str, Pass] = json.loads(RECORD.read_text())
    except FileNotFoundError:
        return {}
    except ValueError as error:
        sys.exit(f"{RECORD} is damaged: {error}. Restore it with git")
    return record


@contextlib.contextmanager
def changing_record() -> Iterator[dict[str, Pass]]:
    """Several calls of this script can run different parts at once, and a killed one leaves the record whole."""
    with (LOGS / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        record = passes()
        yield record
        lines = [f"  {json.dumps(name)}: {json.dumps(last)}" for name, last in sorted(record.items())]
        (LOGS / "record").write_text("{\n" + ",\n".join(lines) + "\n}\n")
        (LOGS / "record").replace(RECORD)


def state(part: Part, last: Pass | None) -> str:
    if last and "failed" in last:
        return f"failed on {last['failed']}"
    return "passed" if last and last["code"] == code(part) else "due"


@contextlib.contextmanager
def deferred_interruptions() -> Iterator[list[int]]:
    """Collects the signals that interrupt this script, and raises `KeyboardInterrupt` only at the end.

    Inside `Popen.poll` or `Popen.wait`, that exception can leave a lock held, and the next `wait` then never returns.
    """
    received: list[int] = []
    handlers = {each: signal.signal(each, lambda number, _: received.append(number)) for each in INTERRUPTIONS}
    try:
        yield received
    finally:
        for each, handler in handlers.items():
            signal.signal(each, handler)
    if received:
        raise KeyboardInterrupt


def end_group(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
        deadline = time.monotonic() + GRACE_S
        while time.monotonic() < deadline:
            process.poll()
            os.killpg(process.pid, 0)
            time.sleep(POLL_S)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def failure(command: str, log: Path, minutes: float) -> str | None:
    """Says why a command has failed. It leaves no process of its group behind, also when this script is interrupted."""
    with deferred_interruptions() as received, log.open("wb") as file:
        shell = ["bash", "-euo", "pipefail", "-c", command]
        process = subprocess.Popen(shell, stdin=subprocess.DEVNULL, stdout=file, stderr=file, start_new_session=True)
        deadline = time.monotonic() + 60 * minutes
        while (status := process.poll()) is None and not received and time.monotonic() < deadline:
            time.sleep(POLL_S)
        end_group(process)
    if status is None:
        return f"it has not ended within {minutes} minutes"
    return f"exit code {status}" if status else None


def run(part: Part, prepared: set[str]) -> None:
    """Runs a part, and records the result. `prepared` has the recipes that have already run."""
    tested, commit = code(part), output("git", "rev-parse", "--short=8", "HEAD").strip()
    if tested is None:
        files = ", ".join(uncommitted(part)[:5])
        sys.exit(f"a result belongs to a commit, so commit {files} first. Or run the part yourself: {part.run}")
    log = LOGS / f"{part.name.replace('/', '-')}.log"
    print(f"== {part.name}, with its output in {log}", flush=True)
    recipes = [recipe for recipe in part.needs.split() if f"{recipe} {tested}" not in prepared]
    problem = None
    if recipes:
        # Another call of this script may be installing into the same folders.
        with (LOGS / "recipes.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            problem = failure(f"./justw {' '.join(recipes)}", log, RECIPES_MINUTES)
    began = time.monotonic()
    if not problem:
        prepared.update(f"{recipe} {tested}" for recipe in recipes)
        # The seeds follow the code, so that a commit of the record cannot hide a failure.
        problem = failure(f"export MANES_ROTATION={int(tested[:6], 16)}; {part.run}", log, part.minutes)
    seconds = round(time.monotonic() - began)
    if problem:
        print(*log.read_text(errors="replace").splitlines()[-SHOWN_LINES:], sep="\n")
    print(f"== {part.name} {f'has failed: {problem}' if problem else f'has passed in {seconds} s'}", flush=True)
    if code(part) != tested:
        sys.exit(f"the code has changed while {part.name} ran, so its result does not count")
    with changing_record() as record:
        if problem:
            record.setdefault(part.name, Pass(commit="", code="", time="", seconds=0))["failed"] = commit
        else:
            now = datetime.now(UTC).strftime("%Y-%m-%d %H:%M")
            record[part.name] = Pass(commit=commit, code=tested, time=now, seconds=seconds)


def run_due(parts: list[Part], is_repeated: bool) -> None:
    """The part that has waited longest runs first, so that short runs on changing code still reach every part."""
    LOGS.mkdir(parents=True, exist_ok=True)
    record, prepared = passes(), set[str]()
    for part in sorted(parts, key=lambda part: record[part.name]["time"] if part.name in record else ""):
        if is_repeated or state(part, passes().get(part.name)) != "passed":
            run(part, prepared)


def print_table(parts: list[Part]) -> bool:
    """Returns True if all parts have passed on this code."""
    record = passes()
    rows = [("part", "last passed on", "at (UTC)", "took", "this code")]
    for part in parts:
        last = record.get(part.name)
        when = (last["commit"], last["time"], f"{last['seconds']} s") if last and last["commit"] else ("never", "", "")
        rows.append((part.name, *when, state(part, last)))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())
    passed = sum(row[-1] == "passed" for row in rows)
    print(f"\n{passed} of {len(parts)} parts have passed on this code")
    return passed == len(parts)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./justw rotation", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="only these parts: `soak`, or `long/csv`")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--status", action="store_true", help="only print the table")
    mode.add_argument("--again", action="store_true", help="also run the parts that have passed on this code")
    arguments = parser.parse_intermixed_args()
    parts = chosen(all_parts(), arguments.names)
    for interruption in INTERRUPTIONS:
        signal.signal(interruption, signal.default_int_handler)
    try:
        if not arguments.status:
            run_due(parts, arguments.again)
    except KeyboardInterrupt:
        print("\n== interrupted; the next call continues with the parts that are due")
        sys.exit(130)
    finally:
        have_all_passed = print_table(parts)
    sys.exit(not have_all_passed)


if __name__ == "__main__":
    main()
