"""Runs programs on common libraries as agents, against a mock model. The exit code is 1 if a check fails."""

import argparse
import fcntl
import os
import secrets
import shutil
import signal
import subprocess
import sys
import textwrap
import time
import traceback
from pathlib import Path

import measure
from checks import IN_ALL_FORMATS, PLAIN, REPEATED, WITH_MODELS, Check
from checks_example import OF_EXAMPLE
from checks_hosted import hosted
from checks_new import OF_NEW
from checks_start import of_start
from mock_server import serving
from project import EXAMPLE, HERE, NATIVE_PYTHON, PYTHON, ROOT, TYPESCRIPT, WORK, Failure, Project, Sample, samples
from running import Host

UNIT_TESTS = {"python/unit": PYTHON} | {
    f"typescript/{file.stem}": TYPESCRIPT for file in sorted((HERE / TYPESCRIPT.name).glob("*.test.js"))
}
Plan = dict[Sample, dict[str, Check]]


def matches(name: str, filters: list[str]) -> bool:
    """A filter is a whole name, or its part before or after the slash."""
    return not filters or any(f"/{each}/" in f"/{name}/" for each in filters)


def checks_of(sample: Sample, arguments: argparse.Namespace) -> dict[str, Check]:
    if arguments.measure:
        return {} if sample.is_new or sample.library in ("hosted", "example") else {"measure": measure.measure}
    checks = {"plain": PLAIN, "hosted": hosted(sample.language), "example": OF_EXAMPLE}.get(sample.library, WITH_MODELS)
    checks = OF_NEW if sample.is_new else checks | of_start(sample)
    if not arguments.check and str(sample) not in IN_ALL_FORMATS:
        checks = {name: check for name, check in checks.items() if name not in REPEATED}
    return {name: check for name, check in checks.items() if matches(name, arguments.check)}


def parse() -> tuple[argparse.Namespace, Plan, list[str]]:
    parser = argparse.ArgumentParser(description=__doc__)
    option = parser.add_argument
    home = os.environ.get("MANES_HOME", ROOT / "target/languages")
    option("names", nargs="*", metavar="NAME", help="only these samples: python, langgraph or python/langgraph")
    option("--check", action="append", default=[], metavar="NAME", help="only these checks: crash or tools/chat")
    option("--list", action="store_true", help="list the samples and their checks")
    option("--install", action="store_true", help="only install the libraries of the samples")
    option("--measure", action="store_true", help="print a table of times and sizes instead of checking")
    option("--manes", type=Path, default=ROOT / "target/debug/manes", metavar="BINARY", help="the binary to test")
    option("--home", type=Path, default=home, metavar="FOLDER", help="the MANES_HOME for compilers and caches")
    option("--sdk", action="store_true", help="use the files in sdk-guest instead of the SDKs inside the binary")
    arguments = parser.parse_intermixed_args()
    chosen = [sample for sample in samples() if matches(str(sample), arguments.names)]
    plan = {sample: checks for sample in chosen if (checks := checks_of(sample, arguments))}
    names = [name for checks in plan.values() for name in checks]
    is_whole_run = not (arguments.measure or arguments.check or arguments.sdk)
    units = [name for name in UNIT_TESTS if is_whole_run and matches(name, arguments.names)]
    for filters, known in [(arguments.names, [*map(str, chosen), *units]), (arguments.check, names)]:
        if unknown := [each for each in filters if not any(matches(name, [each]) for name in known)]:
            parser.error(f"nothing has the name {', '.join(unknown)}; see --list")
    if not arguments.list and not arguments.manes.is_file():
        parser.error(f"{arguments.manes} does not exist; run `./justw dev`")
    return arguments, plan, units


def report(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def passes(name: str, check: Check, host: Host) -> bool:
    began, problem = time.monotonic(), ""
    try:
        check(host)
    except Failure as failure:
        problem = str(failure)
    except Exception:
        problem = traceback.format_exc()
    report(f"{'FAILED' if problem else 'ok':6} {host.project.sample} {name} ({time.monotonic() - began:.0f} s)")
    if problem:
        report(textwrap.indent(problem, "    "))
    return not problem


def failures(host: Host, checks: dict[str, Check], arguments: argparse.Namespace) -> list[str]:
    def set_up(host: Host) -> None:
        project = host.project
        project.create()
        project.manes("setup", project.sample.language.sdk)
        if project.sample.language.sdk == "python":
            # Some native extensions are written in C.
            project.manes("setup", "zig")
        if arguments.sdk:
            project.use_sdk_of_checkout()
        if not arguments.measure and not project.sample.is_new:
            project.manes("build")
            if project.sample != EXAMPLE:
                host.prepare()

    if not passes("setup", set_up, host):
        return ["setup"]
    failed = []
    for name, check in checks.items():
        if not passes(name, check, host):
            failed.append(name)
            report(f"    see `manes --ledger {host.project.ledger} flows`")
            # Open flows would disturb the next check.
            host.kill()
            host.project.begin_ledger()
    return failed


def run_sample(sample: Sample, checks: dict[str, Check], arguments: argparse.Namespace) -> list[str]:
    """Returns the failed checks. If there are any, their ledgers stay until the next run of the sample."""
    ledgers = WORK / "ledgers" / str(sample)
    shutil.rmtree(ledgers, ignore_errors=True)
    ledgers.mkdir(parents=True)
    with serving(key=secrets.token_hex(16)) as mock:
        host = Host(Project(sample, mock, arguments.manes.resolve(), arguments.home.resolve(), ledgers))
        try:
            failed = failures(host, checks, arguments)
        finally:
            host.stop()
    if not failed:
        shutil.rmtree(ledgers)
    return [f"{sample} {name}" for name in failed]


def node_tests_pass(name: str, arguments: argparse.Namespace) -> bool:
    variables = {"MANES_BINARY": str(arguments.manes), "MANES_HOME": str(arguments.home)}
    test = HERE / f"{name}.js"
    return subprocess.call(["node", "--test", "--test-reporter=spec", test], env=os.environ | variables) == 0


def python_tests_pass() -> bool:
    """Runs the unit tests of the SDK that are skipped without the frameworks."""
    files = sorted((ROOT / "sdk-guest/python/tests").rglob("test_*.py"))
    with_libraries = [file for file in files if "importorskip" in file.read_text()]
    command = ["-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-rfEs", *with_libraries]
    variables = os.environ | {"LANGSMITH_TRACING_V2": "false", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.call([NATIVE_PYTHON, *command], cwd=ROOT / "sdk-guest/python", env=variables) == 0


def main() -> None:
    arguments, plan, units = parse()
    if arguments.list:
        for sample, checks in plan.items():
            print(f"{sample}: {' '.join(checks)}")
        for name in units:
            print(f"{name}: unit tests")
        return
    # Stop the host also when this process is terminated.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    languages = {sample.language for sample in plan} | {UNIT_TESTS[name] for name in units}
    WORK.mkdir(parents=True, exist_ok=True)
    for language in languages:
        # Another run may be installing the same libraries.
        with (WORK / f"{language.name}.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            language.install()
    if arguments.install:
        return
    failed = []
    if arguments.measure:
        measure.print_head()
    elif "python/unit" in units and subprocess.call([NATIVE_PYTHON, HERE / "test_mock.py", "-q"]):
        failed.append("test_mock.py")
    for name in units:
        if not (python_tests_pass() if UNIT_TESTS[name] == PYTHON else node_tests_pass(name, arguments)):
            failed.append(name)
    for sample, checks in plan.items():
        # Another run may be using the folder of the project.
        with (WORK / f"{sample}.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            failed += run_sample(sample, checks, arguments)
    if failed:
        sys.exit(f"failed: {', '.join(failed)}")
    report(f"{sum(map(len, plan.values())) + len(units)} passed")


if __name__ == "__main__":
    main()
