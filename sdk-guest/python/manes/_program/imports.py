"""Gives a placeholder to an import that fails, so that only its use is an error.

A failure stays in the smallest module that has it. Placeholders never enter ``sys.modules``, and
code that handles a failed import still gets the error, so libraries keep their own fallbacks.
"""

import ast
import builtins
import functools
import importlib
import sys
import traceback
from collections.abc import Collection, Mapping, Sequence
from importlib.util import resolve_name
from types import FrameType
from typing import Any

from manes._program import activation, missed, placeholders

#: The modules that cannot load, each with the reason.
broken: dict[str, str] = {}
#: The missing modules for whose lack a library has refused to load. The build adds the installed ones.
wanted: set[str] = set()

_real_import, _real_import_module = builtins.__import__, importlib.import_module
#: The top modules of the packages with machine code, each with the reason why it would not load.
_native: dict[str, str] = {}
#: The installed module behind each reason in ``broken`` that is about one.
_lacks: dict[str, str] = {}
#: What a module raises if the platform lacks a constant, a function or a real class.
_OF_THE_PLATFORM = (
    AttributeError,
    ImportError,
    NotImplementedError,
    OSError,
    RuntimeError,
    TypeError,
)
_CATCHING = {"ImportError", "ModuleNotFoundError", "Exception", "BaseException"}


def install(native: Mapping[str, str], left_out: Collection[str]) -> None:
    """Replaces ``__import__``. ``left_out`` names those native modules that are known to fail."""
    _native.update(native)
    broken.update({name: native[name] for name in left_out})
    builtins.__import__, importlib.import_module = _import, _import_module


def reason(module: str) -> str | None:
    """Returns why a module is a placeholder, if it is one."""
    found = _above(module, broken)
    return broken[found] if found else None


def _above(module: str, names: Collection[str]) -> str:
    """Returns the module or the package above it that is among the names, or an empty text."""
    while module and module not in names:
        module = module.rpartition(".")[0]
    return module


def _import(
    name: str,
    globals: Any = None,
    locals: Any = None,
    fromlist: Sequence[str] | None = (),
    level: int = 0,
) -> Any:
    target = resolve_name("." * level + name, globals.get("__package__")) if level else name
    if target in sys.modules or not reason(target):
        try:
            return _real_import(name, globals, locals, fromlist, level)
        except Exception as error:
            culprit = _note(error, (globals or {}).get("__name__", ""))
            if not culprit or _has_fallback(sys._getframe(1)):
                _report(target, error)
                raise
            if target in sys.modules and fromlist:
                _want(culprit)
                return _with_names(sys.modules[target], fromlist, broken[culprit])
            if not reason(target):
                raise
    culprit = _above(target, broken)
    if _has_fallback(sys._getframe(1)):
        missed.warn(culprit, broken[culprit], sys._getframe(1))
        raise ModuleNotFoundError(f"No module named {target!r}: {broken[culprit]}", name=culprit)
    _want(culprit)
    if fromlist:
        return placeholders.of(target, broken[culprit])
    if parent := culprit.rpartition(".")[0]:
        _real_import(parent)
        vars(sys.modules[parent]).setdefault(
            culprit.rpartition(".")[2], placeholders.of(culprit, broken[culprit])
        )
        return sys.modules[target.partition(".")[0]]
    return placeholders.of(culprit, broken[culprit])


def _want(culprit: str) -> None:
    if cause := _lacks.get(broken[culprit]):
        wanted.add(cause)


def _import_module(name: str, package: str | None = None) -> Any:
    try:
        return _real_import_module(name, package)
    except ImportError as error:
        _report(name, error)
        raise


def _report(target: str, error: Exception) -> None:
    module = _above(target, broken) or _first_missing(error)
    missed.warn(module, reason(module), sys._getframe(2))


def _first_missing(error: BaseException | None) -> str:
    """Returns the module that is missing, also if a library has raised its own error about it."""
    while error and not (isinstance(error, ModuleNotFoundError) and error.name):
        error = error.__context__
    return getattr(error, "name", "")


def _with_names(module: Any, names: Sequence[str], why: str) -> Any:
    """Gives a package placeholders for those names of ``from … import`` that it cannot load."""
    for name in names:
        try:
            _real_import(module.__name__, fromlist=[name])
        except Exception:
            setattr(module, name, placeholders.of(f"{module.__name__}.{name}", why))
    return module


def _note(error: Exception, importer: str) -> str | None:
    """Notes the module whose import has raised this error, if the sandbox may be the cause."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    tops = [frame for frame in frames if frame.f_code.co_name == "<module>"]
    missing = (error.name or "") if isinstance(error, ModuleNotFoundError) else ""
    culprit = str(tops[0].f_globals["__name__"]) if tops else missing
    package = _above(culprit, _native)
    # A package with machine code fails as a whole, and the program's own errors are its own.
    if (package and package == _above(importer, _native)) or (
        tops and tops[0].f_code.co_filename in activation.own_files
    ):
        return None
    is_standard = missing.partition(".")[0] in sys.stdlib_module_names
    if package and (not missing or _above(missing, _native) or is_standard):
        why = _native[package]
    elif is_standard:
        why = f"Python for WebAssembly lacks the module {missing.lstrip('_')}"
    elif tops and (absent := reason(missing)):
        why = absent
    elif isinstance(error, placeholders.NotInSandbox):
        why = error.why
    elif missing or not tops or not isinstance(error, _OF_THE_PLATFORM):
        # The build reports or adds a missing package. Other errors would also occur outside.
        return None
    elif _is_handled_cycle(error):
        return None
    else:
        why = f"the import of {culprit} fails with {type(error).__name__}: {str(error)[:200]}"
        if (cause := _first_missing(error)) in missed.installed and not reason(cause):
            why = f"it needs the installed module {cause}, which no file of the program imports"
            _lacks[why] = cause
    broken[culprit] = why
    return culprit


def _is_handled_cycle(error: Exception) -> bool:
    """Returns whether a half-imported package lacks a name, and handles that. A later import may work."""
    if not isinstance(error, ImportError) or not error.name:
        return False
    return any(
        frame.f_code.co_name == "<module>"
        and _above(frame.f_globals.get("__name__", ""), [error.name])
        and _has_fallback(frame)
        for frame, _ in traceback.walk_stack(sys._getframe())
    )


def _has_fallback(frame: FrameType | None) -> bool:
    """Returns whether the importing package handles the failure, as the standard library does."""
    package = None
    while frame:
        name = frame.f_globals.get("__name__", "")
        if name != __name__ and not name.startswith(("importlib.", "_frozen_importlib")):
            if (package := package or name.partition(".")[0]) != name.partition(".")[0]:
                return False
            file = frame.f_code.co_filename
            if package in sys.stdlib_module_names and file not in activation.own_files:
                return True
            if frame.f_code.co_exceptiontable and _is_guarded(file, frame.f_lineno):
                return True
            if file in activation.own_files or frame.f_code.co_name != "<module>":
                return False
        frame = frame.f_back
    return False


@functools.cache
def _is_guarded(file: str, line: int) -> bool:
    try:
        with open(file, "rb") as source:
            tree = ast.parse(source.read())
    except OSError:
        # The snapshot has no source for a module that is loaded. Its function gets the error.
        return True
    for node in ast.walk(tree):
        if isinstance(node, ast.Try | ast.With):
            is_inside = node.body[0].lineno <= line <= (node.body[-1].end_lineno or 0)
            if is_inside and any(map(_catches, _handlers(node))):
                return True
    return False


def _handlers(node: ast.Try | ast.With) -> list[ast.expr]:
    """Returns what a statement catches. A handler that raises or exits is no fallback."""
    if isinstance(node, ast.With):
        return [item.context_expr for item in node.items]
    gives_up = ("raise", "sys.exit(", "exit(")
    kept = [each for each in node.handlers if not ast.unparse(each.body[-1]).startswith(gives_up)]
    return [each.type or ast.Name("Exception") for each in kept]


def _catches(caught: ast.expr) -> bool:
    return any(getattr(part, "id", "") in _CATCHING for part in ast.walk(caught))
