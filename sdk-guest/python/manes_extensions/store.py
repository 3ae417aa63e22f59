"""Where built extensions are kept. The cache and the package of prebuilt extensions have the same layout."""

import os
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .recipes import ABI, Release

#: Raise the number if libraries that were built earlier must no longer be used.
GENERATION = f"{ABI}-1"
#: The package of prebuilt extensions, and its folder in site-packages.
PACKAGE = "manes-python-extensions"
PACKAGE_FOLDER = PACKAGE.replace("-", "_")

#: The files of an entry. The library does not end in .so, because componentize-py links each such file
#: in an environment, whether the program needs it or not.
LIBRARY = "extension.wasm"
LICENCES = "LICENSES"
SOURCE_HASH = "source.sha256"


@dataclass(frozen=True)
class Store:
    """A folder with one entry for each release."""

    root: Path

    def entry(self, release: Release) -> Path:
        return self.root / GENERATION / f"{release.name}-{release.version}"

    def has(self, release: Release) -> bool:
        entry = self.entry(release)
        is_complete = all((entry / name).is_file() for name in (LIBRARY, SOURCE_HASH))
        return is_complete and release.sha256 in (None, (entry / SOURCE_HASH).read_text())

    def versions(self, name: str) -> list[str]:
        return [entry.name.removeprefix(f"{name}-") for entry in self.root.glob(f"{GENERATION}/{name}-[0-9]*")]


def fill_once(folder: Path, fill: Callable[[Path], None]) -> Path:
    """Creates a folder with ``fill`` unless it exists. It gets its name when it is complete, so no lock is needed."""
    if not folder.is_dir():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as work:
            unfinished = Path(work, "unfinished")
            unfinished.mkdir()
            fill(unfinished)
            try:
                unfinished.rename(folder)
            except OSError:
                if not folder.is_dir():
                    raise
    return folder


def manes_home() -> Path:
    data = Path(os.environ.get("XDG_DATA_HOME") or os.path.expanduser("~/.local/share"))
    return Path(os.environ.get("MANES_HOME") or data / "manes").absolute()


def cache(home: Path) -> Store:
    return Store(home / "python-extensions")


def prebuilt(site_packages: Path) -> list[Store]:
    """The installed packages of prebuilt extensions: in the project, beside `manes`, and in this Python."""
    folders = [site_packages]
    if binary := os.environ.get("MANES_BINARY"):
        folders += Path(binary).resolve().parent.parent.glob("lib/python*/site-packages")
    folders += map(Path, filter(None, sys.path))
    roots = (folder.absolute() / PACKAGE_FOLDER for folder in folders)
    return [Store(root) for root in roots if os.path.isdir(root)]
