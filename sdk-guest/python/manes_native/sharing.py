"""Keeps a forked turn from writing to the pages of its parent, so that all turns share them."""

import ctypes
import gc
import os
import re
import sys
import sysconfig
import tempfile
import weakref
from types import CodeType, FunctionType, ModuleType

#: The count of references that marks an object as immortal, for the versions whose layout is known.
_IMMORTAL = {(3, 12): 0xFFFFFFFF, (3, 13): 0xFFFFFFFF, (3, 14): 3 << 30}


def make_immortal() -> None:
    """Counting a reference would copy the page of its object. Call this before ``gc.freeze``."""
    count = _IMMORTAL.get(sys.version_info[:2])
    is_usual = sys.implementation.name == "cpython" and sys.byteorder == "little" and sys.maxsize > 1 << 32
    if count is None or not is_usual or any(map(sysconfig.get_config_var, ["Py_GIL_DISABLED", "Py_DEBUG"])):
        return
    # Holding each object keeps its address from being reused meanwhile.
    found: dict[int, object] = {}
    left = gc.get_objects()
    while left:
        each = left.pop()
        if id(each) in found or each is found or each is left:
            continue
        found[id(each)] = each
        left += gc.get_referents(each)
        # The collector does not visit these, because they cannot form a cycle.
        if type(each) is CodeType:
            left += [each.co_consts, each.co_names, each.co_name, each.co_filename]
        elif type(each) is dict:
            left += each
    kinds = {id(type(each)): type(each) for each in found.values()}
    finalised = {key for key, kind in kinds.items() if any("__del__" in vars(base) for base in kind.__mro__)}
    for address, each in found.items():
        # A turn can notice the end of these: a file is closed, or an entry of a weak dictionary goes.
        is_watched = weakref.getweakrefcount(each) and not issubclass(type(each), (type, ModuleType, FunctionType))
        if id(type(each)) not in finalised and not is_watched:
            ctypes.c_uint32.from_address(address).value = count


def fill_free_blocks() -> None:
    """A turn's objects then fill new pages, instead of one free block in each of thousands of shared pages."""
    with tempfile.TemporaryFile("w+") as report:
        errors = os.dup(2)
        os.dup2(report.fileno(), 2)
        try:
            sys._debugmallocstats()
        finally:
            os.dup2(errors, 2)
            os.close(errors)
        report.seek(0)
        # Each row has the number of a class, its size, its pools, and its used and free blocks.
        classes = re.findall(r"^ +\d+ +(\d+) +\d+ +\d+ +(\d+)$", report.read(), re.MULTILINE)
    for size, free in classes:
        for _ in range(int(free)):
            ctypes.pythonapi.PyObject_Malloc(ctypes.c_size_t(int(size)))
