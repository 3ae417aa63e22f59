"""Compiles an unpacked source distribution to a shared library for componentize-py.

The library imports the functions of libc and of Python, which componentize-py supplies when it links the
component. So the build needs neither wasi-sdk nor a CPython for WASI.
"""

import json
import os
import re
import shlex
from collections.abc import Iterable
from pathlib import Path

from .recipes import PYTHON, C, Rust, needs_zig
from .tools import RUST_TARGET, find_rust, find_zig, run

PYO3_CONFIG = f"""\
implementation=CPython
version={PYTHON}
shared=true
abi3=false
pointer_width=32
build_flags=
suppress_build_script_link_lines=true
"""
#: The packages ask for whole-program optimisation, which takes minutes. The host compiles small code sooner.
PROFILE = {"OPT_LEVEL": "s", "LTO": "false", "CODEGEN_UNITS": "4", "DEBUG": "false", "STRIP": "false"}
C_OPTIONS = ["-target", "wasm32-wasi", "-fPIC", "-Os", "-g0", "-DNDEBUG"]
#: Older versions of the crate libc refer to clocks that the libc of componentize-py does not have.
MIN_LIBC = (0, 2, 180)
#: Older versions of PyO3 convert paths with a part of std that is unstable on this target.
STABLE_PYO3 = (0, 27, 0)
RUSTC_FOR_OLD_PYO3 = """\
case "$CARGO_CRATE_NAME" in
pyo3) RUSTC_BOOTSTRAP=1 exec "$@" '-Zcrate-attr=feature(wasip2)' ;;
*) exec "$@" ;;
esac"""


def is_older(lock: str, crate: str, version: tuple[int, int, int]) -> bool:
    """Whether the text of a Cargo.lock has a crate in a version before this one."""
    found = re.findall(rf'name = "{crate}"\nversion = "(\d+)\.(\d+)\.(\d+)', lock)
    return any(tuple(map(int, numbers)) < version for numbers in found)


def complete_signatures(code: str) -> str:
    """Adds the second parameter to getters and METH_NOARGS functions in C that leave it out.

    Python passes two arguments. Processors ignore the extra one, but WebAssembly traps.
    """
    for name in re.findall(r"(\w+)\s*,\s*METH_NOARGS", code) + re.findall(r"\(getter\)\s*(\w+)", code):
        code = re.sub(rf"(PyObject\s*\*\s*{name}\([^,()]+)\)", r"\1, PyObject *unused)", code)
    return code


class Compiler:
    """Compiles extensions in one work folder, where they share the crates that they have in common."""

    def __init__(self, recipes: Iterable[Rust | C], home: Path, work: Path) -> None:
        """Raises `Unavailable` if one of the recipes needs a tool that is missing."""
        self._rust = find_rust()
        self._work = work
        (work / "pyo3.txt").write_text(PYO3_CONFIG)
        if any(map(needs_zig, recipes)):
            # Build scripts split the variable CC at spaces, so each tool gets a script.
            zig = str(find_zig(home))
            for tool, options in {"cc": C_OPTIONS, "ar": []}.items():
                self._script(tool, f'exec {shlex.join([zig, tool, *options])} "$@"')

    def compile(self, recipe: Rust | C, source: Path, library: Path) -> list[Path]:
        """Writes the library, and returns the folders of the crates in it."""
        inputs, crates = (self._c(recipe, source), []) if isinstance(recipe, C) else self._cargo(recipe, source)
        options = ["--shared", "--experimental-pic", "-Bsymbolic", "--unresolved-symbols=import-dynamic"]
        # Exporting all of Rust's std, as a cdylib does, would import all of WASI.
        options += ["--no-export-dynamic", f"--export=PyInit_{recipe.module.rpartition('.')[2]}"]
        run([self._rust.linker, "-flavor", "wasm", *options, "--strip-debug", *inputs, "-o", library])
        return crates

    def _script(self, name: str, body: str) -> Path:
        file = self._work / name
        file.write_text(f"#!/bin/sh\n{body}\n")
        file.chmod(0o755)
        return file

    def _c(self, recipe: C, source: Path) -> list[Path]:
        options = ["-fvisibility=default", f"-I{Path(__file__).resolve().parent / 'include'}"]
        objects = []
        for file in map(source.joinpath, recipe.files):
            file.write_text(complete_signatures(file.read_text("utf-8")), "utf-8")
            objects.append(file.with_suffix(".o"))
            run([self._work / "cc", *options, f"-I{source / recipe.include}", "-c", file, "-o", objects[-1]])
        # Functions such as __multi3 come from Rust, whose copy of them is position-independent.
        return [*objects, *self._rust.libraries.glob("libcompiler_builtins-*.rlib")]

    def _cargo(self, recipe: Rust, source: Path) -> tuple[list[Path], list[Path]]:
        manifest = f"--manifest-path={source / recipe.manifest}"
        lock = (source / "Cargo.lock").read_text("utf-8")
        variables = self._variables()
        if is_older(lock, "libc", MIN_LIBC):
            run(["cargo", "update", manifest, "--package=libc", f"--precise={'.'.join(map(str, MIN_LIBC))}"])
        if is_older(lock, "pyo3", STABLE_PYO3):
            variables["RUSTC_WRAPPER"] = str(self._script("rustc-wrapper", RUSTC_FOR_OLD_PYO3))
        files: list[Path] = []
        crates: list[Path] = []

        def on_line(line: str) -> bool:
            if not line.startswith('{"reason":'):
                return False
            message = json.loads(line)
            if any(RUST_TARGET in Path(file).parts for file in message.get("filenames", [])):
                files.extend(Path(file) for file in message["filenames"] if file.endswith(".a"))
                crates.append(Path(message["manifest_path"]).parent)
            return True

        # No --locked: the lock file of a workspace also lists members that the distribution leaves out.
        # cargo drops those, and keeps the other versions and their hashes.
        command = ["cargo", "rustc", manifest, "--release", "--lib", "--crate-type=staticlib", "--color=never"]
        command += [f"--target={RUST_TARGET}", "--quiet", "--message-format=json-render-diagnostics"]
        run(command, on_line, **variables)
        return files, crates

    def _variables(self) -> dict[str, str]:
        registry = Path(os.environ.get("CARGO_HOME") or Path.home() / ".cargo") / "registry/src"
        # These replace the user's flags, which are meant for other targets. No path of this machine remains.
        flags = ["--cap-lints=warn", f"--remap-path-prefix={registry}=crates", f"--remap-path-prefix={self._work}="]
        target = RUST_TARGET.replace("-", "_")
        return {f"CARGO_PROFILE_RELEASE_{key}": value for key, value in PROFILE.items()} | {
            "CARGO_ENCODED_RUSTFLAGS": "\x1f".join(flags),
            "CARGO_TARGET_DIR": str(self._work / "target"),
            "PYO3_CONFIG_FILE": str(self._work / "pyo3.txt"),
            f"CC_{target}": str(self._work / "cc"),
            f"AR_{target}": str(self._work / "ar"),
            "CFLAGS": "",
            # zig does not know the name that the crate cc has for this target.
            "CRATE_CC_NO_DEFAULTS": "1",
            "RUST_BACKTRACE": "0",
        }
