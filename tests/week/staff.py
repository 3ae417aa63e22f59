"""The people who approve refunds, and the operator who looks after dead letters."""

import asyncio
import json
import random
import re
from collections import Counter
from typing import Any

from hosts import Hosts
from model import NOTE, REASON
from network import Refused, joined, request
from orders import Moment, Order

#: A command also reports how its flow stands: done, failed again, or still open.
FLOW_CODES = (0, 3, 6)

Letter = dict[str, Any]


class Staff:
    def __init__(self, hosts: Hosts, orders: dict[str, Order], seed: int, counts: Counter[str]) -> None:
        self.hosts, self.orders, self.random, self.counts = hosts, orders, random.Random(seed), counts

    def order(self, letter: Letter) -> Order:
        return self.orders[letter["user"].partition("-")[0]]

    async def get(self, path: str) -> Any:
        return await self.hosts.cluster.ask(path, seconds=60)

    async def post(self, path: str, **body: str | bool) -> bool:
        """Returns False if the request no longer fits, for example because a killed host had recorded it."""
        cluster = self.hosts.cluster
        try:
            await cluster.at_any_door(
                lambda host: joined(request(host.port, path, body, authorization=cluster.authorization)), 60
            )
        except Refused as error:
            if error.status not in (404, 409):
                raise
            return False
        return True

    async def approve(self) -> None:
        while True:
            await asyncio.sleep(0.3)
            for letter in await self.get("/v1/decisions"):
                if letter["question"]:
                    await self.decide(letter, self.order(letter))

    async def decide(self, letter: Letter, order: Order) -> None:
        path = f"/v1/decisions/{letter['activation']}"
        if order.moment == Moment.APPROVAL and not order.released.is_set():
            order.arrived.set()
        elif order.is_refused:
            self.counts["refusals"] += await self.post(path, decision="refuse", question=letter["id"], reason=REASON)
        else:
            order.approved.add(letter["question"]["arguments"]["note"])
            self.counts["approvals"] += await self.post(path, decision="approve", question=letter["id"])

    async def operate(self) -> None:
        while True:
            await asyncio.sleep(1)
            for letter in await self.get("/v1/dead-letters"):
                self.counts["dead letters"] += 1
                self.order(letter).failures.add(letter["message"])
                await self.recover(letter, await self.unknown(letter))
            for letter in await self.get("/v1/decisions"):
                if not letter["question"]:
                    await self.resolve(letter, await self.unknown(letter))

    async def unknown(self, letter: Letter) -> set[str]:
        """The refunds whose outcome a letter reports as unknown."""
        doubtful = [write for write in letter["writes"] if not write["certain"]]
        notes = set(NOTE.findall(json.dumps(doubtful)))
        self.order(letter).unknown |= notes
        return notes

    def is_booked(self, letter: Letter, notes: set[str]) -> bool:
        return not notes.isdisjoint(self.order(letter).refunds)

    async def recover(self, letter: Letter, _unknown: set[str]) -> None:
        path = f"/v1/dead-letters/{letter['activation']}"
        if letter["flow"] in self.order(letter).given_up:
            await self.post(f"{path}/dismiss")
            return
        if self.random.random() < 0.25:
            arguments = ["retry", letter["activation"], "--timeout", "0", "--json"]
            [row] = json.loads(await self.hosts.command(*arguments, codes=FLOW_CODES))
            is_retried = row["status"] != "skipped"
        else:
            is_retried = await self.post(f"{path}/retry")
        self.counts["retried letters"] += is_retried
        if not is_retried and await self.is_overtaken(letter):
            self.counts["overtaken letters"] += await self.post(f"{path}/dismiss")

    async def is_overtaken(self, letter: Letter) -> bool:
        flows = await self.get(f"/v1/flows?user={letter['user']}")
        [own] = [flow for flow in flows if flow["flow"] == letter["flow"]]
        return any(flow["thread"] == own["thread"] and flow["record"] > own["record"] for flow in flows)

    def has_met_new_code(self, letter: Letter) -> bool:
        """True if a program's retry has left its record because of another prompt. Only a role keeps its prompt."""
        uses = [use for use in self.order(letter).uses if f"(message {use.message})" in letter["request"]]
        editions = {use.version for use in uses if use.what == "the prompt"}
        return self.hosts.is_native and len(editions) > 1 and "has not made the same call" in letter["message"]

    async def resolve(self, letter: Letter, unknown: set[str]) -> None:
        """Answers from the shop's books. Any other question stays open, and the judge reports it."""
        if self.has_met_new_code(letter):
            self.counts["given up after new code"] += 1
            await self.post(f"/v1/decisions/{letter['activation']}", decision="give-up", question=letter["id"])
            self.order(letter).given_up.add(letter["flow"])
        elif unknown:
            answer = "done" if self.is_booked(letter, unknown) else "repeat"
            self.counts[f"answers `{answer}`"] += 1
            await self.hosts.command("answer", letter["id"], answer, "--timeout", "0", codes=FLOW_CODES)


class OldStaff(Staff):
    """Follows the manual of 0.3.0: forks after an unknown write that the shop has booked, and otherwise requeues."""

    async def unknown(self, letter: Letter) -> set[str]:
        if letter["status"] != "unknown":
            return set()
        attempts = (await self.get(f"/v1/flows/{letter['flow']}"))["activations"]
        calls = [call["args"] for attempt in attempts for call in attempt["calls"] if "tools" in call["function"]]
        notes = set(NOTE.findall(json.dumps(calls))[-1:])
        self.order(letter).unknown |= notes
        return notes

    async def recover(self, letter: Letter, unknown: set[str]) -> None:
        path = f"/v1/dead-letters/{letter['activation']}"
        advice = re.search(r"manes (fork \w+ --call \d+)", letter["message"])
        if advice and self.is_booked(letter, unknown):
            answer = json.dumps({"ok": {"text": "booked", "data": None}})
            await self.hosts.command(*advice[1].split(), "--answer", answer, "--timeout", "0", codes=FLOW_CODES)
            await self.post(f"{path}/dismiss")
        else:
            self.counts["requeued letters"] += await self.post(f"{path}/requeue", repeat_writes=True)

    async def resolve(self, letter: Letter, _unknown: set[str]) -> None:
        await self.post(f"/v1/decisions/{letter['activation']}", decision="give-up", question=letter["id"])
