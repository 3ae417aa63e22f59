"""Guesses what a program needs to keep between the events of a thread."""

import ast
import re
from collections.abc import Iterator

from manes_program.entries.code import variables
from manes_program.entries.commands import asks_for_text
from manes_program.entries.routes import APPS
from manes_program.syntax import Function, keyword, last_name, literal, nodes_in, statements

_CHANGING = {"add", "append", "extend", "insert", "pop", "remove", "setdefault", "update"}
_SAVERS = {"AsyncSqliteSaver", "DatabaseSessionService", "SQLiteSession", "SqliteSaver"}
_SAVERS |= {"FileChatMessageHistory", "FileSessionManager", "SqliteDatabase", "SqliteDb", "TinyDB", "shelve"}
_READING = {"DictReader", "load", "loads", "read", "read_csv", "read_text", "reader", "readlines", "safe_load"}
_WRITING = {"FileManagementToolkit", "ShellTool", "WriteFileTool", "to_csv", "to_excel", "write_bytes", "write_text"}
_OF_CONVERSATION = re.compile(r"(chat|conversation|history|memory|message|session|turn)s?$")
#: Classes of libraries whose objects collect a conversation.
_REMEMBERING = re.compile(r".*(Agent|Chat|History|Memory|Runner|SessionService)|start_chat")


def to_keep(trees: list[ast.Module], function: str) -> list[str]:
    """Returns the key ``keep`` for an entry. The first tree is that of its file."""
    nodes = [node for tree in trees for node in nodes_in(tree)]
    calls = [node for node in nodes if isinstance(node, ast.Call)]
    names = {last_name(node) for node in nodes if isinstance(node, ast.Name | ast.Attribute)}
    entry = next((each for each in trees[0].body if getattr(each, "name", "") == function), None)
    value = variables(trees[0].body).get(function)
    is_command = function == "__main__" or (isinstance(entry, Function) and not entry.args.args)
    if is_command:
        has_state = any(map(asks_for_text, trees)) or any(last_name(call).endswith("input") for call in calls)
    else:
        is_lent = not entry and last_name(value) not in APPS
        has_state = any(_shared(trees, is_lent or function.endswith("()")))
        has_state |= _remembers_in_object(nodes, function) or any(map(_collects, nodes))
        has_state |= "set_cookie" in names or "session" in map(_changed, nodes)
    has_files = _has_database(nodes, names)
    if is_command and has_state:
        # The tools of a chat expect to find what they have written.
        has_files |= any(map(_writes, calls)) or not names.isdisjoint({"Popen", "popen", "subprocess", "system"})
    else:
        has_files |= any(map(_writes, calls)) and not names.isdisjoint(_READING)
    return ["variables"] * has_state + ["files"] * has_files


def changed(trees: list[ast.Module]) -> list[str]:
    """Returns the lasting variables that a turn seems to change, beginning with those of a conversation."""
    tops = {name: value for tree in trees for name, value in variables(tree.body).items()}
    nodes = [node for tree in trees for node in nodes_in(tree)]
    own = {node.attr for node in nodes if isinstance(node, ast.Attribute) and last_name(node.value) == "self"}
    found = {name for name in map(_changed, nodes) if name in tops or name in own or _OF_CONVERSATION.search(name)}
    found |= {name for node in nodes if isinstance(node, ast.Global) for name in node.names}
    made = {name: last_name(value) for name, value in tops.items() if isinstance(value, ast.Call)}
    found |= {name for name, maker in made.items() if _REMEMBERING.fullmatch(maker)}
    return sorted(found, key=lambda name: (not _OF_CONVERSATION.search(name), name))


def _has_database(nodes: list[ast.AST], names: set[str]) -> bool:
    """Returns whether the program seems to change a database in a file."""
    texts = [node.value.lower() for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]
    is_sqlite = bool(names & {"aiosqlite", "sqlite3"}) or any(each.startswith("sqlite") for each in texts)
    changes = "commit" in names or any("create table" in each or "insert into" in each for each in texts)
    return bool(names & _SAVERS) or "create_all" in names or (is_sqlite and changes)


def _remembers_in_object(nodes: list[ast.AST], function: str) -> bool:
    """Returns whether the entry is a method, and objects have attributes for a conversation."""
    is_method = any(isinstance(node, Function) and function.endswith(f".{node.name}") for node in nodes)
    stored = (node.attr for node in nodes if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store))
    return is_method and any(map(_OF_CONVERSATION.search, stored))


def _collects(node: ast.AST) -> bool:
    """Returns whether a node opens a database in memory, or is a function that changes a lasting value."""
    if isinstance(node, ast.Constant):
        return isinstance(node.value, str) and node.value.endswith((":memory:", "sqlite://"))
    if not isinstance(node, Function) or node.name == "__init__":
        return False
    inner = nodes_in(node)
    lasting = {name for each in inner if isinstance(each, ast.Global) for name in each.names}
    lasting |= {each.attr for each in inner if isinstance(each, ast.Attribute) and last_name(each.value) == "self"}
    return not lasting.isdisjoint(map(_changed, inner))


def _shared(trees: list[ast.Module], is_lent: bool) -> Iterator[object]:
    """Yields what outlasts a call of a function, and may change in it."""
    tops = {name: value for tree in trees for name, value in variables(tree.body).items()}
    classes = {node.name for tree in trees for node in tree.body if isinstance(node, ast.ClassDef)}
    functions = [node for tree in trees for node in statements(tree.body) if isinstance(node, Function)]
    for node in (node for function in functions for node in nodes_in(function)):
        if isinstance(node, ast.Global) and not is_lent:
            yield node
        elif (owner := _changed(node)) in tops and not isinstance(tops[owner], ast.Call):
            yield owner
    for name in map(last_name, (each for each in tops.values() if isinstance(each, ast.Call))):
        is_stateful = name in classes or name == "FastAPI" or _REMEMBERING.fullmatch(name)
        if name in ("defaultdict", "deque") or (is_stateful and not is_lent):
            yield name


def _changed(node: ast.AST) -> str:
    """Returns the variable whose collection a node changes."""
    match node:
        case ast.Call(ast.Attribute(owner, method)) if method in _CHANGING:
            return last_name(owner)
        case ast.Subscript(owner, _, ast.Store()) | ast.AugAssign(owner):
            return last_name(owner)
    return ""


def _writes(call: ast.Call) -> bool:
    modes = (str(literal(each)) for each in [keyword(call, "mode"), *call.args[:2]])
    is_opened = last_name(call) == "open" and any(re.fullmatch(r"[awx][bt+]*|rb?\+b?", each) for each in modes)
    return is_opened or last_name(call) in _WRITING
