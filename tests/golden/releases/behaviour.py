"""Holds the exit codes, statuses and JSON with which everyday commands and routes answer in the last release.

    python3 tests/golden/releases/behaviour.py record MANES VERSION    # once, with the program of that release
    python3 tests/golden/releases/behaviour.py check MANES VERSION

Both use copies of the release's golden projects. The next version may add fields. It changes a recorded value only
with a line in the changelog.
Recording runs several times. If a value differs between these runs, such as a new id, only its type is kept.
"""

import http.client
import json
import os
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import reduce
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
#: The compiled code that all tests share.
COMPILED = HERE.parents[2] / "target/tests/compiled"
PATIENCE_S = 600
ASK = '"messages":[{"role":"user","content":"Where is my lamp?"}]'
#: For each kind of golden project, the steps without a host and with one. `<NAME>` is a flow from its flows.json.
STEPS = {
    "": (
        [
            *("flows", "flows --user ada --thread chat", "flow <done>", "flow <workflow>", "flow <bob>"),
            "flow ffffffff",
            *("dead", "replay <done>", "verify", "checkpoint", "grants suggest <done>", "flows --no-such-option"),
            "cancel <interrupted>",
        ],
        [
            *("GET /v1/flows/<ada>", "GET /v1/flows?user=ada", "GET /v1/threads", "GET /v1/dead-letters"),
            *("GET /v1/flows/ffffffff", "GET /v1/models", "POST /v1/flows/<done>/replay {}", "POST /v1/runs {}"),
            'POST /v1/runs {"topic":"notes.find","data":"tea"}',
            'POST /v1/events {"topic":"hello.asked","data":"Bo"}',
            f'POST /v1/chat/completions {{"model":"writer",{ASK}}}',
            f'POST /v1/chat/completions {{"model":"nobody",{ASK}}}',
            *("run notes.find '\"tea\"'", "run script.do nonsense", "run nobody.listens hi", "run answer hi"),
            *("emit hello.asked Bo", "score <done> 1", "token create shop --topics writer", "token list"),
            *("pause notes", "resume notes", "forget ada --yes"),
        ],
    ),
    "-waiting": (["answer", "flow <approval>", "replay flow.manes"], ["GET /v1/decisions"]),
}


class Project:
    """The copy of a golden project."""

    def __init__(self, manes: Path, name: str, folder: Path) -> None:
        shutil.copytree(HERE / name, folder, dirs_exist_ok=True)
        for key in (folder / "home/keys").iterdir():
            key.chmod(0o600)
        COMPILED.mkdir(parents=True, exist_ok=True)
        (folder / "home/cache").symlink_to(COMPILED)
        self.flows: dict[str, str] = json.loads((folder / "flows.json").read_text())
        self.command = [str(manes), "--ledger", "ledger", "--json"]
        variables = os.environ | {"MANES_HOME": str(folder / "home"), "USER": "operator"}
        self.options: dict[str, Any] = {"cwd": folder, "env": variables, "stdin": subprocess.DEVNULL, "text": True}
        self.control = ""

    @contextmanager
    def host(self) -> Iterator[None]:
        with subprocess.Popen([*self.command, "up", "--no-dashboard"], stdout=subprocess.PIPE, **self.options) as host:
            try:
                self.control = json.loads(host.stdout.readline() if host.stdout else "")["control"]
                yield
            finally:
                host.kill()

    def step(self, step: str) -> dict[str, Any]:
        for name, flow in self.flows.items():
            step = step.replace(f"<{name}>", flow)
        if step.startswith(("GET ", "POST ")):
            return self.request(*step.split(" ", 2))
        command = [*self.command, *shlex.split(step)]
        ran = subprocess.run(command, capture_output=True, timeout=PATIENCE_S, check=False, **self.options)
        return {"code": ran.returncode, "lines": [json.loads(line) for line in ran.stdout.splitlines()]}

    def request(self, method: str, path: str, body: str | None = None) -> dict[str, Any]:
        with closing(http.client.HTTPConnection("localhost")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(PATIENCE_S)
            connection.sock.connect(self.control)
            connection.request(method, path, body, {"content-type": "application/json"})
            response = connection.getresponse()
            text = response.read().decode()
        # Streams can split their text anywhere, so only the last event counts.
        body = f"\n{text}".rpartition("\ndata:")[2].strip().splitlines()[0]
        return {"status": response.status, "body": json.loads(body)}


def observe(manes: Path, version: str) -> dict[str, Any]:
    seen = {}
    for kind, (without_host, with_host) in STEPS.items():
        with tempfile.TemporaryDirectory() as folder:
            project = Project(manes, version + kind, Path(folder))
            seen |= {step: project.step(step) for step in without_host}
            with project.host():
                seen |= {step: project.step(step) for step in with_host}
    return seen


def any_like(value: Any) -> str:
    return f"<any {type(value).__name__}>"


def common(one: Any, other: Any) -> Any:
    if isinstance(one, dict) and isinstance(other, dict):
        # Whether a replay can compare fuel depends on the processor and on wasmtime.
        varying = {key: any_like(other[key]) for key in ("fuel", "used_fuel") if "used_fuel" in other}
        return {key: common(value, other[key]) for key, value in one.items() if key in other} | varying
    if isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        return list(map(common, one, other))
    return one if one == other else any_like(other)


def objects(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    for item in value if isinstance(value, list) else []:
        yield from objects(item)


def with_relative_positions(steps: dict[str, Any]) -> dict[str, Any]:
    """Counts new records from the first that a step shows. On another processor, a host first redeploys all agents."""
    [size] = [each["records"] for each in objects(steps["verify"]) if "records" in each]
    shown = [each for step in STEPS[""][1] for each in objects(steps[step]) if isinstance(each.get("record"), int)]
    new = [each for each in shown if each["record"] >= size]
    first = min(each["record"] for each in new)
    for each in new:
        each["record"] -= first
    return steps


def differences(recorded: Any, seen: Any, path: str) -> Iterator[str]:
    if isinstance(recorded, dict) and isinstance(seen, dict):
        for key, value in recorded.items():
            yield from differences(value, seen[key], f"{path}.{key}") if key in seen else [f"{path}.{key} is missing"]
    elif isinstance(recorded, list) and isinstance(seen, list) and len(recorded) == len(seen):
        for index, value in enumerate(recorded):
            yield from differences(value, seen[index], f"{path}.{index}")
    elif recorded != any_like(seen) and json.dumps(recorded) != json.dumps(seen):
        yield f"{path} was {json.dumps(recorded)}, and is {json.dumps(seen)}"


def main(action: str, program: str, version: str) -> None:
    manes, file = Path(program).resolve(), HERE / f"{version}-behaviour.jsonl"
    if action == "record":
        recorded = reduce(common, [observe(manes, version) for _ in range(3)])
        file.write_text("".join(f"{json.dumps(step)}\n" for step in recorded.items()))
        return
    recorded = dict(map(json.loads, file.read_text().splitlines()))
    recorded, seen = map(with_relative_positions, [recorded, observe(manes, version)])
    sys.exit("\n".join(differences(recorded, seen, version)) or None)


if __name__ == "__main__":
    main(*sys.argv[1:])
