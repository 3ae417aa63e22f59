"""The routes of web apps that take a message."""

import ast
import re
from collections.abc import Iterator

from manes_program.entries.code import Code, Entry, Rank, template, variables
from manes_program.syntax import Function, keyword, last_name, literal

_APPS = ("FastAPI", "Litestar", "Quart", "Starlette")
_CHAT = re.compile(r"/(agent|ask|chat|invoke|message|query|run)s?/?$")
_PARAMETERS = {
    "conversation_id": "thread",
    "session_id": "thread",
    "thread_id": "thread",
    "user_id": "user",
}


def find(tree: ast.Module, code: Code) -> Iterator[Entry]:
    """Yields the routes for POST of the app in a file, with those of the project's routers."""
    apps = [name for name, value in variables(tree.body).items() if _is_app(value, code)]
    for app in apps:
        for other in code.trees.values():
            for path, handler in _handlers(other, app if other is tree else "", tree):
                path = re.sub(
                    r"{(\w+)[^}]*}", lambda found: f"{{{_PARAMETERS.get(found[1], '?')}}}", path
                )
                if "{?}" not in path:
                    rank = Rank.CHAT_ROUTE if _CHAT.search(path) else Rank.ROUTE
                    route = f"POST {path}"
                    yield Entry(
                        app, f"the route {route}", rank, route, input=template(_body(handler, code))
                    )


def _is_app(value: ast.expr, code: Code) -> bool:
    factory = code.definitions.get(last_name(value))
    made = ast.walk(factory) if isinstance(factory, Function) else [value]
    return isinstance(value, ast.Call) and any(
        isinstance(each, ast.Call) and last_name(each) in _APPS for each in made
    )


def _handlers(file: ast.Module, app: str, main: ast.Module) -> Iterator[tuple[str, Function]]:
    scope = variables(file.body)
    for node in ast.walk(file):
        for decorator in node.decorator_list if isinstance(node, Function) else ():
            match decorator:
                case ast.Call(
                    ast.Attribute(ast.Name(owner), "post"), [ast.Constant(str(path)), *_]
                ):
                    router = scope.get(owner)
                    assert isinstance(node, Function)
                    if isinstance(router, ast.Call) and last_name(router) == "APIRouter":
                        own = literal(keyword(router, "prefix")) or ""
                        yield f"{_mount(main)}{own}{path}", node
                    elif app:
                        yield path, node


def _mount(main: ast.Module) -> str:
    """Returns the prefix with which the app includes its routers, if they share one."""
    calls = (
        each
        for each in ast.walk(main)
        if isinstance(each, ast.Call) and last_name(each) == "include_router"
    )
    prefixes = {literal(keyword(call, "prefix")) or "" for call in calls}
    return str(prefixes.pop()) if len(prefixes) == 1 else ""


def _body(handler: Function, code: Code) -> dict[str, tuple[str, bool]]:
    """Returns the fields of the body: those of its model, or else the keys that the handler reads."""
    for parameter in handler.args.args:
        if fields := code.fields(last_name(parameter.annotation)):
            return fields
    keys = []
    for node in ast.walk(handler):
        match node:
            case ast.Subscript(ast.Name(), ast.Constant(str(key)), ast.Load()) | ast.Call(
                ast.Attribute(ast.Name(), "get"), [ast.Constant(str(key)), *_]
            ):
                keys.append(key)
    return dict.fromkeys(keys, ("str", True))
