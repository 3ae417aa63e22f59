"""Uses each known library once at build time, with made-up answers of a model.

Libraries import modules and build schemas on first use, which takes up to seconds. After a
rehearsal, this work is in the snapshot instead of in each activation.
"""

import importlib
import sys
from collections.abc import Collection

from manes._program import exchange
from manes._program.hooks import replace
from manes._program.rehearsal import answers, scenes


def run(imports: Collection[str]) -> list[str]:
    """Rehearses the libraries that a program imports. Returns a note about each failure."""
    notes = []
    for name in ("_strptime", "encodings.idna", "encodings.utf_8_sig", "netrc", "pkgutil"):
        importlib.import_module(name)
    real = {"send": exchange.send, "send_async": exchange.send_async}
    replace(exchange, send=answers.send, send_async=answers.send_async)
    for module, scene in scenes.BY_MODULE.items():
        if module in sys.modules and any(f"{name}.".startswith(f"{module}.") for name in imports):
            try:
                scene(sys.modules[module])
            except Exception as error:
                why = answers.NO_ROOM if answers.NO_ROOM in str(error) else f"{error!r:.300}"
                notes.append(f"{module} is not fully warmed up, and may start slowly: {why}")
    replace(exchange, **real)
    return notes
