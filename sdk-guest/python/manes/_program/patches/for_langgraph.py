"""Packs the fields of a plain message directly, because each checkpoint of LangGraph serializes all messages.

LangGraph would first let pydantic copy them. The bytes are the same, and no cache can miss a change in place.
"""

import contextlib
import re
from importlib import import_module
from typing import Any

from manes._program.hooks import after_import, patch

_CLASSES = ("AIMessage", "HumanMessage", "SystemMessage", "ToolMessage")
#: The values that pydantic or LangGraph may convert, and that ormsgpack therefore has to refuse.
_CONVERTED = ("DATACLASS", "DATETIME", "ENUM", "SUBCLASS", "UUID")
#: What makes the dump of a model differ from its fields, in the text of its schema.
_OWN_DUMP = re.compile("'serialization|'computed-field'")
#: Fields with undeclared keys and an unusual order, which pydantic has to preserve too.
_SAMPLE = {
    "content": ["a", {"b": (1, 1.0, True, None, b"c")}],
    "tool_call_id": "a",
    "tool_calls": [{"other": 1, "id": "a", "args": {}, "name": "a"}],
    "usage_metadata": {"other": 1, "total_tokens": 2, "output_tokens": 1, "input_tokens": 1},
}


def install() -> None:
    after_import("langgraph.checkpoint.serde.jsonplus", _adapt)


def _adapt(module: Any) -> None:
    """A release with other functions or other bytes stays as it is, because this patch only saves time."""
    try:
        real, code = module._msgpack_default, module.EXT_PYDANTIC_V2
        pack, extension = module.ormsgpack.packb, module.ormsgpack.Ext
        strict = sum(getattr(module.ormsgpack, f"OPT_PASSTHROUGH_{name}") for name in _CONVERTED)
    except AttributeError:
        return
    known: dict[type, tuple[str, str, int, object]] = {}

    def default(value: Any) -> Any:
        kind = type(value)
        if kind in known:
            place, name, count, dump = known[kind]
            fields = value.__dict__
            if len(fields) == count and kind.model_dump is dump and not value.__pydantic_extra__:
                try:
                    return extension(code, pack((place, name, fields, "model_validate_json"), option=strict))
                except TypeError:
                    pass
        return real(value)

    for name in _CLASSES:
        with contextlib.suppress(Exception):
            kind = getattr(import_module("langchain_core.messages"), name)
            sample = kind.model_construct(**{key: _SAMPLE[key] for key in _SAMPLE if key in kind.model_fields})
            direct = extension(code, pack((kind.__module__, name, vars(sample), "model_validate_json")))
            if pack(real(sample)) == pack(direct) and _dumps_its_fields(kind):
                known[kind] = kind.__module__, name, len(kind.model_fields), kind.model_dump
    patch(module, _msgpack_default=default)


def _dumps_its_fields(kind: Any) -> bool:
    schema = repr(dict(kind.__pydantic_core_schema__))
    return kind.model_dump.__module__ == "pydantic.main" and not _OWN_DUMP.search(schema)
