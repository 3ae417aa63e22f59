"""The event loop of components, with a simulated host."""

import asyncio
import time

import pytest
from manes import _started
from manes._component.loop import Loop


class Host:
    """Each call takes as many milliseconds as its argument says."""

    def __init__(self):
        self.ms, self.ids, self.ends, self.log = 0, 0, {}, []

    def monotonic(self):
        self.log.append("clock")
        return self.ms / 1000

    def start(self, ms):
        self.ids += 1
        self.ends[self.ids] = self.ms + ms
        return self.ids

    def next(self, within):
        self.log.append("next")
        first = min(self.ends, key=self.ends.get, default=None)
        if first and (within is None or self.ends[first] <= self.ms + within):
            self.ms = max(self.ms, self.ends.pop(first))
            return first
        self.ms += within or 0
        return None

    def finish(self, call):
        return call

    def cancel(self, call):
        self.log.append(f"cancel {call}")
        self.ends.pop(call, None)

    def call(self, ms):
        return _started.result(self, ms)


@pytest.fixture
def host(monkeypatch):
    host = Host()
    monkeypatch.setattr(_started, "calls", host)
    monkeypatch.setattr(time, "monotonic", host.monotonic)
    return host


def run(function):
    with asyncio.Runner(loop_factory=Loop) as runner:
        return runner.run(function())


def test_calls_overlap_without_a_reading_of_the_clock(host):
    async def main():
        return await asyncio.gather(host.call(30), host.call(10))

    assert run(main) == [1, 2]
    assert (host.ms, host.log) == (30, ["next", "next"])


def test_a_timeout_cancels_its_call(host):
    async def main():
        other = asyncio.create_task(host.call(10))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(host.call(9000), 0.5)
        return await other

    cancelled = 3 - run(main)
    assert f"cancel {cancelled}" in host.log
    assert 500 <= host.ms <= 501


def test_calls_that_ended_while_the_loop_was_blocked_do_not_time_out(host):
    async def main():
        calls = asyncio.gather(*(asyncio.wait_for(host.call(10), 1) for _ in range(9)))
        await asyncio.sleep(0.001)
        host.ms += 5000
        return await calls

    assert len(run(main)) == 9


def test_a_busy_task_does_not_starve_calls(host):
    async def main():
        call = asyncio.create_task(host.call(0))
        while not call.done():
            await asyncio.sleep(0)

    run(main)
    assert host.log == ["next"]


def test_a_deadlock_is_an_error(host):
    with pytest.raises(RuntimeError, match="all tasks wait"):
        run(asyncio.Event().wait)


def test_a_timer_ends_although_the_clock_stands_still(host, monkeypatch):
    monkeypatch.setattr(time, "monotonic", lambda: 7.0)
    run(lambda: asyncio.sleep(60))
    assert host.log == ["next"]
