"""Collects the licences of the code in an extension. Whoever passes the extension on needs them."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

LICENCE_FILE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)


def collect(source: Path, crates: Iterable[Path]) -> str:
    """Returns one text with each licence and the libraries that have it."""
    users = defaultdict(list)
    for folder in [source, *sorted({crate for crate in crates if not crate.is_relative_to(source)})]:
        for text in dict.fromkeys(_texts(folder)) or [_declared(folder)]:
            users[text].append(folder.name)
    users["Licence: MIT OR Apache-2.0"].append("the standard library of Rust")
    return "".join(f"{'=' * 80}\n{', '.join(names)}\n\n{text}\n\n" for text, names in users.items())


def _texts(folder: Path) -> Iterator[str]:
    """Bundled C libraries are up to two folders deep, and some have their licence only in a header."""
    for file in sorted(file for depth in ("*", "*/*", "*/*/*") for file in folder.glob(depth) if file.is_file()):
        if LICENCE_FILE.match(file.name):
            yield file.read_text("utf-8", "replace").strip()
        elif file.suffix == ".h":
            comment = re.match(r"/\*.*?\*/", file.read_text("utf-8", "replace"), re.DOTALL)
            if comment and "Copyright" in comment[0]:
                yield comment[0]


def _declared(folder: Path) -> str:
    """What the manifest of a crate without a licence file says."""
    text = "".join(file.read_text("utf-8") for file in folder.glob("Cargo.toml"))
    return "\n".join(re.findall(r"^(?:license|repository) = .*", text, re.MULTILINE))
