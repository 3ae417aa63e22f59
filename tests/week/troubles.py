"""What goes wrong. Each trouble meets new customers at every moment of a request, and whoever is left from before."""

import asyncio
import math
import random
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass

from hosts import Hosts
from model import Model
from orders import SMALL, Moment, Order
from proxy import Proxy
from shop import Shop

Trouble = Callable[[list[Order]], Awaitable[None]]


def release(orders: list[Order]) -> None:
    for order in orders:
        order.released.set()


@dataclass
class Troubles:
    hosts: Hosts
    model: Model
    shop: Shop
    proxy: Proxy
    random: random.Random
    outage_s: float

    def plan(self, days: int) -> list[Trouble]:
        """Every trouble happens once a day, except the long outage, which happens once."""
        daily = [self.brief_outage, self.rejections, self.impatient_proxy, self.bad_gateway, self.key_change]
        daily += [self.deployment, self.rollback, self.crash_after_deployment, self.killed_host]
        plan = [trouble for _ in range(days) for trouble in self.random.sample(daily, len(daily))]
        if self.outage_s:
            plan.insert(self.random.randrange(len(plan)), self.long_outage)
        return plan

    def victims(self, first: int, has_rule: bool) -> Iterator[Order]:
        """After the refund, there is always one customer who would ask again and one who would wait."""
        chance = self.random.random
        kinds = [(moment, chance() < 0.5) for moment in (Moment.UNSENT, Moment.DECIDING, Moment.APPROVAL)]
        kinds += [(moment, asks_again) for moment in (Moment.PAYING, Moment.ANSWERING) for asks_again in (False, True)]
        for number, (moment, asks_again) in enumerate(kinds, first):
            is_large = moment == Moment.APPROVAL or chance() < 0.3
            yield Order(
                name=f"A{number}",
                amount=self.random.randint(1, SMALL) + SMALL * is_large,
                moment=moment,
                streams=chance() < 0.4,
                asks_again=asks_again,
                is_refused=is_large and moment in (Moment.UNSENT, Moment.DECIDING) and chance() < 0.4,
                tempts=chance() < 0.3 and has_rule,
                threads=2 if chance() < 0.2 and has_rule else 1,
            )

    async def brief_outage(self, _: list[Order]) -> None:
        # After a fifth failure in a row, the host would leave the model alone for half a minute.
        self.model.failures = 4

    async def long_outage(self, orders: list[Order]) -> None:
        self.model.failures = math.inf
        release(orders)
        await asyncio.sleep(self.outage_s / 2)
        await self.random.choice([self.deployment, self.killed_leader, self.impatient_proxy])(orders)
        await asyncio.sleep(self.outage_s / 2)
        self.model.failures = 0

    async def rejections(self, orders: list[Order]) -> None:
        self.model.rejects.update(order.name for order in orders)

    async def impatient_proxy(self, _: list[Order]) -> None:
        # The client gives up after the third cut.
        for _cut in range(self.random.randint(1, 3)):
            self.proxy.cut()
            await asyncio.sleep(1.2)

    async def bad_gateway(self, orders: list[Order]) -> None:
        for order in orders:
            is_early = order.moment in (Moment.UNSENT, Moment.DECIDING)
            (self.shop.loses_request if is_early else self.shop.loses_answer).add(order.name)

    async def key_change(self, orders: list[Order]) -> None:
        self.model.key = f"key-{self.random.getrandbits(64):016x}"
        # Sometimes the provider revokes the old key before the hosts have the new one.
        if self.random.random() < 0.5:
            release(orders)
            await asyncio.sleep(0.5)
        await self.hosts.store_key(self.model.key)

    async def deployment(self, _: list[Order]) -> None:
        await self.hosts.deploy()

    async def rollback(self, _: list[Order]) -> None:
        if not self.hosts.can_roll_back():
            await self.hosts.deploy()
        await self.hosts.roll_back()

    async def killed_leader(self, _: list[Order]) -> None:
        await self.hosts.kill(await self.hosts.leader())

    async def crash_after_deployment(self, orders: list[Order]) -> None:
        await self.hosts.deploy()
        await self.killed_leader(orders)

    async def killed_host(self, orders: list[Order]) -> None:
        """Kills any host while the requests are moving."""
        release(orders)
        await asyncio.sleep(self.random.uniform(0, 0.5))
        await self.hosts.kill(self.random.choice(self.hosts.cluster.hosts))
