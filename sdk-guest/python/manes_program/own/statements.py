"""What one top-level statement binds, reads and changes."""

import ast
import re
from collections.abc import Iterator

from manes_program.syntax import Function, last_name

Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef

_SETS = re.compile(
    r"(.*\.(chdir|use|set_\w+|basicConfig|setLevel|filterwarnings|simplefilter|register_\w+|setup)"
    r"|(os\.environ|sys\.path|.*rcParams)\.\w+)"
)
_DATA_BASES = re.compile(r"BaseModel|Enum|Error|Exception|NamedTuple|Settings|TypedDict|dataclass")
_SCOPES = (ast.Lambda, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)


def in_scope(node: ast.AST) -> Iterator[ast.AST]:
    """Like ``ast.walk``, but it does not enter functions, classes and comprehensions."""
    yield node
    if not isinstance(node, Definition) and not isinstance(node, _SCOPES):
        for inner in ast.iter_child_nodes(node):
            yield from in_scope(inner)


def binds(statement: ast.stmt) -> set[str]:
    """Returns the global names that a statement defines."""
    found = set()
    for node in in_scope(statement):
        if isinstance(node, Definition):
            found.add(node.name)
        elif isinstance(node, ast.alias):
            found.add(node.asname or node.name.partition(".")[0])
        elif isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
            found.add(node.id)
    return found


def path_of(node: ast.AST) -> list[str]:
    """Returns ``["a", "b", "c"]`` for ``a.b[1].c()``, and nothing if no name begins it."""
    match node:
        case ast.Name(name):
            return [name]
        case ast.Attribute(inner, name):
            return [*start, name] if (start := path_of(inner)) else []
        case ast.Subscript(inner) | ast.Call(inner) | ast.Await(inner):
            return path_of(inner)
    return []


def paths(statement: ast.stmt) -> Iterator[list[str]]:
    """Yields the longest paths of attributes that a statement reads."""
    nodes = list(ast.walk(statement))
    inner = {node.value for node in nodes if isinstance(node, ast.Attribute)}
    # Loops often use the same name without sharing a value.
    is_block = isinstance(statement, ast.For | ast.With)
    heads = [getattr(statement, "target", None)] if is_block else []
    heads += [item.optional_vars for item in getattr(statement, "items", ())]
    own = {last_name(node) for head in heads if head for node in ast.walk(head)}
    for node in nodes:
        if isinstance(node, ast.Global):
            yield from ([name] for name in node.names)
        elif isinstance(node, ast.AugAssign) and (path := path_of(node.target)):
            yield path
        elif isinstance(node, ast.Name | ast.Attribute) and node not in inner:
            is_read = isinstance(node, ast.Attribute) or not isinstance(node.ctx, ast.Store)
            if is_read and (path := path_of(node)) and path[0] not in own:
                yield path


def quoted_names(statement: ast.stmt) -> Iterator[str]:
    """Yields the names in quoted annotations, and those that ``__all__`` lists."""
    holders: list[ast.AST | None] = [statement] if "__all__" in binds(statement) else []
    for node in ast.walk(statement):
        holders += [getattr(node, "annotation", None), getattr(node, "returns", None)]
    while holders:
        match holders.pop():
            case ast.Constant(str(text)):
                yield from re.findall(r"\w+", text)
            case ast.Subscript(kind) if last_name(kind) in ("Annotated", "Literal"):
                pass
            case ast.AST() as holder:
                holders += ast.iter_child_nodes(holder)


def changes(statement: ast.stmt) -> Iterator[list[str]]:
    """Yields the paths in ``a.b = 1``, ``a[b] = 1`` and a bare ``a.b()``."""
    for node in in_scope(statement):
        match node:
            case (
                ast.Attribute(ctx=ast.Store() | ast.Del())
                | ast.Subscript(ctx=ast.Store() | ast.Del())
            ):
                yield from filter(None, [path_of(node)])
            case ast.Expr(ast.Call(ast.Attribute() as method)) if not is_logging(method):
                yield from filter(None, [path_of(method)])


def is_logging(call: ast.AST) -> bool:
    """Returns whether a call only prints."""
    return last_name(call) in ("debug", "error", "info", "print", "warning")


def is_import(statement: ast.stmt) -> bool:
    """Returns whether a statement only imports, perhaps under a condition or with a fallback."""
    nodes = list(in_scope(statement))
    acts = any(isinstance(node, ast.Call) and not is_logging(node) for node in nodes)
    return not acts and any(isinstance(node, ast.alias) for node in nodes)


def is_setting(statement: ast.stmt) -> bool:
    """Returns whether a statement has the form in which programs configure a library."""
    match statement:
        case ast.Assign([ast.Attribute() | ast.Subscript()]):
            return True
        case ast.Expr(ast.Call(function)):
            return bool(_SETS.fullmatch(ast.unparse(function)))
    return False


def is_passive(statement: ast.stmt) -> bool:
    """Returns whether a statement matters only to code that uses its names."""
    return (
        isinstance(statement, Definition) or is_import(statement) or "__all__" in binds(statement)
    )


def is_preamble(statement: ast.stmt) -> bool:
    """Returns whether both sides need a statement although no name leads to it."""
    match statement:
        case ast.ImportFrom("__future__") | ast.Expr(ast.Constant()) | ast.Pass():
            return True
    return False


def is_data_class(statement: ast.AST) -> bool:
    """Returns whether a statement defines a class whose objects can cross."""
    return isinstance(statement, ast.ClassDef) and any(
        _DATA_BASES.search(last_name(each))
        for each in [*statement.bases, *statement.decorator_list]
    )


def is_generator(function: Function) -> bool:
    """Returns whether a function yields."""
    nodes = (node for each in function.body for node in in_scope(each))
    return any(isinstance(node, ast.Yield | ast.YieldFrom) for node in nodes)
