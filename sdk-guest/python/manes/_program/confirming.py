"""A script's own question for yes or no in the middle of a turn, such as "Run this command? [y/N]"."""

import re

from manes import _started
from manes._failure import Denied

_CHOICES = re.compile(r"\b(y|yes) ?(?:/|\bor\b) ?(n|no)\b", re.IGNORECASE)
#: Such a question comes after the answer, which must not wait for it.
_OF_NEXT_TURN = re.compile(r"\b(another|anything else|chatting|(ask|play) again|more questions|to (exit|quit))\b", re.I)
#: Characters from the end of the output that people see.
_SHOWN = 2000


def choices(shown: str) -> tuple[str, str] | None:
    """Returns the words for yes and no, if the last line of a text asks for a confirmation."""
    line = shown.rstrip(" \n:>").rpartition("\n")[2]
    found = None if _OF_NEXT_TURN.search(line) else _CHOICES.search(line)
    return (found[1].lower(), found[2].lower()) if found else None


def ask(shown: str, yes: str, no: str) -> str | None:
    """Returns what people answer, or None if the agent is granted no group of them."""
    if not _started.tool_calls:
        return None
    from manes import tools

    people = next((tool.name for tool in tools.available() if tool.name.startswith("people/")), None)
    if not people:
        return None
    try:
        answer = tools.call(people, {"question": shown.strip()[-_SHOWN:], "answer": True}).data["answer"]
    except Denied:
        answer = False
    return (yes if answer else no) if isinstance(answer, bool) else str(answer)
