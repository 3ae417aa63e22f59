"""The law of the simulation: the counts add up. It judges only what a user can see, and does no I/O."""

import json
import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import pairwise
from typing import Any, Literal

from edges_plan import Project

#: A message has the subject `order.NAME`, and its result has `result.NAME`. No compaction erases these topics.
ORDER = re.compile(r"(?:order|other)[._](m\d+)")
LETTER = "refused."
LOSS = "refused.lost"
#: It counts the events that a section had not published when it was removed.
SUMMARY = "refused.unpublished"
TICK = "tick"


@dataclass(frozen=True)
class Fault:
    kind: str
    text: str
    #: True if the host may still make up for it.
    may_pass: bool = False


@dataclass(frozen=True)
class Message:
    """A message that the source has stored."""

    name: str
    subject: str
    is_wanted: bool
    #: The number of times that the stream had been deleted before.
    life: int


@dataclass(frozen=True)
class Event:
    """An event of the ledger, or a dead letter. An erased one has no attributes and no data."""

    topic: str
    flow: str
    time: float
    attributes: dict[str, str]
    data: Any
    record: int


@dataclass(frozen=True)
class Copy:
    """A message that the sink has stored."""

    topic: str
    flow: str
    time: float
    life: int


@dataclass(frozen=True)
class Break:
    """A time in which confirmations can get lost. With `forgetting`, they have arrived, but the ledger lacks them."""

    kind: Literal["crash", "forgetting"]
    begin: float
    end: float


@dataclass
class Facts:
    project: Project
    messages: list[Message] = field(default_factory=list)
    #: The subjects that the source still has, and the number of times that it was deleted.
    left: set[str] = field(default_factory=set)
    source_life: int = 0
    #: The time at which it was last deleted.
    deleted_at: float = 0
    #: True if the log of a host says since then that it may have had unread messages.
    has_logged: bool = False
    events: list[Event] = field(default_factory=list)
    #: The flows that `manes dead` lists.
    dead: set[str] = field(default_factory=set)
    copies: list[Copy] = field(default_factory=list)
    #: The number of messages that a compaction has erased from `out` before they were read.
    unseen: int = 0
    breaks: set[Break] = field(default_factory=set)
    #: The times in which the manifest had no section for the sink.
    without_section: list[tuple[float, float]] = field(default_factory=list)
    first_run: float = 0
    #: The name and the idempotency key of each write that the shop got.
    writes: list[tuple[str, str]] = field(default_factory=list)
    #: The names whose flows wait for a person, and those for which a person has allowed a repetition.
    asking: list[str] = field(default_factory=list)
    allowed: Counter[str] = field(default_factory=Counter)

    def letters(self) -> list[Event]:
        return [event for event in self.events if event.topic.startswith(LETTER) and event.flow in self.dead]

    def has_warned(self) -> bool:
        """True if a letter says that the deleted source may have had unread messages."""
        losses = (letter for letter in self.letters() if letter.topic == LOSS and letter.time >= self.deleted_at)
        if any(json.loads(letter.data)["messages"] is None for letter in losses):
            return True
        # A restored shared ledger cannot tell such a source from that of a new server.
        return self.has_logged and self.project.is_shared and any(each.kind == "forgetting" for each in self.breaks)


def clock(time: float) -> str:
    """As in the host's log."""
    return datetime.fromtimestamp(time, UTC).strftime("%T.%f")[:-4]


def name_of(topic: str, flow: str) -> str:
    """Only the runs of the schedule share their topics."""
    return f"{topic} of flow {flow[:8]}" if topic.endswith(TICK) else topic


def planned(event: Event) -> float | None:
    time = event.attributes.get("planned")
    return datetime.fromisoformat(time).timestamp() if time else None


def is_unpublished(letter: Event) -> bool:
    """False for the letter of an incoming message."""
    return not (ORDER.search(letter.topic) and "manessubject" in letter.attributes)


def of_source(facts: Facts) -> Iterator[Fault]:
    """Each stored message is exactly one event, one dead letter or one reported loss."""
    letters = facts.letters()
    topics = [event.topic for event in facts.events]
    topics += [letter.topic.removeprefix(LETTER) for letter in letters if not is_unpublished(letter)]
    counts = Counter(found[1] for topic in topics if (found := ORDER.match(topic)))
    for message in facts.messages:
        if (count := counts[message.name]) > message.is_wanted:
            kind = "doubled message" if message.is_wanted else "unwanted message"
            yield Fault(kind, f"{message.name} has become {count} events or dead letters")
    missing = [message for message in facts.messages if message.is_wanted and not counts[message.name]]
    if skipped := [message.name for message in missing if message.subject in facts.left]:
        yield Fault("skipped message", f"the source still has {skipped}, which are no events", may_pass=True)
    gone = [message for message in missing if message.subject not in facts.left]
    losses = [json.loads(letter.data) for letter in letters if letter.topic == LOSS]
    reported = sum(loss["messages"] or 0 for loss in losses)
    # Nobody can count the messages of a stream that no longer exists, so a warning has to do for them.
    has_warned = facts.has_warned()
    owed = [message.name for message in gone if message.life == facts.source_life or not has_warned]
    if reported < len(owed):
        yield Fault("silent loss", f"{owed} are gone, and {reported} losses are reported", may_pass=True)
    # Nor can anybody tell the subjects of messages that are gone.
    unwanted = [message for message in facts.messages if not message.is_wanted and message.subject not in facts.left]
    # A report may say that some of its messages can be events whose note a crash or a backup has missed.
    if reported - sum(loss["may_be_events"] for loss in losses) > len(gone) + len(unwanted) * facts.project.is_filtered:
        yield Fault("invented loss", f"{reported} losses are reported, but only {[m.name for m in gone]} are lost")


def may_repeat(facts: Facts, first: Copy, second: Copy) -> bool:
    """True if the confirmation of `first` may have been lost for longer than the sink remembered its id."""
    is_same_stream = first.life == second.life
    # The server's timer for the window is not exact.
    if is_same_stream and second.time - first.time < facts.project.window_s * 0.9:
        return False
    # A confirmation has arrived once the host has gone on to an event that did not exist at its time.
    newer = {name_of(event.topic, event.flow) for event in facts.events if event.time > first.time}
    later = [copy.time for copy in facts.copies if copy.time > first.time and name_of(copy.topic, copy.flow) in newer]
    arrived = min(later, default=math.inf)
    return any(
        each.begin < arrived if each.kind == "crash" else not is_same_stream
        for each in facts.breaks
        if first.time <= each.end and each.begin <= second.time
    )


def of_sink(facts: Facts, until: float) -> Iterator[Fault]:
    """Each event for the sink is a dead letter or is stored once, unless its confirmation was lost for too long."""
    copies = defaultdict(list)
    for copy in facts.copies:
        copies[name_of(copy.topic, copy.flow)].append(copy)
    for name, same in copies.items():
        if not name.startswith(LETTER) and not all(may_repeat(facts, *pair) for pair in pairwise(same)):
            times = " and ".join(clock(copy.time) for copy in same)
            yield Fault("doubled result", f"the sink has stored {name} at {times}")
    letters = [letter for letter in facts.letters() if is_unpublished(letter)]

    def is_owed(event: Event) -> bool:
        if event.topic.startswith(LETTER) or not (facts.project.is_shared or event.topic.startswith("result.")):
            return False
        return event.time <= until and not any(begin <= event.time <= end for begin, end in facts.without_section)

    def has_letter(event: Event) -> bool:
        reasons = (letter.attributes["manesreason"] for letter in letters if letter.topic == LETTER + event.topic)
        return any(event.flow[:8] in reason or not event.topic.endswith(TICK) for reason in reasons)

    missing = [event for event in facts.events if is_owed(event) and name_of(event.topic, event.flow) not in copies]
    missing = [event for event in missing if not has_letter(event)]
    excused: set[int] = set()
    for letter in (letter for letter in letters if letter.topic == SUMMARY):
        summary = json.loads(letter.data)
        first, last, count = summary["first"], summary["last"], summary["events"]
        named = [event for event in facts.events if event.topic.startswith("result.") and first <= event.record <= last]
        early = {name for name, same in copies.items() if same[0].time <= letter.time}
        waiting = [event for event in named if name_of(event.topic, event.flow) not in early and not has_letter(event)]
        # The section has come back, so it owes all that were not erased meanwhile.
        gone = {event.record for event in missing if event.data is None and first <= event.record <= last} - excused
        # The letter may also count events whose confirmations the ledger lacked.
        least = len(gone) + sum(event.data is not None for event in waiting)
        if {first, last} <= {event.record for event in named} and least <= count <= len(named):
            excused |= gone
        else:
            text = f"a letter counts {count} events in the records {first} to {last}, and not {least} to {len(named)}"
            yield Fault("wrong summary", text)
    missing = [event for event in missing if event.record not in excused]
    erased = sum(event.data is None for event in missing)
    if len(missing) > min(erased, facts.unseen):
        names = [name_of(event.topic, event.flow) for event in missing]
        kind = "erased result" if erased else "lost result"
        yield Fault(kind, f"{names} are neither in the sink nor dead letters", may_pass=True)


def of_schedule(facts: Facts, until: float) -> Iterator[Fault]:
    """Each due run starts exactly once. An erased run no longer tells its time, but it still counts."""
    runs = [planned(event) for event in facts.events if event.topic == TICK]
    for place, time in enumerate(runs):
        if time is not None and (ahead := round((time - facts.first_run) / facts.project.period_s) - place):
            kind = "lost run" if ahead > 0 else "doubled run"
            yield Fault(kind, f"{place} runs have preceded the one that was due as number {place + ahead + 1}")
            return
    is_waiting = TICK in facts.asking and not facts.project.may_overlap
    if not is_waiting and facts.first_run + len(runs) * facts.project.period_s <= until:
        yield Fault("lost run", f"the schedule has stopped after {len(runs)} runs", may_pass=True)


def of_shop(facts: Facts) -> Iterator[Fault]:
    """No write is repeated unasked."""
    # Each run of the schedule has its own key.
    distinct = {(name, key * (name == TICK)) for name, key in facts.writes}
    repeated = Counter(name for name, _ in facts.writes) - Counter(name for name, _ in distinct) - facts.allowed
    if repeated:
        yield Fault("repeated write", f"the shop got {list(repeated.elements())} again, and nobody was asked")


def faults(facts: Facts, last: str) -> list[Fault]:
    """Judges everything up to the result of the message `last`, which was sent after all was healed."""
    until = next((event.time for event in facts.events if event.topic == f"result.{last}"), 0)
    found = [*of_source(facts), *of_sink(facts, until), *of_shop(facts)]
    if facts.project.period_s:
        found += of_schedule(facts, until)
    if not until:
        found.append(Fault("standstill", f"{last} was sent after the healing, and has no result", may_pass=True))
    return found
