"""Provides the native extensions of Python packages for WASI. This runs at build time, outside the sandbox."""

import contextlib
import functools
from collections.abc import Callable, Iterable
from pathlib import Path

from . import builder, sources, store, successors, tokens, tools
from .recipes import PYTHON, RECIPES, Release, Unavailable, installed, needs_zig, normalise

__all__ = ["KNOWN", "PORTS", "Unavailable", "delays", "obstacles", "provide"]

#: The packages whose extension is replaced by a module in `ports`, each with the path of that extension.
PORTS = {"fastuuid": "fastuuid/fastuuid.py", "tiktoken": "tiktoken/_tiktoken.py"}
#: The normalised names of the distributions whose extensions Manes can provide.
KNOWN = frozenset({*RECIPES, *PORTS})


def provide(site_packages: Path, distributions: Iterable[str]) -> dict[str, Path]:
    """Returns the files that the installed ones among these distributions need in a component.

    Each key is a path relative to site-packages, and its value is the file to copy there. An extension that
    is neither prebuilt nor cached is built, with progress on standard output. Raises `Unavailable`.
    """
    found = [release for name in _names(distributions) if (release := installed(site_packages, name))]
    cache = store.cache(store.manes_home())
    files = _successors(found, site_packages, cache) | _extensions(list(map(successors.of, found)), site_packages)
    for release in found:
        if release.name in PORTS:
            files[PORTS[release.name]] = Path(__file__).with_name("ports") / f"{release.name}.py"
        if release.name == "tiktoken":
            files |= tokens.files(site_packages, cache)
    return files


def obstacles(site_packages: Path, distributions: Iterable[str]) -> list[str]:
    """Returns all reasons for which `provide` would fail before it compiles. Nothing is downloaded or built."""
    problems: list[str] = []
    releases: list[Release] = []
    for name in _names(distributions):
        try:
            releases += map(successors.of, filter(None, [installed(site_packages, name)]))
        except Unavailable as error:
            problems.append(str(error))
    missing = [release for release, place in _places(releases, site_packages).items() if not place.has(release)]
    needs: list[tuple[Callable[[], object], list[Release]]] = [
        (sources.find_pip, missing),
        (tools.find_rust, missing),
        (lambda: tools.find_zig(store.manes_home()), [each for each in missing if needs_zig(each.recipe)]),
    ]
    for find, concerned in needs:
        try:
            if concerned:
                find()
        except Unavailable as error:
            problems.append(f"cannot build {', '.join(map(str, concerned))} for WASI: {error}")
    return problems


def delays(site_packages: Path, distributions: Iterable[str]) -> list[str]:
    """Returns a warning with its remedy if `provide` would have to compile. Nothing is downloaded or built."""
    releases: list[Release] = []
    for name in _names(distributions):
        # `obstacles` reports an invalid version.
        with contextlib.suppress(Unavailable):
            releases += filter(None, [installed(site_packages, name)])
    notes = {successors.of(old): f" (in place of your {old.version})" for old in releases if successors.of(old) != old}
    places = _places([*map(successors.of, releases)], site_packages)
    missing = [release for release, place in places.items() if not place.has(release)]
    if not missing:
        return []
    compilers = "Rust and zig" if any(needs_zig(each.recipe) for each in missing) else "Rust"
    listed = ", ".join(f"{release}{notes.get(release, '')}" for release in missing)
    warning = (
        f"no prebuilt extension is installed for {listed}, so the first build needs {compilers} "
        f"and can take many minutes. To avoid that, install {store.PACKAGE}[pinned], and loosen any pins that "
        "conflict with it (docs/languages/python-extensions.md#without-a-compiler)"
    )
    return [warning]


def _names(distributions: Iterable[str]) -> list[str]:
    return sorted({*KNOWN, *successors.SUCCESSORS}.intersection(map(normalise, distributions)))


def _successors(found: list[Release], site_packages: Path, cache: store.Store) -> dict[str, Path]:
    old = tuple(release for release in found if successors.of(release) != release)
    if old:
        _announce(old)
    names = {release.name for release in old}
    absent = {successors.NEEDS[name] for name in names & successors.NEEDS.keys()} - {each.name for each in found}
    added = [*map(successors.of, old), *(Release(name, successors.SUCCESSORS[name].version) for name in absent)]
    return {path: file for each in added for path, file in successors.files(each, site_packages, cache).items()}


@functools.cache
def _announce(old: tuple[Release, ...]) -> None:
    changes = ", ".join(f"{successors.of(release)} instead of {release.version}" for release in old)
    print(f"warning: some installed versions are too old for Python {PYTHON} in WebAssembly; using {changes}")


def _places(releases: list[Release], site_packages: Path) -> dict[Release, store.Store]:
    """Returns the store in which each extension is, or will be after its build."""
    cache, packages = store.cache(store.manes_home()), store.prebuilt(site_packages)
    compiled = (release for release in releases if release.name in RECIPES)
    return {release: next((each for each in packages if each.has(release)), cache) for release in compiled}


def _extensions(releases: list[Release], site_packages: Path) -> dict[str, Path]:
    places = _places(releases, site_packages)
    if missing := [release for release, place in places.items() if not place.has(release)]:
        try:
            builder.build(missing, store.manes_home())
        except Unavailable as error:
            remaining = [release for release in missing if not places[release].has(release)]
            raise Unavailable(f"{error}{_alternative(remaining, store.prebuilt(site_packages))}") from None
    return {release.path: place.entry(release) / store.LIBRARY for release, place in places.items()}


def _alternative(releases: list[Release], packages: list[store.Store]) -> str:
    """Returns a line that says how to do without a build."""
    if not packages:
        return f"\nThe package {store.PACKAGE} of this release of Manes has prebuilt extensions; see docs/install.md"
    pins = {f"{each.name}=={found}" for each in releases for place in packages for found in place.versions(each.name)}
    if not pins:
        return f"\nThe installed {store.PACKAGE} does not fit; install the one of this release of Manes"
    return f"\nThese versions are prebuilt, and need no compiler: {' '.join(sorted(pins))}"
