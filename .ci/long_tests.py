"""Runs parts of the long tests until the time is over: `long_tests.py SECONDS`. With 0, it only prints their order."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

STATE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "manes-ci/turns.json")
# nextest gives its tests ten seconds to end.
GRACE_S = 15
FAILURE = re.compile(rb"^ *((FAIL|TIMEOUT|SIG[A-Z]+) \[|FAILED |\xe2\x9c\x96 )", re.MULTILINE)
BUILD = "wit/|host/build/|tests/tests/all/languages/"
# Each group has a filter of nextest, and a pattern for the beginnings of the paths that call for it.
GROUPS = {
    "sim": ("binary(sim)", "host/(format|system|ledger|engine|runtime|cluster|memory)/"),
    "hostile": ("test(/^(hostile|divergence)::/)", "host/(engine|policy)/|guests/|Cargo.lock|tests/.*/divergence/"),
    "shared": ("test(/^shared::/)", "host/(cluster|ledger)/|host/.*/(workers|standby|peers|shared)|tests/nats/"),
    "partitions": ("test(/^partitions::/)", "host/(partitions|cluster)/|host/.*/(partition|coverage|service|passing)"),
    "dashboard": ("test(/^dashboard::/)", "host/(server|api)/"),
    "conversations": ("test(/^(conversations|front_door)::/)", "host/(server|llm)/|tests/(front-ends|.*/front_door)/"),
    "programs": (
        "test(/^(programs|own|upgrade|tools)::/)",
        "sdk-guest/(python|js|providers)|host/(build|eval|own|process|connect)/|tests/(golden|.*/(own|upgrade|tools))/",
    ),
    "native": ("test(/^native::/)", "sdk-guest/js/|host/(native|process)/|guests/agents/driver/"),
    "cli": (
        "test(/^(cli|docs)::/)",
        "host/(cli|eval|manifest|build|wiring)/|docs/(tutorial|components|capabilities)|tests/.*/docs/",
    ),
    "csv": ("test(/^csv::/)", "guests/|sdk-guest/rust/|examples/csv"),
    "bad_week": ("test(/^bad_week::/)", "host/(runtime|llm|native)/|tests/week/"),
    "go": ("test(/^languages::projects::(sdk_)?go$/)", f"{BUILD}|sdk-guest/go/"),
    "c": ("test(/^languages::projects::(sdk_)?(c|cpp|zig)$/)", f"{BUILD}|sdk-guest/(c|cpp|zig)/"),
    "languages": ("test(/^languages::/)", f"{BUILD}|sdk-guest/|tests/languages/|examples/hot-load/"),
    "other": ("all()", "host/(engine|eval|runtime)/|tests/.*/(call_path/|capabilities/|limits/|replay/|tasks|users/)"),
}
# These parts of tests/frameworks stand for the others when common code changes.
FRAMEWORKS = {
    "python/unit": "sdk-guest/(python|providers)|tests/frameworks/[^/]*py$",
    "python/langgraph": "sdk-guest/python/|host/llm/",
    "typescript/langgraph": "sdk-guest/js/|host/llm/|tests/frameworks/[^/]*py$",
    "python/example": "examples/langgraph/",
}


def calls_for(path: str, part: str) -> bool:
    if part in GROUPS:
        return bool(re.match(rf"{GROUPS[part][1]}|tests/(src|tests|tests/all)/{part}\b", path))
    folder, name = part.removesuffix(".test").split("/")
    sdk = "js" if folder in ("typescript", "mastra") else "python"
    library = folder if folder == "crewai" else name.removesuffix("_object")
    own = rf"tests/frameworks/{folder}/(requirements|package|(with_|new_)?{name}\.)|sdk-guest/{sdk}/.*[/_]{library}\b"
    return bool(re.match(own, path) or part in FRAMEWORKS and re.match(FRAMEWORKS[part], path))


def filterset(group: str) -> str:
    """A test belongs to the first group that matches it."""
    earlier = list(GROUPS)[: list(GROUPS).index(group)]
    return " and not ".join(GROUPS[name][0] for name in [group, *earlier])


def output(*command: str) -> str:
    return subprocess.check_output(command, text=True).strip()


def changed_paths(passed: str) -> list[str]:
    for base in filter(None, [os.environ.get("MANES_CI_BASE"), passed, "HEAD~30"]):
        with contextlib.suppress(subprocess.CalledProcessError):
            paths = output("git", "diff", "--name-only", "--no-renames", base, "--").splitlines()
            print(f"== {len(paths)} files differ from {base}")
            return paths
    return output("git", "ls-files").splitlines()


def finishes(part: str, seconds: float) -> bool:
    """Returns False if the time ends first. Exits if a test has failed until then."""
    command = ["./justw", "t"] if part in GROUPS else ["./justw", "frameworks", part]
    variables = os.environ | ({"MANES_TEST_PART": filterset(part)} if part in GROUPS else {})
    with tempfile.NamedTemporaryFile() as log:
        process = subprocess.Popen(command, env=variables, stdout=log, stderr=log, start_new_session=True)
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(seconds)
        finally:
            # The log is read first, because the runners report stopped tests as failed.
            code, text = process.poll(), Path(log.name).read_bytes()
            if code is None:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGTERM)
                    time.sleep(GRACE_S)
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            print(text.decode(errors="replace"), flush=True)
    if code or code is None and FAILURE.search(text):
        sys.exit(f"== failed: {part}")
    return code == 0


def run(parts: list[str], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    try:
        state = json.loads(STATE.read_text())
        passed, due, turns = state["passed"], state["due"], state["turns"]
    except (OSError, ValueError, KeyError):
        passed, due, turns = "", [], parts[int(output("git", "rev-list", "--count", "HEAD")) % len(parts) :]
    paths = changed_paths(passed)
    turns = [part for part in dict.fromkeys(turns + parts) if part in parts]
    called = [part for part in parts if any(calls_for(path, part) for path in paths)]
    # The part that has waited longest is due too, so that a series of large changes cannot keep it out.
    due = [part for part in dict.fromkeys(due + called + turns[:1]) if part in parts]
    left = list(dict.fromkeys(due + turns))
    for index, part in enumerate(left.copy()):
        if (remaining := deadline - time.monotonic()) <= 0:
            break
        print(f"== {remaining:.0f} s left: {part}", flush=True)
        if finishes(part, remaining):
            left.remove(part)
        else:
            print(f"== stopped without a result: {part}")
            if index > 0:
                break
            # It had all the time, and would block every later run.
            left.append(left.pop(0))
        turns.append(turns.pop(turns.index(part)))
    due = [part for part in left if part in due]
    print(f"== not tested, and first in the next run: {' '.join(due) or 'nothing'}")
    print(f"== not tested, and left to later turns: {' '.join(part for part in left if part not in due) or 'nothing'}")
    if seconds != 0:
        with contextlib.suppress(OSError):
            STATE.parent.mkdir(parents=True, exist_ok=True)
            STATE.write_text(json.dumps({"passed": output("git", "rev-parse", "HEAD"), "due": due, "turns": turns}))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    listed = re.findall(r"(?m)^\S+(?=:)", output(sys.executable, "-B", "tests/frameworks/run.py", "--list"))
    run(list(dict.fromkeys(["python/unit", *GROUPS, *listed])), int(sys.argv[1]))
