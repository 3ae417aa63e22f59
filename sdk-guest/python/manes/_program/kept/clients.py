"""The clients of providers. They hold no conversation, so a kept object can get a new one."""

import importlib
import re
from typing import Any

from manes._program.keys import PLACEHOLDER

_KINDS = re.compile(r"(anthropic|groq|openai):(Async)?(Anthropic|Groq|OpenAI)")


def describe(value: Any) -> dict[str, Any] | None:
    """Returns the JSON form of a client. It contains no credential."""
    name = f"{type(value).__module__}:{type(value).__name__}"
    if not _KINDS.fullmatch(name) or value._custom_headers or value._custom_query:
        return None
    key = value.api_key if str(value.api_key).startswith("secret:") else PLACEHOLDER
    return {"client": name, "url": str(value.base_url), "key": key, "retries": value.max_retries}


def make(given: dict[str, Any]) -> object:
    """Reverses ``describe``."""
    if not _KINDS.fullmatch(given["client"]):
        raise LookupError(f"the class {given['client']}")
    module, _, name = given["client"].partition(":")
    kind = getattr(importlib.import_module(module), name)
    return kind(base_url=given["url"], api_key=given["key"], max_retries=given["retries"])
