"""Customers who ask for refunds through OpenAI's client, with its default retries and without idempotency keys."""

import asyncio
import time
from collections import Counter

import openai
from cluster import Cluster
from model import ANSWER
from orders import Moment, Order

#: After so many messages in a thread, even an impatient customer waits.
MESSAGES = 3


class Customers:
    def __init__(self, cluster: Cluster, client: openai.AsyncOpenAI, counts: Counter[str]) -> None:
        self.cluster, self.client, self.counts = cluster, client, counts

    async def visit(self, order: Order) -> None:
        await order.reach(Moment.UNSENT)
        chats = (self.converse(order, user, f"chat{number}") for number, (user, _) in enumerate(order.threads))
        await asyncio.gather(*chats)
        order.arrived.set()

    async def converse(self, order: Order, user: str, thread: str) -> None:
        messages = 0
        while True:
            text = f"Please refund ${order.amount} of {order.name} (message {len(order.sent)})."
            order.sent.append(time.monotonic())
            messages += 1
            answer = await self.say(order, user, thread, text)
            if answer is None and order.asks_again and messages < MESSAGES:
                self.counts["messages after an error"] += 1
                continue
            if not ANSWER.search(answer or ""):
                answer = await self.wait(order, user, text)
            if answer is not None:
                order.answers.append(answer)
                return

    async def say(self, order: Order, user: str, thread: str, text: str) -> str | None:
        """The answer, or None after an error."""
        try:
            answer = await self.client.chat.completions.create(
                model="support",
                messages=[{"role": "user", "content": text}],
                user=user,
                metadata={"thread": thread},
                stream=order.streams,
            )
            if not order.streams:
                return answer.choices[0].message.content
            return "".join([choice.delta.content or "" async for chunk in answer for choice in chunk.choices])
        except openai.APIError:
            return None

    async def wait(self, order: Order, user: str, text: str) -> str | None:
        """Waits for the result of a message's flow. Returns None if the message has reached no host or was given up."""
        while True:
            await asyncio.sleep(1)
            flows = await self.cluster.ask(f"/v1/flows?user={user}", seconds=60)
            flows = [flow for flow in flows if text in flow["data"]]
            if all(flow["flow"] in order.given_up for flow in flows):
                return None
            for flow in flows:
                if flow["status"] == "done":
                    view = await self.cluster.ask(f"/v1/flows/{flow['flow']}?calls=false", seconds=60)
                    return "".join(event["data"] for event in view["events"] if event["result"])
