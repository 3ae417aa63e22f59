"""Finds and runs the compilers.

All programs run in the root folder. Elsewhere, the files of a project could choose the compiler or the
index, and with them the code in a cache that other projects use.
"""

import os
import shutil
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from .recipes import Unavailable

RUST_TARGET = "wasm32-wasip2"
#: The version that `manes setup zig` installs.
ZIG_VERSION = "0.17."
#: The exit codes with which a build asks the host to offer `manes setup rust` or `manes setup zig`.
LACKS_RUST, LACKS_ZIG = 10, 11
#: The codes of the compilers that this process has sought in vain.
lacking: list[int] = []


class Failed(Exception):
    """A program has failed. The message is its output."""


def run(command: Sequence[str | Path], on_line: Callable[[str], bool] | None = None, **variables: str) -> None:
    """Runs a program. `on_line` sees each line of output, and returns True to keep it out of an error."""
    with subprocess.Popen(
        command,
        cwd="/",
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    ) as process:
        try:
            output = "".join(line for line in process.stdout or () if not (on_line and on_line(line)))
        except BaseException:
            process.terminate()
            raise
    if process.returncode:
        raise Failed(output.rstrip() or f"{command[0]} ended with the code {process.returncode}")


def ask(*command: str | Path) -> str:
    """Returns what a program prints, or an empty text if it is missing or fails."""
    try:
        return subprocess.check_output(
            command, cwd="/", stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL, text=True
        ).strip()
    except (OSError, subprocess.CalledProcessError):
        return ""


@dataclass(frozen=True)
class RustTools:
    """The parts of a Rust installation that cargo does not find for us."""

    linker: Path
    libraries: Path


def find_rust() -> RustTools:
    native = ask("rustc", "--print=target-libdir")
    if not native or not shutil.which("cargo"):
        raise Unavailable("Rust is not installed; get it from https://rustup.rs, and run `manes setup rust`")
    libraries = ask("rustc", "--print=target-libdir", f"--target={RUST_TARGET}")
    if not os.path.isdir(libraries):
        lacking.append(LACKS_RUST)
        raise Unavailable(f"Rust lacks the target {RUST_TARGET}; run `manes setup rust`")
    linker = Path(native).parent / "bin/rust-lld"
    if not linker.is_file():
        raise Unavailable("this Rust has no rust-lld; get Rust from https://rustup.rs, and run `manes setup rust`")
    return RustTools(linker, Path(libraries))


def find_zig(home: Path) -> Path:
    managed = [mark.parent / "ziglang/zig" for mark in home.glob("tools/ziglang-*/COMPLETE")]
    for program in [shutil.which("zig"), *managed]:
        if program and ask(program, "version").startswith(ZIG_VERSION):
            return Path(program)
    lacking.append(LACKS_ZIG)
    raise Unavailable("the C compiler for WebAssembly is not installed; run `manes setup zig`")
