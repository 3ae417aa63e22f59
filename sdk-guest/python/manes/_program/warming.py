"""Fills caches after a top level that has run ahead, so that no event has to. It runs no code of the program."""

import contextlib
import gc
import sys
import typing
from types import ModuleType, NoneType
from typing import Any

from manes._program import agents, routes

_SCALARS = (NoneType, bool, float, int, str)
#: The attribute in which a tool of LangChain keeps its schema from its first use on.
_MEMO = "_tool_call_schema_memo"


def run(module: ModuleType, function: str) -> None:
    """``function`` is the entry in this module."""
    routes.find("/chat/completions", b'{"model": ""}', "")
    # An event meets the same error again, if it gets that far.
    with contextlib.suppress(Exception):
        if agents.is_agent(entry := vars(module).get(function)):
            agents.runner_of(entry)
    if kind := getattr(sys.modules.get("langchain_core.tools.structured"), "StructuredTool", None):
        _derive_schemas([each for each in gc.get_objects() if type(each) is kind])


def _derive_schemas(tools: list[Any]) -> None:
    """A tool gets its schema only at its first use, because the program may edit the sources until then."""
    ready: dict[int, tuple[object, object]] = {}
    for tool in tools:
        with contextlib.suppress(Exception):
            if getattr(tool, _MEMO) is None and _is_plain_schema(tool.args_schema):
                schema = tool.model_copy().tool_call_schema
                schema.model_json_schema()
                ready[id(tool)] = _sources(tool), schema
    if not ready:
        return
    base = sys.modules["langchain_core.tools.base"].BaseTool
    real = base.tool_call_schema

    def tool_call_schema(tool: Any) -> object:
        if found := ready.pop(id(tool), None):
            # The program may have assigned a schema of another kind.
            with contextlib.suppress(AttributeError):
                if found[0] == _sources(tool):
                    setattr(tool, _MEMO, found[1])
        return real.__get__(tool)

    base.tool_call_schema = property(tool_call_schema)


def _sources(tool: Any) -> object:
    """What LangChain derives a schema from. Unlike ``==``, a text tells 1 from True."""
    schema = tool.args_schema
    fields = [
        (name, each.alias, each.annotation, each.default, each.default_factory, each.description, each.metadata)
        for name, each in schema.model_fields.items()
    ]
    return tool.name, tool.description, schema, schema.__doc__, repr((fields, schema.__annotations__))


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
