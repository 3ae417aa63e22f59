"""Collects the licence texts of the libraries in the programs. Most licences demand them in each package."""

import json
import re
import subprocess
from collections import defaultdict
from pathlib import Path

LICENCE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice)", re.IGNORECASE)


def crates(root, programs, targets):
    """The metadata of the crates from a registry that the programs use."""
    cargo = lambda *arguments: subprocess.check_output(["cargo", *arguments, "--locked"], cwd=root, text=True)
    chosen = [f"--package={name}" for name in programs] + [f"--target={target}" for target in targets]
    tree = cargo("tree", "--edges=normal,no-proc-macro", "--prefix=none", *chosen)
    used = {tuple(line.split()[:2]) for line in tree.splitlines()}
    packages = json.loads(cargo("metadata", "--format-version=1"))["packages"]
    return [crate for crate in packages if crate["source"] and (crate["name"], f"v{crate['version']}") in used]


def notices(root, programs, targets, zig):
    """One text with each licence and the libraries that have it. `zig` is the folder of the linker."""
    users = defaultdict(list)
    for crate in crates(root, programs, targets):
        folder = Path(crate["manifest_path"]).parent
        # Bundled C libraries have their licence one folder deeper.
        files = sorted([*folder.glob("*"), *folder.glob("*/*")])
        texts = [file.read_text(errors="replace") for file in files if file.is_file() and LICENCE_FILE.match(file.name)]
        for text in texts or [f"Licence: {crate['license']}\nSource: {crate['repository']}"]:
            users[text.strip()].append(f"{crate['name']} {crate['version']}")
    vendor = root / "host/service/server/pages/vendor"
    others = {
        "musl": zig / "lib/libc/musl/COPYRIGHT",
        "libunwind": zig / "lib/libunwind/LICENSE.TXT",
        "the runtime of Zig": zig / "LICENSE",
        "IBM Plex": vendor / "plex-LICENSE",
    }
    for name, file in others.items():
        users[file.read_text().strip()].append(name)
    users[(vendor / "lit.js").read_text().split("*/")[0] + "*/"].append("Lit")
    users["Licence: MIT OR Apache-2.0"].append("the standard library of Rust")
    return "".join(f"{'=' * 80}\n{', '.join(names)}\n\n{text}\n\n" for text, names in users.items())
