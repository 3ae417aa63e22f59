"""Measures the start of snippets.

    bench.py MANES       needs `manes setup python javascript`

A workflow runs snippets that only return a number. The time of one is the distance between two records of outcomes.
"""

import itertools
import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

COUNT = 40

for language in ("python", "javascript"):
    with tempfile.TemporaryDirectory() as folder:
        steps = [f'{{ do = "code/{language}", name = "s{n}", with = ["event.code"] }}' for n in range(COUNT)]
        manifest = f"[workflow.w]\nlimits = {{ repeats_max = {COUNT} }}\nsteps = [{', '.join(steps)}]"
        Path(folder, "manes.toml").write_text(manifest)
        manes = [str(Path(sys.argv[1]).resolve()), "--json"]
        subprocess.check_output([*manes, "run", "w", '{"code": "1"}'], cwd=folder)
        records = map(json.loads, subprocess.check_output([*manes, "log"], cwd=folder).splitlines())
        calls = [record for record in records if (record["function"] or "").endswith("#call")]
        times = [(after["time_ns"] - before["time_ns"]) / 1e6 for before, after in itertools.pairwise(calls)]
        print(f"{language}: median {statistics.median(times):.1f} ms, slowest {max(times):.1f} ms, of {len(times)}")
