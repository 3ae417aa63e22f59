"""Runs the tests of the host, and lists those that this machine could not run.

    python3 tests/run.py [--all | FILTER...]

Only tests whose names contain one of the filters run. nextest runs them if it is installed, and `cargo test`
otherwise. Neither runner lets a running test skip itself. So such a test passes, and `manes_tests::skip` notes it
in a file. The last line of this script has the corrected totals.
`--all` adds the unit tests of the guests and of the second verifier.

MANES_TEST_PART selects a part: `short`, the `long` tests of long.toml, those of its groups that belong to the `gate`,
or one group by its name.
"""

import contextlib
import faulthandler
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import unittest
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[1]
# A selection of packages would change the features of libraries, and so compile wasmtime again.
WORKSPACE = ["--workspace", "--locked"]
PART = os.environ.get("MANES_TEST_PART", "")
# It lists the time of each test. Several parts can run at once, so each writes its own.
REPORT = ROOT / f"target/nextest/default/junit-{PART or 'all'}{'-portable' * ('MANES_TEST_PORTABLE' in os.environ)}.xml"
IGNORED = "marked with `ignore` in the source"
# The time limit for each program of quick tests that nextest does not run. They take seconds.
QUICK_LIMIT_S = 300


@dataclass
class Totals:
    """What the runners have reported."""

    passed: int = 0
    failed: int = 0
    is_ok: bool = True
    #: The tests that the runners have left out themselves, each with its reason.
    ignored: list[tuple[str, str]] = field(default_factory=list)


def listed(prefix: str, *target: str) -> list[str]:
    command = ["cargo", "test", *WORKSPACE, "--quiet", *target, "--", "--list"]
    return [prefix + name for name in re.findall(r"(?m)^(\S+): test$", subprocess.check_output(command, text=True))]


def long_tests() -> dict[str, set[str]]:
    """The long tests, each with the parts that select it. A test belongs to the first group that matches it."""
    names = listed("", "--test", "all") + listed("sim::", "--test", "sim") + listed("lib::", "--lib")

    def matching(pattern: str) -> list[str]:
        return [name for name in names if re.search(pattern, name)] or sys.exit(f"long.toml: {pattern} matches no test")

    groups = tomllib.loads((ROOT / "tests/long.toml").read_text())
    quick, long = set(), {}
    for title, group in groups.items():
        if not group["quick"]:
            sys.exit(f"long.toml: no quick test covers the subject of {title}")
        quick.update(name for pattern in group["quick"] for name in matching(pattern))
        for name in matching(group["long"]):
            long.setdefault(name, {"long", "gate" if group.get("gate") else "rotation", title})
    long = {name: parts for name, parts in long.items() if name not in quick}
    plain = {re.sub("^(sim|lib)::", "", name): parts for name, parts in sorted(long.items())}
    # `--skip` matches parts of names, and nextest ignores it beside a lone `--exact`.
    if lost := [name for name in set(names) - set(long) if any(part in name for part in plain)]:
        sys.exit(f"these names contain the name of a long test: {lost}")
    return plain


def in_part(totals: Totals, filters: list[str]) -> list[str]:
    """The arguments with which both runners select those tests of the part that the filters match."""
    if not PART:
        return filters
    long = {name: parts for name, parts in long_tests().items() if not filters or any(word in name for word in filters)}
    if PART != "short":
        chosen = [name for name, parts in long.items() if PART in parts]
        if unused := [word for word in filters if not any(word in name for name in chosen)]:
            sys.exit(f"no test of the part {PART} has a name that contains {' or '.join(unused)}")
        return chosen or sys.exit(f"no long test belongs to {PART}")
    for name, parts in long.items():
        recipe = "test-gate" if "gate" in parts else "rotation"
        totals.ignored.append((name, f"long tests, which `./justw {recipe}` runs"))
    return [*filters, *(word for name in long for word in ("--skip", name))]


def nextest(totals: Totals, filters: list[str]) -> None:
    REPORT.unlink(missing_ok=True)
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as config:
        print(f'[profile.default.junit]\npath = "{REPORT.name}"', file=config, flush=True)
        options = ["--no-tests", "pass", "--tool-config-file", f"manes:{config.name}"]
        ran = subprocess.run(["cargo", "nextest", "run", *WORKSPACE, *options, "--", *filters], check=False)
    totals.is_ok &= ran.returncode == 0
    if REPORT.exists():
        report = ElementTree.parse(REPORT).getroot().attrib
        failed = int(report["failures"]) + int(report["errors"])
        totals.passed += int(report["tests"]) - failed
        totals.failed += failed
        totals.ignored += [(test, IGNORED) for test in ignored_by_nextest(filters)]


def ignored_by_nextest(filters: list[str]) -> list[str]:
    """Its report has only the tests that ran."""
    options = ["--run-ignored", "only", "--message-format", "json", "--cargo-quiet"]
    listed = json.loads(subprocess.check_output(["cargo", "nextest", "list", *WORKSPACE, *options, "--", *filters]))
    tests = (test for suite in listed["rust-suites"].values() for test in suite.get("testcases", {}).items())
    return [name for name, test in tests if test["filter-match"]["status"] == "matches"]


def cargo_test(totals: Totals, targets: list[str], filters: list[str], folder: Path = ROOT) -> None:
    command = ["cargo", "test", *WORKSPACE, "--no-fail-fast", *targets, "--", *filters]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True, errors="replace") as cargo:
        for line in cargo.stdout or []:
            print("." if line.endswith(" ... ok\n") else line, end="", flush=True)
            if result := re.match(r"test result: \w+\. (\d+) passed; (\d+) failed;", line):
                totals.passed += int(result[1])
                totals.failed += int(result[2])
            elif ignored := re.match(r"test (.+) \.\.\. ignored(?:, (.+))?", line):
                totals.ignored.append((ignored[1], ignored[2] or IGNORED))
    totals.is_ok &= cargo.returncode == 0


def time_limit() -> list[str]:
    """The options with which cargo ends a program of quick tests that hangs. macOS lacks `timeout`."""
    runner = ["timeout", "--verbose", "--foreground", "--kill-after=10", str(QUICK_LIMIT_S)]
    return ["--config", f"target.'cfg(all())'.runner={json.dumps(runner)}"] if shutil.which("timeout") else []


def untested_guests() -> list[str]:
    """The options that spare cargo a native build of the guests whose sources mention neither a test nor an example."""
    command = ["cargo", "metadata", "--no-deps", "--format-version=1"]
    options = []
    for package in json.loads(subprocess.check_output(command, cwd=ROOT / "guests"))["packages"]:
        sources = Path(package["manifest_path"]).parent.rglob("*.rs")
        if not any(re.search(rb"#!?\[.*(test|doc\b|path)|```", source.read_bytes()) for source in sources):
            options += ["--exclude", package["name"]]
    return options


def python_test(totals: Totals, folder: Path) -> None:
    faulthandler.dump_traceback_later(QUICK_LIMIT_S, exit=True)
    with contextlib.chdir(folder):
        result = unittest.TextTestRunner(verbosity=0).run(unittest.TestLoader().discover("."))
    faulthandler.cancel_dump_traceback_later()
    failed = len(result.failures) + len(result.errors)
    totals.passed += result.testsRun - failed - len(result.skipped)
    totals.failed += failed
    totals.ignored += [(test.id(), reason) for test, reason in result.skipped]
    totals.is_ok &= result.wasSuccessful()


def summary(totals: Totals, notes: str) -> str:
    """Lists the skipped tests by what they need, and ends with the totals. Each note is `TEST<tab>NEED<tab>INNER`.

    INNER is empty, or a test of another runner inside TEST. In that case TEST itself still counts as passed.
    """
    skipped = defaultdict(set)
    not_passed = set()
    for test, need in totals.ignored:
        skipped[need].add(test)
    for note in notes.splitlines():
        test, need, inner = note.split("\t")
        skipped[need].add(f"{test}: {inner}" if inner else test)
        if not inner:
            not_passed.add(test)
    lines = []
    for need, tests in sorted(skipped.items()):
        lines += [f"\nSKIPPED: {need}", *(f"    {test}" for test in sorted(tests))]
    if sys.platform != "linux":
        lines += ["\nSKIPPED, and not counted: only Linux has fresh_memory, tools::confined and connect/tests"]
    if sys.platform != "linux" or "MANES_TEST_PORTABLE" in os.environ:
        lines += ["\nSKIPPED, and not counted: light_agents_have_a_higher_priority_than_heavy_ones needs Linux"]
    count = len(set().union(*skipped.values()))
    return "\n".join([*lines, "", f"{totals.passed - len(not_passed)} passed, {totals.failed} failed, {count} skipped"])


def main() -> None:
    has_all = sys.argv[1:] == ["--all"]
    filters = [] if has_all else sys.argv[1:]
    os.chdir(ROOT)
    commit = subprocess.run("git rev-parse HEAD", shell=True, capture_output=True, text=True, check=False).stdout
    rotation = os.environ.setdefault("MANES_ROTATION", str(int(commit[:6] or "0", 16)))
    print(f"random tests choose their seeds by MANES_ROTATION={rotation}", flush=True)
    totals = Totals()
    with tempfile.NamedTemporaryFile("r") as notes:
        os.environ["MANES_TEST_SKIPPED"] = notes.name
        if has_all:
            cargo_test(totals, [*time_limit(), *untested_guests()], [], ROOT / "guests")
            python_test(totals, ROOT / "tests/verifier")
        if shutil.which("cargo-nextest"):
            nextest(totals, in_part(totals, filters))
        else:
            print("cargo-nextest is not installed, so the tests run more slowly and without time limits.", flush=True)
            cargo_test(totals, ["--tests"], in_part(totals, filters))
        if not filters and PART in ("", "short"):
            # `--doc` overrides `doctest = false`, and the examples of the twin run under their real crate's name.
            cargo_test(totals, [*time_limit(), "--doc", "--exclude", "manes-embed-small"], [])
        print(summary(totals, notes.read()))
    if totals.is_ok and totals.passed == 0:
        sys.exit(f"no test has a name that contains {' or '.join(filters)}")
    sys.exit(0 if totals.is_ok else 1)


if __name__ == "__main__":
    main()
