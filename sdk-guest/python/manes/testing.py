"""Runs agents in unit tests, without a host and without WebAssembly::

    from main import agent
    from manes import testing

    def test_greets_by_name():
        [event] = testing.run(agent, "hello.greet", {"name": "Ada"}, config={"greeting": "Ahoy"})
        assert event.json() == {"text": "Ahoy, Ada"}
        assert testing.log()[0].message == "greeting Ada"

A capability, a model, a tool or a request needs a mock. With pytest::

    monkeypatch.setattr(models, "ask", lambda model, prompt: "A day in Oslo")

The memory needs no mock. A test finds the keys ``agent/…`` of the agent ``hello`` below
``agents/hello/``. Schedules need no mock either: in a test, ``schedules.all()`` returns those of
all agents. If an agent starts tasks, the agents that answer have to be on the same ``Bus``.
"""

from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from manes import _data, _event, _host, _test_memory, _test_tasks
from manes._agent import Agent, matches
from manes._event import Draft, Event
from manes._failure import Denied, Reject, Retry
from manes._host import Line
from manes._outcome import Done, Failed, Outcome
from manes._test_memory import reset

__all__ = ["Bus", "Failure", "Flow", "Line", "event", "log", "reset", "run"]

#: Attempts that the bus makes if the handler raises Retry each time.
ATTEMPTS_MAX = 3
#: Maximum number of events in one flow on the bus.
EVENTS_MAX = 1000


def event(
    topic: str,
    data: Any = None,
    *,
    user: str | None = None,
    thread: str | None = None,
    **attributes: Any,
) -> Event:
    """Creates an event with JSON data, or with binary data if the data are bytes.

    The attributes replace fields of the event. With a content type, a text is used as it is::

        testing.event("note.written", "Buy milk", content_type="text/plain")
        testing.event("chat.asked", "Hello", user="ada", thread="trip")
    """
    content_type = "application/json"
    if isinstance(data, bytes):
        content_type = "application/octet-stream"
    elif "content_type" not in attributes:
        data = _data.write(data)
    values = {
        "id": "event-1",
        "topic": topic,
        "source": "client/test",
        "flow": "4bf92f3577b34da6a3ce929d0e0e4736",
        "time": "2026-01-01T00:00:00.000000000Z",
        "content_type": content_type,
        "data": data,
    }
    return _with_user(Event(**values | attributes), user, thread)


def _with_user(event: Event, user: str | None, thread: str | None) -> Event:
    given = {_event.USER: user, _event.THREAD: thread}
    added = {name: value for name, value in given.items() if value is not None}
    return replace(event, extensions=event.extensions | added)


def run(
    agent: Agent,
    topic: str | Event,
    data: Any = None,
    *,
    config: Mapping[str, str] | None = None,
    attempt: int = 1,
) -> list[Draft]:
    """Handles one event as a component does, and returns the events that the agent emits.

    The first argument after the agent is a topic, or an event from ``event``. Exceptions of the
    handler are not caught: Reject, Retry, and the author's own mistakes.
    """
    _host.lines.clear()
    return _deliver(
        agent, topic if isinstance(topic, Event) else event(topic, data), config, attempt
    )


def log() -> list[Line]:
    """Returns the lines that were logged since the start of the last ``run``."""
    return list(_host.lines)


def _deliver(
    agent: Agent,
    event: Event,
    config: Mapping[str, str] | None,
    attempt: int,
    tasks: _test_tasks.Tasks | None = None,
) -> list[Draft]:
    # An agent that starts a task is still handling its own event.
    outer = _host.settings, _host.attempts, _event.created[:]
    _host.settings, _host.attempts = dict(config or {}), attempt
    try:
        with _test_memory.attempt(agent.name, event), _test_tasks.attempt(tasks):
            return agent.handle(event)
    finally:
        _host.settings, _host.attempts, _event.created[:] = outer


@dataclass(frozen=True)
class Failure:
    """An event that an agent did not handle. A host keeps it as a dead letter."""

    agent: str
    event: Event
    reason: str


@dataclass
class Flow:
    """An event and everything that followed from it, also in tasks.

    A failure in a task is not a failure of the flow, because the agent that has started the task
    gets it as the outcome.
    """

    #: All events in their order, including the first one.
    events: list[Event] = field(default_factory=list)
    failures: list[Failure] = field(default_factory=list)

    def on(self, topic: str) -> list[Event]:
        """Returns the events on a topic. The topic can have wildcards."""
        return [event for event in self.events if matches(topic, event.topic)]


class Bus:
    """Delivers events between several agents in memory::

        flow = testing.Bus(shop, mailer).run("shop.ordered", {"item": "apple"})
        assert flow.on("mail.sent")[0].json() == {"to": "ann@example.com"}
        assert not flow.failures

    Each agent receives the topics of its handlers. It can emit on the topics that it publishes.
    Delays take no time. If a handler raises Retry, the bus makes up to 3 attempts. Other exceptions
    than Reject and Retry end the test.
    """

    def __init__(
        self, *agents: Agent, config: Mapping[str, Mapping[str, str]] | None = None
    ) -> None:
        """Creates a bus. ``config`` has the settings of each agent by the agent's name."""
        self.agents = agents
        self.config = config or {}

    def run(self, topic: str | Event, data: Any = None) -> Flow:
        """Submits an event, and delivers it and all events that follow from it."""
        _host.lines.clear()
        first = topic if isinstance(topic, Event) else event(topic, data)
        flow = Flow([first])
        self._follow(first, flow)
        return flow

    def _follow(self, first: Event, flow: Flow) -> list[Event]:
        """Delivers an event and all events that follow from it.

        Returns the events that no agent subscribes to.
        """
        unrouted, pending = [], deque([first])
        while pending:
            cause = pending.popleft()
            receivers = [
                agent
                for agent in self.agents
                if any(matches(pattern, cause.topic) for pattern in agent.handlers)
            ]
            if not receivers:
                unrouted.append(cause)
            for agent in receivers:
                for draft in self._handle(agent, cause, flow):
                    pending.append(_publish(draft, cause, agent, flow))
        return unrouted

    def _handle(self, agent: Agent, event: Event, flow: Flow) -> list[Draft]:
        """Makes the attempts for one event. A failure goes to the flow."""
        tasks = _test_tasks.Tasks(
            lambda drafts: _check(agent, drafts),
            lambda draft: self._run_task(_publish(draft, event, agent, flow), flow),
        )
        reason = ""
        for attempt in range(1, ATTEMPTS_MAX + 1):
            try:
                drafts = _deliver(agent, event, self.config.get(agent.name), attempt, tasks)
                _check(agent, drafts)
                return drafts
            except Reject as error:
                reason = str(error)
                break
            except Retry as error:
                reason = str(error)
        flow.failures.append(Failure(agent.name, event, reason))
        return []

    def _run_task(self, first: Event, flow: Flow) -> Outcome:
        """Runs a task to its end. Its events go to the flow, and its failures to the outcome."""
        task = Flow(flow.events)
        results = self._follow(first, task)
        if task.failures:
            return Failed(f"{task.failures[0].agent}: {task.failures[0].reason}")
        if first in results:
            return Failed(f"no agent subscribes to {first.topic}")
        return Done(sorted(results, key=lambda result: result.source))


def _check(agent: Agent, drafts: Sequence[Draft]) -> None:
    """Raises Denied if the agent does not publish one of the topics."""
    for draft in drafts:
        if not any(matches(pattern, draft.topic) for pattern in agent.publishes):
            raise Denied(f"{agent.name} does not publish {draft.topic}; add it to publishes=[…]")


def _publish(draft: Draft, cause: Event, agent: Agent, flow: Flow) -> Event:
    """Adds the event that a host would deliver for a draft to the flow."""
    if len(flow.events) == EVENTS_MAX:
        last = " → ".join(event.topic for event in flow.events[-4:])
        raise RuntimeError(f"the flow has more than {EVENTS_MAX} events; the last: {last}")
    following = replace(
        cause,
        id=f"event-{len(flow.events) + 1}",
        topic=draft.topic,
        source=f"agent/{agent.name}",
        content_type=draft.content_type,
        data=draft.data,
        cause=cause.id,
        extensions=draft.extensions,
    )
    following = _with_user(following, cause.user, cause.thread)
    flow.events.append(following)
    return following
