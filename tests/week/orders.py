"""The plan for each order, and what the test has seen of it from outside the hosts."""

import asyncio
import time
from collections.abc import Awaitable
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

#: Larger refunds need an approval.
SMALL = 50
#: Where a request can be when a trouble begins.
Moment = Enum("Moment", "UNSENT DECIDING APPROVAL PAYING ANSWERING")


async def at_most(seconds: float, event: Awaitable[Any]) -> None:
    """Waits for an event, and goes on without it after this time."""
    with suppress(TimeoutError):
        await asyncio.wait_for(event, seconds)


@dataclass
class Use:
    """A request that shows a version of the deployment."""

    what: str
    version: int
    #: The number of the customer's message that has led to it.
    message: int
    time: float = field(default_factory=time.monotonic)


@dataclass
class Order:
    """A customer's name is `ORDER-NUMBER`. A refund is identified by its note, which is never repeated."""

    name: str
    amount: int
    moment: Moment
    streams: bool
    #: After an error, the customer writes again instead of waiting for the operator.
    asks_again: bool
    is_refused: bool
    #: The model tries to pay once more after a refund.
    tempts: bool
    #: The customer and the partition of each conversation. They all ask at the same time.
    threads: list[tuple[str, int]]

    arrived: asyncio.Event = field(default_factory=asyncio.Event)
    released: asyncio.Event = field(default_factory=asyncio.Event)

    #: When each message was sent.
    sent: list[float] = field(default_factory=list)
    answers: list[str] = field(default_factory=list)
    uses: list[Use] = field(default_factory=list)
    refunds: list[str] = field(default_factory=list)
    approved: set[str] = field(default_factory=set)
    denied: set[str] = field(default_factory=set)
    unknown: set[str] = field(default_factory=set)
    #: The reasons of its dead letters.
    failures: set[str] = field(default_factory=set)
    #: The flows that the operator has given up, and after which the customer has to write again.
    given_up: set[str] = field(default_factory=set)

    async def reach(self, moment: Moment) -> None:
        """Holds a request at its planned moment, so that a trouble finds it there on a machine of any speed."""
        if moment == self.moment:
            self.arrived.set()
            await self.released.wait()
