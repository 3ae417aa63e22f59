"""Scripts and console scripts, with the argument that takes the text."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

from manes_program.entries.code import Code, Entry, Rank, unlikeness
from manes_program.syntax import (
    Function,
    assigned,
    calls_in,
    is_main_guard,
    keyword,
    last_name,
    literal,
    names_in,
)

#: Calls with which the top level of a file does the work, instead of preparing it.
_WORKING = re.compile(
    r"a?invoke|a?stream|create|generate_content|input|kickoff|main|parse_args|print_response|run|run_sync"
)
_PAGES = ("chainlit", "gradio", "streamlit")
_ASIDE = ("replay", "test", "train")


def find(project: Path, name: str, code: Code) -> Iterator[Entry]:
    """Yields the ways to run a file as a command."""
    tree = code.trees[name]
    module = f".{name.removesuffix('.py').removesuffix('/__init__').replace('/', '.')}"
    functions = [
        each for target, each in _console_scripts(project) if module.endswith(f".{target}")
    ]
    for function in dict.fromkeys(functions):
        is_aside = function in _ASIDE or function.startswith(("plot", "run_with"))
        rank = Rank.UNLIKELY if is_aside else Rank.CONSOLE_SCRIPT
        yield Entry(function, "a console script", rank, args=_arguments(tree))
    prints = any(
        isinstance(each, ast.Expr) and last_name(each.value) == "print" for each in tree.body
    )
    guarded = [call for each in tree.body if is_main_guard(each) for call in calls_in(each)]
    serves = any(ast.unparse(call.func) in ("mcp.run", "uvicorn.run") for call in guarded)
    # Such a script draws a web page, and gets its input from there.
    serves |= any(code.origins.get(each, "").startswith(_PAGES) for each in names_in(tree))
    if (guarded or prints or runs_when_imported(tree)) and not serves:
        yield Entry("__main__", "a script", Rank.SCRIPT, args=_arguments(tree))


def runs_when_imported(tree: ast.Module) -> bool:
    """Returns whether the top level of a file does the work."""
    statements = (each for each in tree.body if not isinstance(each, Function | ast.ClassDef))
    calls = (call for each in statements if not is_main_guard(each) for call in calls_in(each))
    return any(_WORKING.fullmatch(last_name(call)) for call in calls)


def _console_scripts(project: Path) -> Iterator[tuple[str, str]]:
    """Yields the module and the function of each script in ``pyproject.toml``."""
    try:
        import tomllib

        settings = tomllib.loads((project / "pyproject.toml").read_text("utf-8-sig"))
    except (ImportError, OSError, ValueError):
        return
    for table in (settings.get("project", {}), settings.get("tool", {}).get("poetry", {})):
        for target in table.get("scripts", {}).values():
            if found := re.match(r"([\w.]+):([\w.]+)", str(target)):
                yield found[1], found[2]


def _arguments(tree: ast.Module) -> list[str]:
    """A text that begins with a dash must not become an option."""
    candidates = []
    for call in calls_in(tree):
        flags = [each for each in map(literal, call.args) if isinstance(each, str)]
        if (
            flags
            and last_name(call) in ("add_argument", "argument", "option")
            and not keyword(call, "action", "is_flag")
        ):
            flag = max(flags, key=lambda each: each.startswith("--"))
            is_optional = literal(keyword(call, "nargs")) in ("?", "*")
            is_needed = literal(keyword(call, "required")) or not (
                flag.startswith("-") or is_optional
            )
            distance = unlikeness(flag.strip("-").replace("-", "_"))
            if (is_needed or distance < 2) and last_name(keyword(call, "type")) in ("", "str"):
                # argparse drops a sign after a short option, and click keeps it.
                joint = "=" if flag.startswith("--") or last_name(call) == "add_argument" else ""
                candidates.append((not is_needed, distance, flag, joint, call))
    if candidates:
        flag, joint, call = min(candidates, key=lambda each: each[:2])[2:]
        text = [f"{flag}{joint}{{text}}"] if flag.startswith("-") else ["--", "{text}"]
        return [*_subcommand(tree, call), *text]
    if any(
        last_name(call) == "Argument" or ast.unparse(call.func) == "typer.run"
        for call in calls_in(tree)
    ):
        return ["--", "{text}"]
    return ["{text}"] if any(last_name(node) == "argv" for node in ast.walk(tree)) else []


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
