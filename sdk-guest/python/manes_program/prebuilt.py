"""The bare interpreters in the package of prebuilt extensions. Each is an archive of its folder in the cache.

Any package of a project could put a file there, and the machine code in it would run outside of the sandbox.
So an archive is used only if `manes` knows its digest.
"""

import hashlib
import io
import os
import shutil
import tarfile
from collections.abc import Iterable
from pathlib import Path

from manes_extensions.store import Store, manes_home

#: The variable with the SHA-256 digests of the archives. A packaged `manes` sets it to those of its release.
DIGESTS = "MANES_PREBUILT_DIGESTS"
#: The host's compiled code, both in an archive and in a home. Each name is a hash of a component and of the engine's
#: settings, so a host on another processor never asks for it.
HOST_CODE = "cache/modules/*/*"


def place(package: Store, key: str) -> Path:
    """Returns the path of an archive in a package."""
    return package.root / "interpreters" / f"{key}.tar.xz"


def pack(folder: Path, archive: Path) -> None:
    """Writes an archive that names no user. It keeps the times of the files, on which bytecode depends."""
    with tarfile.open(archive, "w:xz", format=tarfile.GNU_FORMAT, preset=9) as files:
        for file in sorted(filter(Path.is_file, folder.rglob("*"))):
            entry = tarfile.TarInfo(file.relative_to(folder).as_posix())
            entry.size, entry.mtime = file.stat().st_size, int(file.stat().st_mtime)
            files.addfile(entry, io.BytesIO(file.read_bytes()))


def unpack(packages: Iterable[Store], key: str, folder: Path) -> bool:
    """Fills a folder with the interpreter for this key. Returns false if no package provides a usable one."""
    for archive in filter(os.path.isfile, (place(package, key) for package in packages)):
        content = archive.read_bytes()
        if hashlib.sha256(content).hexdigest() not in os.environ.get(DIGESTS, "").split():
            print(f"ignoring the prebuilt interpreter in {archive.parent}, which was not released with this `manes`")
            continue
        try:
            with tarfile.open(fileobj=io.BytesIO(content), mode="r:xz") as files:
                # Python 3.12 warns without a filter, and early versions of 3.11 lack filters.
                files.extraction_filter = getattr(tarfile, "data_filter", None)
                files.extractall(folder)
        except tarfile.CompressionError:
            print("ignoring the prebuilt interpreter, because this Python lacks the module lzma")
            return False
        _move_host_code(folder, manes_home())
        return True
    return False


def _move_host_code(folder: Path, home: Path) -> None:
    try:
        # The host empties a cache that other users can change.
        (home / "cache").mkdir(0o700, exist_ok=True)
        for code in sorted(folder.glob(HOST_CODE)):
            # A full cache drops its oldest files.
            code.touch()
            os.renames(code, home / code.relative_to(folder))
    except OSError as error:
        print(f"the host will compile the interpreter, because its cache does not accept the prebuilt code: {error}")
        shutil.rmtree(folder / "cache", ignore_errors=True)
