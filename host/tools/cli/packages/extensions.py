"""The contents of the wheel with prebuilt Python extensions. `extensions.txt` pins their sources."""

import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4] / "sdk-guest/python"))
# The programs contain the folder of the SDK, so it must stay clean.
sys.dont_write_bytecode = True

from manes_extensions import builder, store  # noqa: E402
from manes_extensions.recipes import Release, Unavailable  # noqa: E402

PINS = Path(__file__).with_suffix(".txt")


def pinned() -> list[Release]:
    releases = []
    for line in PINS.read_text().splitlines():
        if pin := re.fullmatch(r"([a-z-]+)==(\S+) --hash=sha256:([0-9a-f]{64})", line):
            releases.append(Release(*pin.groups()))
        elif line and not line.startswith("#"):
            sys.exit(f"{PINS}: expected NAME==VERSION --hash=sha256:HASH, found {line!r}")
    return releases


def wheel_name(version: str) -> str:
    return f"{store.PACKAGE_FOLDER}-{version}"


def files(version: str, releases: list[Release], home: Path) -> dict[str, bytes]:
    """Builds what the cache below `home` lacks, and returns the files of the wheel except for RECORD."""
    try:
        builder.build(releases, home)
    except Unavailable as error:
        sys.exit(str(error))
    cache, package = store.cache(home), store.Store(Path(store.PACKAGE_FOLDER))
    info = f"{wheel_name(version)}.dist-info"
    contents = {}
    for release in releases:
        for name in (store.LIBRARY, store.SOURCE_HASH):
            contents[str(package.entry(release) / name)] = (cache.entry(release) / name).read_bytes()
    for release in releases:
        # The Mozilla Public License demands that recipients are told where the source is.
        origin = f"Built from the source distribution of {release} on PyPI, whose SHA-256 is\n{release.sha256}.\n\n"
        texts = (cache.entry(release) / store.LICENCES).read_bytes()
        contents[f"{info}/licenses/{release.name}"] = origin.encode() + texts
    metadata = [
        "Metadata-Version: 2.4",
        f"Name: {store.PACKAGE}",
        f"Version: {version}",
        "Summary: Native extensions of Python packages, compiled for agents in Manes",
        *(f"License-File: {release.name}" for release in releases),
        "Provides-Extra: pinned",
        *(f'Requires-Dist: {release.name}=={release.version}; extra == "pinned"' for release in releases),
    ]
    contents[f"{info}/METADATA"] = "".join(f"{line}\n" for line in metadata).encode()
    contents[f"{info}/WHEEL"] = b"Wheel-Version: 1.0\nGenerator: manes\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    return contents
