"""Links the programs for macOS on Linux, without Apple's SDK.

Zig describes the C library of macOS, but no frameworks. The linker only needs to know which framework exports each
symbol. The crates that bind a framework declare these symbols, so this module reads their sources.
"""

import json
import re
import subprocess
from pathlib import Path

TARGET = "aarch64-apple-darwin"
VERSION_MIN = "13.0"
WHEEL_TAG = f"macosx_{VERSION_MIN.replace('.', '_')}_arm64"
FRAMEWORKS = {"CoreFoundation": "core-foundation-sys", "Security": "security-framework-sys"}
DECLARATION = re.compile(r"\bpub (?:fn|static(?: mut)?) (\w+)")
STUB = """\
--- !tapi-tbd
tbd-version: 4
targets: [ arm64-macos ]
install-name: '/System/Library/Frameworks/{name}.framework/Versions/A/{name}'
exports:
  - targets: [ arm64-macos ]
    symbols: [ {symbols} ]
...
"""


def write_frameworks(root: Path, folder: Path) -> Path:
    """Describes the frameworks that the workspace in `root` uses, and returns `folder`, which contains the result."""
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--locked", "--format-version=1"], cwd=root))
    for name, binding in FRAMEWORKS.items():
        crates = [Path(crate["manifest_path"]).parent for crate in metadata["packages"] if crate["name"] == binding]
        sources = "".join(file.read_text() for crate in crates for file in crate.glob("src/**/*.rs"))
        symbols = sorted({f"_{symbol}" for symbol in DECLARATION.findall(sources)})
        stub = folder / f"{name}.framework/{name}.tbd"
        stub.parent.mkdir(parents=True, exist_ok=True)
        stub.write_text(STUB.format(name=name, symbols=", ".join(symbols)))
    return folder
