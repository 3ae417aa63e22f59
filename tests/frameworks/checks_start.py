"""Checks that the top level of a Python program runs once, where the program cannot tell."""

import json
import subprocess

from checks import Check
from project import PYTHON, Sample, expect, expect_equal
from running import Host, calls, event

GRANT = 'directories = [{ host = "data", guest = "/data", access = "read" }]'
TOP_LEVEL = """
import contextlib, contextvars, os, sys
with contextlib.suppress(FileNotFoundError):
    os.open("/missing/file", os.O_RDONLY)
print("loaded", os.path.exists("missing"), file=sys.stderr)
random.seed(42)
(mode := contextvars.ContextVar("mode")).set("set")
seen = []

def answer(data):
    seen.append(mode.get())
    return [DICE.random(), random.randrange(100), seen, os.listdir("/data")]
"""
OBSTACLES = {
    "time.time()": "reads the clock",
    "DICE.choice('ab')": "draws a random value",
    "__import__('os').listdir('/data')": "looks into a granted folder",
}


def is_prepared(host: Host) -> bool:
    """Only an interpreter that has not run yet asks for its arguments."""
    return not any("get-arguments" in call["function"] for call in calls(host.run(event("fresh"))))


def libraries(host: Host) -> None:
    host.prepare()
    reads_clock = "STARTED = time.time()" in host.project.source.read_text()
    expect_equal("the top level has run ahead", is_prepared(host), not reads_clock)


def plain(host: Host) -> None:
    """Edits the sample without changing its libraries, so that the interpreter stays."""
    project = host.project
    text = project.sample.file.read_text().replace("time.time()", "0")
    (project.folder / "data/inner").mkdir(parents=True, exist_ok=True)
    try:
        project.source.write_text(text + TOP_LEVEL)
        host.prepare(grants=GRANT)
        expect(is_prepared(host), "the top level runs for each event")
        flows = [host.run(event("fresh")) for _ in range(2)]
        first, second = (json.loads(host.checked(flow)) for flow in flows)
        expect(first.pop(0) != second.pop(0), "two events share a random value")
        expect_equal("answers", [first, second], [[81, ["set"], ["inner"]]] * 2)
        expect_equal("output", [flow["activations"][0]["stderr"].strip() for flow in flows], ["loaded False"] * 2)
        host.stop()
        for line, deed in OBSTACLES.items():
            project.source.write_text(f"{text}{line}\npass\n")
            built = subprocess.check_output(
                [project.binary, "build"], cwd=project.folder, env=project.environment, stderr=subprocess.STDOUT
            ).decode()
            expect(f"agent.py:{len(text.splitlines()) + 1} {deed}" in built, f"the build does not name {line}: {built}")
    finally:
        host.stop()
        project.restore()


def of_start(sample: Sample) -> dict[str, Check]:
    if sample.language != PYTHON or not sample.file.name.startswith("with_"):
        return {}
    return {"start": plain if sample.library == "plain" else libraries}
