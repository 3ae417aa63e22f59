"""Describes a named variable to the guest, and finds the tools that it offers."""

import inspect
from typing import Any

from manes._program.own import crossing, rules

from manes_outside.functions import Function

_PLAIN = (bool, float, int, str)


class Catalog:
    """Everything that the guest may call, by its name in the rules."""

    def __init__(self) -> None:
        self.functions: dict[str, Function] = {}
        self._owners: dict[str, object] = {}

    def add(self, name: str, owner: object, function: Function) -> None:
        """Adds a function. Several variables may hold its owner."""
        if self._owners.setdefault(name, owner) is not owner:
            raise ValueError(f"two things outside have the name {name}; rename one")
        self.functions[name] = function

    def describe(self, name: str, value: Any, members: list[str], changes: bool) -> dict[str, Any]:
        """Returns what ``manes._program.own.objects`` needs. A copy is no use if the value changes."""
        if _is_a(value, "BaseTool"):
            return self._tool(value)
        if isinstance(value, list | tuple) and value and all(_is_a(v, "BaseTool") for v in value):
            return {"kind": "list", "items": [self._tool(each) for each in value]}
        if _is_a(value, "BaseToolkit"):
            tools = self.describe(name, value.get_tools(), [], False)
            return {"kind": "toolkit", "variable": name, "tools": tools}
        if _is_a(value, "BaseRetriever"):
            self.add(name, value, Function(lambda query, **options: value.invoke(query, **options)))
            return {"kind": "retriever", "name": name}
        if inspect.isroutine(value):
            return self._function(name, value)
        present = {key: getattr(value, key) for key in members if hasattr(value, key)}
        if not changes and not _has_methods(value) and _is_data(value):
            return {"kind": "data", "value": value}
        found = {key: self.describe(f"{name}_{key}", present[key], [], changes) for key in present}
        can_be_false = value is None or hasattr(value, "__len__") or hasattr(value, "__bool__")
        return {"kind": "object", "variable": name, "members": found, "can_be_false": can_be_false}

    def _tool(self, tool: Any) -> dict[str, Any]:
        name, schema = rules.name_of(tool.name), tool.tool_call_schema
        if _is_a(tool, "Tool") and not tool.args_schema:
            schema = {"type": "object", "properties": tool.args, "required": list(tool.args)}
        elif not isinstance(schema, dict):
            schema = schema.model_json_schema()

        def run(**values: Any) -> Any:
            # `invoke` would take arguments of the type "tool_call" for an envelope around others.
            if getattr(tool, "coroutine", None) and not tool.func:
                return tool.arun(values)
            if tool.response_format == "content":
                return tool.run(values)
            message = tool.invoke({"type": "tool_call", "id": name, "name": name, "args": values})
            return message.content, message.artifact

        self.add(name, tool, Function(run))
        copied = ("name", "description", "response_format", "return_direct")
        fields = {key: getattr(tool, key) for key in copied} | {"args_schema": schema}
        return {"kind": "tool", "name": name, "fields": fields}

    def _function(self, name: str, code: Any) -> dict[str, Any]:
        self.add(name, code, function := Function(code))
        parameters, hidden = [], []
        for each in function.signature.parameters.values():
            parameters.append({"name": each.name, "kind": int(each.kind)})
            if each.default is not each.empty:
                is_plain = each.default is None or type(each.default) in _PLAIN
                parameters[-1]["default"] = each.default if is_plain else None
                hidden += [] if is_plain else [each.name]
        return {
            "kind": "function",
            "name": name,
            "title": code.__name__,
            "doc": inspect.getdoc(code),
            "parameters": parameters,
            "hidden_defaults": hidden,
            "types": {key: hint.__name__ for key, hint in function.hints.items() if hint in _PLAIN},
            "is_async": inspect.iscoroutinefunction(code),
        }


def _is_a(value: object, name: str) -> bool:
    kinds = type(value).__mro__
    return any(kind.__name__ == name and "langchain_core" in kind.__module__ for kind in kinds)


def _is_data(value: object) -> bool:
    try:
        crossing.encode(value)
    except crossing.CannotCross:
        return False
    return True


def _has_methods(value: object) -> bool:
    """Returns whether a dataclass or a model has methods of its own, which may change it."""
    public = (
        each for name, each in vars(type(value)).items() if not name.startswith(("_", "model_"))
    )
    return crossing.fields_of(value) is not None and any(map(inspect.isfunction, public))
