"""`manes up` with one agent, which answers events on `chat` with events on `chat.done`."""

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from processes import Miss, next_line, processor_s, request, started
from work import PROMPT, TOOL

HERE = Path(__file__).resolve().parent
REPO = HERE.parents[2]
TOOLBOX = REPO / "guests/target/wasm32-wasip2/release/fragile.wasm"
# This includes building and compiling a Python agent.
START_S = 180


@dataclass(frozen=True)
class Project:
    #: A file in `agents`. Without it, the agent is a role.
    source: str | None = None
    #: `toolbox` or `mcp`.
    tool: str | None = None
    mcp_delay_s: float = 0
    memory: bool = False

    def manifest(self, url: str) -> str:
        lines = ['results = ["chat.done"]', "[model.default]", 'uses = "openai/mock"', f'url = "{url}/v1"']
        if self.source:
            lines += ["[agent.chat]", 'source = "agent.py"', 'subscribe = ["chat"]', 'publish = ["chat.done"]']
            lines += ['models = ["default"]', f'config = {{ prompt = "{PROMPT}" }}']
        else:
            lines += ["[role.chat]", f'prompt = "{PROMPT}"']
        if self.memory:
            lines += ['memory = ["shared/history"]']
        if self.tool:
            lines += [f'tools = ["desk/{TOOL}"]']
        if self.tool == "toolbox":
            lines += ["[capability.desk]", f"component = {json.dumps(str(TOOLBOX))}"]
        if self.tool == "mcp":
            command = [sys.executable, str(HERE / "mcp_tool.py"), str(self.mcp_delay_s)]
            lines += ["[mcp.desk]", f"command = {json.dumps(command)}", f'reads = ["{TOOL}"]']
        return "\n".join(lines) + "\n"


def data_of(event: dict[str, Any]) -> Any:
    """A role answers with plain text, and a Python agent with JSON."""
    return json.loads(event["data"]) if event["datacontenttype"] == "application/json" else event["data"]


@dataclass
class Host:
    pid: int
    control: str
    folder: Path

    def get(self, path: str) -> Any:
        return request(self.control, f"/v1/{path}")

    def submit(self, question: str, **more: object) -> Any:
        return request(self.control, "/v1/events", {"topic": "chat", "data": json.dumps(question), **more})

    def is_idle(self) -> bool:
        """Cheap, but an event that waits for a retry may be in none of these numbers."""
        [agent] = self.get("deployments")["agents"]
        return not (agent["queued"] or agent["running"] or agent["parked"])

    def has_open_flows(self) -> bool:
        return bool(self.get("flows?status=open&last=1"))

    def answers(self) -> dict[str, Any]:
        """The results by flow."""
        found, position = {}, 0
        while True:
            page = self.get(f"records?kind=event&topic=chat.done&bodies=true&from={position}")
            found.update({record["flow"]: data_of(record["body"]) for record in page["records"]})
            if (position := page["next"]) >= page["total"]:
                return found

    def mcp_processor_s(self) -> float:
        file = self.folder / "mcp.pid"
        return processor_s(int(file.read_text())) if file.exists() else 0


@contextmanager
def home_with_compilers(languages: Path) -> Iterator[Path]:
    """A temporary MANES_HOME, so that no keys or indexes stay behind."""
    with tempfile.TemporaryDirectory(prefix="manes-") as home:
        if (languages / "tools").is_dir():
            Path(home, "tools").symlink_to(languages.resolve() / "tools")
        yield Path(home)


@contextmanager
def running(manes: Path, home: Path, project: Project, url: str) -> Iterator[Host]:
    variables = {name: value for name, value in os.environ.items() if not name.startswith("MANES_")}
    # The ledger has to be on a disk, and /tmp may be in memory.
    with tempfile.TemporaryDirectory(prefix="conversations-", dir=REPO / "target") as work:
        folder, log = Path(work, "project"), Path(work, "log")
        folder.mkdir()
        (folder / "manes.toml").write_text(project.manifest(url))
        if project.source:
            shutil.copy(HERE / "agents" / project.source, folder / "agent.py")
        options = {"cwd": folder, "env": {**variables, "MANES_HOME": str(home)}}
        with (
            log.open("w") as errors,
            started(manes.resolve(), "up", "--json", "--no-dashboard", stderr=errors, **options) as process,
        ):
            try:
                ready = json.loads(next_line(process, "the host", START_S))
                if "control" not in ready:
                    raise Miss(f"the host did not start: {ready}")
                yield Host(process.pid, ready["control"], folder)
            except (Miss, OSError):
                print(log.read_text()[-2000:], file=sys.stderr)
                raise
