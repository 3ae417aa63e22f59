"""Imports the program's libraries before the event. A failure appears later, when the program imports them itself."""

import contextlib
import os
import sys
import warnings
from collections.abc import Iterator
from typing import Any, NoReturn

from manes._program import rehearsal, seeds
from manes._program.hooks import replace
from manes._program.rehearsal import answers

from manes_native import heritage

#: Begins an argument that says why a package is imported in each turn.
_NOTE = "note:"
#: The variables with which the host has started the process.
_GIVEN = dict(os.environ)


def run(plan: dict[str, Any], is_parent: bool) -> None:
    """The arguments of the process name the packages that have turned out to be unfit for an early import."""
    wanted = [each for each in plan["imports"] if _package(each) not in sys.argv[1:]]
    given = heritage.descriptors() if is_parent else {}
    with _variables(plan["variables"]) as unknown, seeds.watching() as seeded:
        for target in wanted:
            with heritage.postponing_threads() if is_parent else contextlib.nullcontext():
                _import(*target.partition(":")[::2])
            if unknown or (is_parent and (seeded or heritage.has_threads())):
                _start_again_without(_package(target))
            if is_parent and (shared := heritage.inseparable(given)):
                package = _package(target)
                why = f"each turn imports {package} anew, which is slower, because that import opens {shared}"
                _start_again_without(package, _NOTE + why)
        if is_parent and seeds.REHEARSAL not in sys.argv:
            replace(answers, _room_mib=lambda: sys.maxsize)
            with warnings.catch_warnings(action="ignore"):
                rehearsal.run(wanted)
            if unknown or seeded or heritage.has_threads() or heritage.inseparable(given):
                _start_again_without(seeds.REHEARSAL)


def notes() -> list[str]:
    """Says which imports the turns cannot share."""
    return [each.removeprefix(_NOTE) for each in sys.argv[1:] if each.startswith(_NOTE)]


def _package(target: str) -> str:
    return target.replace(":", ".").partition(".")[0]


def _import(module: str, name: str) -> None:
    with contextlib.suppress(BaseException):
        getattr(__import__(module, fromlist=[name or "__name__"]), name, None)


def _start_again_without(package: str, *note: str) -> NoReturn:
    os.execve(sys.executable, [*sys.orig_argv, package, *note], _GIVEN)


@contextlib.contextmanager
def _variables(early: list[tuple[str, str | None, bool]]) -> Iterator[set[str]]:
    """Sets the variables that the program sets before its imports. Yields those read whose values it computes."""
    real, unknown = type(os.environ).__getitem__, set[str]()
    due = {name: value for name, value, is_default in early if not (is_default and name in os.environ)}
    before = {name: os.environ.get(name) for name in due}

    def get(environment: Any, name: str) -> Any:
        # A copy of all variables is usually for a subprocess.
        if due.get(name, "") is None and sys._getframe(1).f_code.co_name not in ("copy", "__iter__"):
            unknown.add(name)
        return real(environment, name)

    os.environ.update({name: value for name, value in due.items() if value is not None})
    replace(type(os.environ), __getitem__=get)
    yield unknown
    replace(type(os.environ), __getitem__=real)
    for name, value in before.items():
        os.environ.pop(name, None)
        os.environ.update({} if value is None else {name: value})
