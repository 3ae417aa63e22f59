"""The turns of the thread that have failed or were cancelled since its last answer.

Each is the user's message and the host's note about its writes. The host delivers them until a turn succeeds,
so they have to become a part of the program's conversation.
"""

import json
from typing import Any

from manes._failure import Reject
from manes._program import activation

#: True once a checkpointer or a session has got them, so that its next use adds nothing.
are_taken = False
#: True if later turns will see them.
are_kept = False


def messages() -> list[dict[str, str]]:
    """Returns two messages for each turn."""
    text = activation.event and activation.event.extensions.get("manesunfinished")
    try:
        # Some providers refuse an empty message, which would fail all later turns.
        return [
            {"role": each["role"], "content": each["content"].strip() or "(no text)"}
            for each in json.loads(text or "[]")
        ]
    except (AttributeError, KeyError, TypeError, ValueError):
        raise Reject("the attribute manesunfinished must be a JSON list of messages") from None


def after(history: list[Any]) -> list[Any]:
    """Adds the turns to a client's history, which may end with their messages and with parts of their answers."""
    earlier, turns = list(history), messages()
    for question, note in reversed(list(zip(turns[::2], turns[1::2], strict=False))):
        match earlier:
            case [*rest, last] if _is_same(last, question):
                earlier = rest
            case [*rest, last, {"role": "assistant", "content": said}] if _is_same(last, question):
                earlier, note["content"] = rest, f"{said}\n\n{note['content']}"
    return [*earlier, *turns]


def _is_same(message: Any, question: dict[str, str]) -> bool:
    match message:
        case {"role": "user", "content": str(text)}:
            return text.strip() == question["content"]
    return False


def warn_if_lost() -> None:
    """Call it when the program has returned."""
    if messages() and not are_kept:
        activation.warn_once(
            "the program forgets a failed turn of this thread, so it may repeat its writes; let "
            '`function` name an agent or a graph with `messages`, or put "{messages}" into `input`'
        )
