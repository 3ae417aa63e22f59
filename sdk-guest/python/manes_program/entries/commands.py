"""Scripts and console scripts, with the argument that takes the text."""

import ast
import functools
import re
from collections.abc import Iterator
from pathlib import Path

from manes._program import confirming

from manes_program.entries.code import Entry, Rank, unlikeness
from manes_program.entries.files import File
from manes_program.syntax import (
    Function,
    assigned,
    calls_in,
    is_main_guard,
    keyword,
    last_name,
    literal,
    names_in,
    nodes_in,
)

#: Calls with which the top level of a file does the work, instead of preparing it.
_WORKING = re.compile(
    r"a?invoke|a?stream|create|generate_content|input|kickoff|main|parse_args|print_response|run|run_sync"
)
_PAGES = ("chainlit", "gradio", "streamlit")
_MENUS = ("InquirerPy", "curses", "inquirer", "textual")
_CHOICES = ("checkbox", "rawselect", "select")
_COMMANDS = ("app", "cli", "main", "run")
#: The functions and methods with which each library asks for a text.
_QUESTIONS = {
    "click": ("prompt",),
    "prompt_toolkit": ("prompt", "prompt_async"),
    "questionary": ("autocomplete", "path", "text"),
    "typer": ("prompt",),
}
_FOR_CHAT = ("chat", "interactive", "repl")
_ASIDE = ("replay", "test", "train")


def find(file: File, installed: list[tuple[str, str]]) -> Iterator[Entry]:
    """Yields the ways to run a file as a command. ``installed`` has the project's console scripts."""
    tree = file.tree
    module = f".{file.name.removesuffix('.py').removesuffix('/__init__').replace('/', '.')}"
    functions = [each for target, each in installed if re.fullmatch(rf"(\.[^.]+)?\.{re.escape(target)}", module)]
    for function in dict.fromkeys(functions):
        is_aside = function in _ASIDE or function.startswith(("plot", "run_with"))
        args, takes_text = _input(file)
        rank = Rank.CONSOLE_SCRIPT if takes_text else Rank.DEAF_CONSOLE_SCRIPT
        yield Entry(function, "a console script", Rank.UNLIKELY if is_aside else rank, args=args)
    prints = any(
        isinstance(each, ast.Expr) and last_name(each.value) == "print" for each in tree.body
    )
    guarded = [call for each in tree.body if is_main_guard(each) for call in calls_in(each)]
    serves = any(ast.unparse(call.func) in ("mcp.run", "socketio.run", "uvicorn.run") for call in guarded)
    serves |= any(last_name(call) == "Flask" for call in file.calls)
    # Such a script draws a web page, and gets its input from there.
    serves |= any(name.startswith(_PAGES) for name in file.libraries)
    if is_page(file):
        yield Entry("__main__", "a chat page of Streamlit, for the native mode", Rank.SCRIPT)
    elif (guarded or prints or runs_when_imported(tree)) and not serves:
        args, takes_text = _input(file)
        if takes_text:
            yield Entry("__main__", "a script", Rank.SCRIPT, args=args)
        else:
            yield Entry("__main__", "a script that reads no text", Rank.DEAF_SCRIPT, args=args)


def is_page(file: File) -> bool:
    """Returns whether a file is a chat page of Streamlit."""
    return any(name.startswith("streamlit") for name in file.libraries) and "chat_input" in map(last_name, file.calls)


def _input(file: File) -> tuple[list[str], bool]:
    """Returns the arguments, and whether the text reaches the command. An event cannot operate a menu."""
    # A short script only calls the command of another file.
    has_functions = any(isinstance(each, Function) for each in file.tree.body)
    called = (file.home(last_name(call))[0] for call in file.calls if last_name(call) in _COMMANDS)
    for each in [file] if has_functions else [file, *called]:
        if is_chat(file) and (args := _for_chat(each)) is not None:
            return args, True
        if args := _arguments(each):
            return args, True
    return [], any(map(_asks, file.loaded)) and not any(map(_has_menu, file.loaded))


def is_chat(file: File) -> bool:
    """Returns whether a command asks for texts in a loop."""
    return any(map(_asks_in_loop, file.loaded)) and not any(map(_has_menu, file.loaded))


@functools.cache
def _asks_in_loop(file: File) -> bool:
    imports: list[ast.stmt] = [each for each in file.nodes if isinstance(each, ast.Import | ast.ImportFrom)]
    for loop in (each for each in file.nodes if isinstance(each, ast.While)):
        # Other loops only insist on a valid choice.
        ends = re.search("EOFError|KeyboardInterrupt|exit|quit", ast.unparse(loop), re.IGNORECASE)
        calls = (ast.Expr(call) for call in calls_in(loop) if not confirms(nodes_in(call)))
        if ends and asks_for_text(ast.Module([*imports, *calls], [])):
            return True
    return False


def _for_chat(file: File) -> list[str] | None:
    """Returns the arguments that start the chat of a command. Unlike a single question, that remembers."""
    added = [each for each in file.calls if last_name(each) in ("add_argument", "argument", "option")]
    functions = (each for each in file.tree.body if isinstance(each, Function))
    commands = [(each, mark) for each in functions for mark in each.decorator_list if last_name(mark) == "command"]
    names = [_given_name(mark) or each.name for each, mark in commands if commands[1:]]
    names += [_given_name(each) for each in file.calls if last_name(each) == "add_parser"]
    if names:
        name = next((each for each in names if each in _FOR_CHAT), None)
        return [name] if name and _arguments(file)[:1] != [name] else None
    if any(map(_is_needed, added)) or commands:
        return None
    texts = [each.value for each in file.nodes if isinstance(each, ast.Constant) and isinstance(each.value, str)]
    if flags := [each for each in texts if each.startswith("--") and each[2:] in _FOR_CHAT]:
        return flags[:1]
    insists = any(last_name(each) == "print_help" for each in file.calls)
    insists |= not added and any(each.lower().startswith("usage") or each in _FOR_CHAT for each in texts)
    return None if insists or not _arguments(file) else []


def _is_needed(argument: ast.Call) -> bool:
    is_optional = _given_name(argument).startswith("-") or literal(keyword(argument, "nargs")) in ("?", "*")
    return bool(literal(keyword(argument, "required"))) or not is_optional


def confirms(nodes: list[ast.AST]) -> bool:
    """Returns whether code asks for yes or no."""
    texts = (each.value for each in nodes if isinstance(each, ast.Constant) and isinstance(each.value, str))
    calls = (each.func for each in nodes if isinstance(each, ast.Call) and last_name(each) in ("ask", "confirm"))
    by_library = any(ast.unparse(each) in ("Confirm.ask", "click.confirm", "typer.confirm") for each in calls)
    return by_library or any(len(each) < 200 and "/" in each and confirming.choices(each) for each in texts)


def _has_menu(file: File) -> bool:
    if any(name.startswith(_MENUS) for name in file.libraries):
        return True
    may_choose = any(name.startswith("questionary") for name in file.libraries)
    return may_choose and any(last_name(call) in _CHOICES for call in file.calls)


def asks_for_text(tree: ast.Module) -> bool:
    """Returns whether a file asks a question on the terminal, by itself or through a library."""
    nodes = nodes_in(tree)
    modules = [each.module or "" for each in nodes if isinstance(each, ast.ImportFrom)]
    modules += [alias.name for each in nodes if isinstance(each, ast.Import) for alias in each.names]
    names = {"input", *(name for each in modules for name in _QUESTIONS.get(each.partition(".")[0], ()))}
    return any(
        last_name(each) in names
        or (last_name(each) in ("run_in_executor", "to_thread") and not names.isdisjoint(map(last_name, each.args)))
        or (last_name(each) == "ask" and ast.unparse(each.func).endswith("Prompt.ask"))
        for each in nodes
        if isinstance(each, ast.Call)
    )


@functools.cache
def _asks(file: File) -> bool:
    return asks_for_text(file.tree) or any(
        isinstance(each, ast.Attribute) and each.attr == "stdin" and last_name(each.value) == "sys"
        for each in file.nodes
    )


def runs_when_imported(tree: ast.Module) -> bool:
    """Returns whether the top level of a file does the work."""
    statements = (each for each in tree.body if not isinstance(each, Function | ast.ClassDef))
    calls = (call for each in statements if not is_main_guard(each) for call in calls_in(each))
    return any(_WORKING.fullmatch(last_name(call)) for call in calls)


def console_scripts(project: Path) -> Iterator[tuple[str, str]]:
    """Yields the module and the function of each script in ``setup.py`` and ``pyproject.toml``."""
    if (setup := project / "setup.py").is_file():
        yield from re.findall(r"[\"'][\w-]+ *= *([\w.]+):([\w.]+)[\"']", setup.read_text(errors="replace"))
    try:
        import tomllib

        settings = tomllib.loads((project / "pyproject.toml").read_text("utf-8-sig"))
    except (ImportError, OSError, ValueError):
        return
    for table in (settings.get("project", {}), settings.get("tool", {}).get("poetry", {})):
        for target in table.get("scripts", {}).values():
            if found := re.match(r"([\w.]+):([\w.]+)", str(target)):
                yield found[1], found[2]


def _arguments(file: File) -> list[str]:
    """A text that begins with a dash must not become an option."""
    tree, candidates = file.tree, []
    for call in file.calls:
        flags = [each for each in map(literal, call.args) if isinstance(each, str)]
        if (
            flags
            and last_name(call) in ("add_argument", "argument", "option")
            and not keyword(call, "action", "is_flag")
        ):
            flag = max(flags, key=lambda each: each.startswith("--"))
            is_needed = _is_needed(call)
            distance = unlikeness(flag.strip("-").replace("-", "_"))
            if (is_needed or distance < 2) and last_name(keyword(call, "type")) in ("", "str"):
                # argparse drops a sign after a short option, and click keeps it.
                joint = "=" if flag.startswith("--") or last_name(call) == "add_argument" else ""
                candidates.append((not is_needed, distance, flag, joint, call))
    if candidates:
        flag, joint, call = min(candidates, key=lambda each: each[:2])[2:]
        text = [f"{flag}{joint}{{text}}"] if flag.startswith("-") else ["--", "{text}"]
        return [*_subcommand(tree, call), *text]
    if of_typer := _of_typer(file):
        return of_typer
    if any(
        last_name(call) == "Argument" or ast.unparse(call.func) == "typer.run"
        for call in file.calls
    ):
        return ["--", "{text}"]
    return ["{text}"] if any(last_name(node) == "argv" for node in file.nodes) else []


def _of_typer(file: File) -> list[str]:
    """Typer makes arguments of a function's parameters. It names the command only if there are several."""
    if not any(name.startswith("typer") for name in file.libraries):
        return []
    functions = (each for each in file.tree.body if isinstance(each, Function))
    commands = [
        (each, mark) for each in functions for mark in each.decorator_list if last_name(mark) in ("callback", "command")
    ]
    for function, mark in commands:
        is_named = len(commands) > 1 and last_name(mark) == "command"
        words = [_given_name(mark) or function.name.replace("_", "-")] if is_named else []
        defaults = dict(zip(function.args.args[::-1], function.args.defaults[::-1], strict=False))
        for parameter in (each for each in function.args.args if unlikeness(each.arg) == 0):
            parts = (parameter, defaults.get(parameter))
            calls = {last_name(call): call for part in parts if part for call in calls_in(part)}
            if "Argument" in calls or ("Option" not in calls and parameter not in defaults):
                return [*words, "--", "{text}"]
            given = (str(literal(each)) for call in calls.values() for each in call.args)
            flag = next((each for each in given if each.startswith("--")), f"--{parameter.arg.replace('_', '-')}")
            return [*words, f"{flag}={{text}}"]
    return []


def _subcommand(tree: ast.Module, argument: ast.Call) -> list[str]:
    """Returns the subcommand of argparse or click that has this argument, if there is one."""
    groups = {
        each.name
        for each in tree.body
        if isinstance(each, Function) and "group" in map(last_name, each.decorator_list)
    }
    for node in ast.walk(tree):
        name, value = assigned(node) or ("", None)
        if last_name(value) == "add_parser" and name in names_in(argument.func):
            return [given] if (given := _given_name(value)) else []
        if isinstance(node, Function) and argument in node.decorator_list:
            for each in node.decorator_list:
                if last_name(each) == "command" and names_in(each) & groups:
                    usual = re.sub(r"_(cmd|command)$", "", node.name.lower()).replace("_", "-")
                    return [_given_name(each) or usual]
    return []


def _given_name(call: ast.expr | None) -> str:
    if not isinstance(call, ast.Call):
        return ""
    return str(literal(keyword(call, "name") or next(iter(call.args), None)) or "")
