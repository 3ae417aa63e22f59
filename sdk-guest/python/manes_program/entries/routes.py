"""The routes of web apps that take a message."""

import ast
import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from manes_program.entries.code import ID_FIELDS, TEXT_FIELDS, Code, Entry, Fields, Rank, completed, template, variables
from manes_program.entries.files import File
from manes_program.syntax import Function, keyword, last_name, literal, required

APPS = ("FastAPI", "Flask", "Litestar", "Quart", "Starlette")
_MOUNTING = ("include_router", "register_blueprint")
_ADDING = ("api_route", "post", "route", *_MOUNTING)
_LOGIN = re.compile(r"Depends\(\w*(current_|verify_(api_key|token))|Security\(|CurrentUser|(jwt|login|token)_required")
_CHAT = re.compile(r"/(agent|ask|chat|completion|invoke|message|query|run)s?(/{\w+})?/?$")
_OTHER = re.compile(r"auth|clear|config|delete|feedback|history|keys|login|register|reset|setting|upload")


def find(file: File, code: Code) -> Iterator[Entry]:
    """Yields the routes for POST of the app in a file, with those of its routers and blueprints."""
    for function, app in _apps(file, code).items():
        for path, handler, home in [*_routes(app, file, code, ""), *_of_loose_routers(file, code)]:
            path = re.sub(r"{(\w+)[^}]*}|<(?:\w+:)?(\w+)>", lambda part: ID_FIELDS.get(part[1] or part[2], "{?}"), path)
            if "{?}" not in path:
                entry = _entry(function, path or "/", handler, code)
                is_idle = code.asks_model(file) and not code.asks_model(home) and entry.rank is Rank.ROUTE
                yield replace(entry, rank=Rank.OTHER_ROUTE) if is_idle else entry


def _entry(function: str, path: str, handler: Function, code: Code) -> Entry:
    rank = Rank.CHAT_ROUTE if _CHAT.search(path) else Rank.ROUTE
    fields = _body(handler, code)
    # FastAPI takes plain parameters from the query.
    plain = [each.arg for each in handler.args.args if last_name(each.annotation) == "str"]
    query = template({name: ("str", True) for name in required(handler) if name in plain})
    given, steps = completed(_with_history(template(fields), fields, code), fields)
    if query and not given:
        path += "?" + "&".join(f"{name}={value}" for name, value in query.items())
        given = query
    for name in (each for each in given or () if each.endswith("s") and each[:-1] in TEXT_FIELDS):
        if given and given[name] == "{text}" and fields.get(name, ("str",))[0] == "":
            given[name] = ["{text}"]
    if needs_login := any(_LOGIN.search(ast.unparse(each)) for each in [handler.args, *handler.decorator_list]):
        steps += ("the route seems to need a login, which an event lacks; name the code behind it in `function`",)
    if needs_login or _OTHER.search(path) or (not given and rank is Rank.ROUTE):
        rank = Rank.OTHER_ROUTE
    return Entry(function, f"the route POST {path}", rank, f"POST {path}", input=given, steps=steps)


def _with_history(given: dict[str, Any] | None, fields: Fields, code: Code) -> dict[str, Any] | None:
    """Adds the earlier turns that the app's page would send, if its messages have a role and a content."""
    if not given or "{thread}" in given.values() or "{messages}" in given.values():
        return given
    for name in (each for each in fields if each.endswith("history") and each not in given):
        item = next(filter(None, map(code.fields, re.findall(r"\w+", fields[name][0]))), None)
        if item:
            fits = {"content", "role"} >= {each for each in item if item[each][1]} and "content" in item
        else:
            texts = {each.value for each in code.walk() if isinstance(each, ast.Constant)}
            fits = {"content", "role"} <= texts and not re.search(r"(?i)^str|\[str\]|tuple", fields[name][0])
        if fits:
            return given | {name: "{history}"}
    return given


def _apps(file: File, code: Code) -> dict[str, set[tuple[File, str]]]:
    """Returns each variable with an app, or else each factory of one, with the names that the app has."""

    def made_by(name: str) -> set[tuple[File, str]]:
        factory = code.definitions.get(name)
        inner = variables(factory.body) if isinstance(factory, Function) else {}
        return {(file.home(name)[0], each) for each, value in inner.items() if last_name(value) in APPS}

    found = {
        name: {(file, name), *made_by(last_name(value))}
        for name, value in variables(file.tree.body).items()
        if isinstance(value, ast.Call) and (last_name(value) in APPS or made_by(last_name(value)))
    }
    factories = (each for each in file.tree.body if isinstance(each, Function) and not required(each))
    # Manes would pass LangGraph's config to a plain `NAME()` with such a parameter.
    return found or {
        f"({each.name})()" if "config" in [one.arg for one in each.args.args] else f"{each.name}()": made
        for each in factories
        if (made := made_by(each.name))
    }


def _routes(
    owner: set[tuple[File, str]], main: File, code: Code, prefix: str, depth: int = 0
) -> Iterator[tuple[str, Function, File]]:
    """Yields the path, the handler and its file, for an app or a router and for all that it includes."""
    for file in main.loaded if depth < 5 else ():
        for call in file.calls:
            match call:
                case ast.Call(ast.Attribute(ast.Name(name), method)) if method in _ADDING and (first := _subject(call)):
                    # A function that registers routes gets the app as a parameter.
                    if file.home(name) not in owner and (depth or name != "app" or name in file.values):
                        continue
                    if method in _MOUNTING:
                        home, router = file.home(ast.unparse(first))
                        outer, own = _prefix(call, code), _prefix(home.values.get(router), code)
                        # Flask's prefix takes the place of the blueprint's own.
                        inner = outer + own if method == "include_router" else outer or own
                        yield from _routes({(home, router)}, main, code, prefix + inner, depth + 1)
                    elif method == "post" or "POST" in str(literal(keyword(call, "methods"))).upper():
                        handlers = (each for each in file.nodes if isinstance(each, Function))
                        for handler in (each for each in handlers if call in each.decorator_list):
                            yield prefix + _text(first, code), handler, file


def _of_loose_routers(main: File, code: Code) -> Iterator[tuple[str, Function, File]]:
    """Yields the routes of the routers that no call names. The app probably includes them in a loop."""
    mounts = [(file, call) for file in main.loaded for call in file.calls if last_name(call) in _MOUNTING]
    named = {file.home(ast.unparse(first)): call for file, call in mounts if (first := _subject(call))}
    outer = next((_prefix(call, code) for (file, name), call in named.items() if name not in file.values), "")
    for file in main.loaded:
        for name, value in file.values.items():
            if last_name(value) in ("APIRouter", "Blueprint") and (file, name) not in named:
                yield from _routes({(file, name)}, main, code, outer + _prefix(value, code), 1)


def _subject(call: ast.Call) -> ast.expr | None:
    return call.args[0] if call.args else keyword(call, "blueprint", "path", "router", "rule")


def _prefix(call: ast.expr | None, code: Code) -> str:
    given = keyword(call, "prefix", "url_prefix") if isinstance(call, ast.Call) else None
    return _text(given, code).rstrip("/") if given else ""


def _text(node: ast.expr, code: Code, depth: int = 0) -> str:
    """Returns a path, which may be the default of a setting. ``{?}`` stands for what is unknown."""
    match node:
        case ast.Constant(str(text)):
            return text
        case ast.JoinedStr(parts):
            return "".join(_text(each, code, depth) for each in parts)
        case ast.BinOp(left, ast.Add(), right):
            return _text(left, code, depth) + _text(right, code, depth)
        case (
            ast.FormattedValue(inner)
            | ast.Call(args=[_, inner])
            | ast.Call(keywords=[ast.keyword("default", inner), *_])
        ):
            return _text(inner, code, depth)
        case ast.Name(name) | ast.Attribute(attr=name) if depth < 3:
            for each in code.walk():
                match each:
                    case ast.Assign([target], value) | ast.AnnAssign(target, _, ast.expr() as value) if (
                        last_name(target) == name
                    ):
                        return _text(value, code, depth + 1)
    return "{?}"


def _body(handler: Function, code: Code) -> Fields:
    """Returns the fields of the body: those of its model, or else the keys that the handler reads."""
    parameters = handler.args.args
    for parameter in parameters:
        if fields := code.fields(last_name(parameter.annotation)):
            return fields
    scope = variables(handler.body)

    def is_body(node: ast.expr) -> bool:
        if isinstance(node, ast.Name):
            if any(each.arg == node.id for each in parameters):
                return True
            node = scope.get(node.id, node)
        return bool(re.search(r"\b(req\w*\.(get_)?json|loads\((await )?(req|body))", ast.unparse(node)))

    found: Fields = {}
    for node in ast.walk(handler):
        match node:
            case ast.Subscript(owner, ast.Constant(str(key)), ast.Load()) if is_body(owner):
                found[key] = ("", True)
            case ast.Call(ast.Attribute(owner, "get"), [ast.Constant(str(key)), *_]) if is_body(owner):
                found.setdefault(key, ("", False))
    return found
