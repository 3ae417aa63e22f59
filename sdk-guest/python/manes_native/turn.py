"""Handles the one event of this process."""

import os
import sys
from dataclasses import dataclass
from importlib.util import decode_source
from pathlib import Path
from typing import Any, NoReturn

from manes import _stacks
from manes._component import events
from manes._failure import Retry
from manes._program import (
    activation,
    credentials,
    databases,
    entry,
    failures,
    kept,
    keyboard,
    keys,
    scripts,
    turn,
    withheld,
)
from manes._program.hooks import after_import, replace
from manes._program.kept import written as kept_files
from manes._program.own import setup

from manes_native import background, channel, clock, interfaces, missing, network, pages, randomness, remade, written
from manes_native.wrapping import wrap, wrap_method


@dataclass(frozen=True)
class _Below:
    """The paths in a folder, except for those of libraries."""

    folder: str
    libraries: tuple[str, ...]

    def __contains__(self, path: object) -> bool:
        return isinstance(path, str) and path.startswith(self.folder) and not path.startswith(self.libraries)


def serve(plan: dict[str, Any], descriptor: int, notes: list[str]) -> NoReturn:
    """Waits for the event, and ends the process after its result. ``notes`` become warnings."""
    channel.connect(descriptor)
    end: dict[str, object]
    try:
        end = {"Ok": _handle(plan)}
    except BaseException as error:
        if not channel.is_open():
            # The program has forked this process.
            raise
        failure = failures.report(error, activation.own_files)
        if isinstance(failure, Retry):
            end = {"Err": {"Retry": {"reason": str(failure), "after_ms": failure.delay_ms}}}
        else:
            end = {"Err": {"Reject": str(failure)}}
        written.flush()
    if channel.is_open():
        for note in [*notes, *network.refused.values()]:
            activation.warn_once(note)
        channel.send({"end": end})
    os._exit(0)


def _handle(plan: dict[str, Any]) -> list[object]:
    top = missing.top = os.getcwd()
    _enter_project(plan, top)
    _set_variables(plan)
    files = written.Files(top, {os.path.join(top, each) for each in [*plan["needs"], *plan["granted"]]})
    replace(kept_files, restore=files.restore, collect=files.collect)
    replace(keyboard, _writes=lambda: (files.writes(), databases.changes()))

    def restore(real: Any, /, *given: Any, **named: Any) -> Any:
        files.warn_if_reset()
        return real(*given, **named)

    kept.Thread.keeper = remade.Remaking
    if plan["function"] == "__main__":
        wrap(scripts, "run", pages.run)
    wrap_method(kept.Thread, "restore", restore)
    clock.begin(channel.opening["time"])
    randomness.renew()
    background.watch()
    result = entry.run(plan["module"], plan["function"], events.from_host(interfaces.read(channel.opening["event"])))
    written.flush()
    files.warn_if_lost()
    return [events.to_host(result)] if result else []


def _enter_project(plan: dict[str, Any], top: str) -> None:
    os.chdir(plan["project"])
    project = os.getcwd()
    activation.root = _stacks.root = f"{project}/"
    activation.own_files = _Below(f"{top}/", tuple(os.path.join(top, each, "") for each in plan["needs"]))
    turn.own_state.update(plan["own_state"])
    turn.required_ids = plan["required_ids"]
    if own := plan["own"]:
        own["edits"] = {project + path: edits for path, edits in own["edits"].items()}
        for function in own["functions"]:
            function["callers"] = [project + place for place in function["callers"]]
        setup.install(own, {path: decode_source(Path(path).read_bytes()) for path in own["edits"]})
        after_import("multiprocessing.spawn", lambda spawn: wrap(spawn, "get_preparation_data", _prepare_child))
    first, *others = map(os.path.abspath, plan["roots"])
    # An editable installation points to the original files.
    sys.path[:] = dict.fromkeys([first, *map(os.path.abspath, plan["editable"]), *sys.path, *others])
    sys.argv[:] = [plan["source"]]
    # As in a new process, an own `queue.py` or `agents/` comes before a library with this name.
    if hidden := (sys.modules.keys() & plan["names"]) - {"__main__"}:
        for name in [name for name in sys.modules if name.partition(".")[0] in hidden]:
            del sys.modules[name]


def _prepare_child(real: Any, name: str) -> Any:
    """A child from ``spawn`` or ``forkserver`` imports the program's files without the edits."""
    activation.warn_once(
        f"`own/` rules and `outside` do not apply in a process that multiprocessing starts{activation.place()}; "
        "if it calls such a tool, use a thread instead"
    )
    return real(name)


def _set_variables(plan: dict[str, Any]) -> None:
    """Subprocesses find the environment activated, and the project installed."""
    for name in ("MANES_CHANNEL", "MANES_RUNNER"):
        os.environ.pop(name, None)
    os.environ.update(channel.opening["env"], PWD=os.getcwd(), PYTHONDONTWRITEBYTECODE="1")
    keys.fill()
    credentials.values[:] = channel.opening.get("credentials", ())
    for name, folders in (("PATH", [os.path.dirname(sys.executable)]), ("PYTHONPATH", plan["editable"])):
        if folders:
            os.environ[name] = ":".join(filter(None, [*map(os.path.abspath, folders), os.environ.get(name)]))
    withheld.variables.update(plan["dotenv"])
