"""The start of the process."""

import contextlib
import ctypes
import gc
import json
import os
import sys
from pathlib import Path
from types import FrameType
from typing import Any

from manes import _started
from manes._program import activation, environment, exchange, failures, graphs
from manes._program.hooks import after_import, replace
from manes._program.kept import variables
from manes._program.patches import for_huggingface, for_tiktoken, for_vercel
from manes._program.threads import scheduler

from manes_native import (
    background,
    channel,
    clock,
    interfaces,
    missing,
    network,
    parent,
    preloading,
    questions,
    randomness,
    strands,
    streams,
    turn,
)


def main(folder: Path) -> None:
    """Follows ``plan.json`` in the folder with the binding."""
    plan, runner = json.loads((folder / "plan.json").read_bytes()), os.environ.get("MANES_RUNNER")
    gc.disable()
    _adapt_layer()
    _adapt_libraries(plan)
    preloading.run(plan, is_parent=bool(runner))
    after_import("langgraph.pregel", lambda _: graphs.adapt())
    for name in ("langgraph.checkpoint.memory", "langgraph.store.memory"):
        after_import(name, _load_graphs)
    notes = [*_differences(plan), *preloading.notes()]
    if runner:
        gc.collect()
        descriptor = parent.serve(runner)
    else:
        gc.freeze()
        descriptor = int(os.environ["MANES_CHANNEL"])
    # Most turns end before a collection would be of any use.
    gc.set_threshold(20_000)
    gc.enable()
    turn.serve(plan, descriptor, notes)


def _adapt_layer() -> None:
    """Replaces what ``manes._program`` expects of a component."""
    activation.is_native = True
    replace(_started, ready=lambda number: interfaces.started[number].ready(_started.waiting), report=lambda _: None)
    replace(exchange, _wait=_wait, _silence=lambda url: channel.Request("http.silence", [url]).result())
    replace(scheduler, finish=background.finish)
    failures._HINTS[ModuleNotFoundError] = (
        "install its package into the project's virtual environment, or list a module of your own in `include`"
    )
    failures._HINTS[FileNotFoundError] = "if it is the host's, grant it with `directories` in `[agent.NAME.native]`"
    if sys.version_info < (3, 13):
        replace(variables, locals_of=_Locals)


def _adapt_libraries(plan: dict[str, Any]) -> None:
    environment.fill()
    for module in (streams, questions, clock, randomness, network, for_huggingface, for_vercel):
        module.install()
    missing.install(plan)
    after_import("anyio._backends._asyncio", strands.adapt_anyio)
    after_import("langgraph.pregel._utils", graphs.cache_disassembly)
    if (tables := Path(sys.prefix, "lib/manes/tiktoken/tables")).is_dir():
        after_import("tiktoken", lambda tiktoken: for_tiktoken.adapt(tiktoken, tables))


def _load_graphs(module: object) -> None:
    """A program can create its checkpointer before it imports graphs, whose import makes checkpointers last."""
    others = [each for name, each in list(sys.modules.items()) if name.startswith("langgraph.") and each is not module]
    if not any(getattr(each.__spec__, "_initializing", False) for each in others):
        with contextlib.suppress(ModuleNotFoundError):
            __import__("langgraph.pregel")


def _differences(plan: dict[str, Any]) -> list[str]:
    """Returns a warning if the interpreter or a library is not that of the build."""
    here = {path.stem for path in Path(sys.prefix).glob("lib/*/site-packages/*.dist-info")}
    lacking = [each for each in plan["versions"] if each not in here and each != f"Python {sys.version.split()[0]}"]
    listed = ", ".join(lacking[:5]) + (f" and {len(lacking) - 5} more" if lacking[5:] else "")
    advice = "install these versions, or deploy the program again"
    return [f"the program was built with {listed}, which this machine lacks; {advice}"] if lacking else []


def _wait(number: int, seconds: float) -> bool:
    return interfaces.started[number].wait(min(seconds, 1e9))


class _Locals(dict[str, Any]):
    """Before Python 3.13, ``f_locals`` is only a copy."""

    def __init__(self, frame: FrameType) -> None:
        super().__init__(frame.f_locals)
        self._frame = frame

    def __setitem__(self, name: str, value: object) -> None:
        super().__setitem__(name, value)
        self._frame.f_locals[name] = value
        ctypes.pythonapi.PyFrame_LocalsToFast(ctypes.py_object(self._frame), 0)
