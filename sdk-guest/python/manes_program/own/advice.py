"""Suggests what ``outside`` should name, so that an import leaves the sandbox."""

import ast
import json
import os

from manes_program.outline import Import
from manes_program.own import statements
from manes_program.own.names import manifest_folder
from manes_program.sources import Sources
from manes_program.syntax import assigned, names_in


def for_import(sources: Sources, wanted: Import) -> str:
    """Returns a sentence with the line for the manifest."""
    name, _, line = wanted.place.rpartition(":")
    file = sources.project / name
    path = os.path.relpath(file, manifest_folder(sources))
    names = [
        f"{path}:{each}" for each in _users(sources, sources.outlines[file].tree, int(line), wanted)
    ]
    names = names or [f"{path}:FUNCTION" if file == sources.source else path]
    return f"If the agent needs it, add `outside.names = {json.dumps(names)}` to its section"


def _users(sources: Sources, tree: ast.Module, line: int, wanted: Import) -> list[str]:
    """Returns the functions that use an import, also through variables and helpers, or else the variables."""
    aliases = {
        alias
        for node in ast.walk(tree)
        if isinstance(node, ast.Import | ast.ImportFrom) and node.lineno == line
        for alias in node.names
        if alias.name in (wanted.module, *wanted.names)
    }
    imported = {alias.asname or alias.name.partition(".")[0] for alias in aliases}
    body = [node for node in tree.body if not sources.entry_names & statements.binds(node)]
    variables = [pair[0] for pair in map(assigned, body) if pair and names_in(pair[1]) & imported]
    definitions = [node for node in body if isinstance(node, statements.Definition)]
    found = []
    for node in definitions:
        if names_in(node) & {*imported, *variables}:
            # The result of a helper is often no data.
            callers = [
                each.name
                for each in definitions
                if each.decorator_list and node.name in names_in(each)
            ]
            found += [node.name] if node.decorator_list else callers or [node.name]
    return list(dict.fromkeys(found)) or variables
