"""Writes the bytecode that uv leaves out. A confined process cannot, and would compile its libraries at each start."""

import contextlib
import os
import py_compile
import re
import textwrap
import warnings
from collections.abc import Iterator
from importlib.util import cache_from_source
from pathlib import Path

_IMPORT = re.compile(r"^( *)(?:from +(\.*)([\w.]*) +)?import +(\([^)]*\)|.+)", re.MULTILINE)
_TRIED = re.compile(r"^try:.*\n((?: .*\n|\n)+)", re.MULTILINE)
#: A package with more indented imports than this is a catalogue, from which a program takes a few names.
_CATALOGUE = 60


def write(site: Path, modules: list[str]) -> None:
    """Compiles these modules and what they seem to import. One that has bytecode ends the search."""
    names = {module.rpartition(".")[2] for module in modules}
    pending, seen, count = list(modules), {""}, 0
    while pending and os.access(site, os.W_OK):
        if (module := pending.pop()) in seen:
            continue
        seen.add(module)
        pending.append(package := module.rpartition(".")[0])
        stem = f"{site}/{module.replace('.', '/')}"
        for file, base in ((f"{stem}/__init__.py", module), (f"{stem}.py", package)):
            if os.path.isfile(file) and not os.path.exists(cache_from_source(file)):
                if (count := count + 1) == 100:
                    print("compiling the libraries, once")
                with contextlib.suppress(OSError), warnings.catch_warnings(action="ignore"):
                    py_compile.compile(file, quiet=2)
                    pending += _imported(Path(file).read_text("utf-8", "replace"), base, names)


def _imported(text: str, package: str, wanted: set[str]) -> Iterator[str]:
    found = _IMPORT.findall(_TRIED.sub(lambda block: textwrap.dedent(block[1]), text))
    is_catalogue = sum(bool(indent) for indent, *_ in found) > _CATALOGUE
    for indent, dots, module, listed in found:
        base = package.rsplit(".", len(dots) - 1)[0] if dots else ""
        for name in re.findall(r"([\w.*]+)(?: +as +\w+)?", re.sub("#.*", "", listed)):
            whole = ".".join(filter(None, [base, module, name]))
            is_near = whole.partition(".")[0] == package.partition(".")[0]
            if not indent or (is_near and (name in wanted or not is_catalogue)):
                yield whole
