"""What the build has to know about one source file."""

import ast
import symtable
import sys
import warnings
from dataclasses import dataclass
from enum import IntEnum

from manes._program.own.edits import Edits, apply

from manes_program import Problem, paths

_CATCHING = {"ImportError", "ModuleNotFoundError", "Exception", "BaseException"}


class Need(IntEnum):
    """How much a program depends on an import."""

    #: The program handles the failure.
    OPTIONAL = 0
    #: It is in a function or under a condition.
    POSSIBLE = 1
    CERTAIN = 2


@dataclass(frozen=True)
class Import:
    """An import. The module of a relative one begins with dots."""

    module: str
    names: tuple[str, ...] = ()
    need: Need = Need.OPTIONAL
    #: ``FILE:LINE``.
    place: str = ""

    @property
    def targets(self) -> list[str]:
        """The module, and ``MODULE:NAME`` for each name."""
        return [self.module, *(f"{self.module}:{name}" for name in self.names)]


class Outline(ast.NodeVisitor):
    """The imports, string literals, attribute names and global names of a file."""

    def __init__(self, name: str, content: bytes, is_script: bool, edits: Edits | None = None) -> None:
        self.imports: list[Import] = []
        self.texts: set[str] = set()
        self.attributes: set[str] = set()
        #: The packages from which the file imports modules with computed names.
        self.plugins: set[str] = set()
        self._name = name
        self._need = Need.CERTAIN
        self._never = {"TYPE_CHECKING", "typing.TYPE_CHECKING", "t.TYPE_CHECKING"}
        if not is_script:
            self._never.add("__name__ == '__main__'")
        self.tree = tree = parse(name, content)
        self.visit(apply(tree, edits) if edits else tree)
        self.paths = paths.used_in(tree)
        kinds = ast.FunctionDef | ast.AsyncFunctionDef
        self.functions = {node.name: node for node in tree.body if isinstance(node, kinds)}

    def include(self, expression: ast.expr) -> None:
        """Adds what an expression needs that is evaluated in this file."""
        self.visit(expression)
        self.paths |= paths.used_in(ast.Module([ast.Expr(expression)], []))

    @property
    def globals(self) -> set[str]:
        """The names that the top level has."""
        symbols = symtable.symtable(ast.unparse(self.tree), self._name, "exec").get_symbols()
        return {s.get_name() for s in symbols if s.is_assigned() or s.is_imported() or s.is_declared_global()}

    def visit_Import(self, node: ast.Import) -> None:
        for alias in node.names:
            self._add(alias.name, (), node.lineno)

    def visit_ImportFrom(self, node: ast.ImportFrom) -> None:
        names = tuple(alias.name for alias in node.names)
        self._add("." * node.level + (node.module or ""), names, node.lineno)

    def visit_Call(self, node: ast.Call) -> None:
        if getattr(node.func, "attr", getattr(node.func, "id", "")) in (
            "import_module",
            "__import__",
        ):
            match node.args:
                case [ast.Constant(str(module)), *_]:
                    self._add(module, (), node.lineno)
                case [
                    ast.JoinedStr([ast.Constant(str(start)), *_])
                    | ast.BinOp(ast.Constant(str(start))),
                    *_,
                ]:
                    self.plugins.add(start.rpartition(".")[0] or ".")
        self.generic_visit(node)

    def visit_Constant(self, node: ast.Constant) -> None:
        if isinstance(node.value, str):
            self.texts.add(node.value)

    def visit_Attribute(self, node: ast.Attribute) -> None:
        self.attributes.add(node.attr)
        self.generic_visit(node)

    def visit_If(self, node: ast.If) -> None:
        test = ast.unparse(node.test)
        if test in self._never:
            node.body = [ast.copy_location(ast.Pass(), node.body[0])]
        self._within(node, Need.CERTAIN if test == "__name__ == '__main__'" else Need.POSSIBLE)

    def visit_Try(self, node: ast.Try) -> None:
        caught = [handler.type or ast.Name("Exception") for handler in node.handlers]
        self._within(node, Need.OPTIONAL if _names_import_error(caught) else Need.CERTAIN)

    def visit_With(self, node: ast.With) -> None:
        is_suppressed = _names_import_error([item.context_expr for item in node.items])
        self._within(node, Need.OPTIONAL if is_suppressed else Need.CERTAIN)

    def visit_FunctionDef(self, node: ast.AST) -> None:
        self._within(node, Need.POSSIBLE)

    visit_AsyncFunctionDef = visit_Lambda = visit_Match = visit_FunctionDef

    def _within(self, node: ast.AST, need: Need) -> None:
        outer, self._need = self._need, min(self._need, need)
        self.generic_visit(node)
        self._need = outer

    def _add(self, module: str, names: tuple[str, ...], line: int) -> None:
        self.imports.append(Import(module, names, self._need, f"{self._name}:{line}"))


def _names_import_error(nodes: list[ast.expr]) -> bool:
    return any(getattr(part, "id", "") in _CATCHING for node in nodes for part in ast.walk(node))


def parse(name: str, content: bytes) -> ast.Module:
    """Returns the syntax tree of a file, or ends the build with its mistake."""
    try:
        with warnings.catch_warnings(record=True):
            # The parser alone accepts an `await` outside a function.
            compile(content, name, "exec", dont_inherit=True)
            return ast.parse(content, name)
    except (SyntaxError, ValueError) as error:
        line, message = getattr(error, "lineno", None) or 1, getattr(error, "msg", error)
        version = f"{sys.version_info.major}.{sys.version_info.minor}"
        raise Problem(f"{name}:{line}: SyntaxError: {message} (in Python {version})") from None
