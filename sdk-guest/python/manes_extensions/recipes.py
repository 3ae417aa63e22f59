"""The packages whose extensions Manes can build, and the releases of them."""

import re
from dataclasses import dataclass
from pathlib import Path

#: The version of CPython in componentize-py. `include/Python.h` describes the same one.
PYTHON = "3.14"
ABI = f"cpython-{PYTHON.replace('.', '')}-wasm32-wasi"


class Unavailable(Exception):
    """An extension cannot be provided. The message says why, and what to do."""


@dataclass(frozen=True)
class Rust:
    """A crate that uses PyO3."""

    module: str
    manifest: str = "Cargo.toml"
    has_c: bool = False


@dataclass(frozen=True)
class C:
    """C files that need no more of Python than `include/Python.h` declares."""

    module: str
    files: tuple[str, ...]
    include: str


def needs_zig(recipe: Rust | C) -> bool:
    return isinstance(recipe, C) or recipe.has_c


RECIPES: dict[str, Rust | C] = {
    "jiter": Rust("jiter.jiter", manifest="crates/jiter-python/Cargo.toml"),
    "meteorjson": Rust("meteorjson.meteorjson", has_c=True),
    "orjson": Rust("orjson.orjson", has_c=True),
    "ormsgpack": Rust("ormsgpack.ormsgpack"),
    "pydantic-core": Rust("pydantic_core._pydantic_core"),
    "regex": C("regex._regex", ("src/_regex.c", "src/_regex_unicode.c"), "src"),
    "rpds-py": Rust("rpds.rpds"),
    "uuid-utils": Rust("uuid_utils._uuid_utils"),
    "xxhash": C("xxhash._xxhash", ("src/_xxhash.c", "deps/xxhash/xxhash.c"), "deps/xxhash"),
}


@dataclass(frozen=True)
class Release:
    """One version of a package. With `sha256`, its source distribution must have this hash."""

    name: str
    version: str
    sha256: str | None = None

    def __post_init__(self) -> None:
        # The version comes from the project, and becomes part of a path and of a requirement.
        if not re.fullmatch(r"[0-9][0-9A-Za-z.!+]*", self.version):
            raise Unavailable(f"{self.name} has the invalid version {self.version!r}; install it again")

    def __str__(self) -> str:
        return f"{self.name} {self.version}"

    @property
    def recipe(self) -> Rust | C:
        return RECIPES[self.name]

    @property
    def path(self) -> str:
        """Where Python looks for the extension, relative to site-packages."""
        return f"{self.recipe.module.replace('.', '/')}.{ABI}.so"


def normalise(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def metadata_folders(site_packages: Path, name: str) -> list[Path]:
    return sorted(each for each in site_packages.glob("*.dist-info") if normalise(each.stem.rpartition("-")[0]) == name)


def installed(site_packages: Path, name: str) -> Release | None:
    """Returns the installed release of a package. Nothing in the environment is run."""
    versions = [folder.stem.rpartition("-")[2] for folder in metadata_folders(site_packages, name)]
    if len(versions) > 1:
        raise Unavailable(f"{site_packages} has {name} {' and '.join(versions)}; create the environment again")
    return Release(name, versions[0]) if versions else None
