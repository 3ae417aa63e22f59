"""Packs the outside process: its command, its files, and what a host must have for it."""

import ast
import contextlib
import copy
import json
import os
import shutil
import subprocess
from importlib.util import decode_source
from pathlib import Path
from typing import Any

import manes_build
from manes_extensions import store, tokens

from manes_program import Problem, libraries
from manes_program.outline import Need, Outline
from manes_program.own.division import Division
from manes_program.own.names import manifest_folder
from manes_program.packages import Installed, Package

#: The modules below ``manes/_program`` that ``manes_outside`` imports.
_SHARED = (
    "environment frameworks hooks keys clients/for_aiohttp clients/for_http_client clients/for_httpx "
    "clients/for_urllib3 clients/header clients/http1 clients/sockets own/crossing own/edits own/errors own/rules "
    "own/typed patches/for_tiktoken providers"
).split()
_GLUE = {
    "run.py": (
        "import pathlib, sys\n"
        "folder = pathlib.Path(__file__).parent\n"
        "sys.path.insert(0, str(folder))\n"
        "from manes_outside.server import Server\n"
        "Server(folder).serve()\n"
    ),
    "manes/__init__.py": "",
    "manes/_program/exchange.py": "from manes_outside.exchange import *\n",
}


def pack(division: Division, installed: Installed, abouts: list[dict[str, Any]]) -> dict[str, Any]:
    """Returns ``process`` for the host. ``abouts`` describes each function by its key."""
    sources, home = division.sources, manifest_folder(division.sources)
    own = {
        file: file.relative_to(sources.project).as_posix()
        for file in sorted(division.outer_files())
    }
    used = {file for file, _ in division.outside}
    modules = [sources.module_of(file) for file in sources.outlines if file in used]
    plan = {
        "project": os.path.relpath(sources.project, home),
        "roots": [os.path.relpath(root, sources.project) for root in sources.roots],
        "names": sorted(sources.names),
        "modules": modules,
        "edits": {name: division.outer_edits[file] for file, name in own.items()},
        "functions": _functions(division, abouts),
        "variables": {symbol[1]: _variable(division, symbol) for symbol in division.variables},
    }
    sdk = manes_build.SDK
    parts = [sdk / "manes/_failure.py", *(sdk / f"manes/_program/{name}.py" for name in _SHARED)]
    parts += [sdk / "manes/_program/providers.json", *sorted(sdk.glob("manes_outside/*.py"))]
    files = {file.relative_to(sdk).as_posix(): file.read_text("utf-8") for file in parts}
    files |= {f"project/{name}": decode_source(file.read_bytes()) for file, name in own.items()}
    packages = _packages(division, installed, own)
    python = installed.site.parents[2] / "bin/python" if installed.site else None
    if installed.site and python and python.exists():
        _compile(python, required := installed.closure(each.name for each in packages))
        if any(each.name == "tiktoken" for each in required):
            _copy_tables(installed.site)
    needs = [path for each in packages for path in (each.info, *each.linked_tops)]
    return {
        "command": [
            _relative(python, home) if python else "python3",
            "-I",
            "-B",
            "-u",
            "{code}/run.py",
        ],
        "files": files | _GLUE | {"plan.json": json.dumps(plan, sort_keys=True)},
        "needs": [_relative(path, home) for path in needs],
        "dynamic": bool(division.variables),
    }


def _relative(path: Path, home: Path) -> str:
    return str(path.relative_to(home) if path.is_relative_to(home) else path)


def _functions(division: Division, abouts: list[dict[str, Any]]) -> list[dict[str, Any]]:
    found: dict[str, dict[str, Any]] = {}
    # If a tool has `_run` and `_arun`, the first serves both.
    for each in sorted(
        division.functions, key=lambda each: isinstance(each.node, ast.AsyncFunctionDef)
    ):
        key = division.stubs.index(each)
        about = {name: abouts[key][name] for name in ("name", "injected", "uses")}
        about |= {
            "module": division.sources.module_of(each.file),
            "class": each.owner and each.owner.name,
        }
        found.setdefault(each.name, about | {"key": key})
    return list(found.values())


def _variable(division: Division, symbol: tuple[Path, str]) -> dict[str, Any]:
    used = {
        name for place in division.inside for name in division.inner.reads[place].get(symbol, ())
    }
    return {
        "module": division.sources.module_of(symbol[0]),
        "members": sorted(division.named.variables[symbol] or used),
        "changes": bool(division.sharing.changer(symbol)),
    }


def _packages(division: Division, installed: Installed, own: dict[Path, str]) -> list[Package]:
    """Returns the packages that the outside code imports. Fails if one is missing."""
    sources = copy.copy(division.sources)
    outlines = [
        Outline(name, file.read_bytes(), False, division.outer_edits[file])
        for file, name in own.items()
    ]
    kept = {(each.module, each.place) for outline in outlines for each in outline.imports}
    sources.imports = [each for each in sources.imports if (each.module, each.place) in kept]
    if problems := libraries.missing(sources, installed, Need.CERTAIN):
        raise Problem("\n".join(problems))
    names = {name for each in sources.imports for name in installed.owners(each.module)}
    return [installed.packages[name] for name in sorted(names)]


def _copy_tables(site: Path) -> None:
    """Puts tiktoken's tables where the process can read them. Without them, it needs an `http` grant."""
    with contextlib.suppress(OSError):
        for name, file in tokens.files(site, store.cache(store.manes_home())).items():
            if not (target := site.parents[2] / "lib/manes" / name).exists():
                target.parent.mkdir(parents=True, exist_ok=True)
                Path(shutil.copy(file, target.with_suffix(".part"))).rename(target)


def _compile(python: Path, packages: list[Package]) -> None:
    """Writes the bytecode that uv leaves out. The process cannot, and would start much slower."""
    files = (
        each.info.parent / name for each in packages for name in each.files if "/tests/" not in name
    )
    lacking = [
        file
        for file in files
        if file.suffix == ".py" and not (file.parent / "__pycache__").exists()
    ]
    if lacking:
        print(f"compiling {len(lacking)} modules for the outside process, once")
        command = [str(python), "-I", "-S", "-m", "compileall", "-qq", "-i", "-"]
        subprocess.run(
            command, input=b"\n".join(map(bytes, lacking)), capture_output=True, check=False
        )
