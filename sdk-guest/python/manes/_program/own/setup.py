"""Puts the plan of the build into effect. Edited files call ``function`` and ``variable``."""

import functools
import sys
from collections.abc import Callable, Mapping
from typing import Any

from manes._program import activation, hooks
from manes._program.own import calls, dispatched, edits, for_langchain, functions, objects, rules

variable = objects.variable

_functions: list[dict[str, Any]] = []
_has_process = False


def install(plan: dict[str, Any], texts: Mapping[str, str]) -> None:
    """Prepares the import of the program's files."""
    global _has_process
    _has_process = plan["has_process"]
    _functions[:] = plan["functions"]
    rules.names[:] = plan["rules"]
    rules.seen.update(plan["known"])
    rules.plain.update(plan["plain"])
    rules.written.update(plan["written"])
    rules.exact.update(plan["exact"])
    edits.install(sys.modules[__name__], texts, plan["edits"])
    hooks.after_import("langchain_core.tools", for_langchain.adapt)
    activation.at_end.append(_warn_of_idle_rules)


def try_process() -> None:
    """Lets the outside process import its code, which a description without a name does."""
    if _has_process:
        calls.ask(":describe", {})


def function(key: int) -> Callable[[Any], Any]:
    """Returns the decorator for a function of the plan."""
    return functools.partial(functions.wrap, _functions[key])


def _warn_of_idle_rules() -> None:
    known = rules.functions()
    idle = [rule for rule in rules.names if not any(rules.cover([rule], name) for name in known)]
    idle = [rule for rule in idle if rule not in rules.offered]
    offered = dispatched.offered_elsewhere() if idle else []
    for rule in idle:
        if not any(rules.cover([rule], name) for name in offered):
            listed = ", ".join(sorted(known)) or "none"
            activation.warn_once(f"the rule for own/{rule} has matched no tool of the program; its tools are: {listed}")
