"""A load balancer that can lose its patience with slow requests."""

import asyncio
import random
import re
from collections import Counter
from contextlib import suppress

from cluster import Cluster
from network import LOOPBACK


class Proxy:
    def __init__(self, cluster: Cluster, seed: int, counts: Counter[str]) -> None:
        self.cluster, self.random, self.counts = cluster, random.Random(seed), counts
        self.upstreams: set[asyncio.StreamWriter] = set()

    def cut(self) -> None:
        """Ends all open requests. An answer that has not begun becomes a 504."""
        self.counts["cut requests"] += len(self.upstreams)
        for upstream in self.upstreams:
            upstream.close()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        body = await reader.readexactly(int(re.findall(rb"(?i)content-length: (\d+)", head)[0]))
        self.counts["retries of the client"] += b"x-stainless-retry-count: 0" not in head.lower()
        has_begun = False
        with suppress(OSError):
            answer, upstream = await asyncio.open_connection(LOOPBACK, self.random.choice(self.cluster.hosts).port)
            self.upstreams.add(upstream)
            try:
                upstream.write(re.sub(rb"(?i)connection: keep-alive", b"connection: close", head) + body)
                while data := await answer.read(1 << 16):
                    has_begun = True
                    writer.write(data)
                    await writer.drain()
            finally:
                self.upstreams.remove(upstream)
                upstream.close()
        if not has_begun:
            writer.write(b"HTTP/1.1 504 Gateway Timeout\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")
