"""The rows of the benchmark, with their targets."""

import math
import sys
from argparse import Namespace
from collections.abc import Callable, Iterator
from pathlib import Path

import contestants
from contestants import Run
from manes_host import Project
from mock_model import Behaviour
from processes import Miss
from tables import Row
from work import questions

TOOLS = {"toolbox": "toolbox", "mcp": "MCP"}
CAPACITY = 16
THREAD_EVENTS = 10


class Bench:
    """Makes each run once, even if several rows need it."""

    def __init__(self, options: Namespace, home: Path) -> None:
        self.options = options
        self.home = home
        self.runs: dict[str, Run] = {}

    def once(self, name: str, measure: Callable[[], Run]) -> Run:
        if name not in self.runs:
            print(name, file=sys.stderr)
            try:
                self.runs[name] = measure()
            except (Miss, OSError) as error:
                self.runs[name] = Run(problem=str(error))
        return self.runs[name]

    def manes(self, name: str, project: Project, count: int, behaviour: Behaviour, thread: str | None = None) -> Run:
        arguments = self.options.manes, self.home, project, count, behaviour, self.options.limit, thread
        return self.once(f"Manes, {name}", lambda: contestants.manes(*arguments))

    def role(self, tool: str, count: int) -> Run:
        name = f"{TOOLS[tool]}, {count:,} conversations"
        return self.manes(name, Project(tool=tool), count, Behaviour(self.options.latency))

    def peer(self, name: str) -> Run:
        count = self.options.conversations
        arguments = name.lower(), count, Behaviour(self.options.latency), self.options.limit
        return self.once(f"{name}, {count:,} conversations", lambda: contestants.peer(*arguments))


def seconds(run: Run, figure: str) -> float | None:
    return None if run.problem else float(getattr(run, figure))


def ratio(work: str, measured_s: float | None, reference_s: float | None, reference: str, most: float) -> Row:
    measured, other = ("-" if value is None else f"{value:.2f} s" for value in (measured_s, reference_s))
    result = measured_s / reference_s if measured_s and reference_s else math.inf
    shown = f"{result:.2f}" if math.isfinite(result) else "failed"
    return Row(work, measured, f"{other} {reference}", shown, f"at most {most:g}", result <= most)


def dead_letters(work: str, run: Run) -> Row:
    result = "failed" if run.dead_letters is None else f"{run.dead_letters:,}"
    return Row(f"{work}: dead letters", "", "", result, "0", run.dead_letters == 0)


def time(bench: Bench) -> Iterator[Row]:
    count, reference_s = bench.options.conversations, seconds(bench.peer("asyncio"), "wall_s")
    for tool in bench.options.tools:
        measured_s = seconds(bench.role(tool, count), "wall_s")
        yield ratio(f"{count:,} conversations, {TOOLS[tool]}: time", measured_s, reference_s, "for asyncio", 1.5)


def processor(bench: Bench) -> Iterator[Row]:
    count, reference_s = bench.options.conversations, seconds(bench.peer("LangGraph"), "processor_s")
    for tool in bench.options.tools:
        work = f"{count:,} conversations, {TOOLS[tool]}: processor time"
        yield ratio(work, seconds(bench.role(tool, count), "processor_s"), reference_s, "for LangGraph in memory", 0.4)


def growth(bench: Bench) -> Iterator[Row]:
    count = bench.options.conversations
    for tool in bench.options.tools:
        many_s, few_s = (seconds(bench.role(tool, size), "processor_s") for size in (count, count // 10))
        work = f"ten times the conversations, {TOOLS[tool]}: processor time"
        yield ratio(work, many_s, few_s, f"for {count // 10:,} conversations", 11)


def memory(bench: Bench, agent: str, source: str | None, most_gib: int) -> Iterator[Row]:
    count, tool = bench.options.in_flight, bench.options.tools[0]
    name = f"{agent}, {TOOLS[tool]}, {count:,} in flight"
    run = bench.manes(name, Project(source, tool), count, Behaviour(hold=count))
    if not run.problem and run.counts.peak < count:
        run.problem = f"only {run.counts.peak:,} requests were in flight at once"
    gib = run.peak_mib / 1024
    measured = f"{run.peak_mib:,.0f} MiB with {run.counts.peak:,} in flight" if run.wall_s else "-"
    result, is_met = ("failed", False) if run.problem else (f"{gib:.2f} GiB", gib <= most_gib)
    yield Row(f"{name}: peak memory", measured, "", result, f"at most {most_gib} GiB", is_met)


def rate_limit(bench: Bench, retry_after_s: int | None) -> Iterator[Row]:
    count, latency_s = bench.options.events, bench.options.latency / 2
    name = f"{count:,} events, 429 above {CAPACITY}, {'with' if retry_after_s else 'without'} `Retry-After`"
    behaviour = Behaviour(latency_s, tool_calls=0, capacity=CAPACITY, retry_after_s=retry_after_s)
    run = bench.manes(name, Project(), count, behaviour)
    yield dead_letters(name, run)
    ideal_s = math.ceil(count / CAPACITY) * latency_s
    yield ratio(f"{name}: time", seconds(run, "wall_s"), ideal_s, f"with always {CAPACITY} in flight", 1.3)


def five_tools(bench: Bench) -> Iterator[Row]:
    name = "five tools of 1 s in one turn"
    run = bench.manes(name, Project(tool="mcp", mcp_delay_s=1), 1, Behaviour(tool_calls=5))
    yield ratio(f"{name}: time", seconds(run, "wall_s"), 1, "for one tool", 1.3)


def thread(bench: Bench) -> Iterator[Row]:
    name = f"{THREAD_EVENTS} events of one thread"
    behaviour = Behaviour(bench.options.latency / 10, tool_calls=0)
    run = bench.manes(name, Project("history.py", memory=True), THREAD_EVENTS, behaviour, thread="ada")
    calls = str(run.counts.requests) if run.wall_s else "failed"
    is_met = not run.problem and run.counts.requests == THREAD_EVENTS
    yield Row(f"{name}: model calls", "", "", calls, str(THREAD_EVENTS), is_met)
    is_in_order = run.history == questions(THREAD_EVENTS)
    order = " ".join(question.split()[-1] for question in run.history)
    yield Row(f"{name}: writes in order", order, "", "yes" if is_in_order else "no", "yes", is_in_order)
    yield dead_letters(name, run)


ROWS: dict[str, Callable[[Bench], Iterator[Row]]] = {
    "time": time,
    "processor": processor,
    "growth": growth,
    "memory-role": lambda bench: memory(bench, "role", None, 2),
    "memory-python": lambda bench: memory(bench, "Python agent", "conversation.py", 4),
    "429-retry-after": lambda bench: rate_limit(bench, 1),
    "429-plain": lambda bench: rate_limit(bench, None),
    "five-tools": five_tools,
    "thread": thread,
}
