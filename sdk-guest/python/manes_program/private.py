"""Recognizes what must stay out of the ledger."""

import os
import re
from pathlib import Path

from manes._program.providers import PROVIDERS

from manes_program import Problem
from manes_program.sources import Sources

_NAME = re.compile(PROVIDERS["suspect_name"], re.I)
_CONTENT = re.compile(PROVIDERS["suspect_content"].encode(), re.I)
#: Forms that only keys have. A match in a module fails the build.
_KEYS = [re.compile(form.encode()) for form in PROVIDERS["key_forms"]]
_RANDOM = re.compile(PROVIDERS["random_part"].encode())
_PLACEHOLDER = re.compile(PROVIDERS["dummy_key"].encode(), re.I)


def of_the_host() -> set[Path]:
    """Returns the manifest and what it names, such as files of secrets and granted folders."""
    lines = os.environ.get("MANES_PRIVATE_PATHS", "").splitlines()
    return {Path(line).resolve() for line in lines if line}


def may_have_secret(name: str, content: bytes) -> bool:
    """Returns whether a data file is better left out."""
    return bool(_NAME.search(name) or _CONTENT.search(content) or _line_of_key(content))


def check_modules(sources: Sources) -> None:
    """Fails if a module is private. Unlike a data file, it cannot be left out."""
    # A grant of the folder that has the program does not make its code a secret.
    reserved = of_the_host() - set(sources.source.resolve().parents)
    for file in sources.outlines:
        name = file.relative_to(sources.project).as_posix()
        if any(map(file.resolve().is_relative_to, reserved)):
            raise Problem(
                f"{name} would be stored in the ledger, but the manifest names it as a secret "
                "or grants its folder; move the module, or do not import it"
            )
        if line := _line_of_key(file.read_bytes()):
            raise Problem(
                f"{name}:{line} seems to have a key, which would be stored in the ledger; remove "
                "it, and name it under `[secret]` in the manifest (a model's client needs no key)"
            )


def _line_of_key(content: bytes) -> int | None:
    for found in (each for form in _KEYS for each in form.finditer(content)):
        if all(map(_RANDOM.search, found.groups())) and not _PLACEHOLDER.search(found[0]):
            return content.count(b"\n", 0, found.start()) + 1
    return None
