"""What a chat client asks of a graph, in the attribute ``manesgraph``."""

import json
import re
from typing import Any

from manes._failure import Reject
from manes._program import activation

ATTRIBUTE = "manesgraph"

_RESERVED = re.compile(r"__|checkpoint_|langgraph_|(user_id|userId|thread_id|thread_ts|run_id)$")
_KINDS = {"input": dict, "configurable": dict, "modes": list, "show": list}


def options() -> dict[str, Any]:
    """Returns the content of the attribute, which is empty if the event has none."""
    extensions = activation.event.extensions if activation.event else {}
    try:
        asked = json.loads(extensions.get(ATTRIBUTE, "{}"))
    except ValueError:
        asked = None
    if not isinstance(asked, dict):
        raise Reject(f"the attribute {ATTRIBUTE} must be a JSON object")
    for key, kind in _KINDS.items():
        if asked.get(key) is not None and not isinstance(asked[key], kind):
            raise Reject(f"`{key}` in the attribute {ATTRIBUTE} has the wrong type")
    return asked


def configurable() -> dict[str, Any]:
    """Returns the client's settings, without those that name a user, a thread or a checkpoint."""
    given = options().get("configurable") or {}
    return {key: value for key, value in given.items() if not _RESERVED.match(key)}


def with_input(given: Any) -> Any:
    """Adds the client's keys. They replace neither the messages nor the manifest's ``input``."""
    more = options().get("input") or {}
    more.pop("messages", None)
    if more and given and not isinstance(given, dict):
        raise Reject("the graph keeps no messages, so it cannot take both a text and further input")
    return {**more, **(given or {})} if more else given


def shown(state: Any) -> Any:
    """Returns the part of a state that the client may get as the result."""
    if (patterns := options().get("show")) is None or not isinstance(state, dict):
        return state
    allowed = "|".join(".*".join(map(re.escape, each.split("*"))) for each in patterns)
    kept = {key: value for key, value in state.items() if key and re.fullmatch(allowed, str(key))}
    match list(kept.values()):
        case []:
            raise Reject(
                "the graph returns no `messages`; name the key with its answer in `show_state` of `[chat]`"
            )
        case [str(text)]:
            return text
    return kept
