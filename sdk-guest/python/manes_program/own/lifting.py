"""Turns a named variable of a factory, ``FILE:FUNCTION.VARIABLE``, into one of its file."""

import ast
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from manes._program.own import edits

from manes_program import Problem
from manes_program.outline import Outline
from manes_program.own import names, sharing, statements
from manes_program.sources import Sources
from manes_program.syntax import Function, is_main_guard

_Block = Function | ast.If


def lift(sources: Sources, entries: list[str]) -> tuple[list[str], dict[Path, list[edits.Lift]]]:
    """Changes the syntax trees. Returns the entries for the new trees, and the changes."""
    wanted: dict[tuple[Path, _Block], set[str]] = defaultdict(set)
    renamed = []
    for entry in entries:
        path, _, inner = entry.partition(":")
        name, _, local = inner.partition(".")
        outline = sources.outlines.get(file := names.path_of(sources, path))
        if local and outline and (block := _block(outline, name)):
            wanted[file, block].add(local.partition(".")[0])
            entry = f"{path}:{local}"
        renamed.append(entry)
    lifts: dict[Path, list[edits.Lift]] = defaultdict(list)
    lifted: dict[Path, set[str]] = defaultdict(set)
    for (file, function), variables in wanted.items():
        lifts[file] += _lifts(file.name, sources.outlines[file], function, variables, lifted[file])
    for file, each in lifts.items():
        edits.lift(sources.outlines[file].tree, each)
    return renamed, lifts


def _block(outline: Outline, name: str) -> _Block | None:
    guards = (
        each for each in outline.tree.body if isinstance(each, ast.If) and is_main_guard(each)
    )
    return next(guards, None) if name == "__main__" else outline.functions.get(name)


def _lifts(
    file: str, outline: Outline, function: _Block, named: set[str], lifted: set[str]
) -> Iterator[edits.Lift]:
    def refuse(why: str) -> Problem:
        return Problem(
            f"{file}:{function.lineno}: `{min(named)}` cannot live outside, "
            f"because {why}; create it at the top level of a file, and name it there"
        )

    head = function.test if isinstance(function, ast.If) else function.args
    others = {
        name
        for each in outline.tree.body
        if each is not function
        for name in statements.binds(each)
    }
    parameters = {each.arg for each in ast.walk(head) if isinstance(each, ast.arg)}
    local = parameters.union(*map(statements.binds, function.body))
    if not named <= local:
        raise refuse(f"this block has no variable `{min(named - local)}`")
    needed, chosen = set(named), set[ast.stmt]()
    while more := {each for each in function.body if _gives(each) & needed} - chosen:
        chosen |= more
        needed |= local & set().union(*map(_reads, more), *map(statements.binds, more))
    if given := needed & parameters:
        raise refuse(f"it depends on the parameter `{min(given)}`")
    moved = set(named)
    for index, node in enumerate(function.body):
        if node not in chosen:
            continue
        is_simple = isinstance(node, ast.Assign | ast.AnnAssign | ast.Expr) or statements.is_import(
            node
        )
        if not is_simple or any(isinstance(each, ast.Await | ast.Yield) for each in ast.walk(node)):
            raise refuse(f"line {node.lineno} is more than an assignment or a call")
        if not statements.is_import(node) and (taken := statements.binds(node) & (others | lifted)):
            raise refuse(f"the file has another `{min(taken)}`")
        # The function keeps its own copy of a constant, or of the client of a model.
        is_once = sum(bool(_gives(each) & _gives(node)) for each in chosen) == 1
        stays = (
            is_once
            and sharing.has_only_pure_calls(node)
            and not (_reads(node) | _gives(node)) & moved
        )
        stays = stays and not statements.is_import(node)
        moved |= set() if stays else _gives(node)
        yield function.lineno, index, stays
    lifted |= needed


def _gives(node: ast.stmt) -> set[str]:
    return statements.binds(node) | {path[0] for path in statements.changes(node)}


def _reads(node: ast.stmt) -> set[str]:
    return {path[0] for path in statements.paths(node)}
