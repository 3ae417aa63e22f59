"""Runs the tests of the host, and lists those that this machine could not run.

    python3 tests/run.py [FILTER...]

Only tests whose names contain one of the filters run. nextest runs them if it is installed, and `cargo test`
otherwise. Neither runner lets a running test skip itself. So such a test passes, and `manes_tests::skip` notes it
in a file. The last line of this script has the corrected totals.

With nextest, MANES_TEST_PART selects a part: `short`, or some of the tests that take minutes, as a share such as
`2/4` or a filter such as `binary(sim)`.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[1]
REPORT = ROOT / "target/nextest/default/junit.xml"
# A selection of packages would change the features of libraries, and so compile wasmtime again.
WORKSPACE = ["--workspace", "--locked"]
PART = os.environ.get("MANES_TEST_PART", "")


@dataclass
class Totals:
    """What the runners have reported."""

    passed: int = 0
    failed: int = 0
    is_ok: bool = True


def selection(part: str) -> list[str]:
    """The options of nextest for a part. The long tests are those that its settings start first."""
    [long] = re.findall(r"filter = '(.*)'\npriority", (ROOT / ".config/nextest.toml").read_text())
    if part == "short":
        return ["--filterset", f"not ({long})"]
    if "(" in part:
        return ["--filterset", f"({long}) and ({part})"]
    return ["--filterset", long, "--partition", f"hash:{part}"] if part else []


def nextest(totals: Totals, filters: list[str]) -> None:
    REPORT.unlink(missing_ok=True)
    command = ["cargo", "nextest", "run", *WORKSPACE, "--no-tests", "pass", *selection(PART), "--", *filters]
    totals.is_ok &= subprocess.run(command, check=False).returncode == 0
    if REPORT.exists():
        report = ElementTree.parse(REPORT).getroot().attrib
        failed = int(report["failures"]) + int(report["errors"])
        totals.passed += int(report["tests"]) - failed
        totals.failed += failed


def cargo_test(totals: Totals, targets: str, filters: list[str]) -> None:
    command = ["cargo", "test", *WORKSPACE, "--no-fail-fast", "--quiet", targets, "--", *filters]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace") as cargo:
        for line in cargo.stdout or []:
            print(line, end="", flush=True)
            if result := re.match(r"test result: \w+\. (\d+) passed; (\d+) failed;", line):
                totals.passed += int(result[1])
                totals.failed += int(result[2])
    totals.is_ok &= cargo.returncode == 0


def summary(totals: Totals, notes: str) -> str:
    """Lists the skipped tests by what they need, and ends with the totals. Each note is `TEST<tab>NEED`.

    A need that begins with `partly: ` is about some cases of a test, which still counts as passed.
    """
    skipped = defaultdict(set)
    for note in notes.splitlines():
        test, need = note.split("\t")
        skipped[need].add(test)
    lines = []
    for need, tests in sorted(skipped.items()):
        lines += [f"\nSKIPPED: {need}", *(f"    {test}" for test in sorted(tests))]
    count = len(set().union(*(tests for need, tests in skipped.items() if not need.startswith("partly: "))))
    return "\n".join([*lines, "", f"{totals.passed - count} passed, {totals.failed} failed, {count} skipped"])


def main() -> None:
    filters = sys.argv[1:]
    os.chdir(ROOT)
    commit = subprocess.run("git rev-parse HEAD", shell=True, capture_output=True, text=True, check=False).stdout
    rotation = os.environ.setdefault("MANES_ROTATION", str(int(commit[:6] or "0", 16)))
    print(f"random tests choose their seeds by MANES_ROTATION={rotation}", flush=True)
    totals = Totals()
    with tempfile.NamedTemporaryFile("r") as notes:
        os.environ["MANES_TEST_SKIPPED"] = notes.name
        if shutil.which("cargo-nextest"):
            nextest(totals, filters)
        else:
            print("cargo-nextest is not installed, so the tests run more slowly and without time limits.", flush=True)
            cargo_test(totals, "--tests", filters)
        if not filters and PART in ("", "short"):
            cargo_test(totals, "--doc", [])
        print(summary(totals, notes.read()))
    if totals.is_ok and totals.passed == 0:
        sys.exit(f"no test has a name that contains {' or '.join(filters)}")
    sys.exit(0 if totals.is_ok else 1)


if __name__ == "__main__":
    main()
