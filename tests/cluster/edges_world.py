"""A real host between a source, a sink and a shop. It performs the steps of a plan, and gathers the facts."""

import asyncio
import itertools
import json
import math
import re
import signal
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from cluster import PATIENCE_S, Failed, Server, until
from edges_host import SimulatedHost
from edges_law import TICK, Break, Copy, Facts, Message, planned
from edges_plan import Project
from jetstream import JetStream
from network import LOOPBACK

SINK_BYTES = 400_000
MESSAGE_BYTES = 30_000
#: A message in a stream needs about this much besides its data.
FRAME_BYTES = 40
#: A host that cannot write may be unable to finish its attempts.
STOP_ON_FULL_DISK_S = 3


@dataclass(frozen=True)
class Programs:
    manes: Path
    nats: Path
    #: The fixture that runs the script in its event.
    agent: Path


class World:
    def __init__(self, folder: Path, programs: Programs, project: Project, shop: str) -> None:
        self.project, self.shop, self.facts = project, shop, Facts(project)
        self.server = Server(folder / "server")
        self.server.command = [str(programs.nats), "--config", "nats.conf"]
        self.nats = JetStream(self.server.port)
        self.host = SimulatedHost(folder / "host", programs.manes, project, programs.agent, shop, self.server.port)
        self.source, self.sink = ("MANES_test_in", "MANES_test_out") if project.is_shared else ("ORDERS", "RESULTS")
        self.sink_life, self.next_copy, self.next_record, self.runs = 0, 1, 0, itertools.count()
        self.questions: list[Any] = []
        self.is_disk_full = self.has_begun = False
        #: The length of the host's log when the source was last deleted.
        self.logged_before = 0

    async def begin(self, has_small_disk: bool) -> None:
        """Returns when the source and the schedule have begun, because they owe nothing before."""
        project = self.project
        config = {
            "listen": f"{LOOPBACK}:{self.server.port}",
            "http": f"{LOOPBACK}:{self.server.monitor}",
            "max_payload": 1_200_000,
            "jetstream": {"store_dir": str(self.server.folder), "max_file_store": 100 << 30},
        }
        (self.server.folder / "nats.conf").write_text(json.dumps(config, indent=2))
        self.server.start()
        await self.server.ready()
        if has_small_disk:
            self.host.mount_disk()
        if not project.is_shared:
            retention = "workqueue" if project.is_work_queue else "limits"
            settings = {"subjects": ["order.>", "other.>"], "retention": retention, "max_msgs": project.source_max}
            await self.nats.demand("STREAM.CREATE.ORDERS", name="ORDERS", **settings)
            await self.create_sink()
            await self.send(*["plain"] * project.history)
        await self.start()

        async def is_connected() -> bool:
            source, sink = [await self.nats.ask(f"STREAM.INFO.{name}") for name in (self.source, self.sink)]
            return "state" in source and "state" in sink and source["state"]["consumer_count"] > 0

        async def first_run() -> float | None:
            events, _ = await self.host.events(0)
            return next((planned(event) for event in events if event.topic == TICK), None)

        await until("the consumer", is_connected)
        if project.is_shared:
            await self.change_sink(duplicate_window=project.window_s * 10**9)
        if project.period_s:
            self.facts.first_run = await until("the first run of the schedule", first_run)
        self.has_begun = True

    def close(self, keeps_files: bool) -> None:
        self.nats.close()
        for node in (self.host, self.server):
            if node.process:
                node.process.kill()
                node.process.wait()
        self.host.unmount_disk(keeps_files)

    async def wait(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def send(self, *kinds: str) -> None:
        for kind in kinds:
            name = f"m{len(self.facts.messages)}"
            subject = {"other": f"other.{name}", "invalid": f"order.{name}.é"}.get(kind, f"order.{name}")
            subject = "manes.test.in." * self.project.is_shared + subject
            # JSON needs six bytes for this character, so the event fits into the ledger but not into `out`.
            huge = ("\x01", 210_000) if self.project.is_shared else ("x", MESSAGE_BYTES + 1)
            text, size = {"large": ("x", 8000), "huge": huge}.get(kind, ("x", 1))
            script: list[Any] = [["http", "POST", f"{self.shop}/{name}"]] * (kind == "pay")
            script.append(["emit", f"result.{name}", text, {"size": size}])
            if size > 1:
                script = [["emit", f"result.{name}.before", "x"], *script, ["emit", f"result.{name}.after", "x"]]
            data = json.dumps(script).encode().ljust(1_050_000 * (kind == "oversized"))
            if not await self.nats.store(subject, data):
                raise Failed(f"the source has refused {name}")
            is_wanted = kind != "other" and (self.has_begun or self.project.start == "all")
            self.facts.messages.append(Message(name, subject, is_wanted, self.facts.source_life))

    async def start(self) -> None:
        self.host.start()
        try:
            await self.host.ready()
        except Failed:
            if not self.is_disk_full:
                raise

    async def halt(self, how: signal.Signals) -> None:
        begin = time.time()
        is_orderly = await self.host.end(how, STOP_ON_FULL_DISK_S if self.is_disk_full else PATIENCE_S)
        if not is_orderly or self.is_disk_full:
            self.facts.breaks.add(Break("forgetting" if is_orderly else "crash", begin, time.time()))

    async def kill(self) -> None:
        await self.halt(signal.SIGKILL)

    async def stop(self) -> None:
        await self.halt(signal.SIGTERM)

    async def insist(self, command: Callable[[], Awaitable[object]]) -> None:
        """Repeats a command that fails while the server of a shared ledger comes back."""
        for _ in range(40 * self.project.is_shared):
            with suppress(Failed):
                await command()
                return
            await asyncio.sleep(3)
        await command()

    async def back_up(self) -> None:
        await self.insist(self.host.back_up)

    async def restore(self) -> None:
        if self.project.is_shared:
            for stream in ("MANES_test", "MANES_test_archive"):
                await self.nats.ask(f"STREAM.DELETE.{stream}")
        await self.host.restore()
        self.facts.breaks.add(Break("forgetting", time.time(), time.time()))

    async def compact(self) -> None:
        if self.project.is_shared:
            await self.read_sink()
        if self.is_disk_full:
            with suppress(Failed):
                await self.host.manes("compact", "--older-than", "1s")
        else:
            await self.insist(lambda: self.host.manes("compact", "--older-than", "1s"))

    async def run(self) -> None:
        """Also works without a host, and then leaves its result to the next one."""
        name = f"r{next(self.runs)}"
        await self.host.manes("run", f"order.{name}", json.dumps([["emit", f"result.{name}", "x"]]))

    async def apply(self, part: str | None = None) -> None:
        """Changes a part of the manifest. A host that does not run reads it at its start."""
        if part:
            self.host.edits[part] += 1
        self.host.write_manifest()
        if self.host.runs():
            await self.insist(lambda: self.host.manes("apply"))

    async def remove_section(self) -> None:
        self.facts.without_section.append((time.time(), math.inf))
        self.host.has_section = False
        self.host.write_manifest()
        try:
            await self.host.manes("apply")
        except Failed:
            # A refusal loses nothing.
            await self.add_section()

    async def add_section(self) -> None:
        if not self.host.has_section:
            self.host.has_section = True
            await self.apply()
            self.facts.without_section[-1] = (self.facts.without_section[-1][0], time.time())

    async def fill_disk(self, room_kib: int) -> None:
        self.host.fill_disk(room_kib)
        self.is_disk_full = True

    async def free_disk(self) -> None:
        self.host.free_disk()
        self.is_disk_full = False
        if self.host.process and not self.host.runs():
            await self.kill()
            await self.start()

    async def restart_server(self, how: str, seconds: float) -> None:
        begin = time.time()
        self.nats.close()
        await self.server.stop(signal.Signals[how])
        self.facts.breaks.add(Break("crash", begin, time.time()))
        await asyncio.sleep(seconds)
        self.server.start()
        await self.server.ready()

    async def delete_consumer(self) -> None:
        for name in (await self.nats.demand(f"CONSUMER.NAMES.{self.source}"))["consumers"] or []:
            await self.nats.ask(f"CONSUMER.DELETE.{self.source}.{name}")

    async def purge_source(self) -> None:
        await self.nats.demand(f"STREAM.PURGE.{self.source}")

    async def recreate_source(self) -> None:
        settings = (await self.nats.demand(f"STREAM.INFO.{self.source}"))["config"]
        self.logged_before, self.facts.deleted_at = self.host.log.stat().st_size, time.time()
        await self.nats.demand(f"STREAM.DELETE.{self.source}")
        self.facts.source_life += 1
        await self.nats.demand(f"STREAM.CREATE.{self.source}", **settings)

    async def change_sink(self, **changes: int) -> None:
        settings = (await self.nats.demand(f"STREAM.INFO.{self.sink}"))["config"]
        await self.nats.demand(f"STREAM.UPDATE.{self.sink}", **settings | changes)

    async def fill_sink(self, room: int) -> None:
        """Only hosts may publish on `out`, so that stream is told to refuse them instead."""
        if self.project.is_shared:
            return await self.change_sink(max_msg_size=1)
        while True:
            used = (await self.nats.demand("STREAM.INFO.RESULTS"))["state"]["bytes"]
            if (size := SINK_BYTES - room - used - 2 * FRAME_BYTES) <= 0:
                return
            await self.nats.store("ballast", bytes(min(size, MESSAGE_BYTES)))

    async def free_sink(self) -> None:
        if self.project.is_shared:
            return await self.change_sink(max_msg_size=-1)
        await self.nats.demand("STREAM.PURGE.RESULTS", filter="ballast")

    async def remove_sink(self) -> None:
        # No message may arrive between the reading and the deletion.
        await self.fill_sink(0)
        await self.read_sink()
        await self.nats.demand("STREAM.DELETE.RESULTS")
        self.sink_life, self.next_copy = self.sink_life + 1, 1

    async def create_sink(self) -> None:
        limits = {"max_bytes": SINK_BYTES, "max_msg_size": MESSAGE_BYTES, "discard": "new"}
        settings = {"subjects": ["result.>", "ballast"], "duplicate_window": self.project.window_s * 10**9}
        await self.nats.demand("STREAM.CREATE.RESULTS", name="RESULTS", **settings, **limits)

    async def read_sink(self) -> None:
        prefix = "manes.test.out." * self.project.is_shared
        async for stored in self.nats.read(self.sink, f"{prefix}>" if prefix else "result.>", self.next_copy):
            flow = json.loads(stored.data)["flow"] if prefix else stored.headers["Manes-Flow"]
            self.facts.copies.append(Copy(stored.subject.removeprefix(prefix), flow, stored.time, self.sink_life))
            self.facts.unseen += stored.sequence - self.next_copy if prefix else 0
            self.next_copy = stored.sequence + 1

    async def observe(self) -> None:
        """Updates the facts after the last restore. It reads the source first, whose messages move into the ledger."""
        facts = self.facts
        state = (await self.nats.demand(f"STREAM.INFO.{self.source}", subjects_filter=">"))["state"]
        facts.left = set(state.get("subjects", {}))
        events, self.next_record = await self.host.events(self.next_record)
        facts.events += events
        facts.dead = {letter["flow"] for letter in await self.host.ask("/v1/dead-letters")}
        self.questions = await self.host.ask("/v1/decisions")
        facts.asking = [question["topic"].removeprefix("order.") for question in self.questions]
        await self.read_sink()
        logged = self.host.log.read_text(encoding="latin-1")
        facts.has_logged = re.search(rf"\b{self.source}\b.*\blost\b", logged[self.logged_before :]) is not None
        # On an overloaded machine, a confirmation can also be lost by coming too late.
        for text in re.findall(r"(?m)^(\d\S+Z) .*cannot publish.*(?:timed out|does not answer)", logged):
            moment = datetime.fromisoformat(text).timestamp()
            facts.breaks.add(Break("crash", moment, moment))

    async def is_busy(self) -> bool:
        return any(agent["queued"] or agent["running"] for agent in (await self.host.ask("/v1/deployments"))["agents"])

    async def allow_repetitions(self) -> None:
        """Answers the questions that were last observed, as a person who wants the writes again."""
        self.facts.allowed.update(self.facts.asking)
        for question in self.questions:
            answer = {"decision": "repeat", "question": question["id"]}
            await self.host.ask(f"/v1/decisions/{question['activation']}", answer)
