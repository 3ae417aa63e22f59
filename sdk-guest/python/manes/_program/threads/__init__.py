"""A component has one stack. ``pools`` do their work at once, and other threads run in ``scheduler``."""

import asyncio

from manes._component import loop
from manes._program.hooks import replace
from manes._program.threads import pools, waits


def install() -> None:
    """Replaces threads, their pools and the event loop."""
    loop.install()
    replace(asyncio.unix_events._UnixDefaultEventLoopPolicy, _loop_factory=loop.Loop)
    pools.install()
    waits.install()
