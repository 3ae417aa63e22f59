"""The snapshot, with a small component in place of Python."""

import hashlib
import os
import sys
from pathlib import Path

import manes_build
import pytest
import wasmtime
import wasmtime.component
from manes_extensions.store import Store
from manes_program import interpreter, prebuilt, wasm

LARGE = 160 << 20
#: "Python" grows the memory and marks its end. "libc" traps unless the file gets the final state.
COMPONENT = """
(component
  (import "wasi:random/random@0.2.0" (instance $random (export "get-random-u64" (func (result u64)))))
  (import "local:host/api" (instance (export "thing" (type (sub resource))) (export "call" (func))))
  (core func $random (canon lower (func $random "get-random-u64")))
  (core module $main (memory (export "memory") 1) (data (i32.const 8) "old"))
  (core instance $main (instantiate $main))
  (core instance $bundle (export "shared" (memory $main "memory")) (export "random" (func $random)))
  (core module $python
    (import "env" "shared" (memory 0))
    (import "env" "random" (func $random (result i64)))
    (func (export "malloc") (param i32) (result i32)
      (select (i32.const {size}) (i32.const 100) (i32.eq (i32.popcnt (local.get 0)) (i32.const 1))))
    (func (export "free") (export "_Py_SetImmortalUntracked") (param i32))
    (func (export "PySys_GetObject") (export "PyIter_Next") (param i32) (result i32) (i32.const 0))
    (func (export "PyErr_Occurred") (result i32) (i32.const 0))
    (func (export "PyGILState_Ensure") (result i32) (i32.wrap_i64 (call $random)))
    (func (export "PyGILState_Release") (param i32))
    (func (export "PyRun_SimpleString") (param i32) (result i32)
      (drop (memory.grow (i32.const {pages})))
      (i32.store8 (i32.const {last}) (i32.const 1))
      (i32.const {code}))
    (func $count (i32.store8 (i32.const {last}) (i32.add (i32.load8_u (i32.const {last})) (i32.const 1))))
    (export "reset_adapter_state" (func $count))
    (export "__wasilibc_reset_preopens" (func $count))
    (func (export "fopen") (param i32 i32) (result i32) (call $count) (i32.const 1))
    (func (export "fwrite") (param $at i32) (param $size i32) (param i32 i32) (result i32)
      (i32.and
        (i32.eq (local.get $size) (i32.const {size}))
        (i32.eq (i32.load8_u (i32.add (local.get $at) (i32.const {last}))) (i32.const 3))))
    (func (export "fclose") (param i32) (result i32) (i32.const 0)))
  (core instance (instantiate $python (with "env" (instance $bundle)))))
"""


def component(code=0):
    text = COMPONENT.format(pages=(LARGE >> 16) - 1, size=LARGE, last=LARGE - 1, code=code)
    return bytes(wasmtime.wat2wasm(text))


def test_the_whole_memory_is_written_as_it_is_after_the_imports(tmp_path):
    (tmp_path / "memory").write_bytes(b"written")
    assert interpreter.run(component(), tmp_path, {}, tmp_path) == b"written"


def test_an_import_may_need_a_deep_stack(tmp_path):
    deep = """(func $deep (param i32)
      (if (local.get 0) (then (call $deep (i32.sub (local.get 0) (i32.const 1))))))
    (func $count (call $deep (i32.const 40000))"""
    text = COMPONENT.format(pages=0, size=1 << 16, last=60_000, code=0).replace("(func $count", deep, 1)
    (tmp_path / "memory").touch()
    interpreter.run(bytes(wasmtime.wat2wasm(text)), tmp_path, {}, tmp_path)


def test_a_failure_of_python_stops_the_snapshot(tmp_path):
    with pytest.raises(interpreter.Stopped, match="unreachable"):
        interpreter.run(component(code=-1), tmp_path, {}, tmp_path)


def test_a_component_starts_with_a_memory_of_more_than_128_mib():
    memory = bytearray(LARGE)
    for at in (64, 8191, 20_000, LARGE - 1):
        memory[at] = 7
    changed = wasm.with_memory(component(), bytes(memory))
    assert len(changed) < 10_000
    store = wasmtime.Store()
    main = next(content for kind, content in wasm._Reader(changed).sections() if kind == wasm._MODULE)
    module = wasmtime.Module(store.engine, main)
    assert wasmtime.Instance(store, module, []).exports(store)["memory"].read(store) == memory


def test_programs_with_the_same_extensions_share_a_bare_interpreter(tmp_path, monkeypatch):
    builds = []
    monkeypatch.setattr(manes_build, "_run", lambda *arguments, **variables: builds.append(arguments))
    monkeypatch.setattr(interpreter, "KEPT", 2)
    (tmp_path / "world.wit").touch()

    def bare(program, extension):
        (tmp_path / program).mkdir()
        (tmp_path / program / "library.py").write_text(program)
        (tmp_path / program / "fast.so").write_text(extension)
        return interpreter._bare(tmp_path / "world.wit", tmp_path / program, tmp_path / "cache")

    first = bare("a", "1")
    assert bare("b", "1") == first and len(builds) == 1
    os.utime(first, (0, 0))
    assert {bare("c", "2"), bare("d", "3")} == set((tmp_path / "cache").iterdir())


@pytest.fixture
def released(tmp_path, monkeypatch):
    """Packs an interpreter. Returns a function that gets the bare interpreter as another machine would."""
    small = wasmtime.wat2wasm(COMPONENT.format(pages=0, size=1 << 16, last=60_000, code=0))
    monkeypatch.setattr(manes_build, "_run", lambda arguments, **variables: arguments[-1].write_bytes(small))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MANES_HOME", "home")
    for name in ("built/cache/modules/1", "home", "site", "package/interpreters"):
        Path(name).mkdir(parents=True)
    for name in ("world.wit", "site/a.so", "site/b.so", "memory", "built/cache/modules/1/code"):
        Path(name).write_text(name)
    wit, package = Path("world.wit"), Store(Path("package"))
    extensions = {Path(name): Path("site", name) for name in ("b.so", "a.so")}
    interpreter._build(wit, extensions, Path("built"))
    interpreter.add_machine_code(Path("built"))
    os.utime("built/manes_entry.py", (1234, 1234))
    archive = prebuilt.place(package, interpreter.key(wit, extensions))
    prebuilt.pack(Path("built"), archive)
    monkeypatch.setenv(prebuilt.DIGESTS, f"other {hashlib.sha256(archive.read_bytes()).hexdigest()}")
    monkeypatch.setattr(manes_build, "TOOL", "/elsewhere/componentize-py")
    return lambda: interpreter._bare(wit, Path("site"), Path("cache"), [Store(Path("older")), package])


def memory_of(bare):
    return interpreter.run((bare / "component.wasm").read_bytes(), Path.cwd(), {}, Path.cwd(), bare)


def test_a_prebuilt_interpreter_needs_no_compiler(released, monkeypatch):
    monkeypatch.delattr(manes_build, "_run")
    monkeypatch.delattr(wasmtime.component.Component, "__init__")
    assert memory_of(released()) == b"memory"
    assert (released() / "manes_entry.py").stat().st_mtime == 1234
    assert Path("home/cache/modules/1/code").is_file()
    assert Path("home/cache").stat().st_mode & 0o777 == 0o700


def test_a_build_does_not_depend_on_the_cache_of_the_host(released, capsys):
    Path("home/cache").touch()
    assert memory_of(released()) == b"memory"
    assert "the host will compile" in capsys.readouterr().out


@pytest.mark.parametrize("changed", ["world.wit", "site/a.so", "package/*/*.xz"])
def test_an_interpreter_that_does_not_fit_or_was_not_released_is_built(released, changed):
    [file] = Path().glob(changed)
    file.write_bytes(file.read_bytes() + bytes(4))
    assert not list(released().glob("*.cwasm")) and not Path("home/cache").exists()
    assert memory_of(released()) == b"memory"


def test_a_python_without_lzma_builds_the_interpreter(released, monkeypatch):
    monkeypatch.setitem(sys.modules, "lzma", None)
    assert memory_of(released()) == b"memory"


def test_code_that_wasmtime_refuses_is_compiled_anew(released):
    config = wasmtime.Config()
    config.consume_fuel = True
    [code] = released().glob("*.cwasm")
    code.write_bytes(wasmtime.component.Component(wasmtime.Engine(config), "(component)").serialize())
    assert memory_of(released()) == b"memory"


def test_the_code_of_an_earlier_driver_is_not_used(released, monkeypatch):
    Path("later.wat").write_text("(module (func $stop unreachable) (start $stop))")
    monkeypatch.setattr(interpreter, "_DRIVER", Path("later.wat"))
    with pytest.raises(interpreter.Stopped):
        memory_of(released())
