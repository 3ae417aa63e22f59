"""Measures the figures of docs/benchmarks.md with the archive that `./justw dist` has built for this machine.

The benchmarks run one after the other, and each writes its output to target/figures/NAME.txt.
`./justw figures` installs their peers, and runs this script. Keep the machine idle meanwhile.
"""

import argparse
import os
import platform
import shutil
import subprocess
import sys
import time
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
OUTPUT = ROOT / "target/figures"
#: These programs look for `manes` in their own folder, or are compared with it.
COMPANIONS = ["bare", "bench", "hostile"]
#: Commands of the shell. `$MANES` is the packaged program, and `$PROGRAMS` its folder.
BENCHMARKS = {
    # Restate always looks for updates, so it gets no network.
    "core": """
        PATH="$PWD/target/node/bin:$PATH" bwrap --unshare-net --dev-bind / / \\
            python3 tests/core/bench.py --programs "$PROGRAMS"
    """,
    "scale": 'python3 tests/core/bench_scale.py "$MANES"',
    "http": 'python3 tests/http/bench_streams.py "$MANES" guests/target/wasm32-wasip2/release/{site,racer}.wasm',
    "subjects": 'python3 tests/cluster/bench_subjects.py "$MANES"',
    "hostile": '"$PROGRAMS/hostile"',
    "injection": 'target/agentdojo/bin/python tests/agentdojo/run.py "$MANES"',
    "chat": """
        target/compare-chat/bin/python tests/compare/chat/run.py --manes "$MANES" --projects "$PROGRAMS/projects" \\
            "a graph, 100" "a role, 1,500" "100 users" "5 turns" "50 turns"
    """,
    "native": """
        target/compare-chat/bin/python tests/compare/chat/run.py --manes "$MANES" --projects "$PROGRAMS/projects" \\
            "native Python, 10" "native Node, 10" "native Node on ai"
    """,
    "outside": 'target/clients/bin/python tests/outside/bench.py "$MANES"',
    "workspaces": 'python3 tests/workspace/bench.py "$MANES"',
    "documents": """
        target/documents/bin/python tests/documents/bench.py "$MANES" quality
        target/documents/bin/python tests/documents/bench.py "$MANES" 10000
    """,
    "search": '"$PROGRAMS/bench" --search 100000',
    "hosts": """
        python3 tests/cluster/bench.py "$MANES" --only agents served takeover
        python3 tests/cluster/bench_events.py "$MANES" --batches
    """,
    "partitions": """
        python3 tests/cluster/bench_partitions.py "$MANES" --rounds 1
        python3 tests/cluster/bench_partitions.py "$MANES" --same-total
    """,
    "space": """
        python3 tests/cluster/bench_storage.py "$MANES" --users 100 --turns 5
        python3 tests/cluster/bench_storage.py "$MANES" --users 20 --turns 30
    """,
}


def unpack() -> Path:
    """Returns a new folder with the packaged programs and their companions."""
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    archive = ROOT / f"target/packages/manes-{version}-linux-{platform.machine()}.tar.gz"
    if not archive.exists():
        sys.exit(f"{archive} is missing: run `./justw dist {platform.machine()}`")
    package = OUTPUT / "package"
    if package.exists():
        shutil.rmtree(package)
    package.mkdir(parents=True)
    subprocess.run(["tar", "--extract", "--strip-components=1", "--file", archive, "--directory", package], check=True)
    for name in COMPANIONS:
        shutil.copy(ROOT / "target/release" / name, package / "bin")
    return package / "bin"


def measure(name: str, programs: Path) -> bool:
    """Returns True if the benchmark has passed."""
    variables = {"PROGRAMS": programs, "MANES": programs / "manes", "MANES_HOME": ROOT / "target/languages"}
    environment = os.environ | {variable: str(path) for variable, path in variables.items()}
    file, began = OUTPUT / f"{name}.txt", time.monotonic()
    with file.open("wb") as output:
        shell = ["bash", "-euo", "pipefail", "-c", BENCHMARKS[name]]
        ran = subprocess.run(
            shell, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False
        )
    outcome = f"failed with exit code {ran.returncode}" if ran.returncode else "passed"
    print(f"{name} has {outcome} after {time.monotonic() - began:.0f} s: {file.relative_to(ROOT)}", flush=True)
    return ran.returncode == 0


def main() -> None:
    parser = argparse.ArgumentParser(prog="./justw figures", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"only these benchmarks: {', '.join(BENCHMARKS)}")
    names = parser.parse_args().names or list(BENCHMARKS)
    if unknown := [name for name in names if name not in BENCHMARKS]:
        parser.error(f"no benchmark is named {', '.join(unknown)}; `--help` lists them")
    programs = unpack()
    if failed := [name for name in names if not measure(name, programs)]:
        sys.exit(f"these benchmarks have failed: {', '.join(failed)}")


if __name__ == "__main__":
    main()
