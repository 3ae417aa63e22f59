"""The syntax trees of a project, and the description of an entry in them."""

import ast
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum, auto
from pathlib import Path
from typing import Any

from manes_program.syntax import Function, assigned, is_main_guard, keyword, last_name

#: Names of a field for the text of the event, the likeliest first.
TEXT_FIELDS = (
    "message question query user_input user_query input prompt text task topic content request goal "
    "description"
).split()
_ID_FIELDS = {
    **dict.fromkeys(["conversation_id", "session_id", "thread_id"], "{thread}"),
    "user_id": "{user}",
}


class Rank(IntEnum):
    """How likely an entry is the right one, the likeliest first."""

    #: A function or an object with a name that authors give their entry.
    NAMED_FUNCTION = auto()
    NAMED_OBJECT = auto()
    OBJECT = auto()
    CHAT_ROUTE = auto()
    FACTORY = auto()
    CALLED_FUNCTION = auto()
    ROUTE = auto()
    CONSOLE_SCRIPT = auto()
    SCRIPT = auto()
    FUNCTION = auto()
    UNLIKELY = auto()


@dataclass(frozen=True)
class Entry:
    """The keys of a manifest for something that can get events."""

    function: str
    about: str
    rank: Rank
    route: str | None = None
    args: list[str] | None = None
    input: dict[str, Any] | None = None
    source: str = ""
    #: The fields that ``input`` lacks. If no field takes a text, these are all of them.
    fields: tuple[str, ...] = ()


class Code:
    """All files. A name counts for the whole project, which is exact enough for a first manifest."""

    def __init__(self, trees: dict[str, ast.Module], site: Path | None = None) -> None:
        self.trees = trees
        self.site = site
        self.definitions = {
            node.name: node
            for tree in trees.values()
            for node in tree.body
            if isinstance(node, ast.ClassDef | Function)
        }
        #: The module from which each name is imported.
        self.origins = {
            alias.asname or alias.name: getattr(node, "module", None) or alias.name
            for node in self.walk()
            if isinstance(node, ast.Import | ast.ImportFrom)
            for alias in node.names
        }

    def walk(self) -> Iterator[ast.AST]:
        """Yields the nodes of all files."""
        return (node for tree in self.trees.values() for node in ast.walk(tree))

    def fields(self, name: str) -> dict[str, tuple[str, bool]]:
        """Returns the fields of a class: the annotation of each, and whether it needs a value."""
        node = self.definitions.get(name)
        if not isinstance(node, ast.ClassDef):
            is_chat = name in ("AgentState", "CopilotKitState", "MessagesState")
            return {"messages": ("list", True)} if is_chat else self._fields_in_library(name)
        found: dict[str, tuple[str, bool]] = {}
        for base in map(last_name, node.bases):
            found |= self.fields(base) if base != name else {}
        for field in node.body:
            if isinstance(field, ast.AnnAssign):
                found[last_name(field.target)] = (
                    ast.unparse(field.annotation),
                    _is_needed(field.value),
                )
        return found

    def checks_fields(self, name: str) -> bool:
        """Returns whether a class refuses to be made without its fields, unlike a ``TypedDict``."""
        node = self.definitions.get(name)
        if not isinstance(node, ast.ClassDef):
            return name == "BaseModel"
        bases = (base for base in map(last_name, node.bases) if base != name)
        is_dataclass = "dataclass" in map(last_name, node.decorator_list)
        return is_dataclass or any(map(self.checks_fields, bases))

    def _fields_in_library(self, name: str) -> dict[str, tuple[str, bool]]:
        module = self.origins.get(name, "").replace(".", "/")
        if not self.site or module.startswith(("pydantic", "typing")):
            return {}
        file = self.site / f"{module}.py"
        try:
            return Code({module: ast.parse(file.read_bytes())}).fields(name)
        except (OSError, SyntaxError):
            return {}


def _is_needed(default: ast.expr | None) -> bool:
    if isinstance(default, ast.Call) and last_name(default) in ("Field", "field"):
        given = keyword(default, "default", "default_factory") or next(iter(default.args), None)
        return given is None or ast.unparse(given) == "..."
    return default is None


def unlikeness(name: str) -> int:
    """Returns 0 for a usual name of the user's text, 1 for a similar one, and 3 for instructions."""
    if "system" in name or "instruction" in name:
        return 3
    return 0 if name in TEXT_FIELDS else 1 if name.endswith(tuple(TEXT_FIELDS)) else 2


def template(fields: dict[str, tuple[str, bool]]) -> dict[str, Any] | None:
    """Returns ``input`` for an object with these fields, or None if none of them takes a text."""
    ids = {name: value for name, value in _ID_FIELDS.items() if name in fields}
    if "content" in fields:
        ids |= {name: "user" for name in ("role", "source") if name in fields}
    texts = [name for name, (kind, _) in fields.items() if _is_text(kind) and name not in ids]
    texts.sort(key=lambda name: (unlikeness(name), not fields[name][1]))
    if "messages" in fields and not (texts and texts[0] in TEXT_FIELDS):
        # With an id, the program looks the earlier turns up itself.
        is_known = "{thread}" in ids.values()
        return {
            "messages": [{"role": "user", "content": "{text}"}] if is_known else "{messages}",
            **ids,
        }
    return {texts[0]: "{text}", **ids} if texts else None


def _is_text(annotation: str) -> bool:
    bare = (
        annotation.removeprefix("Optional[").removeprefix("NotRequired[").removeprefix("Annotated[")
    )
    return bare.startswith("str") or not annotation


def variables(body: list[ast.stmt]) -> dict[str, ast.expr]:
    """Returns the last value of each variable that these statements assign, also under conditions."""
    found: dict[str, ast.expr] = {}
    for node in body:
        if pair := assigned(node):
            found[pair[0]] = pair[1]
        elif isinstance(node, ast.If | ast.Try | ast.With | ast.AsyncWith) and not is_main_guard(
            node
        ):
            found |= variables([*getattr(node, "orelse", []), *node.body])
    return found
