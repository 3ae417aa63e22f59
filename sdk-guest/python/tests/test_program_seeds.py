"""Which imports the sandbox's snapshot must leave to each event."""

import subprocess
import sys
from pathlib import Path

import pytest

WATCH = """
def main():
    import os, random, time
    from manes._program import generators, seeds
    generators.watch()
    functions = lambda: (os.urandom, time.time, random.random, dict(vars(random.Random)))
    before = functions()
    with seeds.watching() as found:
        import shop
    assert functions() == before
    print(*found)
main()
"""


@pytest.mark.parametrize(
    ("value", "found"),
    [
        ("uuid.uuid4()", "ids"),
        ("secrets.token_hex()", "ids"),
        ("random.getrandbits(64)", "ids"),
        ("random.Random().choice('ab')", "ids"),
        ("time.time()", "ids"),
        ("random.Random(), random.Random(1).random(), tempfile.mktemp(), __import__('multiprocessing')", ""),
    ],
)
def test_a_seed_is_noticed(tmp_path, value, found):
    (tmp_path / "shop.py").write_text("import ids")
    (tmp_path / "ids.py").write_text(f"import random, secrets, tempfile, time, uuid\nSEED = {value}")
    variables = {"PYTHONPATH": f"{Path(__file__).parents[1]}:{tmp_path}"}
    assert subprocess.check_output([sys.executable, "-B", "-c", WATCH], env=variables, text=True).strip() == found
