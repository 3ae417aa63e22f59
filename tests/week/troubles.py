"""What goes wrong. Each trouble meets new customers at every moment of a request, and whoever is left from before."""

import asyncio
import math
import random
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass

from cluster import Failed, Host, user_of
from hosts import Hosts
from model import Model
from network import Incomplete, joined, request
from orders import SMALL, Moment, Order
from proxy import Proxy
from shop import Shop

Trouble = Callable[[list[Order]], Awaitable[None]]


def release(orders: list[Order]) -> None:
    for order in orders:
        order.released.set()


def home(orders: list[Order]) -> int:
    """The partition in which a trouble meets these orders."""
    return orders[0].threads[0][1]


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
        if self.hosts.partitions > 1:
            daily += [self.killed_leader_of_partition_0, self.deployment_without_a_partition]
        plan = [trouble for _ in range(days) for trouble in self.random.sample(daily, len(daily))]
        if self.outage_s:
            plan.insert(self.random.randrange(len(plan)), self.long_outage)
        return plan

    def victims(self, trouble: Trouble, first: int, has_rule: bool) -> Iterator[Order]:
        """After the refund, there is always one customer who would ask again and one who would wait."""
        chance, count = self.random.random, self.hosts.partitions
        is_elsewhere = trouble in (self.killed_leader_of_partition_0, self.deployment_without_a_partition)
        own = self.random.randrange(1 if is_elsewhere else 0, count)
        others = [other for other in range(count) if other != own]
        kinds = [(moment, chance() < 0.5) for moment in (Moment.UNSENT, Moment.DECIDING, Moment.APPROVAL)]
        kinds += [(moment, asks_again) for moment in (Moment.PAYING, Moment.ANSWERING) for asks_again in (False, True)]
        for number, (moment, asks_again) in enumerate(kinds, first):
            is_large = moment == Moment.APPROVAL or chance() < 0.3
            partitions = [own]
            # The model lets two customers of different partitions decide at the same instant.
            if has_rule and (chance() < 0.2 or others and moment == Moment.DECIDING):
                partitions.append(self.random.choice(others or [own]))
            yield Order(
                name=f"A{number}",
                amount=self.random.randint(1, SMALL) + SMALL * is_large,
                moment=moment,
                streams=chance() < 0.4,
                asks_again=asks_again,
                is_refused=is_large and moment in (Moment.UNSENT, Moment.DECIDING) and chance() < 0.4,
                tempts=chance() < 0.3 and has_rule,
                threads=[(user_of(partition, count, f"A{number}"), partition) for partition in partitions],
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

    async def killed_leader(self, orders: list[Order]) -> None:
        await self.hosts.kill(await self.hosts.leader(home(orders)))

    async def killed_leader_of_partition_0(self, orders: list[Order]) -> None:
        """It decides `once`, and dies at about the time at which the other partitions ask it."""
        async with self.hosts.turn:
            leader = await self.hosts.leader(0)
            release(orders)
            await asyncio.sleep(self.random.uniform(0, 0.4))
            async with self.hosts.without(leader):
                pass

    async def deployment_without_a_partition(self, orders: list[Order]) -> None:
        """A new message already waits when the partition returns, and must get the version that it has missed."""
        hosts, cluster, away = self.hosts, self.hosts.cluster, home(orders)

        async def missing(door: Host) -> list[str]:
            try:
                await joined(request(door.port, "/v1/decisions", authorization=cluster.authorization))
            except Incomplete as answer:
                return answer.missing.split(", ")
            return []

        async with hosts.turn, hosts.without(*cluster.hosts_of(away)):
            await hosts.switch(len(hosts.terms) + 1, "deploy")
            if str(away) not in await cluster.at_any_door(missing, 60):
                raise Failed(f"the list of questions does not say that it lacks partition {away}")
            release(orders)

    async def crash_after_deployment(self, orders: list[Order]) -> None:
        await self.hosts.deploy()
        await self.killed_leader(orders)

    async def killed_host(self, orders: list[Order]) -> None:
        """Kills any host while the requests are moving."""
        release(orders)
        await asyncio.sleep(self.random.uniform(0, 0.5))
        await self.hosts.kill(self.random.choice(self.hosts.cluster.hosts))
