"""A slow model that never repeats its words, and that knows of a refund only what its prompt shows."""

import asyncio
import itertools
import json
import re
from collections import Counter
from typing import Any

from mock_server import Reply, send, whole
from network import joined, read_body, read_head
from orders import Moment, Order, Use

NOTE = re.compile(r"wording \d+ for message \d+")
ANSWER = re.compile(r"Order (\w+) is (refunded|being checked|refused|claimed already|in trouble) \(wording \d+\)\.")
#: The reason that people give for a refusal.
REASON = "the goods were used"
#: What the model concludes from a result, a failed turn or an earlier answer. The first match counts.
SIGNS = {
    "refunded": r"booked|took effect|is refunded",
    "refused": rf"{REASON}|is refused",
    "claimed already": r"once per|is claimed already",
    "being checked": r"unknown|is being checked",
}


def conclusion(messages: list[dict[str, Any]]) -> str | None:
    seen = "\n".join(str(each.get("content")) for each in messages if each["role"] in ("assistant", "tool"))
    return next((state for state, sign in SIGNS.items() if re.search(sign, seen)), None)


class Model:
    def __init__(self, orders: dict[str, Order], counts: Counter[str]) -> None:
        self.orders, self.counts = orders, counts
        self.key = "the-first-key"
        #: The number of further requests that get a 503.
        self.failures: float = 0
        #: The orders whose next request after a call of the shop gets a 400, which fails the turn.
        self.rejects: set[str] = set()
        self.wordings = itertools.count(1)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            target, headers = await read_head(reader)
            body = json.loads(await joined(read_body(reader, headers)))
            messages = body["messages"]
            start = max(index for index, each in enumerate(messages) if each["role"] == "user")
            [(amount, name, number)] = re.findall(r"\$(\d+) of (\w+) \(message (\d+)", messages[start]["content"])
            results = [each["content"] for each in messages[start:] if each["role"] == "tool"]
            order = self.orders[name]
            self.observe(order, int(number), target, messages)

            await order.reach(Moment.ANSWERING if results else Moment.DECIDING)
            if status := self.error(order, headers, bool(results)):
                self.counts[f"{status[:3]} of the model"] += 1
                writer.write(whole(status, {"error": {"message": status}}))
                continue

            state, wording = conclusion(messages), f"wording {next(self.wordings)}"
            pays_again = order.tempts and state in ("refunded", "being checked") and len(results) < 2
            if pays_again or not (state or results):
                self.counts["decisions to pay again"] += pays_again
                arguments = {"order": name, "amount": int(amount), "note": f"{wording} for message {number}"}
                reply = Reply(json.dumps(arguments), "refund", pieces=4, seconds=0.2)
            else:
                reply = Reply(f"Order {name} is {state or 'in trouble'} ({wording}).", pieces=6, seconds=0.4)
            await send(reply, [tool["function"]["name"] for tool in body["tools"]], writer)

    def observe(self, order: Order, number: int, target: str, messages: list[dict[str, Any]]) -> None:
        """Keeps what the judge needs of a request."""
        order.uses.append(Use("the model's address", int(target.split("/")[1]), number))
        order.uses.append(Use("the prompt", int(re.findall(r"edition (\d+)", messages[0]["content"])[0]), number))
        if messages[-1]["role"] == "tool" and conclusion(messages[-1:]) == "claimed already":
            order.denied.update(NOTE.findall(json.dumps(messages[-2])))

    def error(self, order: Order, headers: dict[str, str], has_called: bool) -> str | None:
        if self.failures > 0:
            self.failures -= 1
            return "503 Service Unavailable"
        if headers.get("authorization") != f"Bearer {self.key}":
            return "401 Unauthorized"
        if has_called and order.name in self.rejects:
            self.rejects.remove(order.name)
            return "400 Bad Request"
        return None
