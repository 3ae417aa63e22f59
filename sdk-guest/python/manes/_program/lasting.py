"""The objects of the snapshot. Activations share its pages until they write to them.

Both a collection and a counted reference would write to them, so these objects are frozen and immortal.
"""

import gc
import sys
from collections.abc import Iterator
from types import CodeType


def objects() -> Iterator[object]:
    """Yields all objects. ``snapshot.wat`` makes each one immortal before it asks for the next."""
    is_immortal = vars(sys)["_is_immortal"]
    gc.collect()
    waiting = gc.get_objects()
    while waiting:
        each = waiting.pop()
        if is_immortal(each):
            continue
        yield each
        parts = gc.get_referents(each)
        # The collector skips what cannot be a part of a cycle.
        if type(each) is CodeType:
            parts += each.co_consts, each.co_names, each.co_name, each.co_qualname
        elif type(each) is dict:
            parts += each
        waiting += [part for part in parts if not gc.is_tracked(part)]
    gc.freeze()
