"""Takes the snapshot of an interpreter that has imported the libraries of a program.

componentize-py cannot read a memory of more than 128 MiB, and compiles the interpreter in each run. So it only
builds a bare interpreter with the extensions, which programs share. That one imports the libraries in wasmtime.
The usual bare interpreters are prebuilt, together with their machine code.
"""

import contextlib
import hashlib
import json
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Iterable
from importlib import import_module
from pathlib import Path
from typing import Any

import manes_build
from manes_extensions import store

from manes_program import Problem, prebuilt, wasm

#: The host's limit for a component.
COMPONENT_MIB_MAX = 256
#: The number of bare interpreters that stay in the cache.
KEPT = 12

#: Python compiles a long sum recursively, and those of sympy need more than the default of 512 KiB.
_STACK_BYTES = 2 << 20
_ENTRY = manes_build.SDK / "manes/_program/bare.py"
_DRIVER = Path(__file__).with_name("snapshot.wat")


class Stopped(Exception):
    """The interpreter has ended before the snapshot. The message is its output."""


class TooLarge(Problem):
    """The host would refuse the component."""


def snapshot(wit: Path, folder: Path, site: Path, stores: Iterable[store.Store] = ()) -> bytes:
    """Runs ``manes._program.snapshot`` on a folder and on the packages in ``site``, and returns the component."""
    home = store.manes_home()
    cache = (home if os.access(home, os.W_OK) else folder.parent.absolute()) / "python-interpreters"
    try:
        bare = _bare(wit, site, cache / "bare", stores)
    except OSError as error:
        raise Problem(f"cannot keep the interpreter in {cache}: {error}") from None
    component = (bare / "component.wasm").read_bytes()
    shared = {f"/{each.name}": each for each in sorted((bare / "mounts").iterdir())}
    result = wasm.with_memory(component, run(component, folder, {**shared, "/1": site}, cache, bare))
    if len(result) > COMPONENT_MIB_MAX << 20:
        raise TooLarge(
            f"the libraries take {len(result) >> 20} MiB after their import, and a component can have "
            f"{COMPONENT_MIB_MAX}"
        )
    return result


def key(wit: Path, extensions: dict[Path, Path], tool: str = "") -> str:
    """Identifies a bare interpreter. Without the path of the tool, the key is the same on all machines."""
    paths = sorted(extensions)
    digest = hashlib.sha256(" ".join([tool, *map(str, paths)]).encode())
    for file in [wit, _ENTRY, *(extensions[path] for path in paths)]:
        digest.update(file.read_bytes())
    return digest.hexdigest()


def add_machine_code(folder: Path) -> None:
    """Compiles the bare interpreter in a folder for taking snapshots, on all processors of this machine's kind."""
    wasmtime, components = import_module("wasmtime"), import_module("wasmtime.component")
    config = wasmtime.Config()
    # With a target, wasmtime uses no optional instructions. Its Python package cannot compile for other processors.
    machine = os.uname().machine.replace("arm64", "aarch64")
    config.target = f"{machine}-{'apple-darwin' if sys.platform == 'darwin' else 'unknown-linux-gnu'}"
    driven = _driven(wasmtime, (folder / "component.wasm").read_bytes())
    _machine_code(folder, driven).write_bytes(components.Component(wasmtime.Engine(config), driven).serialize())


def _bare(wit: Path, site: Path, cache: Path, stores: Iterable[store.Store] = ()) -> Path:
    """Returns the folder of the bare interpreter for this world and the extensions in ``site``."""
    extensions = {file.relative_to(site): file for file in sorted(site.rglob("*.so"))}

    def fill(empty: Path) -> None:
        if not prebuilt.unpack(stores, key(wit, extensions), empty):
            _build(wit, extensions, empty)

    bare = store.fill_once(cache / key(wit, extensions, manes_build.TOOL), fill)
    bare.touch()
    for old in sorted(cache.glob("?" * len(bare.name)), key=lambda each: -each.stat().st_mtime)[KEPT:]:
        shutil.rmtree(old, ignore_errors=True)
    return bare


def _build(wit: Path, extensions: dict[Path, Path], folder: Path) -> None:
    print("building the interpreter, once for all programs with these extensions", flush=True)
    shutil.copyfile(_ENTRY, folder / "manes_entry.py")
    with tempfile.TemporaryDirectory() as environment:
        site = Path(environment, "lib/site-packages")
        site.mkdir(parents=True)
        for path, file in extensions.items():
            (site / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(file, site / path)
        world = ["-q", "-d", wit, "-w", "component", "--full-names"]
        manes_build._run(
            [*world, "componentize", "-p", folder, "manes_entry", "-o", folder / "component.wasm"],
            VIRTUAL_ENV=environment,
        )


def run(component: bytes, folder: Path, read_only: dict[str, Path], cache: Path, bare: Path | None = None) -> bytes:
    """Starts a component with ``snapshot.wat``, and returns its memory. The libraries can write only to ``folder``."""
    wasmtime, components = import_module("wasmtime"), import_module("wasmtime.component")
    with tempfile.TemporaryDirectory() as work:
        engine, output = _engine(wasmtime, cache / "compiled", Path(work)), Path(work, "output")
        wasi = wasmtime.WasiConfig()
        wasi.stderr_file = str(output)
        wasi.preopen_dir(str(folder), "/0")
        for name, path in read_only.items():
            wasi.preopen_dir(str(path), name, fs_mutable=False)
        compiled = _compiled(components, engine, _driven(wasmtime, component), bare)
        with wasmtime.Store(engine) as state:
            state.set_wasi(wasi)
            try:
                _linker(components, engine, compiled).instantiate(state, compiled)
            except (wasmtime.WasmtimeError, wasmtime.Trap) as error:
                cause = str(error).strip().rpartition("\n")[2].strip()
                raise Stopped(f"{output.read_text(errors='replace')[-10_000:]}{cause}") from None
    memory = (folder / "memory").read_bytes()
    (folder / "memory").unlink()
    return memory


def _driven(wasmtime: Any, component: bytes) -> bytes:
    text = _DRIVER.read_text()
    return wasm.with_module(component, bytes(wasmtime.wat2wasm(text)), re.findall(r'\(import "(\w+)"', text))


def _machine_code(bare: Path, driven: bytes) -> Path:
    """Returns the place for prebuilt code. It lies outside of the folders that libraries see."""
    return bare / f"{hashlib.sha256(driven).hexdigest()}.cwasm"


def _compiled(components: Any, engine: Any, driven: bytes, bare: Path | None) -> Any:
    if bare and (code := _machine_code(bare, driven)).is_file():
        # wasmtime refuses the code of another version, system or processor.
        with contextlib.suppress(import_module("wasmtime").WasmtimeError):
            return components.Component.deserialize(engine, code.read_bytes())
    return components.Component(engine, driven)


def _linker(components: Any, engine: Any, component: Any) -> Any:
    """Returns a linker with WASI, in which the interfaces of the host refuse all calls."""
    linker = components.Linker(engine)
    linker.add_wasip2()
    # `define_unknown_imports_as_traps` would also hide WASI, which the component imports in an older version.
    for interface, imported in component.type.imports(engine).items():
        if not interface.startswith("wasi:"):
            with linker.root() as root, root.add_instance(interface) as instance:
                for name, item in imported.ty.exports(engine).items():
                    if isinstance(item.ty, components.FuncType):
                        instance.add_func(name, _refuse)
                    elif isinstance(item.ty, components.ResourceType):
                        instance.add_resource(name, components.ResourceType.host(0), _refuse)
    return linker


def _refuse(*arguments: object) -> None:
    raise Stopped("a library has called the host, which is not there during the build")


def _engine(wasmtime: Any, cache: Path, work: Path) -> Any:
    """Returns an engine that keeps its machine code. wasmtime limits the size of that cache."""
    settings = work / "cache.toml"
    settings.write_text(f"[cache]\ndirectory = {json.dumps(str(cache), ensure_ascii=False)}\n", "utf-8")
    config = wasmtime.Config()
    config.cache = str(settings)
    config.max_wasm_stack = _STACK_BYTES
    return wasmtime.Engine(config)
