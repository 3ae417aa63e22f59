"""The names in the agent's ``own/`` rules."""

import re
from collections.abc import Iterable
from fnmatch import fnmatchcase

#: The names, which may contain ``*``.
names: list[str] = []
#: The names of the tools that the sources show, or that this activation has created.
seen: set[str] = set()
#: The exact names. Unless such a name is seen, its calls are judged in the model's answers.
exact: set[str] = set()
#: Those of them that the program has offered to a model.
offered: set[str] = set()


def name_of(tool: str) -> str:
    """Returns the name of a tool as a rule writes it: ``Search_the_web`` for ``Search the web``."""
    return re.sub(r"[^\w.-]+", "_", tool.strip())


def cover(patterns: Iterable[str], name: str) -> bool:
    """Returns whether one of the patterns matches a name."""
    return any(fnmatchcase(name, pattern) for pattern in patterns)
