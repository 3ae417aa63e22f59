"""What the stack of a waiting thread shows about the way to continue it."""

import ast
import sys
from types import CodeType, FrameType
from typing import Literal

from manes._program import activation

#: The modules between a thread's function and its wait, if it waits directly.
_PLUMBING = ("manes._program.threads.", "queue.", "threading.")
_SIMPLE = (ast.Assign, ast.AnnAssign, ast.Expr)
_DECLARATIONS = (ast.Global, ast.Nonlocal)


class Stack:
    """The frames of the running thread, from its function upwards."""

    def __init__(self, above: CodeType) -> None:
        self._frames: list[FrameType] = []
        frame: FrameType | None = sys._getframe(1)
        while frame and frame.f_code is not above:
            if not f"{frame.f_globals.get('__name__')}.".startswith(_PLUMBING):
                self._frames.insert(0, frame)
            frame = frame.f_back

    def is_own(self) -> bool:
        """Returns whether the thread runs code of the program."""
        return any(frame.f_code.co_filename in activation.own_files for frame in self._frames)

    def serves(self) -> bool:
        """Returns whether the thread's event loop runs until somebody stops it."""
        return all(frame.f_code.co_name != "run_until_complete" for frame in self._frames)

    def place_in_loop(self) -> Literal["first", "last"] | None:
        """Returns where the thread waits, if its function begins with a loop that can start again."""
        if len(self._frames) != 1 or not (loop := _first_loop(self._frames[0].f_code)):
            return None
        line, first, last = self._frames[0].f_lineno, loop.body[0], loop.body[-1]
        if (
            isinstance(first, ast.Try)
            and not first.finalbody
            and all(map(_is_narrow, first.handlers))
        ):
            first = first.body[0]
        # The statement runs again from its beginning, so the wait has to be its first call.
        begins = [loop.test, *([first] if isinstance(first, _SIMPLE) else [])]
        if any(_contains(each, line) and len(_innermost_calls(each)) == 1 for each in begins):
            return "first"
        return "last" if isinstance(last, ast.Expr) and _contains(last, line) else None


def _first_loop(code: CodeType) -> ast.While | None:
    """Returns the loop that a function begins with, unless it carries variables between rounds."""
    try:
        with open(code.co_filename, "rb") as file:
            tree = ast.parse(file.read())
    except OSError:
        return None
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef) and node.lineno == code.co_firstlineno:
            skipped = ast.get_docstring(node) is not None
            body = [each for each in node.body[skipped:] if not isinstance(each, _DECLARATIONS)]
            names = (each for each in ast.walk(node) if isinstance(each, ast.Name))
            changed = {each.id for each in names if isinstance(each.ctx, ast.Store)}
            is_stateless = changed.isdisjoint(code.co_varnames[: code.co_argcount])
            return body[0] if body and isinstance(body[0], ast.While) and is_stateless else None
    return None


def _is_narrow(handler: ast.ExceptHandler) -> bool:
    return handler.type is not None and "BaseException" not in ast.unparse(handler.type)


def _contains(node: ast.expr | ast.stmt, line: int) -> bool:
    return node.lineno <= line <= (node.end_lineno or 0)


def _innermost_calls(node: ast.AST) -> list[ast.AST]:
    inner = [call for child in ast.iter_child_nodes(node) for call in _innermost_calls(child)]
    return inner or ([node] if isinstance(node, ast.Call) else [])
