"""The toolbox behind `code/python`. The host gives each snippet a fresh instance, and enforces all rights and limits.

The top level of this file runs when the component is built, so it costs a snippet no time.
"""

import ast
import asyncio
import contextlib
import functools
import importlib
import inspect
import io
import os
import random
import re
import sys
import textwrap
import time
import traceback
import types
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import true_values
from manes import Denied, Failed, Invalid, OverBudget, Toolbox, Unavailable, log
from manes import tools as host
from manes._component.loop import Loop
from manes._program import threads
from manes._program.hooks import replace

FILE = "<snippet>"
#: This much text fits into one call of the host.
PIECE_CHARS = 500_000
MESSAGE_CHARS = 2000
#: Other standard modules work too, but each snippet that imports one has to compile it.
MODULES = """
    array asyncio base64 bisect calendar cmath collections contextlib copy csv dataclasses datetime decimal difflib
    enum fnmatch fractions functools hashlib heapq hmac html io itertools json logging math operator os pathlib pprint
    random re secrets statistics string struct sys textwrap time traceback typing unicodedata urllib.parse uuid
    xml.etree.ElementTree zlib
""".split()
#: What these modules import only when a function needs it.
LAZY_MODULES = """
    _strptime encodings.ascii encodings.cp1252 encodings.latin_1 encodings.unicode_escape encodings.utf_16
    encodings.utf_8_sig locale
""".split()
#: Snippets often use these without an import.
IMPLIED_MODULES = "asyncio collections datetime itertools json math random re statistics sys time".split()
CODES = {Denied: "denied", Failed: "failed", Invalid: "invalid", OverBudget: "budget", Unavailable: "unavailable"}

toolbox = Toolbox()


@toolbox.local
def python(code: str) -> str:
    """Runs Python, and returns what it prints and the value of its last expression.
    Use it to calculate, or to make many tool calls in one step. Your other tools are functions with the same names
    and arguments: `result = tools.SERVER__TOOL(key=value)`. They need no await, return parsed JSON or else text,
    and raise ToolError. `dir(tools)` lists them.
    Only the standard library exists, without files, network, zoneinfo or locales. No variable survives a run.
    """
    source = unwrap(code)
    output = Output()
    true_values.note_literals(source)
    random.seed(os.urandom(32))
    try:
        with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            value = evaluate(source)
            if value is not None:
                output.add_line(str(value))
    except BaseException as error:
        if not (isinstance(error, SystemExit) and error.code in (None, 0)):
            raise Failed(explain(error, source)) from None
    return "" if output.last else "(no output; print what you need)"


def unwrap(code: str) -> str:
    """Removes a Markdown fence and common indentation. Lines keep their numbers."""
    code = code.replace("\r\n", "\n")
    if code.lstrip().startswith("```"):
        code = re.sub(r"```(\w*[ \t]*(?=\n))?", "", code, count=1).rstrip().removesuffix("```")
    # `dedent` also empties blank lines in strings, so it is used only where it is needed.
    return textwrap.dedent(code) if code.lstrip("\n").startswith((" ", "\t")) else code


def explain(error: BaseException, source: str) -> str:
    """The type and the message of an exception, with the snippet's line."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    numbers = [line for frame, line in traceback.walk_tb(error.__traceback__) if frame.f_code.co_filename == FILE]
    message = str(error)
    if isinstance(error, SyntaxError) and error.filename == FILE:
        message, numbers = error.msg, [error.lineno or 1]
    if len(message) > MESSAGE_CHARS:
        message = f"{message[:MESSAGE_CHARS]} [the rest was cut]"
    if type(error).__name__ == "ZoneInfoNotFoundError" or getattr(error, "name", None) in ("pytz", "tzset", "zoneinfo"):
        message += f"; {true_values.NO_ZONES}"
    elif isinstance(error, ModuleNotFoundError):
        message += f"; nothing can be installed, so use standard modules such as {', '.join(MODULES)}"
    elif isinstance(error, EOFError) or (isinstance(error, OSError) and error.errno):
        message += "; a snippet has no input, files or network, so use tools"
    text = f"{type(error).__name__}: {message}".removesuffix(": ")
    lines = source.split("\n")
    if numbers and 0 < numbers[-1] <= len(lines):
        text += f"\n  line {numbers[-1]}: {lines[numbers[-1] - 1].strip()[:200]}"
    return text


class Output(io.StringIO):
    """Hands each text to the host at once, which puts it before the result, or before the error of a limit."""

    #: The last character.
    last = ""

    def write(self, text: str) -> int:
        for at in range(0, len(text), PIECE_CHARS):
            log.trace(text[at : at + PIECE_CHARS].encode(errors="replace").decode())
            self.last = text[-1]
        return len(text)

    def add_line(self, text: str) -> None:
        self.write(text if self.last in ("", "\n") else f"\n{text}")


def print_at_once(*values: object, file: Any = None, **options: Any) -> None:
    """`print` itself would call the host for each value and each space."""
    text = io.StringIO()
    print(*values, file=text, **options)
    (sys.stdout if file is None else file).write(text.getvalue())
    if file is not None and options.get("flush"):
        file.flush()


class ToolError(Exception):
    """A call has no result. `code` is a case of `error` in `manes:tools`."""

    def __init__(self, message: str, code: str = "failed") -> None:
        super().__init__(message)
        self.message = message
        self.code = code


class Tools:
    """`tools`, or a name below it. A name is looked up only when it is called."""

    ToolError = ToolError

    def __init__(self, granted: Callable[[], list[str]], path: str = "") -> None:
        self._granted = granted
        self._path = path

    def __getitem__(self, name: str) -> "Tools":
        if "/" in name:
            return Tools(lambda: [name], name)
        return Tools(self._granted, f"{self._path}/{name}" if self._path else name)

    def __getattr__(self, name: str) -> "Tools":
        if name.startswith("__"):
            raise AttributeError(name)
        return self[name]

    def __dir__(self) -> list[str]:
        return [identifier(name) for name in self._granted()]

    def __iter__(self) -> Iterator[str]:
        return iter(dir(self))

    def __repr__(self) -> str:
        return f"<tool {self._path}>" if self._path else f"<tools {', '.join(self)}>"

    def __call__(self, /, *given: object, **named: object) -> Any:
        name = resolve(self._path, self._granted())
        first = given[0] if given else {}
        if len(given) > 1 or not isinstance(first, dict):
            raise TypeError(f"name the arguments, as in tools.{identifier(name)}(key=value)")
        try:
            output = host.call(name, {key: true_values.json_form(item) for key, item in (first | named).items()})
        except (Denied, Failed, Invalid, OverBudget, Unavailable) as error:
            raise ToolError(f"{name}: {CODES[type(error)]}: {error}", CODES[type(error)]) from None
        return true_values.parsed(output.text) if output.data is None else output.data


@functools.cache
def identifier(name: str) -> str:
    """The name that a model sees (`plain` in host/capabilities/llm/src/names.rs), with `_` for a hyphen."""
    return re.sub(r"^(?=[0-9-])|[^A-Za-z0-9_]", "_", name.replace("/", "__"))


def resolve(path: str, granted: list[str]) -> str:
    """Returns `SERVER/TOOL`, also for a tool without a grant, so that the host explains the denial."""
    full = path if "/" in path else path.replace("__", "/", 1)
    if full in granted:
        return full
    wanted = identifier(path)
    found = [name for name in granted if wanted in (identifier(name), identifier(name.partition("/")[2]))]
    # A model sees a long or unclear name as its first 55 characters and a hash.
    if not found and re.search(r"_[0-9a-f]{8}$", wanted):
        found = [name for name in granted if identifier(name)[:55] == wanted[:-9]]
    if len(found) == 1:
        return found[0]
    if not found and "/" in full:
        return full
    choices = ", ".join(f'tools["{name}"]' for name in found or granted) or "none"
    raise ToolError(f"{path} names {'several tools' if found else 'no tool'}; you have {choices}", "unavailable")


class Return(BaseException):
    """Ends a snippet with a value."""


class Lenient(ast.NodeTransformer):
    """Allows `return` outside a function, and `await` before any value, such as the result of a tool."""

    depth = 0

    def visit_FunctionDef(self, node: ast.AST) -> ast.AST:
        self.depth += 1
        self.generic_visit(node)
        self.depth -= 1
        return node

    visit_AsyncFunctionDef = visit_FunctionDef

    def visit_Await(self, node: ast.Await) -> ast.AST:
        node.value = call_node("__awaitable__", self.visit(node.value))
        return node

    def visit_Return(self, node: ast.Return) -> ast.AST:
        self.generic_visit(node)
        return node if self.depth else return_node(node.value or ast.copy_location(ast.Constant(None), node))

    def visit_Try(self, node: ast.Try) -> ast.AST:
        # A bare `except` must not catch a `return`.
        handler = ast.ExceptHandler(ast.Name("__return__", ast.Load()), None, [ast.Raise()])
        node.handlers.insert(0, ast.fix_missing_locations(ast.copy_location(handler, node)))
        return self.generic_visit(node)


def call_node(function: str, value: ast.expr) -> ast.expr:
    name = ast.copy_location(ast.Name(function, ast.Load()), value)
    return ast.copy_location(ast.Call(name, [value], []), value)


def return_node(value: ast.expr) -> ast.stmt:
    return ast.copy_location(ast.Raise(call_node("__return__", value)), value)


def awaitable(value: object) -> Awaitable[Any]:
    return value if inspect.isawaitable(value) else asyncio.sleep(0, value)


def evaluate(source: str) -> object:
    """Runs a snippet as the module `__main__`, and returns the value of its last expression."""
    tree = ast.parse(source, FILE)
    if "await" in source or "return" in source:
        Lenient().visit(tree)
    if tree.body and isinstance(last := tree.body[-1], ast.Expr):
        tree.body[-1] = return_node(last.value)
    program = compile(tree, FILE, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)

    tools: Any = Tools(functools.cache(lambda: [tool.name for tool in host.available()]))
    main = types.ModuleType("__main__")
    sys.modules.update(__main__=main, tools=tools)
    scope = vars(main)
    scope.update({name: sys.modules[name] for name in IMPLIED_MODULES}, exit=sys.exit, quit=sys.exit)
    scope.update(tools=tools, ToolError=ToolError, print=print_at_once, __awaitable__=awaitable, __return__=Return)
    try:
        return complete(eval(program, scope))
    except Return as returned:
        return complete(returned.args[0])


def complete(value: object) -> object:
    return asyncio.run(value) if inspect.iscoroutine(value) else value


def accept_values(owner: object, name: str, places: slice) -> None:
    """Lets a function of asyncio take results of tools in the places where it expects coroutines."""
    original = getattr(owner, name)

    def lenient(*given: object, **options: object) -> object:
        arguments = list(given)
        arguments[places] = map(awaitable, given[places])
        return original(*arguments, **options)

    setattr(owner, name, lenient)


def prepare() -> None:
    """Loads the modules, and replaces everything that would wait."""
    for module in MODULES + LAZY_MODULES:
        importlib.import_module(module)
    threads.install()
    true_values.install()
    # If no call wakes the loop, it moves its own clock to the next timer.
    replace(Loop, _wake=lambda self, within_ms: False)
    replace(time, sleep=lambda seconds: None)
    replace(sys, stdin=io.StringIO())
    idle_loop = Loop()
    replace(asyncio, get_event_loop=lambda: asyncio._get_running_loop() or idle_loop)
    asyncio.set_event_loop(idle_loop)
    accept_values(asyncio, "gather", slice(None))
    accept_values(Loop, "create_task", slice(1, 2))
    for name in ("ensure_future", "run", "wait_for"):
        accept_values(asyncio, name, slice(1))
    # These calls compile regular expressions, which `re` keeps.
    unwrap("```\n 1```")
    resolve("a/b", [])
    time.strptime("2000-01-01", "%Y-%m-%d")


prepare()
