"""What ``keep`` in the manifest carries from one event of a thread to the next.

The program starts anew for each event. It then gets back its changes, and nothing that it has done runs again.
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

#: The most objects that are watched only for a warning.
_GLANCE = 2_000


def _document(kind: str) -> Any:
    """Returns where the thread keeps ``variables`` or ``files``, or None."""
    if not (activation.event and activation.event.thread and kind in (settings.get("keep") or ())):
        return None
    from manes.frameworks._document import Document

    return Document(kind, below=settings.get("thread"))


def restore_files() -> None:
    """Writes the files of the earlier events, and keeps them when the program has returned."""
    if document := _document("files"):
        written.restore(json.loads(document.read() or "{}"))
        activation.at_end.append(lambda: document.write(json.dumps(written.collect())))


class Conversation:
    """The variables of a program between two moments, such as two questions on the terminal."""

    def __init__(self) -> None:
        self._document = _document("variables")
        self._stored = json.loads(self._document and self._document.read() or "{}")
        self._variables: Variables | None = None
        #: True if an earlier event has begun it.
        self.continues = bool(self._stored)
        #: The prompt and the answer of each question with which a script begins.
        self.answers: list[list[str]] = self._stored.get("answers", [])

    def repeat_ids(self) -> None:
        """Gives a script the same ids as at its first start, so that it finds its session again."""
        if self._document:
            seeded = random.Random(self._stored.setdefault("seed", os.urandom(16).hex()))
            real = uuid.uuid4

            def uuid4() -> uuid.UUID:
                return (
                    real() if self._variables else uuid.UUID(bytes=seeded.randbytes(16), version=4)
                )

            replace(uuid, uuid4=uuid4)

    def begin(self, with_libraries: bool) -> None:
        """Repeats the changes of the earlier events."""
        if self._document:
            self._variables = Variables(with_libraries)
            try:
                self._variables.apply(self._stored.get("changes", []))
            except LookupError as error:
                activation.warn_once(
                    f"the program forgets the earlier turns, because it no longer has {error.args[0]}"
                )
        elif activation.event and activation.event.thread and "thread" not in turn.own_state:
            self._variables = Variables(with_libraries=False, most=_GLANCE)

    def end(self) -> None:
        """Keeps all changes, or warns about those that look like a conversation."""
        if not self._variables:
            return
        if self._document:
            changes, lost = self._variables.changes()
            for problem in lost:
                activation.warn_once(f"the next event starts without the change of {problem}")
            activation.has_kept |= bool(changes or lost)
            if changes or self._stored:
                self._write(changes=changes, answers=self.answers)
        elif name := self._variables.grown():
            activation.warn_once(
                f"the program forgets what it has added to {name}; to keep it for the thread, "
                'add `keep = ["variables"]` and `memory = ["thread/*"]`'
            )

    def keep_answer(self, prompt: str, answer: str) -> bool:
        """Keeps the answer to a question in the place of its effects. Returns False if nothing is kept."""
        if self._document:
            self._write(changes=[], answers=[*self.answers, [prompt, answer]])
        return bool(self._document)

    def forget(self) -> None:
        """Ends the conversation."""
        if self._document:
            self._document.write("")

    def _write(self, **fields: object) -> None:
        self._document.write(json.dumps(self._stored | fields))


@contextlib.contextmanager
def variables(with_libraries: bool) -> Iterator[None]:
    """Surrounds the work for an event. An entry whose state is lent leaves out the objects of libraries."""
    conversation = Conversation()
    conversation.begin(with_libraries)
    yield
    conversation.end()
