"""What ``keep`` in the manifest carries from one event of a thread to the next.

The program starts anew for each event. It then gets back its changes, and its earlier turns do not run again.
"""

import contextlib
import json
import os
import random
import uuid
from collections.abc import Iterator
from typing import Any

from manes._program import activation, settings, turn
from manes._program.hooks import replace
from manes._program.kept import written
from manes._program.kept.variables import Variables

#: The most values that are watched: to keep them, and only for a warning.
_MOST, _GLANCE = 200_000, 2_000
#: The host fails an attempt that changes more bytes of the memory.
_GROWTH_MAX = 8 << 20


def _document(kind: str) -> Any:
    """Returns where the thread keeps ``variables`` or ``files``, or None."""
    if not (activation.event and activation.event.thread and kind in (settings.get("keep") or ())):
        return None
    from manes.frameworks._document import Document

    return Document(kind, below=settings.get("thread"))


def _keep_files(document: Any) -> None:
    files = written.collect()
    text = json.dumps(files)
    if len(text) - len(document.read()) > _GROWTH_MAX:
        largest = max(files, key=lambda path: len(str(files[path])))
        activation.warn_once(
            f"the turn has written more than a thread can keep, above all {largest[1:]}; "
            "grant a folder with `directories` for large files"
        )
    document.write(text)


class Thread:
    """What the earlier events have left. Create it before the program starts."""

    keeper = Variables

    def __init__(self) -> None:
        if files := _document("files"):
            written.restore(json.loads(files.read() or "{}"))
            activation.at_end.append(lambda: _keep_files(files))
        self._document = _document("variables")
        self.is_kept = bool(self._document)
        stored = json.loads(self._document and self._document.read() or "{}")
        #: The places at which the program has got a text: one for a function, and the questions of a script.
        #: Each can have `changes`. A question has its `prompt`, and all but the last have an `answer`.
        self.steps: list[dict[str, Any]] = stored.get("steps", [])
        self.cookies: dict[str, str] = stored.get("cookies", {})
        self._has_begun = False
        if self._document:
            self._seed = stored.get("seed") or os.urandom(16).hex()
            self._repeat_ids()

    def _repeat_ids(self) -> None:
        """Gives the start of the program the same ids in each event, so that it finds its session again."""
        seeded, real = random.Random(self._seed), uuid.uuid4

        def uuid4() -> uuid.UUID:
            return real() if self._has_begun else uuid.UUID(bytes=seeded.randbytes(16), version=4)

        replace(uuid, uuid4=uuid4)

    def restore(self, number: int, with_libraries: bool) -> Variables | None:
        """Repeats the changes of a step. Returns the program as it was before, if anything will look at it."""
        self._has_begun = number >= len(self.steps) - 1
        if not self._document:
            is_watched = activation.event and activation.event.thread
            return (
                Variables(False, _GLANCE) if is_watched and "thread" not in turn.own_state else None
            )
        before = self.keeper(with_libraries, _MOST)
        try:
            changes = self.steps[number].get("changes", []) if number < len(self.steps) else []
            for path in before.apply(changes):
                activation.warn_once(
                    f"the program forgets the earlier turns in {path}, because it now starts with other items there"
                )
        except LookupError as error:
            activation.warn_once(
                f"the program forgets the earlier turns, because it no longer has {error.args[0]}"
            )
        return before

    def changes(self, before: Variables | None) -> list[Any]:
        """Returns what to keep, and warns about the rest."""
        if before and self._document:
            changes, lost = before.changes()
            for problem in lost:
                activation.warn_once(f"the next event starts without the change of {problem}")
            activation.has_kept |= bool(changes or lost)
            return changes
        if before and (name := before.grown()):
            activation.warn_once(
                f"the program forgets what it has added to {name}; pass the conversation with "
                '`"{history}"` in `input`, or add `keep = ["variables"]`, each with `memory = ["thread/*"]`'
            )
        return []

    def keep(self, steps: list[dict[str, Any]]) -> None:
        """Stores the steps for the next event. Without any, that one begins a new conversation."""
        if self._document:
            cookies = {"cookies": self.cookies} if self.cookies else {}
            self._document.write(json.dumps({"seed": self._seed, "steps": steps, **cookies}) if steps else "")

    @contextlib.contextmanager
    def variables(self, with_libraries: bool) -> Iterator[None]:
        """Surrounds the work for an event. An entry whose state is lent leaves out the objects of libraries."""
        del self.steps[1:]
        before = self.restore(0, with_libraries)
        yield
        self.keep([{"changes": self.changes(before)}])
