"""What the manifest says about the program, from the setting that the host has derived."""

import functools
import json
from typing import Any

from manes import _host
from manes._call import HAS_HOST
from manes._program import activation


@functools.cache
def _all() -> dict[str, Any]:
    return dict(json.loads(_host.config("manes.program", "{}")))


def get(name: str) -> Any:
    """Returns a field of ``ProgramSetting`` in the host, or None."""
    is_build = HAS_HOST and activation.event is None
    return None if is_build else _all().get(name)


def folder_of(path: str) -> str | None:
    """Returns the granted folder that contains an absolute path."""
    inside = [
        each for each in get("folders") or () if f"{path}/".startswith(each.rstrip("/") + "/")
    ]
    return max(inside, key=len, default=None)
