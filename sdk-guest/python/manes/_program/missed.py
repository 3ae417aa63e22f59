"""Warns when an import fails during an event, although it works in the virtual environment."""

import dis
import functools
import sys
from types import CodeType, FrameType

from manes._program import activation, advice, losses

#: The outermost modules of all installed packages, including those that the component lacks.
installed: set[str] = set()

_SPECIFIC = {"ImportError", "ModuleNotFoundError"}
#: Without these modules, a program gives the same results.
_COMFORTS = {"readline", "uvloop"}


def message(module: str, why: str | None) -> str | None:
    """Explains why a module is missing, if the sandbox is the cause. ``why`` is given if it cannot load."""
    if why:
        return f"{module} does not work in the sandbox, because {why}. Do without it, or {advice.NATIVE}"
    if module in installed:
        return (
            f"{module} is installed, but the sandbox lacks it, because no file of the program imports it. "
            f"Add `import {module}` to the program, or {advice.NATIVE}"
        )
    return None


def warn(module: str, why: str | None, importer: FrameType) -> None:
    """Reports the failed import of a frame, unless that has a substitute."""
    text = message(module, why)
    if not activation.event or not text or module in _COMFORTS:
        return
    if importer.f_code.co_filename in activation.own_files:
        # At its top level, a program chooses among the modules of several systems.
        is_lost = importer.f_code.co_name != "<module>" or module not in sys.stdlib_module_names
    else:
        is_lost = not _has_substitute(importer)
    if is_lost:
        losses.warn(text)


def _has_substitute(importer: FrameType) -> bool:
    """A handler for all errors counts only at the import. Farther away, it just passes on their text."""
    return any(
        (frame is importer or not _SPECIFIC.isdisjoint(frame.f_code.co_names))
        and _recovers(frame.f_code, frame.f_lasti)
        for frame in losses.library_frames(importer)
        if losses.package_of(frame) != "manes"
    )


@functools.cache
def _recovers(code: CodeType, offset: int) -> bool:
    """Returns whether the handler of an instruction ends without raising. Loaded modules have no source."""
    bytecode = dis.Bytecode(code)
    handlers = vars(bytecode)["exception_entries"]
    target = next((each.target for each in handlers if each.start <= offset < each.end), None)
    for step in () if target is None else (each for each in bytecode if each.offset >= target):
        if step.opname in ("POP_EXCEPT", "RAISE_VARARGS"):
            return step.opname == "POP_EXCEPT"
    return False
