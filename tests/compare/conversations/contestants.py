"""Gives conversations to one contestant, with a mock of its own, and checks the answers."""

import json
import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path

from manes_host import HERE, START_S, Host, Project, running
from mock_model import Behaviour, Counts
from processes import Meter, Miss, next_line, request, started
from work import WARM_UP, answer_to, questions

# The number of submissions at a time. They share the syncs of the ledger.
CONNECTIONS = 16
MOCK_POLL_S = 0.02
HOST_POLL_S = 0.5


@dataclass
class Run:
    """The figures of one contestant. If it has a problem, they meet no target."""

    problem: str | None = None
    wall_s: float = 0
    processor_s: float = 0
    mcp_processor_s: float = 0
    peak_mib: float = 0
    counts: Counts = field(default_factory=Counts)
    #: None if the events have not ended, or if the contestant is not Manes.
    dead_letters: int | None = None
    #: The questions that the agent has written into the memory.
    history: list[str] = field(default_factory=list)


@dataclass
class Mock:
    port: int

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def counts(self) -> Counts:
        return Counts(**request(("127.0.0.1", self.port), "/counts"))


@contextmanager
def mocked(behaviour: Behaviour) -> Iterator[Mock]:
    with started(sys.executable, HERE / "mock_model.py", json.dumps(asdict(behaviour))) as process:
        yield Mock(int(next_line(process, "the mock", START_S)))


def checked(meter: Meter, mock: Mock, answers: list[object]) -> Run:
    run = Run(wall_s=meter.wall_s, processor_s=meter.processor_s, peak_mib=meter.peak_mib, counts=mock.counts())
    pairs = zip(questions(len(answers)), answers, strict=True)
    if wrong := [answer for question, answer in pairs if answer != answer_to(question)]:
        run.problem = f"{len(wrong):,} answers are missing or wrong, such as: {wrong[0]}"
    return run


def peer(name: str, count: int, behaviour: Behaviour, limit_s: float) -> Run:
    variables = {**os.environ, "LANGSMITH_TRACING": "false"}
    with (
        mocked(behaviour) as mock,
        started(sys.executable, HERE / "peer.py", name, mock.url, count, env=variables) as process,
    ):
        next_line(process, name, START_S)
        with Meter(process.pid) as meter:
            print(file=process.stdin, flush=True)
            answers = next_line(process, name, limit_s)
            meter.read()
        return checked(meter, mock, json.loads(answers))


def submit_all(host: Host, count: int, thread: str | None, deadline: float) -> list[str]:
    """Returns the flows. The events of a thread are submitted one after the other, to give them an order."""
    more = {"thread": thread} if thread else {}

    def submit(question: str) -> str:
        if time.monotonic() > deadline:
            raise Miss("the host did not accept all events in time")
        return str(host.submit(question, **more)["flow"])

    with ThreadPoolExecutor(1 if thread else CONNECTIONS) as pool:
        return list(pool.map(submit, questions(count)))


def wait_for_end(host: Host, mock: Mock, meter: Meter, count: int, deadline: float) -> bool:
    """Questions cost the host processor time, so it gets few of them until the mock has sent the last answer."""
    asked = time.monotonic()
    while (now := time.monotonic()) < deadline:
        if now - asked > HOST_POLL_S or mock.counts().final >= count:
            asked = now
            if host.is_idle():
                # The search for open flows reads all flows, which must not count.
                meter.read()
                if not host.has_open_flows():
                    return True
        time.sleep(MOCK_POLL_S)
    meter.read()
    return False


def manes(
    binary: Path, home: Path, project: Project, count: int, behaviour: Behaviour, limit_s: float, thread: str | None
) -> Run:
    with mocked(behaviour) as mock, running(binary, home, project, mock.url) as host:
        if not host.submit(WARM_UP, wait_ms=25_000)["outcome"]["ended"]:
            raise Miss("the conversation before the measurement did not end")
        mcp_before_s = host.mcp_processor_s()
        deadline = time.monotonic() + limit_s
        with Meter(host.pid) as meter:
            flows = submit_all(host, count, thread, deadline)
            has_ended = wait_for_end(host, mock, meter, count, deadline)
        answers = host.answers() if has_ended else {}
        run = checked(meter, mock, [answers.get(flow) for flow in flows])
        run.mcp_processor_s = host.mcp_processor_s() - mcp_before_s
        dead = host.get("dead-letters")
        if has_ended or dead:
            run.dead_letters = len(dead)
        if not has_ended:
            run.problem = f"stopped after {limit_s:g} s, with {run.counts.final:,} of {count:,} answers"
        elif dead:
            run.problem = f"{len(dead):,} dead letters, such as: {dead[0]['message']}"
        if project.memory:
            for entry in host.get("memory?prefix=shared/history"):
                run.history = [question for question in json.loads(entry["value"]) if question != WARM_UP]
        return run
