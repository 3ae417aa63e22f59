"""Turns a seed into a project, and into the steps that disturb it. The plan never depends on what a host does."""

import random
from dataclasses import dataclass
from typing import Literal

#: `pay` also writes to the shop. `large` and `huge` have three results, of which the second fits only into a sink with
#: much room, or into none. `invalid` has a subject that is no topic, `oversized` is too large for an event, and `other`
#: is filtered out.
Kind = Literal["plain", "pay", "large", "huge", "invalid", "oversized", "other"]
KINDS: dict[Kind, float] = {"plain": 8, "pay": 6, "large": 3, "huge": 0.5, "invalid": 1, "oversized": 0.1, "other": 2}

#: A seed uses only a few of these, so that they often meet each other.
TROUBLES = ["kill", "stop", "restore", "compact", "apply", "server", "consumer", "purge", "recreate", "full sink"]
TROUBLES_OF_FOLDERS = ["full disk", "full disk", "absent sink", "absent section", "run"]
PAUSES_S = [0, 0, 0, 0.02, 0.1, 0.3, 0.3, 1.5, 3]


@dataclass(frozen=True)
class Project:
    #: A shared ledger uses `manes.NAME.in` and `out`, and a ledger in a folder uses sections.
    is_shared: bool
    start: Literal["all", "new"]
    #: The number of messages that the source has before the first host starts.
    history: int
    is_filtered: bool
    is_work_queue: bool
    #: The source drops its oldest messages beyond this number. -1 stands for no limit.
    source_max: int
    #: The time for which the sink remembers ids.
    window_s: int
    #: The time between two runs of the schedule, or 0 without one.
    period_s: int
    may_overlap: bool
    out_batch: int


@dataclass(frozen=True)
class Step:
    #: The name of a method of `World`, with its arguments.
    action: str
    arguments: tuple[str | float, ...] = ()

    def __str__(self) -> str:
        return " ".join([self.action.replace("_", " "), *map(str, self.arguments)])


def project_of(dice: random.Random) -> Project:
    is_shared = dice.random() < 0.2
    is_work_queue = is_shared or dice.random() < 0.15
    return Project(
        is_shared=is_shared,
        start="all" if is_work_queue or dice.random() < 0.5 else "new",
        history=0 if is_shared else dice.choice([0, 3]),
        is_filtered=not is_shared and dice.random() < 0.3,
        is_work_queue=is_work_queue,
        source_max=-1 if is_work_queue else dice.choice([-1, -1, -1, 5]),
        window_s=dice.choice([1, 1, 2, 120]),
        period_s=dice.choice([0, 0, 2, 3]),
        may_overlap=dice.random() < 0.7,
        out_batch=dice.choice([1, 256]) if is_shared else 1,
    )


class Planner:
    """Remembers what is broken, so that each step is possible, and so that the last steps heal everything."""

    def __init__(self, dice: random.Random, project: Project) -> None:
        self.dice = dice
        self.kinds = {kind: weight for kind, weight in KINDS.items() if kind != "other" or project.is_filtered}
        self.steps: list[Step] = []
        #: The action that heals each broken part.
        self.cures: dict[str, str] = {}
        self.has_backup = False

    def add(self, action: str, *arguments: str | float) -> None:
        self.steps.append(Step(action, arguments))

    def pause(self) -> None:
        if seconds := self.dice.choice(PAUSES_S):
            self.add("wait", seconds)

    def send(self) -> None:
        self.add("send", *self.dice.choices(list(self.kinds), list(self.kinds.values()), k=self.dice.randint(1, 5)))

    def heal(self, part: str) -> bool:
        """Returns false if the part was not broken."""
        if cure := self.cures.pop(part, None):
            self.add(cure)
        return cure is not None

    def toggle(self, part: str, cure: str, action: str, *arguments: str | float) -> None:
        if not self.heal(part):
            self.cures[part] = cure
            self.add(action, *arguments)

    def halt(self, action: str) -> None:
        if "host" not in self.cures:
            self.toggle("host", "start", action)

    def disturb(self, trouble: str) -> None:
        match trouble:
            case "kill" | "stop":
                self.toggle("host", "start", trouble)
            case "restore" if not self.has_backup or self.dice.random() < 0.2:
                self.heal("disk")
                self.has_backup = True
                self.add("back_up")
            case "restore":
                self.heal("disk")
                self.heal("section")
                self.halt(self.dice.choice(["kill", "stop"]))
                self.add("restore")
            case "compact":
                # Only what has ended a second ago can be erased.
                self.add("wait", 1.1)
                self.add("compact")
            case "apply" if "disk" not in self.cures:
                self.add("apply", self.dice.choice(["agent", "schedule", "section"]))
            case "run" if "disk" not in self.cures:
                self.add("run")
            case "server":
                self.add("restart_server", self.dice.choice(["SIGINT", "SIGKILL"]), self.dice.choice([0, 0, 2.5]))
            case "consumer":
                self.add("delete_consumer")
            case "purge" | "recreate":
                self.add(f"{trouble}_source")
            case "full sink":
                self.toggle("sink", "free_sink", "fill_sink", self.dice.choice([0, 4000, 4000]))
            case "absent sink":
                self.toggle("sink", "create_sink", "remove_sink")
            case "absent section" if "disk" not in self.cures:
                self.heal("host")
                self.toggle("section", "add_section", "remove_section")
            case "full disk" if not self.heal("disk"):
                # A running host has reserved its space, which it gives back when it ends.
                self.halt("stop")
                self.toggle("disk", "free_disk", "fill_disk", self.dice.choice([0, 0, 8, 32]))
                self.heal("host")


def plan(seed: int) -> tuple[Project, list[Step]]:
    dice = random.Random(seed)
    project = project_of(dice)
    troubles = dice.sample(TROUBLES + ([] if project.is_shared else TROUBLES_OF_FOLDERS), dice.randint(2, 5))
    planner = Planner(dice, project)
    # Events that wait for the sink make every other trouble harder.
    if dice.random() < 0.4:
        planner.disturb(dice.choice(["full sink"] if project.is_shared else ["full sink", "absent sink"]))
    for _ in range(dice.randint(5, 9)):
        if dice.random() < 0.7:
            planner.send()
            planner.pause()
        planner.disturb(dice.choice(troubles))
        if dice.random() < 0.3:
            planner.heal("host")
        planner.pause()
    for part in dice.sample(sorted(planner.cures), len(planner.cures)):
        if part == "section":
            planner.heal("disk")
        # The parts that are still broken get the time to do harm.
        if planner.heal(part) and planner.cures:
            planner.add("wait", dice.choice([0.1, 3]))
    return project, planner.steps
