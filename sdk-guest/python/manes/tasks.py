"""Questions to other agents.

A task is an event with everything that follows from it. ``ask`` emits the event, waits until the
last agent has finished with it, and returns the answer: the event that no agent subscribes to. The
agent needs the grant to emit the event, such as ``publish = ["review"]``::

    from manes import tasks

    verdict = tasks.ask("review", "The refund of Ada")
    prices = tasks.ask_all("price", ["apple", "pear"])

The agent takes no memory while it waits, also for days, and continues after a restart of the host.
Its open tasks are cancelled when it has finished with its own event.

In unit tests, the agents that answer have to be on the same ``testing.Bus``.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from manes import _data, _event
from manes._agent import decode
from manes._call import HAS_HOST, call
from manes._event import Draft
from manes._failure import Reject
from manes._outcome import Done, Failed, Open, Outcome

__all__ = [
    "Decision",
    "Done",
    "Failed",
    "Open",
    "Outcome",
    "Vote",
    "ask",
    "ask_all",
    "cancel",
    "start",
    "votes",
    "wait",
]

_tasks: Any
if HAS_HOST:
    from manes._component import tasks as _tasks
else:
    from manes import _test_tasks as _tasks


def ask(topic: str, question: Any, kind: Any = Any) -> Any:
    """Asks the agent that subscribes to ``topic``, and returns its answer.

    The question needs a JSON form. ``kind`` is the type of the answer, as for the first parameter
    of a handler. Without it, the answer is the JSON value.

    Raises Reject if the agent fails, or if its answer has another type. Raises Denied if this agent
    may not emit the event, and OverBudget if a budget does not allow it.
    """
    [answer] = ask_all(topic, [question], kind)
    return answer


def ask_all(topic: str, questions: Sequence[Any], kind: Any = Any) -> list[Any]:
    """Asks several questions at the same time, and returns the answers in the same order.

    Raises the same exceptions as ``ask``, if one of the questions has no answer.
    """
    outcomes = wait(start([Draft(topic, _data.write(question)) for question in questions]))
    try:
        return [outcome.answer(kind) for outcome in outcomes]
    except Reject as error:
        raise Reject(f"the task {topic} has failed: {error}") from None


@dataclass(frozen=True)
class Vote:
    """The vote of one agent."""

    #: Name of the agent.
    agent: str
    #: The answer of the agent.
    answer: Any


@dataclass(frozen=True)
class Decision:
    """The votes of several agents."""

    #: True if enough agents agree.
    passed: bool
    #: The votes that were counted, in the order of the topics.
    votes: list[Vote]


def votes(
    topics: Sequence[str],
    question: Any,
    need: int,
    agrees: Callable[[Any], bool],
    kind: Any = Any,
) -> Decision:
    """Asks the same question on several topics, and counts the answers that agree.

    These are the answers for which ``agrees`` returns true. The function returns as soon as ``need``
    agents agree, or when so many cannot agree any more. An agent that fails does not agree::

        voters = ["clerk", "auditor", "fraud"]
        if tasks.votes(voters, refund, 2, lambda verdict: verdict["ok"]).passed:
            return emit("refund.paid", refund)

    Raises Denied if this agent may not emit one of the events.
    """
    ids = start([Draft(topic, _data.write(question)) for topic in topics])
    ended = min(need, len(ids))
    while True:
        outcomes = wait(ids, ended)
        counted = [vote for outcome in outcomes if (vote := _vote(outcome, kind))]
        yes = sum(bool(agrees(vote.answer)) for vote in counted)
        still_open = sum(isinstance(outcome, Open) for outcome in outcomes)
        if yes >= need or yes + still_open < need:
            cancel(ids)
            return Decision(yes >= need, counted)
        # At least so many further answers are necessary.
        ended = len(ids) - still_open + need - yes


def _vote(outcome: Outcome, kind: Any) -> Vote | None:
    """Returns the first result of a task as a vote, or None if it has another type."""
    match outcome:
        case Done([event, *_]):
            try:
                return Vote(event.source.removeprefix("agent/"), decode(event, kind))
            except Reject:
                return None
    return None


def start(events: Sequence[Draft]) -> list[str]:
    """Starts a task for each event, or none if there is an error.

    Returns the ids of the tasks in the same order. ``emit`` creates the events::

        ids = tasks.start([emit("review", text), emit("translate", text, delay_ms=1000)])

    Raises Denied if this agent may not emit one of the events, OverBudget if a budget does not
    allow them, and Invalid if an event is invalid.
    """
    started = {event.topic for event in events}
    _event.created[:] = [topic for topic in _event.created if topic not in started]
    ids: list[str] = call(_tasks.start, events)
    return ids


def wait(
    tasks: Sequence[str], need: int | None = None, *, within_ms: int | None = None
) -> list[Outcome]:
    """Waits until ``need`` of the tasks have ended, and returns the outcomes of all in their order.

    By default, it waits for all tasks. ``within_ms`` limits the time since the start of the last of
    these tasks. Tasks that have not ended are ``Open``.

    Raises Invalid if an id is not a task that the agent has started for its current event.
    """
    need = len(tasks) if need is None else need
    outcomes: list[Outcome] = call(_tasks.wait, tasks, need, within_ms)
    return outcomes


def cancel(tasks: Sequence[str]) -> None:
    """Cancels the open ones of these tasks.

    Raises the same exception as ``wait``.
    """
    call(_tasks.cancel, tasks)
