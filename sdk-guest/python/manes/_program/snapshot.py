"""Prepares the interpreter while the component is built. Each activation starts from the result."""

import io
import json
import os
import sys
import time
import traceback
from pathlib import Path
from typing import Any

from manes import _started
from manes._program import (
    absent,
    databases,
    environment,
    files,
    fresh,
    generators,
    hooks,
    imports,
    lasting,
    missed,
    patches,
    placeholders,
    readings,
    scratch,
    seeds,
    system,
    threads,
    withheld,
)

#: Folders of the standard library that are of no use in a component.
_USELESS = (
    "_pyrepl config-3.14-wasm32-wasi curses ensurepip idlelib pydoc_data tkinter turtledemo venv"
)
#: The imports of the program that are placeholders, each with the reason.
_placeholders: dict[str, str] = {}


def prepare(folder: Path) -> dict[str, object]:
    """Follows ``plan.json`` in a folder, writes ``report.json``, and returns the exports."""
    plan = json.loads((folder / "plan.json").read_text())
    since = time.time_ns()
    _adapt()
    imports.install(plan["native"], plan["left_out"])
    missed.installed.update(plan["installed"])
    # These import `http.client`, which has to find the stand-in for `ssl`.
    from manes._program import clients, exports, graphs, rehearsal

    clients.install()
    if _started.tool_calls:
        __import__("manes._program.own.setup")
    hooks.after_import("langgraph.pregel._utils", graphs.cache_disassembly)
    early = [each for each in plan["imports"] if _package(each) not in plan["late"]]
    with seeds.watching() as drawing:
        failed, sizes, seeded = _import_all(early, drawing)
        is_broken = bool(failed.keys() & plan["required"])
        stops = is_broken or plan["is_trial"] or bool(seeded)
        if not stops:
            _keep_files([root for root in sys.path if root != str(folder)])
        notes = [] if is_broken or seeded or seeds.REHEARSAL in plan["late"] else rehearsal.run(early)
        if drawing:
            seeded[seeds.REHEARSAL], stops = drawing[0], True
    loaded = {*sys.modules, *(each.replace(":", ".") for each in plan["imports"] - failed.keys())}
    report = {"failed": failed, "notes": notes, "loaded": sorted(loaded), "has_stopped": stops}
    report |= {"placeholders": _placeholders, "broken": imports.broken, "sizes": sizes}
    report |= {"wanted": sorted(imports.wanted), "seeded": seeded}
    (folder / "report.json").write_text(json.dumps(report))
    if stops:
        os._exit(1)
    if "langgraph.pregel" in sys.modules or plan["late"]:
        hooks.after_import("langgraph.pregel", lambda _: graphs.adapt())
    readings.find(since)
    _seal(folder)
    return dict.fromkeys(["ManesAgentHandler010", "ManesProgramProgram010", "ManesProgramStart010"], exports.Exports)


def _adapt() -> None:
    environment.fill()
    files.install()
    scratch.install()
    system.install()
    withheld.install()
    fresh.watch()
    absent.install()
    threads.install()
    hooks.after_import("sqlite3", databases.adapt)
    patches.install()


def _package(target: str) -> str:
    return target.replace(":", ".").partition(".")[0]


def _import_all(targets: list[str], drawing: list[str]) -> tuple[dict[str, Any], dict[str, int], dict[str, str]]:
    """Returns the failures, the bytes that each import adds to the heap, and the packages that fill ``drawing``."""
    from manes._program.rehearsal.answers import heap_end

    failed, sizes, seeded, end = {}, {}, {}, heap_end()
    for target in targets:
        if why := _import(target):
            failed[target] = why
        if drawing:
            seeded[_package(target)] = drawing[0]
            drawing.clear()
        sizes[target] = max(heap_end() - end, 0)
        end += sizes[target]
    return failed, sizes, seeded


def _import(target: str) -> dict[str, Any] | None:
    """Imports ``MODULE``, or ``MODULE:NAME``, which may be loaded lazily. Describes a failure."""
    try:
        if why := placeholders.why(_load(*target.partition(":")[::2])):
            _placeholders[target] = why
    except hooks.LibraryChanged as error:
        return {"message": str(error), "missing": None, "inside": None, "is_changed": True}
    except Exception as error:
        first: BaseException = error
        while cause := first.__cause__ or first.__context__:
            first = cause
        frames = [frame for frame, _ in traceback.walk_tb(first.__traceback__)]
        return {
            "message": f"{type(first).__name__}: {first}",
            "missing": first.name if isinstance(first, ImportError) else None,
            "inside": frames[-1].f_globals.get("__name__") if frames else None,
        }
    return None


def _load(module: str, name: str) -> object:
    imported = __import__(module, fromlist=[name or "__name__"])
    return imported if name in ("", "*") else getattr(imported, name)


def _keep_files(roots: list[str]) -> None:
    """Keeps the files that an activation may still need: all but the modules that are imported."""
    loaded = {getattr(module, "__dict__", {}).get("__file__") for module in sys.modules.values()}
    for root in roots:
        for folder, folders, names in os.walk(root):
            if folder == sys.prefix:
                folders[:] = [name for name in folders if name not in _USELESS.split()]
            for path in (f"{folder}/{name}" for name in names if not name.endswith(".pyc")):
                # An extension is linked into the component. An import only has to find its name.
                if path.endswith(".so"):
                    files.add(path, b"")
                elif path not in loaded or path.endswith("__init__.py"):
                    files.add(path, Path(path).read_bytes(), compression=6)


def _seal(work: Path) -> None:
    sys.dont_write_bytecode = True
    sys.pycache_prefix = None
    sys.path.remove(str(work))
    sys.path[:] = filter(os.path.isdir, sys.path)
    sys.path_importer_cache.clear()
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            # Each write is recorded.
            stream.reconfigure(line_buffering=True, write_through=False)
    generators.skip_next_seed()
    vars(sys)["_lasting"] = lasting.objects()
