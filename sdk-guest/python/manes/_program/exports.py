"""The exports of a component that runs a program."""

import base64
import json
import random
import sys
from typing import Any

from manes._call import Err, interface
from manes._component import events
from manes._failure import Retry
from manes._program import activation, entry, environment, failures, files, fresh, start, turn, withheld
from manes._program.kept import unseen

_wit = interface("manes_agent_types_0_1_0")


class Exports:
    """The interfaces ``manes:program/program``, ``manes:program/start`` and ``manes:agent/handler``."""

    _text = ""
    #: The program, once its top level has run ahead of the events.
    _prepared: dict[str, Any] | None = None

    def load(self, text: str) -> None:
        Exports._text = text

    def prepare(self, traces: bool) -> None:
        if not self._text:
            raise Err("")
        program = json.loads(self._text)
        reason = start.prepare(program["module"], program["function"], lambda: _set_up(program), traces)
        if reason is not None:
            raise Err(reason)
        Exports._prepared = program

    def describe(self) -> Any:
        return _wit.Description("program", "0.1.0", "A Python program", [], [], [], [])

    def handle(self, event: Any) -> list[Any]:
        if not self._text:
            raise Err(_wit.Failure_Reject("the component has no program; run `manes build`"))
        program = self._prepared or json.loads(self._text)
        try:
            if not self._prepared:
                _set_up(program)
            result = entry.run(program["module"], program["function"], events.from_host(event))
            return [events.to_host(result)] if result else []
        except BaseException as error:
            failure = failures.report(error, program["texts"])
        finally:
            for stream in (sys.stdout, sys.stderr):
                stream.flush()
        reason = str(failure).encode(errors="replace").decode()
        if isinstance(failure, Retry):
            raise Err(_wit.Failure_Retry(_wit.Retry(reason, failure.delay_ms)))
        raise Err(_wit.Failure_Reject(reason))


def _set_up(program: dict[str, Any]) -> None:
    random.seed()
    environment.fill()
    fresh.renew()
    _mount(program)


def _mount(program: dict[str, Any]) -> None:
    """Puts the project at ``/``, which is the working directory."""
    for path, text in program["texts"].items():
        files.add(path, text.encode())
    for path, text in program["binaries"].items():
        files.add(path, base64.b64decode(text))
    activation.own_files = program["texts"]
    unseen.skip_loaded_modules()
    turn.own_state.update(program["own_state"])
    turn.required_ids = program["required_ids"]
    withheld.paths.update(program["withheld"])
    withheld.variables.update(program["dotenv"])
    if plan := program.get("own"):
        # It needs the interface of tools, which other programs may lack.
        from manes._program.own import setup

        setup.install(plan, program["texts"])
    first, *others = program["roots"]
    sys.path[:] = [first, *sys.path, *others]
    # As in a new process, an own `queue.py` or `agents/` comes before a library with this name.
    if hidden := (sys.modules.keys() & program["names"]) - {"__main__"}:
        for name in [name for name in sys.modules if name.partition(".")[0] in hidden]:
            del sys.modules[name]
