"""Lets the coder of tasks.toml work on each task in a folder, and counts the checks that pass: resolve.py FOLDER."""

import base64
import io
import json
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

WORKFLOW = """
[workflow.task]
answer = "check"
steps = [
  {{ do = "coder" }},
  {{ name = "unpack", do = "repo/run", input = {{ command = {unpack} }}, until = "exit_code = 0", times = 1 }},
  {{ name = "check", do = "repo/run", input = {{ command = "/tmp/check/run.sh" }} }},
]

[workspace.repo]
"""


def unpack_command(folder: Path) -> str:
    """The check arrives only after the coder's turn, so its model does not read it."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", dereference=True) as archive:
        archive.add(folder, ".")
    unpack = f"base64 -d <<< {base64.b64encode(packed.getvalue()).decode()} | tar -xzo -C /tmp/check"
    return f"rm -rf /tmp/check && mkdir /tmp/check && {unpack} && chmod +x /tmp/check/run.sh"


def manifest(task: Path) -> str:
    text = Path("tasks.toml").read_text() + WORKFLOW.format(unpack=json.dumps(unpack_command(task / "check")))
    for key, name in [("template", "files"), ("image", "image")]:
        if (task / name).exists() or (task / name).is_symlink():
            text += f"{key} = {json.dumps(str((task / name).resolve()), ensure_ascii=False)}\n"
    more = task / "workspace.toml"
    return text + (more.read_text() if more.exists() else "")


def outcome(task: Path) -> str:
    if missing := [name for name in ["task.md", "check/run.sh"] if not (task / name).is_file()]:
        return f"error: it lacks {' and '.join(missing)}"
    with tempfile.NamedTemporaryFile("w", dir=".", suffix=".toml") as file:
        file.write(manifest(task))
        file.flush()
        options = ["--manifest", file.name, "--ledger", f"runs/{task.name}", "--json", "--timeout", "7200"]
        command = ["manes", "run", *options, "task", "-"]
        message = json.dumps((task / "task.md").read_text()).encode()
        run = subprocess.run(command, input=message, stdout=subprocess.PIPE, check=False)
    if run.returncode:
        return f"error: manes has exited with {run.returncode}"
    flow = json.loads(run.stdout)
    check = json.loads(flow["results"][-1]["data"])
    verdict = "resolved" if check["exit_code"] == 0 else "not resolved"
    if check["stopped"]:
        verdict += f", because the check has reached {check['stopped']}"
    return f"{verdict} (flow {flow['flow'][:8]})"


def main(folder: Path) -> int:
    outcomes: list[str] = []
    for task in sorted(path for path in folder.iterdir() if path.is_dir()):
        try:
            outcomes.append(outcome(task))
        except (OSError, UnicodeError) as error:
            outcomes.append(f"error: {error}")
        print(f"{task.name}: {outcomes[-1]}", flush=True)
    print(f"resolved {sum(text.startswith('resolved') for text in outcomes)} of {len(outcomes)}")
    return int(not outcomes or any(text.startswith("error") for text in outcomes))


if __name__ == "__main__":
    if len(sys.argv) != 2 or not Path(sys.argv[1]).is_dir():
        sys.exit(__doc__)
    sys.exit(main(Path(sys.argv[1])))
