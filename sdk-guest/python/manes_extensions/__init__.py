"""Provides the native extensions of Python packages for WASI. This runs at build time, outside the sandbox."""

from collections.abc import Iterable
from pathlib import Path

from . import builder, store
from .recipes import RECIPES, Release, Unavailable, installed, normalise

__all__ = ["KNOWN", "Unavailable", "provide"]

#: The normalised names of the distributions whose extensions Manes can build.
KNOWN = frozenset(RECIPES)


def provide(site_packages: Path, distributions: Iterable[str]) -> dict[str, Path]:
    """Returns the extensions of those distributions that are installed and in `KNOWN`.

    Each key is a path relative to site-packages, and its value is the file to copy there. An extension that
    is neither prebuilt nor cached is built, with progress on standard output. Raises `Unavailable`.
    """
    names = sorted(KNOWN.intersection(map(normalise, distributions)))
    releases = [release for name in names if (release := installed(site_packages, name))]
    home = store.manes_home()
    cache, packages = store.cache(home), store.prebuilt(site_packages)
    places = {release: next((each for each in packages if each.has(release)), cache) for release in releases}
    if missing := [release for release, place in places.items() if not place.has(release)]:
        try:
            builder.build(missing, home)
        except Unavailable as error:
            remaining = [release for release in missing if not cache.has(release)]
            raise Unavailable(f"{error}{_alternative(remaining, packages)}") from None
    return {release.path: place.entry(release) / store.LIBRARY for release, place in places.items()}


def _alternative(releases: list[Release], packages: list[store.Store]) -> str:
    """Returns a line that says how to do without a build."""
    if not packages:
        return f"\nThe package {store.PACKAGE} of this release of Manes has prebuilt extensions; see docs/install.md"
    pins = {f"{each.name}=={found}" for each in releases for place in packages for found in place.versions(each.name)}
    if not pins:
        return f"\nThe installed {store.PACKAGE} does not fit; install the one of this release of Manes"
    return f"\nThese versions are prebuilt, and need no compiler: {' '.join(sorted(pins))}"
