"""The host of the simulation, with its manifest, its disk and its backup."""

import asyncio
import json
import os
import re
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

from cluster import PATIENCE_S, Failed, Host, until
from edges_law import TICK, Event
from edges_plan import Project
from network import LOOPBACK, Refused, encoded, joined, read_body, read_head

DISK_BYTES = 160 << 20
#: A ledger keeps this much of such a disk free for a compaction.
SPARE_BYTES = DISK_BYTES // 4 * 17 // 16

AGENT = """
results = ["result.>"]

[agent.clerk]
component = {component}
subscribe = ["order.>", "other.>", "tick"]
publish = ["result.>"]
http = ["POST {shop}/"]
config = {{ edit = "{edit}" }}
"""
SOURCE = """
[nats.in.orders]
stream = "ORDERS"
start = "{start}"
"""
SINK = """
[nats.out.results]
topic = "result.>"
stream = "RESULTS"
"""
SCHEDULE = """
[schedule.tick]
at = "*/{period_s} * * * * *"
topic = "tick"
data = {script}
"""


class SimulatedHost(Host):
    def __init__(self, folder: Path, program: Path, project: Project, agent: Path, shop: str, nats_port: int) -> None:
        super().__init__(folder, program, 0)
        self.project, self.agent, self.shop, self.nats = project, agent, shop, f"nats://{LOOPBACK}:{nats_port}"
        self.command = [str(program), "up", "--wait", "--no-dashboard", "--json"]
        self.variables["NO_COLOR"] = "1"
        self.home, self.disk, self.backup = folder / ".home", folder / ".manes", folder / "backup"
        self.edits = {"agent": 0, "schedule": 0, "section": 0}
        self.has_section = True
        self.write_manifest()
        if project.is_shared:
            self.variables["MANES_LEDGER"] = f"{self.nats}/test"

    def write_manifest(self) -> None:
        project = self.project
        text = AGENT.format(component=json.dumps(str(self.agent)), shop=self.shop, edit=self.edits["agent"])
        text += f'[nats]\nurl = "{self.nats}"\n'
        if project.is_shared:
            text += f"out_batch = {project.out_batch}\n"
        else:
            text += SOURCE.format(start=project.start) + 'subject = "order.>"\n' * project.is_filtered
            text += SINK * self.has_section
        for number in range(self.edits["section"]):
            text += f'[nats.out.unused-{number}]\ntopic = "result.unused"\nsubject = "unused"\n'
        if project.period_s:
            script = [["http", "POST", f"{self.shop}/{TICK}"], ["emit", f"result.{TICK}", str(self.edits["schedule"])]]
            text += SCHEDULE.format(period_s=project.period_s, script=json.dumps(script))
            text += "" if project.may_overlap else "overlap = false\n"
        (self.folder / "manes.toml").write_text(text)

    def runs(self) -> bool:
        return self.process is not None and self.process.poll() is None

    async def ask(self, path: str, body: Any = None) -> Any:
        """Makes a request on the Unix socket."""
        self.running()
        if not (sockets := re.findall(r'"control":"([^"]+)"', self.log.read_text(errors="replace"))):
            raise ConnectionError("the host has no socket yet")
        reader, writer = await asyncio.open_unix_connection(sockets[-1])
        try:
            writer.write(encoded(0, path, body))
            async with asyncio.timeout(PATIENCE_S):
                status, headers = await read_head(reader)
                text = await joined(read_body(reader, headers))
        finally:
            writer.close()
        if int(status) >= 400:
            raise Refused(int(status), f"{path}: {text}")
        return json.loads(text)

    async def ready(self) -> None:
        async def answers() -> Any:
            with suppress(OSError, EOFError, Refused):
                return await self.ask("/v1/deployments")

        await until("the host to answer", answers)

    async def end(self, how: signal.Signals, seconds: float) -> bool:
        """Kills the host if it needs longer, as a supervisor does. Returns true if it has ended in good order."""
        if not (process := self.process):
            return True
        process.send_signal(how)
        with suppress(subprocess.TimeoutExpired):
            await asyncio.to_thread(process.wait, seconds)
        process.kill()
        code = await asyncio.to_thread(process.wait)
        self.process = None
        return code == 0

    async def events(self, first: int) -> tuple[list[Event], int]:
        """The events from this record on, and the number of the next record."""
        events = []
        while True:
            page = await self.ask(f"/v1/records?kind=event&bodies=true&from={first}")
            for record in page["records"]:
                body = record["body"] or {}
                time, attributes = record["time_ns"] / 1e9, body.get("extensions", {})
                data = body.get("data")
                events.append(Event(record["topic"], record["flow"], time, attributes, data, record["record"]))
            if (first := page["next"]) >= page["total"]:
                return events, first

    def mount_disk(self) -> None:
        self.disk.mkdir()
        mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES},mode=700", "tmpfs", self.disk])
        if mounted.returncode != 0:
            raise Failed("cannot mount a small disk")

    def unmount_disk(self, keeps_files: bool) -> None:
        if self.disk.is_mount():
            if keeps_files:
                shutil.copytree(self.disk, self.folder / "disk", ignore=shutil.ignore_patterns("ballast"))
            subprocess.run(["umount", "--lazy", self.disk], check=True)

    def fill_disk(self, room_kib: int) -> None:
        """Leaves this much room for events. Without any, the host can still write a few small files."""
        left = SPARE_BYTES + (room_kib << 10) if room_kib else 1 << 20
        with (self.disk / "ballast").open("wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, max(shutil.disk_usage(self.disk).free - left, 1))

    def free_disk(self) -> None:
        (self.disk / "ballast").unlink()

    async def back_up(self) -> None:
        shutil.rmtree(self.backup, ignore_errors=True)
        await self.manes("backup", str(self.backup))

    async def restore(self) -> None:
        """Follows the manual. A shared ledger comes back on a new machine, after the server has lost it."""
        if self.project.is_shared:
            for entry in self.home.iterdir():
                if entry.is_dir() and entry.name not in ("keys", "cache"):
                    shutil.rmtree(entry)
            copy = shutil.copytree(self.backup, self.folder / "restored")
            await self.manes("copy", self.variables["MANES_LEDGER"], "--ledger", str(copy))
            shutil.rmtree(copy)
        else:
            shutil.rmtree(self.disk / "ledger")
            shutil.copytree(self.backup, self.disk / "ledger")
            await self.manes("restore", "--accept-head")
