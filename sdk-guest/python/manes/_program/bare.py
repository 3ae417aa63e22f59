"""The entry module of an interpreter without libraries. ``manes_program.interpreter`` copies it as ``manes_entry``.

Its top level runs in componentize-py, once for many programs. ``prepare`` runs later, for one of them.
"""

import os
import random
import sys
from pathlib import Path
from typing import Any

_FOLDER = Path(__file__).parent
_exports: dict[str, Any] = {}


class _Export:
    """componentize-py creates the object for each exported interface before its class is imported."""

    def __init__(self, interface: str) -> None:
        self._interface = interface

    def __getattr__(self, name: str) -> object:
        return getattr(_exports[self._interface], name)


def __getattr__(name: str) -> object:
    if not name.startswith("Manes"):
        raise AttributeError(name)
    return lambda: _Export(name)


def prepare() -> None:
    """Imports the libraries."""
    sys.pycache_prefix, sys.dont_write_bytecode = str(_FOLDER / "bytecode"), False
    sys.path_importer_cache.clear()
    sys.argv.append("")
    random.seed = random._inst.seed
    from manes._program import snapshot

    classes: dict[str, Any] = snapshot.prepare(_FOLDER)
    _exports.update({name: create() for name, create in classes.items()})
    # componentize-py adds those of an activation.
    sys.argv.clear()
    os.environ.clear()


def _save(root: str) -> None:
    """Copies a folder that exists only while componentize-py runs. Bytecode depends on the times of its files."""
    for folder, _, names in os.walk(root):
        os.makedirs(f"{_FOLDER}/mounts{folder}")
        for file in (Path(folder, name) for name in names):
            copy = Path(f"{_FOLDER}/mounts{file}")
            copy.write_bytes(file.read_bytes())
            os.utime(copy, (file.stat().st_mtime,) * 2)


if __name__ == "manes_entry":
    sys.dont_write_bytecode = True
    # componentize-py keeps this function for each activation, and the SDK will replace it.
    setattr(random, "seed", lambda: random.seed())  # noqa: B010
    for _root in ("/bundled", "/python", "/world"):
        _save(_root)
