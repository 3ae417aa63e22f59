"""Downloads and unpacks source distributions and wheels.

pip downloads them, so the user's indexes, credentials, proxies and certificates apply. It also compares
each archive with the hash that the index gives, or with the pinned one, before it opens the archive.
"""

import os
import sys
import tarfile
import zlib
from pathlib import Path, PurePosixPath

from .recipes import PYTHON, Release, Unavailable
from .tools import ask, run

MAX_UNPACKED_BYTES = 1 << 30


def download(release: Release, folder: Path) -> Path:
    """Downloads the source distribution into an empty folder, and returns its path."""
    _pip_download(release, folder, f"--no-binary={release.name}")
    for archive in folder.glob("*.tar.gz"):
        return archive
    raise Unavailable("its source distribution is not a .tar.gz file; install another version")


def download_wheel(release: Release, folder: Path) -> Path:
    """Downloads a wheel into an empty folder, and returns its path. It is the same one on each machine."""
    platforms = ["--platform=manylinux2014_x86_64", "--platform=manylinux_2_28_x86_64"]
    _pip_download(release, folder, "--only-binary=:all:", f"--python-version={PYTHON}", *platforms)
    return next(folder.glob("*.whl"))


def _pip_download(release: Release, folder: Path, *kind: str) -> None:
    requirements = folder / "requirements.txt"
    pin = f" --hash=sha256:{release.sha256}" if release.sha256 else ""
    requirements.write_text(f"{release.name}=={release.version}{pin}\n")
    options = ["--no-deps", *kind, "--no-input", "--disable-pip-version-check"]
    # The Python that runs pip is not the one that will load the extension.
    options += ["--ignore-requires-python", f"--requirement={requirements}", f"--dest={folder}"]
    variables = {"PIP_REQUIRE_VIRTUALENV": "0"}
    if index := next(
        filter(None, map(os.environ.get, ["PIP_INDEX_URL", "UV_DEFAULT_INDEX", "UV_INDEX_URL"])),
        None,
    ):
        variables["PIP_INDEX_URL"] = index
    run([*find_pip(), "download", *options], None, **variables)


def find_pip() -> list[str]:
    """Returns the command for pip. An active environment of uv has none, but the Python behind it does."""
    pythons = [sys.executable, os.path.realpath(sys.executable)]
    for python in pythons:
        # Starting pip itself takes a second.
        if ask(python, "-c", "import pip; print(pip.__version__)"):
            return [python, "-m", "pip"]
    if ask("pip3", "--version"):
        return ["pip3"]
    raise Unavailable(
        "pip is not installed; on Debian and Ubuntu run `sudo apt install python3-pip`"
    )


def unpack(archive: Path, folder: Path) -> None:
    """Unpacks the archive's top folder as `folder`. Links, devices and permissions are left out.

    The filters of `tarfile` would do this, but the Python of Debian 12 does not have them.
    """
    size = 0
    try:
        with tarfile.open(archive) as members:
            for member in members:
                path = PurePosixPath(member.name)
                if path.is_absolute() or ".." in path.parts:
                    raise tarfile.TarError(f"{member.name!r} is outside of its folder")
                size += member.size
                if size > MAX_UNPACKED_BYTES:
                    raise tarfile.TarError(f"it has more than {MAX_UNPACKED_BYTES} bytes")
                if (
                    member.isfile()
                    and len(path.parts) > 1
                    and (content := members.extractfile(member))
                ):
                    file = folder.joinpath(*path.parts[1:])
                    file.parent.mkdir(parents=True, exist_ok=True)
                    file.write_bytes(content.read())
    except (tarfile.TarError, EOFError, zlib.error) as error:
        raise Unavailable(
            f"{archive.name} cannot be unpacked: {error}; check the index that pip uses"
        ) from None
