"""The world around examples/support: its model, its shop, its customers and the person who approves refunds.

The mocks keep their own books, so the checks do not rely on what the hosts say about themselves.
"""

import asyncio
import json
import random
import re
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from cluster import REPOSITORY, Cluster, Failed, Host
from mock_server import Call, Mock, Reply, sections
from network import Refused, request, server_events

EXAMPLE = REPOSITORY / "examples/support"
#: The example's budget for a user and a day, and the prices of a token, in millionths of a dollar.
BUDGET, INPUT_PRICE, OUTPUT_PRICE = 500_000, 3, 15
MAX_TOKENS = 2000
OVER_BUDGET = "You have reached today's limit."
SNIPPET = 'tools["carrier/getRate"](service="standard")["dollars"] + 2'
#: What customers want, and what the last tool then has to say. The person refuses the refund of a fraud.
WISHES = {"order": "a kettle", "return": "7", "refund": "paid back", "fraud": "not this one"}


def manifest(url: str, example: Path = EXAMPLE) -> str:
    """The example's manifest with the mocks. The folder of its own shop would keep the agent on the leader."""
    text = (example / "manes.toml").read_text()
    for pattern, replacement in [
        (r"\[capability\.shop\]\n(.+\n)+", ""),
        (r"\[model\.default\]\n(.+\n)+", ""),
        (r"\[agent\.support\]\n", r'\g<0>hosts = "all"\n'),
        (r"http://127\.0\.0\.1:8701", url),
    ]:
        text, count = re.subn(pattern, replacement, text)
        if count != 1:
            raise Failed(f"the example's manifest has {count} matches of {pattern}")
    price = f"price = {{ input = {INPUT_PRICE}, output = {OUTPUT_PRICE} }}"
    return f"{text}{sections(url)}{price}\nmax_tokens = {MAX_TOKENS}\n"


@dataclass
class Message:
    #: It is also the idempotency key, the first word of the text, and the name of the order.
    name: str
    user: str
    wish: str
    is_costly: bool
    flow: str = ""
    answer: str = ""
    #: The texts of the model that the stream has shown and not withdrawn.
    streamed: dict[int, str] = field(default_factory=dict)
    #: All answers that the model has begun to write. A fault makes a host ask more than once.
    written: list[str] = field(default_factory=list)


class Customers:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.dice = cluster, random.Random(seed)
        self.mock = Mock(self.model, self.shop)
        self.messages: dict[str, Message] = {}
        self.threads: list[list[Message]] = []
        #: The bill of each user and day.
        self.bills: Counter[tuple[str, int]] = Counter()
        #: The idempotency key of each request for a refund, by order. The shop pays once for each key.
        self.refunds: defaultdict[str, list[str]] = defaultdict(list)
        self.decided: set[str] = set()
        self.resumed = 0
        #: Decided questions that were listed as open, as by a leader that does not know yet of its successor.
        self.stale = 0
        self.problems: list[str] = []

    async def model(self, call: Call) -> Reply:
        names = [text.split()[0] for text in call.asked]
        message = self.messages[names[-1]]
        steps = {
            "order": [("orders", {"customer": message.user})],
            "return": [("search", {"query": "cost of returning an item"}), ("python", {"code": SNIPPET})],
        }.get(message.wish, [("refund", {"customer": message.user, "order": message.name})])
        if len(call.results) < len(steps):
            tool, arguments = steps[len(call.results)]
            reply = Reply(json.dumps(arguments), tool)
        else:
            # Like a real model, it never repeats its words, so that two joined answers differ from both.
            word = self.dice.randbytes(self.dice.randint(4, 16)).hex()
            reply = Reply(f"{word} | {' '.join(names)} | {call.question} | {call.results[-1]} {word}")
            message.written.append(reply.text)
        reply.pieces, reply.seconds = 8, self.dice.uniform(0.1, 1.5)
        if message.is_costly:
            # These calls have no faults, because the retry of a call may exceed its reservation.
            reply.output_tokens = MAX_TOKENS
        elif self.dice.random() < 0.04:
            reply.fault = self.dice.choice(["rate limit", "broken stream"])
        cost = reply.input_tokens * INPUT_PRICE + reply.output_tokens * OUTPUT_PRICE
        self.bills[message.user, time.gmtime().tm_yday] += cost
        return reply

    async def shop(self, target: str, headers: dict[str, str]) -> Any:
        url = urlsplit(target)
        if url.path != "/refunds":
            return {"/orders": WISHES["order"], "/rates/standard.json": {"dollars": 5}}[url.path]
        [order] = parse_qs(url.query)["order"]
        self.refunds[order].append(headers["idempotency-key"])
        if order not in self.decided:
            self.problems.append(f"{order} was paid before anybody had decided")
        # The money is gone, and the host does not know it yet.
        await asyncio.sleep(1.5)
        return WISHES["refund"]

    async def decide(self) -> None:
        """Answers questions until it is cancelled."""
        records: dict[str, int] = {}
        while True:
            for waiting in await self.cluster.ask("/v1/decisions"):
                if not (question := waiting["question"]):
                    raise Failed(f"an event waits for an operator: {waiting}")
                order = question["arguments"]["order"]
                self.stale += order in records
                body = {"decision": "approve", "question": question["leaf"]}
                if self.messages[order].wish == "fraud":
                    body |= {"decision": "refuse", "reason": WISHES["fraud"]}
                self.decided.add(order)
                try:
                    record = (await self.cluster.ask(f"/v1/decisions/{waiting['activation']}", body))["record"]
                    if records.setdefault(order, record) != record:
                        self.problems.append(f"the acknowledged decision about {order} was lost")
                except Refused as error:
                    # An earlier try has arrived, and only its answer was lost.
                    if error.status not in (404, 409):
                        raise
            await asyncio.sleep(0.3)

    async def visit(self, user: str, is_costly: bool = False, text: str = "Hello.") -> None:
        """A customer writes in three threads at once. A costly one asks for more than the budget allows."""
        threads = {}
        for name in "abc":
            # An approved refund without a budget would wait for the next day.
            wishes = ["order"] * 4 if is_costly else self.dice.choices(list(WISHES), [2, 1, 4, 1], k=4)
            threads[name] = [Message(f"{user}-{name}{at}", user, wish, is_costly) for at, wish in enumerate(wishes)]
        await asyncio.gather(*(self.converse(name, thread, text) for name, thread in threads.items()))

    async def converse(self, name: str, thread: list[Message], text: str) -> None:
        """Sends all messages without waiting for answers. An acknowledged message is never sent again."""
        self.threads.append(thread)
        for message in thread:
            self.messages[message.name] = message
            data = json.dumps(f"{message.name} {text}")
            event = {"topic": "support", "user": message.user, "thread": name, "data": data}
            message.flow = (await self.cluster.ask("/v1/events", event, idempotency_key=message.name))["flow"]
        for message in thread:
            await self.follow(message)

    async def follow(self, message: Message) -> None:
        """Reads the stream of a flow to its end, and moves to any door when it breaks or has lasted three seconds."""
        headers = {"authorization": self.cluster.authorization}

        async def read(host: Host) -> str:
            is_resumed = "last_event_id" in headers
            async for fields in server_events(request(host.port, f"/v1/runs/{message.flow}", **headers)):
                if "id" in fields:
                    headers["last_event_id"] = fields["id"]
                match json.loads(fields.get("data", "{}")):
                    case {"type": "text", "message": number, "text": text}:
                        shown = message.streamed[number] = message.streamed.get(number, "") + text
                        if not any(whole.startswith(shown) for whole in message.written) and OVER_BUDGET not in shown:
                            self.problems.append(f"no answer to {message.name} (flow {message.flow}) began {shown!r}")
                    case {"type": "withdraw", "messages": numbers}:
                        for number in numbers:
                            message.streamed.pop(number, None)
                    case {"type": "end", "error": error, "text": text}:
                        self.resumed += is_resumed
                        return f"error: {error}" if error else text
            raise EOFError

        async def read_known(host: Host) -> str:
            try:
                return await read(host)
            except Refused as error:
                if error.status != 404:
                    raise
                self.problems.append(f"{time.strftime('%X')} {host.name} denies the acknowledged flow {message.flow}")
                raise EOFError from error

        try:
            message.answer = await self.cluster.at_any_door(read_known, seconds=3)
        except (Failed, Refused) as error:
            raise Failed(f"{message.name} was acknowledged as flow {message.flow}, and has no end: {error}") from error

    def check(self) -> Iterator[str]:
        yield from self.problems
        for thread in self.threads:
            yield from check_thread(thread)
        for message in self.messages.values():
            paid = len(set(self.refunds.get(message.name, [])))
            if paid != (1 if message.wish == "refund" else 0):
                yield f"the {message.wish} {message.name} (flow {message.flow}) was paid {paid} times"
        for (user, _), bill in self.bills.items():
            if bill > BUDGET:
                yield f"{user} has cost ${bill / 1e6:.3f}, which is over the budget"
        if not any(message.answer.startswith(OVER_BUDGET) for message in self.messages.values()):
            yield "no customer has reached the budget"


def check_thread(thread: list[Message]) -> Iterator[str]:
    """Each answer names the turns that the model saw, which have to be all earlier ones, once and in order."""
    turns = []
    for message in thread:
        if message.is_costly and message.answer.startswith(OVER_BUDGET):
            continue
        turns.append(message.name)
        parts = message.answer.split(" | ")
        if parts[1:2] != [" ".join(turns)] or WISHES[message.wish] not in parts[-1]:
            yield f"the {message.wish} {message.name} (flow {message.flow}) has the answer {message.answer!r}"
        elif "".join(message.streamed.values()) != message.answer:
            yield f"the stream of {message.name} (flow {message.flow}) has shown {message.streamed}"
