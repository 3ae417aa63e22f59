"""A shop that books every refund that it gets. Each deployment has its own address, and old addresses still work."""

import asyncio
import re
from collections import Counter
from urllib.parse import parse_qsl, urlsplit

from mock_server import whole
from network import joined, read_body, read_head
from orders import Moment, Order, Use

BAD_GATEWAY = whole("502 Bad Gateway", {"error": "The gateway has lost its connection."})


class Shop:
    def __init__(self, orders: dict[str, Order], counts: Counter[str]) -> None:
        self.orders, self.counts = orders, counts
        #: The orders whose next refund gets a 502, before or after it is booked.
        self.loses_request: set[str] = set()
        self.loses_answer: set[str] = set()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            target, headers = await read_head(reader)
            await joined(read_body(reader, headers))
            query = dict(parse_qsl(urlsplit(target).query))
            writer.write(await self.refund(self.orders[query["order"]], query["note"], int(target.split("/")[1])))

    async def refund(self, order: Order, note: str, version: int) -> bytes:
        order.uses.append(Use("the shop's address", version, int(re.findall(r"message (\d+)", note)[0])))
        if order.name in self.loses_request:
            self.loses_request.remove(order.name)
            self.counts["502 before a booking"] += 1
            return BAD_GATEWAY
        order.refunds.append(note)
        self.counts["refunds"] += 1
        await order.reach(Moment.PAYING)
        if order.name in self.loses_answer:
            self.loses_answer.remove(order.name)
            self.counts["502 after a booking"] += 1
            return BAD_GATEWAY
        return whole("200 OK", {"booked": order.name})
