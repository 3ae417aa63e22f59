"""Graphs, the agents and crews of frameworks, and their factories."""

import ast
import datetime
import re
from collections.abc import Iterator
from typing import Any

from manes._program.frameworks import FRAMEWORKS, GRAPH

from manes_program.entries.code import ID_FIELDS, Code, Entry, Fields, Rank, template, unlikeness, variables
from manes_program.syntax import (
    Function,
    assigned,
    calls_in,
    keyword,
    last_name,
    literal,
    names_in,
    required,
    statements,
)

_USUAL_NAMES = ("graph", "root_agent")
_MAKERS = {"from_tools_or_functions", *(name for each in FRAMEWORKS for name in each.makers.split())}
#: Methods that return their own object in another form.
_PASSING = (
    "add_conditional_edges",
    "add_edge",
    "add_node",
    "add_sequence",
    "compile",
    "with_config",
)


def find(tree: ast.Module, code: Code, parts: set[str]) -> Iterator[Entry]:
    """Yields the objects and factories at the top level of a file."""
    scope = variables(tree.body)
    made = {name: call for name, value in scope.items() if (call := maker(value, scope, code))}
    # A builder counts only if the file does not compile it.
    builders = {name for other, value in scope.items() if other in made for name in _owner(value)}
    for name, call in made.items():
        if name not in builders and not name.startswith("_"):
            rank = Rank.NAMED_OBJECT if name in _USUAL_NAMES else Rank.OBJECT
            is_part = name in parts and name not in _USUAL_NAMES
            yield entry(
                name, call, Rank.UNLIKELY if is_part or _needs_more(call, code) else rank, code
            )
    for node in tree.body:
        if isinstance(node, ast.ClassDef):
            yield from _crews(node, code)
        elif isinstance(node, Function) and not node.name.startswith("_"):
            if "entrypoint" in map(last_name, node.decorator_list):
                yield Entry(node.name, GRAPH, Rank.OBJECT)
            elif _is_factory(node) and (product := _product(node, scope, code)):
                is_part = node.name in parts or _needs_more(product, code)
                yield entry(
                    f"{node.name}()", product, Rank.UNLIKELY if is_part else Rank.FACTORY, code
                )


def maker(
    value: ast.AST | None, scope: dict[str, ast.expr], code: Code, depth: int = 0
) -> ast.Call | None:
    """Returns the call of a framework from which a value comes."""
    if depth > 50:
        return None
    match value:
        case ast.Await(inner):
            return maker(inner, scope, code, depth + 1)
        case ast.Name(name):
            return maker(scope.get(name), scope, code, depth + 1)
        case ast.Attribute(ast.Name("self"), name):
            return maker(scope.get(f"self.{name}"), scope, code, depth + 1)
        case ast.Call() if _title(value, code):
            return value
        case ast.Call(ast.Attribute(inner, method)) if method in _PASSING:
            return maker(inner, scope, code, depth + 1)
        case ast.Call() if isinstance(function := code.definitions.get(last_name(value)), Function):
            return _product(function, scope, code, depth + 10)
        case ast.Call(ast.Attribute(_, name)) if name in code.unique_methods:
            return _product(code.unique_methods[name], scope, code, depth + 20)
        case ast.Call(ast.Attribute(ast.Name("self"), name)):
            return maker(scope.get(f"self.{name}()"), scope, code, depth + 1)
        case ast.Attribute(owner, name) if depth < 10:
            made = scope.get(owner.id) if isinstance(owner, ast.Name) else owner
            if isinstance(kind := code.definitions.get(last_name(made)), ast.ClassDef):
                return held_by(kind, code).get(name)
    return None


def held_by(kind: ast.ClassDef, code: Code) -> dict[str, ast.Call]:
    """Returns the graphs and agents that a new object has in its attributes, or else that its methods return."""
    methods = code.methods(kind)
    scope: dict[str, ast.expr] = {}
    starting = [methods[name] for name in ("__init__", "__post_init__") if name in methods]
    for method in starting:
        called = {last_name(call) for call in calls_in(method) if "self" in names_in(call.func)}
        starting += [each for name, each in methods.items() if name in called and each not in starting]
    found: dict[str, ast.Call] = {}
    # An attribute can be made from one that another method sets.
    for method in starting * 3:
        if product := _product(method, scope, code, 10):
            scope[f"self.{method.name}()"] = product
        for node in statements(method.body):
            match node:
                case ast.Assign([ast.Attribute(ast.Name("self"), name)], value) | ast.AnnAssign(
                    ast.Attribute(ast.Name("self"), name), _, ast.expr() as value
                ) if call := maker(value, scope | variables(method.body), code, 10):
                    # The compiled graph takes the place of its builder.
                    if call not in found.values() or _compiles(methods.get(last_name(value), value)):
                        found = {other: each for other, each in found.items() if each is not call} | {name: call}
                    scope[f"self.{name}"] = call
    for name, method in methods.items():
        if len(required(method)) == 1 and (call := _product(method, scope, code, 10)):
            # A method that the constructor does not call may still have to add the nodes.
            if call not in found.values() or (method not in starting and _compiles(method)):
                is_property = any("property" in last_name(each) for each in method.decorator_list)
                found = {other: each for other, each in found.items() if each is not call}
                found[name if is_property else f"{name}()"] = call
    # The agents beside a graph are its nodes.
    return {name: call for name, call in found.items() if last_name(call) == "StateGraph"} or found


def _compiles(node: ast.AST) -> bool:
    return "compile" in map(last_name, calls_in(node))


def _product(
    function: Function, scope: dict[str, ast.expr], code: Code, depth: int = 0
) -> ast.Call | None:
    inner = scope | variables(function.body)
    ends = (each.value if isinstance(each, ast.Expr) else each for each in statements(function.body))
    results = (each.value for each in ends if isinstance(each, ast.Return | ast.Yield))
    return next(filter(None, (maker(each, inner, code, depth) for each in results)), None)


def _title(call: ast.Call, code: Code) -> str | None:
    if last_name(call) not in _MAKERS:
        return None
    names = ast.unparse(call.func).partition("[")[0].split(".")
    module = ".".join([code.origins.get(names[0], ""), *names])
    for each in FRAMEWORKS:
        is_maker = names[-1] in each.makers.split() or names[-1] == "from_tools_or_functions"
        if is_maker and module.startswith(each.module):
            return each.title
    return None


def _owner(value: ast.AST) -> set[str]:
    while isinstance(value, ast.Call) and isinstance(value.func, ast.Attribute):
        value = value.func.value
    return {value.id} if isinstance(value, ast.Name) else set()


def _is_factory(function: Function) -> bool:
    needed = [each for each in function.args.args if each.arg in required(function)]
    is_config = (
        each.arg in ("config", "_") or "RunnableConfig" in ast.unparse(each) for each in needed
    )
    return len(required(function)) <= 1 and all(is_config)


def parts_of(code: Code) -> set[str]:
    """Returns the names that become a part of another agent or graph, or that its tools and nodes use."""
    found: set[str] = set()
    for call in code.calls:
        if _title(call, code) or last_name(call) in ("Task", "add_node"):
            found.update(*map(names_in, [*call.args, *call.keywords]))
    for name, node in code.definitions.items():
        is_tool = any(re.search("guardrail|tool", last_name(each)) for each in node.decorator_list)
        if isinstance(node, Function) and (is_tool or name in found):
            found.update(*map(names_in, node.body))
    return found


def reads_terminal(code: Code) -> bool:
    """Returns whether a node or a tool asks the user itself, which only works in a script."""
    parts = (code.definitions.get(name) for name in parts_of(code))
    calls = (call for each in parts if isinstance(each, Function) for call in calls_in(each))
    return any(ast.unparse(call.func) == "input" for call in calls)


def _needs_more(call: ast.Call, code: Code) -> bool:
    """Returns whether an agent needs objects that only the program can make."""
    if isinstance(call.func, ast.Subscript) and code.origins.get(last_name(call)) == "agents":
        fields = code.fields(last_name(call.func.slice))
        return not fields or any(is_needed for _, is_needed in fields.values())
    return bool(keyword(call, "deps_type"))


def entry(function: str, call: ast.Call, rank: Rank, code: Code) -> Entry:
    title = _title(call, code) or ""
    state = keyword(call, "input", "input_schema", "state_schema") or next(iter(call.args), None)
    fields = code.fields(last_name(state)) if last_name(call) == "StateGraph" else {}
    given = _first_state(fields, code)
    if "messages" in fields and not given:
        return Entry(function, title, rank)
    given = given or template(fields)
    if not given:
        return Entry(function, title, rank, fields=tuple(fields))
    # LangGraph gives an empty value to a field with a reducer.
    lacking = tuple(
        name
        for name, (kind, is_needed) in fields.items()
        if is_needed and name not in given and not kind.startswith("Annotated[")
    )
    is_checked = code.checks_fields(last_name(state))
    return Entry(function, title, rank, input=given, fields=lacking if is_checked else ())


def _first_state(fields: Fields, code: Code) -> dict[str, Any] | None:
    """Returns ``input`` after the program's own call, which sets the counters and lists that the nodes expect."""
    calls = ((file, call) for file in code.files if fields for call in file.calls)
    for file, call in calls:
        match call:
            case ast.Call(ast.Attribute(owner, "ainvoke" | "astream" | "invoke" | "stream"), [first, *_]):
                state = _items(file.values.get(first.id) if isinstance(first, ast.Name) else first)
                is_graph = re.search("agent|app|graph|workflow", last_name(owner))
                has_messages = "messages" in state and literal(state["messages"]) != []
                if is_graph and state.keys() <= fields.keys() and not has_messages:
                    values = {name: literal(value) for name, value in state.items() if ast.unparse(value) != "None"}
                    fixed = {name: one for name, one in values.items() if one in ("", [], {}) or isinstance(one, int)}
                    # A state without a computed value gets its text later, in a field that is still empty.
                    blank = [] if None in values.values() else [name for name in state if not unlikeness(name)]
                    texts = [*(name for name in values if name not in fixed), *blank]
                    if given := template({name: fields[name] for name in texts}):
                        models = {name: one for name, one in values.items() if one and name.endswith("model")}
                        return given | {name: one for name, one in (fixed | models).items() if name not in given}
                elif is_graph and state.keys() <= fields.keys() and (others := _beside_messages(state, code)):
                    return {"messages": [{"role": "user", "content": "{text}"}], **others}
    return None


def _beside_messages(state: dict[str, ast.expr], code: Code) -> dict[str, str]:
    """Returns the ids and texts that the nodes of a chat require. Other fields would be reset by each turn."""
    lookups = (each for each in code.walk() if isinstance(each, ast.Subscript) and isinstance(each.ctx, ast.Load))
    read = [literal(each.slice) for each in lookups]
    in_messages = names_in(state["messages"])
    texts = {name: "{text}" for name, value in state.items() if not unlikeness(name) and names_in(value) & in_messages}
    return {name: value for name, value in (ID_FIELDS | texts).items() if name in state and name in read}


def _items(state: ast.expr | None) -> dict[str, ast.expr]:
    if isinstance(state, ast.Dict):
        return {str(literal(key)): value for key, value in zip(state.keys, state.values, strict=True)}
    is_class = isinstance(state, ast.Call) and last_name(state)[:1].isupper()
    return {str(each.arg): each.value for each in getattr(state, "keywords", ()) if is_class}


def _crews(node: ast.ClassDef, code: Code) -> Iterator[Entry]:
    """Yields a class of CrewAI. The project's own call of ``kickoff`` shows its inputs."""
    if "CrewBase" not in map(last_name, node.decorator_list):
        return
    examples = (
        pair[1]
        for each in code.walk()
        if isinstance(each, Function) and node.name in names_in(each)
        for inner in ast.walk(each)
        if (pair := assigned(inner)) and pair[0] == "inputs" and isinstance(pair[1], ast.Dict)
    )
    example = next(examples, None)
    given = _inputs(example) if example else None
    is_in_flow = any(
        isinstance(each, ast.ClassDef) and "Flow" in map(last_name, each.bases)
        for each in code.walk()
    )
    rank = Rank.UNLIKELY if is_in_flow or (example and not given) else Rank.OBJECT
    yield Entry(f"{node.name}()", "a crew of CrewAI", rank, input=given)


def _inputs(example: ast.Dict) -> dict[str, Any] | None:
    """Puts the text into the likeliest input, and keeps the others if they are known."""
    found = {}
    for key, value in zip(example.keys, example.values, strict=True):
        is_year = any(last_name(each) == "year" for each in ast.walk(value))
        found[str(literal(key))] = str(datetime.date.today().year) if is_year else literal(value)
    texts = [name for name, value in found.items() if value is None or isinstance(value, str)]
    texts.sort(key=lambda name: (found[name] is not None, unlikeness(name)))
    found |= dict.fromkeys(texts[:1], "{text}")
    return found if texts and None not in found.values() else None
