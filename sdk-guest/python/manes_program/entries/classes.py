"""Tells a library's classes for data from those whose objects the data of an event cannot stand for."""

import ast
import re
from collections.abc import Iterator
from importlib.util import resolve_name
from pathlib import Path

from manes_program.entries.code import Code
from manes_program.syntax import last_name

#: The bases and decorators of classes for data.
_OF_DATA = ("BaseModel", "RootModel", "StrEnum", "TypedDict", "dataclass", "dict", "list", "str")
_USUAL_ENDING = re.compile(r"(Agent|Client|Connection|Graph|Runner|Server|Session)\b")


def is_machinery(annotation: str, code: Code) -> bool:
    """Reads the definition of a type. Its name decides only if no installed library defines it."""
    if annotation in code.definitions:
        return False
    module = code.origins.get(annotation)
    kinds = list(_lineage(code.site, module, annotation, set())) if code.site and module else []
    if not kinds:
        return bool(_USUAL_ENDING.search(annotation))
    marks = {last_name(each) for kind in kinds for each in [*kind.bases, *kind.decorator_list]}
    # Frameworks also write their agents as dataclasses and models, but mere data has nothing to await.
    acts = any(isinstance(each, ast.AsyncFunctionDef) for kind in kinds for each in kind.body)
    return acts or marks.isdisjoint(_OF_DATA)


def _lineage(
    site: Path, module: str, name: str, seen: set[tuple[str, str]]
) -> Iterator[ast.ClassDef]:
    """Yields a class and its bases, and follows the imports that lead to them."""
    if (module, name) in seen or module.startswith("typing"):
        return
    seen.add((module, name))
    path = site / module.replace(".", "/")
    file = path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
    package = module if path.is_dir() else module.rpartition(".")[0]
    try:
        for node in ast.walk(ast.parse(file.read_bytes())):
            if isinstance(node, ast.ClassDef) and node.name == name:
                yield node
                for base in node.bases:
                    yield from _lineage(site, module, last_name(base), seen)
            elif isinstance(node, ast.ImportFrom):
                for alias in (each for each in node.names if (each.asname or each.name) == name):
                    origin = resolve_name("." * node.level + (node.module or ""), package)
                    yield from _lineage(site, origin, alias.name, seen)
    except (ImportError, OSError, SyntaxError):
        return
