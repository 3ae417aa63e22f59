"""The host's tools, as a framework needs them."""

import hashlib
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any

from manes import tools
from manes.models import _PROBLEMS

#: The longest name that all providers accept.
_NAME_MAX = 64


@dataclass(frozen=True)
class Offer:
    """A tool for a model. A failure or a denial is a text, so that the model can go on."""

    #: A name that providers accept: ``files__read`` for ``files/read``.
    name: str
    tool: tools.Tool

    @property
    def schema(self) -> dict[str, Any]:
        return {"type": "object", "properties": {}, **self.tool.parameters}

    def call(self, /, **arguments: Any) -> str:
        try:
            return tools.call(self.tool.name, arguments).text
        except tuple(_PROBLEMS) as error:
            return f"{_PROBLEMS[type(error)]}: {error}"

    async def call_async(self, /, **arguments: Any) -> str:
        try:
            return (await tools.call_async(self.tool.name, arguments)).text
        except tuple(_PROBLEMS) as error:
            return f"{_PROBLEMS[type(error)]}: {error}"


def offers(patterns: Sequence[str]) -> list[Offer]:
    """Returns the granted tools that match one of the patterns, or all without a pattern."""
    granted = tools.available()
    for pattern in patterns:
        if not any(fnmatchcase(tool.name, pattern) for tool in granted):
            raise ValueError(
                f"no granted tool matches {pattern!r}; add it to `tools` in manes.toml"
            )
    names = [re.sub(r"[^A-Za-z0-9_-]", "_", tool.name.replace("/", "__")) for tool in granted]
    counts, found = Counter(names), []
    for name, tool in zip(names, granted, strict=True):
        if counts[name] > 1 or len(name) > _NAME_MAX:
            name = f"{name[: _NAME_MAX - 9]}_{hashlib.sha256(tool.name.encode()).hexdigest()[:8]}"
        if not patterns or any(fnmatchcase(tool.name, pattern) for pattern in patterns):
            found.append(Offer(name, tool))
    return found
