"""The names in the agent's ``own/`` rules."""

import re
from collections.abc import Iterable
from fnmatch import fnmatchcase

#: The names, which may contain ``*``.
names: list[str] = []
#: The names of the tools that the sources show, or that this activation has created. Their code asks the host.
seen: set[str] = set()
#: The plain functions that a rule names. They ask the host too, but may have nothing to do with a tool of their name.
plain: set[str] = set()
#: The names in the schemas that the author has written. Such a tool may have other code than one in ``seen``.
written: set[str] = set()
#: The exact names, without those of outside code.
exact: set[str] = set()
#: Those of them that the program has offered to a model.
offered: set[str] = set()


def judged() -> set[str]:
    """Returns the names whose calls are judged in the model's answers."""
    return exact - (seen - written)


def functions() -> set[str]:
    """Returns the names for which some code of the program asks the host."""
    return seen | plain


def name_of(tool: str) -> str:
    """Returns the name of a tool as a rule writes it: ``Search_the_web`` for ``Search the web``."""
    return re.sub(r"[^\w.-]+", "_", tool.strip())


def cover(patterns: Iterable[str], name: str) -> bool:
    """Returns whether one of the patterns matches a name."""
    return any(fnmatchcase(name, pattern) for pattern in patterns)
