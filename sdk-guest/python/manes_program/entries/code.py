"""The syntax trees of a project, and the description of an entry in them."""

import ast
import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum, auto
from functools import cached_property
from pathlib import Path
from typing import Any

from manes_program.entries.files import File, Files
from manes_program.syntax import Function, assigned, is_main_guard, keyword, last_name

#: Names of a field for the text of the event, the likeliest first.
TEXT_FIELDS = (
    "message question query user_input user_query input prompt text task topic content request goal "
    "description"
).split()
ID_FIELDS = {
    **dict.fromkeys(
        "chat_id conversation_id conversationId session_id sessionId thread_id threadId".split(), "{thread}"
    ),
    **dict.fromkeys(["user_id", "userId"], "{user}"),
}
_OF_MODELS = re.compile(
    r"^agents\b|agno|anthropic|autogen|boto3|cohere|crewai|deepagents|dspy|gen(erative)?ai|google.adk|groq|haystack"
    r"|lang(chain|graph)|llama|llm|mistral|openai|pydantic_ai|semantic_kernel|smolagents|strands|agent_(framework|sdk)"
)

#: The annotation of each field, and whether it needs a value.
Fields = dict[str, tuple[str, bool]]


class Rank(IntEnum):
    """How likely an entry is the right one, the likeliest first."""

    #: A function or an object with a name that authors give their entry.
    NAMED_FUNCTION = auto()
    NAMED_OBJECT = auto()
    OBJECT = auto()
    CHAT_ROUTE = auto()
    #: A function that runs a graph for a text and a thread.
    CHAT_FUNCTION = auto()
    FACTORY = auto()
    CALLED_FUNCTION = auto()
    ROUTE = auto()
    CONSOLE_SCRIPT = auto()
    SCRIPT = auto()
    #: A method that runs the graph or the agent of its object, and so knows its input.
    WRAPPER = auto()
    HELD = auto()
    ANSWERING_FUNCTION = auto()
    METHOD = auto()
    OTHER_ROUTE = auto()
    #: Commands that take no text.
    DEAF_CONSOLE_SCRIPT = auto()
    DEAF_SCRIPT = auto()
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
    #: What else the user has to check.
    steps: tuple[str, ...] = ()


class Code:
    """All files. A name counts for the whole project, which is exact enough for a first manifest."""

    def __init__(self, files: list[File], site: Path | None = None) -> None:
        self.files = files
        self.site = site
        self.definitions: dict[str, ast.ClassDef | Function] = {}
        #: The module from which each name is imported.
        self.origins: dict[str, str] = {}
        self.prefer(files)
        self.calls = [call for file in files for call in file.calls]
        self.calls_of: dict[str, list[ast.Call]] = defaultdict(list)
        for call in self.calls:
            self.calls_of[last_name(call)].append(call)

    def prefer(self, files: list[File]) -> None:
        """Lets a name that several files have mean what it means in the last of these."""
        for file in files:
            self.definitions |= file.definitions
            self.origins |= file.origins

    def walk(self) -> Iterator[ast.AST]:
        """Yields the nodes of all files."""
        return (node for file in self.files for node in file.nodes)

    @cached_property
    def passed(self) -> set[str]:
        """The names that are used in another way than by calling them."""
        called = {call.func for call in self.calls}
        names = (node for node in self.walk() if isinstance(node, ast.Name))
        return {node.id for node in names if node not in called and isinstance(node.ctx, ast.Load)}

    @cached_property
    def passed_members(self) -> set[str]:
        """The methods that their own object makes the nodes of a graph."""
        given = (each for call in self.calls_of["add_node"] for each in call.args)
        return {last_name(each) for each in given if ast.unparse(each) == f"self.{last_name(each)}"}

    @cached_property
    def unique_methods(self) -> dict[str, Function]:
        """The methods whose name alone tells which one a call means."""
        kinds = (each for each in self.definitions.values() if isinstance(each, ast.ClassDef))
        methods = [node for kind in kinds for node in kind.body if isinstance(node, Function)]
        counts = Counter(each.name for each in methods)
        return {each.name: each for each in methods if counts[each.name] == 1}

    @cached_property
    def _with_models(self) -> set[File]:
        return {file for file in self.files if any(map(_OF_MODELS.search, file.libraries))}

    def asks_model(self, file: File) -> bool:
        """Returns whether a file imports a library for models, directly or not."""
        return not self._with_models.isdisjoint(file.loaded)

    def methods(self, kind: ast.ClassDef) -> dict[str, Function]:
        """Returns the methods of a class, with those of its bases in the project."""
        kinds = [kind]
        for each in kinds:
            bases = (self.definitions.get(last_name(base)) for base in each.bases)
            kinds += [base for base in bases if isinstance(base, ast.ClassDef) and base not in kinds]
        return {node.name: node for each in kinds[::-1] for node in each.body if isinstance(node, Function)}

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
        if not self.site or module.startswith(("/", "pydantic", "typing")):
            return {}
        files = Files(self.site, [f"{module}.py"])
        return Code(list(files.named.values())).fields(name)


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
    ids = {name: value for name, value in ID_FIELDS.items() if name in fields}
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


def completed(
    given: dict[str, Any] | None, fields: Fields
) -> tuple[dict[str, Any] | None, tuple[str, ...]]:
    """Returns ``input`` with an empty history if it needs one, and a step for each field that is left to the user."""
    if not given:
        return None, ()
    lacking = [name for name, (_, is_needed) in fields.items() if is_needed and name not in given]
    empty: dict[str, Any] = {name: [] for name in lacking if name.endswith("history")}
    return given | empty, tuple(
        f'`input` passes an empty {name}; "{{history}}" would pass the earlier turns'
        if name in empty
        else f"add the field {name} to `input`"
        for name in lacking
    )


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
