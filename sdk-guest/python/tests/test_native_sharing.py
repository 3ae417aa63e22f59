"""A turn works with the objects of its parent, and from Python 3.12 on does not count references to them."""

import subprocess
import sys
from pathlib import Path

SHARING = Path(__file__).parent.parent / "manes_native/sharing.py"
PROGRAM = """
import asyncio, gc, json, os, runpy, sys

sharing = runpy.run_path(sys.argv[1])
cache = {"orders": [1]}
log = open(os.dup(1), "w")
sharing["make_immortal"]()
gc.freeze()
sharing["fill_free_blocks"]()
if os.fork() == 0:
    before, references = sys.getrefcount(cache), [cache] * 10
    cache["orders"] = cache.pop("orders") + [asyncio.run(asyncio.sleep(0, 2))]
    gc.collect()
    log.write("closed ")
    log = None
    print(json.dumps(cache), sys.getrefcount(cache) == before, flush=True)
    os._exit(0)
os.wait()
print(json.dumps(cache))
"""


def test_a_turn_changes_only_its_own_copy_of_an_immortal_object():
    ran = subprocess.run([sys.executable, "-c", PROGRAM, SHARING], capture_output=True, text=True, check=True)
    is_immortal = (3, 12) <= sys.version_info < (3, 15)
    assert ran.stdout.splitlines() == [f'closed {{"orders": [1, 2]}} {is_immortal}', '{"orders": [1]}']
    assert not ran.stderr
