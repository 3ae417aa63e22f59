"""Fills caches after a top level that has run ahead, so that no event has to. It runs no code of the program."""

import contextlib
import gc
import sys
import typing
from types import ModuleType, NoneType
from typing import Any

from manes._program import agents, routes

_SCALARS = (NoneType, bool, float, int, str)


def run(module: ModuleType, function: str) -> None:
    """``function`` is the entry in this module."""
    routes.find("/chat/completions", b'{"model": ""}', "")
    # An event meets the same error again, if it gets that far.
    with contextlib.suppress(Exception):
        if agents.is_agent(entry := vars(module).get(function)):
            agents.runner_of(entry)
    if kind := getattr(sys.modules.get("langchain_core.tools.structured"), "StructuredTool", None):
        for tool in [each for each in gc.get_objects() if type(each) is kind]:
            with contextlib.suppress(Exception):
                if _is_plain_schema(tool.args_schema):
                    tool.tool_call_schema.model_json_schema()


def _is_plain_schema(schema: Any) -> bool:
    """Returns whether LangChain has derived it from a function, and nothing in it can compute its own description."""
    return schema.__module__.startswith("langchain_core.") and all(
        _is_plain_type(each.annotation)
        and all(map(_is_plain_type, each.metadata))
        and (each.is_required() or type(each.default) in _SCALARS)
        and not (each.json_schema_extra or each.field_title_generator)
        for each in schema.model_fields.values()
    )


def _is_plain_type(kind: object) -> bool:
    if parts := typing.get_args(kind):
        is_standard = typing.get_origin(kind).__module__ in ("builtins", "types", "typing")
        return is_standard and all(map(_is_plain_type, parts))
    return type(kind) in _SCALARS or kind in (*_SCALARS, dict, list)
