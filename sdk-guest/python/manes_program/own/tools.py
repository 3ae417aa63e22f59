"""Finds the functions of a program, and recognizes those that are tools of a model."""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from manes._program.own import rules

from manes_program import Problem
from manes_program.syntax import Function, assigned, keyword, last_name, literal

_DECORATOR = re.compile(r"(^|_)tool(_plain)?$|^(ai|kernel)_function$|^register_for_")
#: Decorators that hand a function to a framework, and so belong in the sandbox.
_REGISTERS = re.compile(
    r"tool|register|^(action|(ai|kernel)_function|classmethod|command|delete|get|instructions|post"
    r"|put|route|staticmethod|system_prompt|task)$"
)
_MAKES_ONE = re.compile(
    r"(Tool|(\b|_)tool(_plain)?|Tool\.from_\w+|(add|register)_function)(\(.*\))?$"
)
_HOLDS_MANY = re.compile(r"tool(s|set|node|kit|_?(list|map|registry))|functions|function_map", re.I)
_INJECTED = re.compile(
    r"Injected|CallbackManager|\b(RunnableConfig|ToolRuntime|RunContext(Wrapper)?|ToolContext"
    r"|CancellationToken)\b|^ctx: Context\b"
)
RUNS = ("_run", "_arun", "forward", "run", "run_async", "execute")


@dataclass(eq=False)
class Candidate:
    """A function that a rule or ``outside`` could name."""

    file: Path
    node: Function
    owner: ast.ClassDef | None
    #: What follows ``own/``.
    name: str
    is_tool: bool = False
    #: The names that the program gives the tool.
    titles: set[str] = field(default_factory=set)

    @property
    def arguments(self) -> list[ast.arg]:
        given = self.node.args
        return [*given.posonlyargs, *given.args, *filter(None, [given.vararg]), *given.kwonlyargs]

    @property
    def injected(self) -> list[str]:
        """The parameters that the framework fills in."""
        known = [
            "callbacks",
            "run_manager",
            "tool_context",
            *(["cls", "self"] if self.owner else []),
        ]
        return [
            each.arg
            for each in self.arguments
            if each.arg in known or _INJECTED.search(_without_texts(each))
        ]

    @property
    def parameters(self) -> list[str] | None:
        """The arguments that rules can test, unless it takes any."""
        names = [each.arg for each in self.arguments if each.arg not in self.injected]
        return None if self.node.args.kwarg else names

    @property
    def is_property(self) -> bool:
        return any(
            last_name(each).endswith(("property", "setter")) for each in self.node.decorator_list
        )

    @property
    def registering(self) -> int:
        """The number of decorators down to the last one that hands it to a framework."""
        names = enumerate(map(last_name, self.node.decorator_list), 1)
        return max((count for count, name in names if _REGISTERS.search(name)), default=0)


def _without_texts(parameter: ast.arg) -> str:
    """Returns ``NAME: TYPE``. A description in the annotation says nothing about injection."""
    text = ast.unparse(parameter)
    return text if isinstance(parameter.annotation, ast.Constant) else re.sub("'.*?'", "", text)


def find(trees: Mapping[Path, ast.Module], patterns: list[str]) -> list[Candidate]:
    """Returns all functions. A rule may name a tool as the model sees it, or by its function."""
    found = [each for file, tree in trees.items() for each in _functions(file, tree, None)]
    by_name = defaultdict(list)
    for each in found:
        if not each.is_property:
            by_name[each.node.name].append(each)
    for file, tree in trees.items():
        imported = {n.asname or n.name: n.name for n in ast.walk(tree) if isinstance(n, ast.alias)}
        for node, title in _mentions(tree):
            name = last_name(node)
            matches = by_name[imported.get(name, name)]
            if isinstance(node, ast.Name):
                is_foreign = name in imported or "*" in imported
                matches = [m for m in matches if not m.owner and (is_foreign or m.file == file)]
            for each in matches:
                each.is_tool = True
                each.titles |= {rules.name_of(title)} if isinstance(title, str) else set()
    for each in found:
        if each.owner and not each.titles and each.node.name in _running_methods(each.owner):
            # Without a rule for this name, the tool keeps the name of its class.
            each.titles = set(_returned_names(each.owner)).intersection(patterns)
            if each.titles and (usual := f"{each.owner.name}_{each.node.name.lstrip('_')}") in patterns:
                each.titles = {usual}
    titles = {title for each in found for title in each.titles}
    for each in found:
        _choose_name(each, [name for name in patterns if name in each.titles or name not in titles])
    return found


def dispatched(nodes: list[ast.AST], patterns: list[str]) -> Iterator[str]:
    """Yields the names in the schemas of tools, and the texts that a rule names."""
    for node in nodes:
        match node:
            case ast.Constant(str(text)) if text in patterns and "*" not in text:
                yield text
            case ast.Dict(keys, values):
                fields = {str(literal(key)): value for key, value in zip(keys, values, strict=True)}
                if fields.keys() & {"input_schema", "inputSchema", "parameters"}:
                    if isinstance(name := literal(fields.get("name")), str):
                        yield name


def _choose_name(each: Candidate, patterns: list[str]) -> None:
    own = each.node.name
    if len(each.titles) == 1:
        [title] = each.titles
        if title != own and {title, own} <= set(patterns):
            raise Problem(f"own/{own} and own/{title} are one tool; write own/{title} in all rules")
        each.name = own if own in patterns else title
    elif each.owner and own not in patterns and (not each.is_tool or own in RUNS):
        each.name = f"{each.owner.name}_{own.lstrip('_')}"


def _functions(file: Path, parent: ast.AST, owner: ast.ClassDef | None) -> Iterator[Candidate]:
    for node in ast.iter_child_nodes(parent):
        if isinstance(node, Function):
            marks = [each for each in node.decorator_list if _DECORATOR.search(last_name(each))]
            titles = [_title(each) for each in marks if isinstance(each, ast.Call)]
            if owner and node.name in _running_methods(owner):
                values = dict(filter(None, map(assigned, owner.body)))
                name = values.get("name")
                titles.append(_title(name) if isinstance(name, ast.Call) else literal(name))
            names = {rules.name_of(each) for each in titles if isinstance(each, str)}
            yield Candidate(file, node, owner, node.name, bool(marks or titles), names)
        if not isinstance(node, ast.expr):
            yield from _functions(file, node, node if isinstance(node, ast.ClassDef) else None)


def _running_methods(owner: ast.ClassDef) -> list[str]:
    methods = {each.name for each in owner.body if isinstance(each, Function)}
    if not any("Tool" in last_name(base) for base in owner.bases):
        return []
    found = [name for name in RUNS if name in methods]
    return found[:2] if "_arun" in found[1:] else found[:1]


def _returned_names(owner: ast.ClassDef) -> Iterator[str]:
    for node in owner.body:
        match node:
            case ast.FunctionDef("name" | "get_name", _, [*_, ast.Return(ast.Constant(str(name)))]):
                yield rules.name_of(name)


def _title(call: ast.Call) -> object:
    named = keyword(call, "name", "name_override", "name_or_callable", "default")
    return literal(named or next(iter(call.args), None))


def _mentions(tree: ast.Module) -> Iterator[tuple[ast.expr, object]]:
    """Yields the expressions that a file uses as tools, each with the name that it gives them."""
    nodes = list(ast.walk(tree))
    variables = dict(filter(None, map(assigned, nodes)))
    renamed: dict[ast.AST | None, object] = {}
    for node in nodes:
        match node:
            case ast.Assign([ast.Attribute(ast.Name(name), "name")], ast.Constant(title)):
                renamed[variables.get(name)] = title
    for node in nodes:
        held: list[ast.expr] = []
        if isinstance(node, ast.Call) and _MAKES_ONE.search(ast.unparse(node.func)):
            outer = node.func if isinstance(node.func, ast.Call) else node
            named = [
                each.value for each in node.keywords if re.match("f|coro|async_f", each.arg or "")
            ]
            for each in [*node.args, *named]:
                if isinstance(each, ast.Name | ast.Attribute):
                    yield each, renamed.get(node) or _title(outer)
        elif isinstance(node, ast.Call) and _HOLDS_MANY.search(last_name(node)):
            held = node.args
        elif isinstance(node, ast.Call) and last_name(node) in ("append", "extend"):
            held = node.args if _HOLDS_MANY.search(ast.unparse(node.func)) else []
        elif isinstance(node, ast.Call) and last_name(node).endswith("_agent"):
            held = node.args[1:2]
        elif isinstance(node, ast.keyword) and _HOLDS_MANY.search(node.arg or ""):
            held = [node.value]
        elif isinstance(node, Function) and _HOLDS_MANY.search(node.name):
            held = [n.value for n in ast.walk(node) if isinstance(n, ast.Return) and n.value]
        elif (pair := assigned(node)) and _HOLDS_MANY.search(pair[0]):
            held = [pair[1]]
        for each in held:
            yield from _items(each, dict(variables), None)


def _items(
    node: ast.AST, variables: dict[str, ast.expr], title: object
) -> Iterator[tuple[ast.expr, object]]:
    match node:
        case ast.Name(name) if name in variables:
            yield from _items(variables.pop(name), variables, title)
        case ast.Name() | ast.Attribute():
            yield node, title
        case ast.Dict(keys, values):
            entries = {str(literal(key)): value for key, value in zip(keys, values, strict=True)}
            is_record = bool(entries.keys() & {"description", "fn", "func", "function", "name"})
            for key, value in entries.items():
                given = (literal(entries.get("name")) or title) if is_record else key
                yield from _items(value, variables, None if key == "None" else given)
        case ast.List() | ast.Tuple() | ast.Set() | ast.Starred() | ast.BinOp() | ast.IfExp():
            for inner in ast.iter_child_nodes(node):
                yield from _items(inner, variables, title)
        case ast.ListComp(generators=loops) | ast.DictComp(generators=loops):
            yield from _items(loops[0].iter, variables, None)
