"""The bare interpreters in the wheel with prebuilt Python extensions. They spare a first run three compilations.

Each archive contains what `manes` has left in an empty home after it ran a stand-in for a program.
"""

import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4] / "sdk-guest/python"))
# The programs contain the folder of the SDK, so it must stay clean.
sys.dont_write_bytecode = True

from manes_extensions import licences, store  # noqa: E402
from manes_extensions.recipes import Release  # noqa: E402
from manes_program import interpreter, prebuilt  # noqa: E402

LANGGRAPH = {"meteorjson", "ormsgpack", "pydantic-core", "uuid-utils", "xxhash"}
#: The extensions of each interpreter, and a module whose import results in its interfaces.
#: jiter belongs to the clients of OpenAI and Anthropic.
KINDS = [
    (LANGGRAPH, "manes.tools"),
    (LANGGRAPH | {"jiter"}, "manes.tools"),
    (LANGGRAPH | {"jiter"}, "manes.frameworks"),
]
DIGESTS = prebuilt.DIGESTS
#: Stands for the digests while `manes` is compiled, because a second build would take most of the time again.
PLACEHOLDER = "no-prebuilt-interpreters".ljust(65 * len(KINDS), "-")
#: The licences of the C code in CPython, whose texts componentize-py lacks. Check them when its Python changes.
C_LICENCES = Path(__file__).with_name("licences")
#: The crates in the runtime of componentize-py. Those of the Bytecode Alliance have its own licence.
RUNTIME_CRATES = {"anyhow", "libc", "num-bigint", "num-integer", "num-traits", "once_cell", "pyo3", "pyo3-ffi"}
MANIFEST = """
model.default.uses = "script:model.toml"
agent.a = { source = "agent.py", function = "answer", subscribe = ["a"] }
"""


def build(manes: Path, releases: list[Release], built: Path, zig: Path, folder: Path) -> None:
    """Replaces a folder with the archives and their licences. `built` is the home with the extensions."""
    cache = store.cache(built)

    def fill(empty: Path) -> None:
        package = store.Store(empty / store.PACKAGE_FOLDER)
        with tempfile.TemporaryDirectory() as work:
            home = Path(work, "home")
            _run(manes, home, Path(work), "setup", "python")
            store.cache(home).root.symlink_to(cache.root)
            [tools] = home.glob("tools/componentize-py-*")
            sys.path.insert(0, str(tools))
            notices = _licences(tools, zig)
            for number, (names, module) in enumerate(KINDS):
                project, chosen = Path(work, str(number)), [each for each in releases if each.name in names]
                _write_project(project, chosen, module)
                _run(manes, home, project, "run", "a", "")
                extensions = {Path(each.path): cache.entry(each) / store.LIBRARY for each in chosen}
                _pack(home, prebuilt.place(package, interpreter.key(project / ".manes/build/a/world.wit", extensions)))
            (package.root / "interpreters" / store.LICENCES).write_text(notices)

    shutil.rmtree(folder, ignore_errors=True)
    store.fill_once(folder, fill)


def files(folder: Path) -> dict[str, bytes]:
    """The files of the last build, if there was one, by their paths in the wheel."""
    return {str(file.relative_to(folder)): file.read_bytes() for file in sorted(folder.rglob("*")) if file.is_file()}


def digests(folder: Path) -> str:
    """The text with which a `manes` accepts these archives."""
    return " ".join(sorted(hashlib.sha256(archive.read_bytes()).hexdigest() for archive in folder.rglob("*.tar.xz")))


def with_digests(manes: bytes, folder: Path) -> bytes:
    """Replaces the placeholder in a program for Linux. On macOS, this would break its signature."""
    if PLACEHOLDER.encode() not in manes:
        sys.exit(f"the compiled `manes` does not contain the value of {DIGESTS}")
    return manes.replace(PLACEHOLDER.encode(), digests(folder).ljust(len(PLACEHOLDER)).encode())


def _run(manes: Path, home: Path, project: Path, *arguments: str) -> None:
    subprocess.run([manes, *arguments], cwd=project, env=os.environ | {"MANES_HOME": str(home)}, check=True)


def _write_project(project: Path, releases: list[Release], module: str) -> None:
    """A bare interpreter has imported no library, so empty packages with the right names and versions suffice."""
    texts = {"manes.toml": MANIFEST, "model.toml": "", "agent.py": f"import {module}\ndef answer(text): pass\n"}
    site = ".venv/lib/python3/site-packages"
    for release in releases:
        name = release.name.replace("-", "_")
        info = f"{site}/{name}-{release.version}.dist-info"
        texts[f"{info}/METADATA"] = f"Name: {release.name}\nVersion: {release.version}\n"
        texts[f"{info}/RECORD"] = f"empty_{name}.py,,\n"
        texts[f"{site}/empty_{name}.py"] = ""
        texts["agent.py"] += f"import empty_{name}\n"
    for path, text in texts.items():
        (project / path).parent.mkdir(parents=True, exist_ok=True)
        (project / path).write_text(text)


def _pack(home: Path, archive: Path) -> None:
    """Moves the only bare interpreter of a home into an archive, together with the host's code for it."""
    [bare] = home.glob("python-interpreters/bare/*")
    interpreter.add_machine_code(bare)
    code = max(home.glob(prebuilt.HOST_CODE), key=lambda file: file.stat().st_size)
    os.renames(code, bare / code.relative_to(home))
    archive.parent.mkdir(parents=True, exist_ok=True)
    prebuilt.pack(bare, archive)
    shutil.rmtree(bare)


def _licences(tools: Path, zig: Path) -> str:
    """One text with the licences of an interpreter. `zig` is the folder of the linker, which includes wasi-libc."""
    [own] = tools.glob("componentize_py-*/licenses/LICENSE")
    libc = sorted(file for name in ("LICENSE*", "COPYRIGHT") for file in (zig / "lib/libc/wasi").rglob(name))
    texts = {
        "CPython": "Licence: PSF-2.0\nEach archive contains the text as mounts/python/LICENSE.txt.",
        "componentize-py, wasmtime, wit-bindgen, wit-dylib": own.read_text(),
        "wasi-libc": "\n".join(file.read_text() for file in libc),
        "SQLite": "It is in the public domain.",
        **{file.name: file.read_text() for file in sorted(C_LICENCES.iterdir())},
    }
    return "".join(f"{'=' * 80}\n{names}\n\n{text}\n\n" for names, text in texts.items()) + _crate_licences(tools)


def _crate_licences(tools: Path) -> str:
    """Lets cargo download the crates of the runtime, in the versions that componentize-py lists."""
    [listed] = tools.glob("componentize_py-*/sboms/*.json")
    versions = {crate["name"]: crate["version"] for crate in json.loads(listed.read_text())["components"]}
    lines = ['package = { name = "runtime", edition = "2024" }', 'lib.path = "lib.rs"', "[workspace]", "[dependencies]"]
    lines += [f'{name} = "={versions[name]}"' for name in RUNTIME_CRATES]
    with tempfile.TemporaryDirectory() as work:
        Path(work, "Cargo.toml").write_text("\n".join(lines))
        described = subprocess.check_output(["cargo", "metadata", "--quiet", "--format-version=1"], cwd=work)
    crates = [crate for crate in json.loads(described)["packages"] if crate["name"] in RUNTIME_CRATES]
    first, *others = sorted(Path(crate["manifest_path"]).parent for crate in crates)
    return licences.collect(first, others)
