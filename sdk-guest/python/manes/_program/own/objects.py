"""The stand-in for a variable that lives outside, from its description by ``manes_outside.objects``."""

import builtins
import importlib
import inspect
from typing import Any

from manes._program.own import calls, crossing, rules, typed


def variable(name: str) -> Any:
    """Returns the stand-in."""
    about = calls.outcome(name, calls.ask(f"{name}:describe", {}))
    made = _create(about)
    if about["kind"] != "data":
        crossing.variables[name] = made
    return made


def _create(about: dict[str, Any]) -> Any:
    if "name" in about:
        rules.seen.add(about["name"])
    match about["kind"]:
        case "list":
            return [_create(each) for each in about["items"]]
        case "toolkit":
            tools = _create(about["tools"])
            return _Object(about["variable"], {"get_tools": lambda: list(tools)})
        case "tool":
            return _tool(about)
        case "retriever":
            return _retriever(about["name"])
        case "function":
            return _function(about)
        case "object":
            members = {name: _create(each) for name, each in about["members"].items()}
            return (_Value if about["can_be_false"] else _Object)(about["variable"], members)
    return about["value"]


def _tool(about: dict[str, Any]) -> Any:
    fields = about["fields"]["args_schema"].get("properties", {})
    defaults = {key: each["default"] for key, each in fields.items() if "default" in each}

    def run(self: Any, /, **values: Any) -> Any:
        return calls.Call(about["name"], defaults | values).outside()

    def parse(self: Any, given: Any, *_: Any) -> Any:
        return {next(iter(fields), "tool_input"): given} if isinstance(given, str) else given

    return _subclass("tools", "BaseTool", _run=run, _parse_input=parse)(**about["fields"])


def _retriever(name: str) -> Any:
    def search(self: Any, query: str, *, run_manager: Any = None, **options: Any) -> Any:
        return calls.Call(name, {"query": query, **options}).outside()

    return _subclass("retrievers", "BaseRetriever", _get_relevant_documents=search)()


def _subclass(module: str, name: str, **methods: Any) -> Any:
    base = getattr(importlib.import_module(f"langchain_core.{module}"), name)
    return type(base)(name.replace("Base", "Outside"), (base,), {"__module__": __name__, **methods})


def _function(about: dict[str, Any]) -> Any:
    hints = {name: getattr(builtins, kind) for name, kind in about["types"].items()}
    signature = inspect.Signature(
        [
            inspect.Parameter(**each, annotation=hints.get(each["name"], inspect.Parameter.empty))
            for each in about["parameters"]
        ]
    )

    def plain(*given: Any, **named: Any) -> Any:
        values = typed.by_name(signature, given, named)
        # These defaults are not data, so the process fills them in.
        unset = [
            key for key in about["hidden_defaults"] if values[key] is None and key not in named
        ]
        return calls.Call(
            about["name"], {k: v for k, v in values.items() if k not in unset}
        ).outside()

    async def awaiting(*given: Any, **named: Any) -> Any:
        return plain(*given, **named)

    function: Any = awaiting if about["is_async"] else plain
    function.__name__, function.__doc__ = about["title"], about["doc"]
    function.__signature__, function.__annotations__ = signature, hints
    return function


class _Object:
    """It has only the members that the program or the manifest names."""

    def __init__(self, name: str, members: dict[str, Any]) -> None:
        vars(self).update(members, _variable=name)

    def _explain(self, what: str) -> str:
        return (
            f"`{vars(self).get('_variable')}` lives outside, so the sandbox cannot {what}; "
            "add the function or the variable that needs this to `outside.names`"
        )

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(self._explain(f"use its `{name}`"))

    def _refuse(self, *_: object) -> Any:
        raise calls.cannot_cross(self._explain("read or change it"))

    __setattr__ = __getitem__ = __setitem__ = __str__ = _refuse


class _Value(_Object):
    """It stands for something that may be empty or zero."""

    __len__ = __bool__ = _Object._refuse
