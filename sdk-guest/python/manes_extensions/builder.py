"""Fills the cache, shows the progress, and explains failures."""

import fcntl
import hashlib
import os
import re
import shutil
import tempfile
import textwrap
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from . import licences, sources, store
from .compiler import Compiler
from .recipes import PYTHON, Release, Unavailable
from .tools import Failed

PROGRESS_INTERVAL_S = 20.0
SHOWN_LINES = 15
#: What the output of pip or cargo means. The first match counts.
ADVICE = {
    r"DO NOT MATCH THE HASHES": "its source does not have the expected hash; check the index that pip uses",
    r"connection broken|Could not fetch URL": "pip cannot reach its index; check the network and `pip config list`",
    r"No matching distribution": "pip does not find it or a build tool; check `pip config list`",
    r"spurious network|failed to download|--offline|offline mode": "cargo cannot download crates; check the network",
    r"requires rustc|feature `edition\d+` is required": "it needs a newer Rust; run `rustup update`",
    r"linker `cc` not found": "Rust needs a linker; on Debian and Ubuntu run `sudo apt install gcc`",
    r"newer than PyO3's maximum": f"this version does not support Python {PYTHON}; install a newer one",
    r"No space left": "the disk is full; make room, or set TMPDIR to another disk",
}
OTHER_FAILURE = "the build failed; install a version that docs/languages/python-extensions.md lists"


def build(releases: Sequence[Release], home: Path) -> None:
    """Builds those releases that the cache below `home` lacks."""
    cache = store.cache(home)
    concerned = releases
    try:
        with _lock(cache.root), tempfile.TemporaryDirectory(prefix="manes-extensions-") as temporary:
            # Another process may have built them in the meantime.
            concerned = missing = [release for release in releases if not cache.has(release)]
            if not missing:
                return
            work = Path(temporary).resolve()
            compiler = Compiler([release.recipe for release in missing], home, work)
            for number, release in enumerate(missing, 1):
                concerned = [release]
                print(f"building {release} for WASI, once for all projects ({number} of {len(missing)})", flush=True)
                with _progress(release):
                    _build(release, compiler, work, cache)
    except (Unavailable, OSError) as error:
        raise Unavailable(f"cannot build {', '.join(map(str, concerned))} for WASI: {error}") from None


def _build(release: Release, compiler: Compiler, work: Path, cache: store.Store) -> None:
    entry = cache.entry(release)
    source, log = work / entry.name, cache.root / f"{entry.name}.log"
    # Readers take no lock, so an entry gets its name only when it is complete.
    unfinished = entry.with_name("unfinished")
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir(parents=True)
    try:
        archive = sources.download(release, Path(tempfile.mkdtemp(dir=work)))
        sources.unpack(archive, source)
        crates = compiler.compile(release.recipe, source, unfinished / store.LIBRARY)
    except Failed as failure:
        log.write_text(f"{failure}\n", "utf-8")
        raise Unavailable(f"{explain(str(failure))}\nThe whole output is in {log}") from None
    (unfinished / store.LICENCES).write_text(licences.collect(source, crates), "utf-8")
    (unfinished / store.SOURCE_HASH).write_text(hashlib.sha256(archive.read_bytes()).hexdigest())
    for file in unfinished.iterdir():
        with file.open("rb") as written:
            os.fsync(written.fileno())
    shutil.rmtree(entry, ignore_errors=True)
    unfinished.rename(entry)
    log.unlink(missing_ok=True)


def explain(output: str) -> str:
    """Returns advice for the output of pip or cargo, and the end of that output."""
    advice = next((advice for pattern, advice in ADVICE.items() if re.search(pattern, output)), OTHER_FAILURE)
    end = "\n".join(line[:200] for line in output.splitlines()[-SHOWN_LINES:])
    return f"{advice}\n{textwrap.indent(end, '    ')}"


@contextmanager
def _lock(folder: Path) -> Iterator[None]:
    """One lock serves all packages, because one build already uses all processors."""
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "LOCK").open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print("waiting for another build of Python extensions", flush=True)
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


@contextmanager
def _progress(release: Release) -> Iterator[None]:
    """Reports the time, because a single crate can take minutes without any output."""
    start, ended = time.monotonic(), threading.Event()

    def report() -> None:
        while not ended.wait(PROGRESS_INTERVAL_S):
            print(f"still building {release} ({time.monotonic() - start:.0f} s)", flush=True)

    threading.Thread(target=report, daemon=True).start()
    try:
        yield
    finally:
        ended.set()
    print(f"built {release} in {time.monotonic() - start:.0f} s", flush=True)
