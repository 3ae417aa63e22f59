"""The event as an entry sees it: its data, and what Manes lends it from the memory."""

import functools
import json
import re
from collections.abc import Callable
from typing import Any

from manes._event import Event
from manes._program import activation, settings, unfinished, values

#: What the program keeps in the memory by itself, and so does not borrow: "thread" and "store".
own_state: set[str] = set()
#: The ids of LangGraph's server without which the program would fail.
required_ids: list[str] = []

_FIELD = re.compile(r"\{(text|user|thread)\}")


def fill(template: Any, event: Event, escape: Callable[[str], str] = str) -> Any:
    """Replaces ``{text}``, ``{user}`` and ``{thread}`` in all strings of a JSON value."""
    if isinstance(template, dict):
        return {key: fill(value, event) for key, value in template.items()}
    if isinstance(template, list):
        return [fill(value, event) for value in template]
    if not isinstance(template, str):
        return template
    fields = {"text": text(event), "user": event.user or "", "thread": event.thread or event.flow}
    return _FIELD.sub(lambda found: escape(fields[found[1]]), template)


def text(event: Event) -> str:
    """Returns the data as a text. JSON data other than a string keeps its notation."""
    value = values.data(event)
    given = "" if value is None else value if isinstance(value, str) else event.data
    return given if isinstance(given, str) else given.decode(errors="replace")


def data(event: Event) -> Any:
    """Returns the data, with ``input`` of the manifest in the place of a text."""
    value, template = values.data(event), settings.get("input")
    if template is None or isinstance(value, dict):
        return value
    if value and "{text}" not in json.dumps(template) and "{messages}" not in template.values():
        activation.warn_once(
            '`input` has neither "{text}" nor a field "{messages}", so the program does not get the text'
        )
    return fill(template, event)


def messages_field(event: Event) -> str | None:
    """Returns the field of ``input`` that gets the conversation, if the event is a text."""
    template = {} if isinstance(values.data(event), dict) else settings.get("input") or {}
    return next((name for name, value in template.items() if value in ("{history}", "{messages}")), None)


def thread_place() -> str | None:
    """Returns where the memory keeps this conversation. Warns if a thread has no such place."""
    if "thread" in own_state or not (activation.event and activation.event.thread):
        return None
    place: str | None = settings.get("thread")
    if not place:
        activation.warn_once(
            "the agent forgets this conversation after the event; "
            'to keep it, grant `memory = ["thread/*"]`'
        )
    return place


def store_place() -> str | None:
    """Returns where the memory keeps the store for this event."""
    if "store" in own_state or not activation.event:
        return None
    place: str | None = settings.get("user_store" if activation.event.user else "store")
    return place


class Turn:
    """A message for the agent of a framework, and the state that the last turn of its thread left."""

    def __init__(self, event: Event) -> None:
        self.event = event
        self.data = data(event)
        self.text = text(event)

    @functools.cached_property
    def _document(self) -> Any:
        if not (place := thread_place()):
            return None
        from manes.frameworks._document import Document

        return Document("state", below=place)

    @functools.cached_property
    def state(self) -> Any:
        """The JSON value that ``keep`` got in the last turn, or None."""
        return json.loads(self._document and self._document.read() or "null")

    @property
    def history(self) -> list[dict[str, Any]]:
        """The earlier messages that ``state`` lacks. Those of a chat client only begin a thread."""
        return unfinished.after([] if self.state else values.history_of(self.event))

    @property
    def messages(self) -> list[dict[str, Any]]:
        """The conversation with the new message, for an entry that keeps none itself."""
        activation.has_history = bool(self.state or values.history_of(self.event))
        return [*(self.state or []), *self.history, {"role": "user", "content": self.text}]

    def fields(self) -> dict[str, Any]:
        """Returns the fields of ``input`` with the conversation. ``{history}`` leaves out the new message."""
        known = {"{history}": self.messages[:-1], "{messages}": self.messages}
        return {name: known[value] for name, value in settings.get("input").items() if str(value) in known}

    def keep_answer(self, answer: str) -> None:
        """Keeps these messages and their answer."""
        self.keep([*self.messages, {"role": "assistant", "content": answer}])

    def keep(self, state: object) -> None:
        """Keeps a JSON value for the next turn. It has to contain ``history``."""
        if self._document:
            self._document.write(values.write(state))
            unfinished.are_kept = True
