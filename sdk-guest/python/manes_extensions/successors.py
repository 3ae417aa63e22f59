"""Later releases that take the place of those that cannot work in a component.

Lock files keep releases from before Python 3.14 or from before their port to WebAssembly. The component gets
a compatible later one, and the project's environment stays as it is.
"""

import re
import tempfile
import zipfile
from dataclasses import dataclass
from pathlib import Path

from . import builder, sources, store
from .recipes import Release, Unavailable, metadata_folders
from .tools import Failed


@dataclass(frozen=True)
class Successor:
    """``version`` replaces the releases from ``since`` that are older than ``before``."""

    before: str
    version: str
    since: str = "0"


#: A prebuilt version is the successor wherever it offers the same functions.
SUCCESSORS = {
    "jiter": Successor("0.12", "0.21.0"),
    "orjson": Successor("3.11.5", "3.13.0", since="3"),
    "ormsgpack": Successor("1.13", "1.13.1", since="1"),
    "pydantic": Successor("2.12", "2.12.5", since="2"),
    "pydantic-core": Successor("2.41", "2.41.5"),
    "regex": Successor("2025.11", "2026.12.28"),
    "rpds-py": Successor("0.30", "2026.9.1"),
    "tiktoken": Successor("0.12", "0.12.0"),
    "typing-extensions": Successor("4.14.1", "4.15.0"),
    "typing-inspection": Successor("0.4.2", "0.4.2"),
    "uuid-utils": Successor("0.15", "0.15.0"),
    "xxhash": Successor("3.6", "3.6.0", since="3"),
}
#: The packages that a successor needs, although the releases before it may not.
NEEDS = {"pydantic": "typing-inspection"}
#: The files of a wheel that a component uses. Such a path cannot leave its folder.
_USED = re.compile(r"(\w+/)*\w+\.py|\w[\w.-]*\.dist-info/METADATA")


def of(release: Release) -> Release:
    """Returns the release that goes into the component."""
    found = SUCCESSORS.get(release.name)
    if found and _numbers(found.since) <= _numbers(release.version) < _numbers(found.before):
        return Release(release.name, found.version)
    return release


def _numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def files(release: Release, site_packages: Path, cache: store.Store) -> dict[str, Path]:
    """Returns the modules and the metadata of a successor, by their paths in site-packages."""
    try:
        folder = cache.root / "wheels" / f"{release.name}-{release.version}"
        store.fill_once(folder, lambda empty: _unpack(release, empty))
    except (Failed, Unavailable, OSError, zipfile.BadZipFile) as error:
        raise Unavailable(f"cannot download {release}: {builder.explain(str(error))}") from None
    found = {file.relative_to(folder).as_posix(): file for file in sorted(folder.rglob("*.py"))}
    for metadata in folder.glob("*.dist-info/METADATA"):
        # With a second folder, `importlib.metadata` would find both versions.
        place, *_ = *metadata_folders(site_packages, release.name), metadata.parent
        found[f"{place.name}/METADATA"] = metadata
    return found


def _unpack(release: Release, folder: Path) -> None:
    with tempfile.TemporaryDirectory() as work, zipfile.ZipFile(sources.download_wheel(release, Path(work))) as wheel:
        wheel.extractall(folder, [name for name in wheel.namelist() if _USED.fullmatch(name)])
