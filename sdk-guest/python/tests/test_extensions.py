"""Tests `manes_extensions` with the real pip, an index in a folder, and scripts in place of the compilers."""

import hashlib
import io
import os
import sys
import tarfile
import venv
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from manes_extensions import (
    KNOWN,
    Unavailable,
    builder,
    compiler,
    delays,
    licences,
    obstacles,
    provide,
    sources,
    store,
    tools,
)
from manes_extensions.recipes import Release

RPDS = Release("rpds-py", "1.0")
RPDS_PATH = "rpds/rpds.cpython-314-wasm32-wasi.so"
SOURCE = {
    "top/Cargo.lock": "",
    "top/LICENSE": "Use it well.",
    "top/pyproject.toml": '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]',
    "top/backend.py": """
import pathlib
def prepare_metadata_for_build_wheel(folder, config_settings=None):
    info = pathlib.Path(folder, "rpds_py-1.0.dist-info")
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\\nName: rpds-py\\nVersion: 1.0\\n")
    return info.name
""",
}
SITE = Path("site")


def write(path: str | Path, text: str = "") -> None:
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def script(path: str, body: str) -> None:
    write(path, f"#!/bin/sh\n{body}\n")
    Path(path).chmod(0o755)


def archive(files: dict[str, str], *first: tarfile.TarInfo) -> Path:
    path = Path("rpds_py-1.0.tar.gz").absolute()
    with tarfile.open(path, "w:gz") as members:
        for member in first:
            members.addfile(member)
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(text)
            members.addfile(member, io.BytesIO(text.encode()))
    return path


def publish(sha256: str = "") -> None:
    file = archive(SOURCE)
    sha256 = sha256 or hashlib.sha256(file.read_bytes()).hexdigest()
    write("index/rpds-py/index.html", f'<!DOCTYPE html><a href="{file.as_uri()}#sha256={sha256}">{file.name}</a>')


def install_prebuilt(site_packages: Path, release: Release) -> Path:
    entry = store.Store(site_packages.absolute() / store.PACKAGE_FOLDER).entry(release)
    write(entry / store.LIBRARY)
    write(entry / store.SOURCE_HASH)
    return entry / store.LIBRARY


@pytest.fixture(autouse=True)
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A machine with Rust and without zig, and a project with rpds-py."""
    monkeypatch.chdir(tmp_path)
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_", "MANES_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("MANES_HOME", "home")
    monkeypatch.setenv("PATH", str(tmp_path / "rust/bin"))
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("PIP_INDEX_URL", (tmp_path / "index").as_uri())
    script("rust/bin/rustc", f"echo {tmp_path}/rust/lib")
    script("rust/bin/cargo", f"echo $1 >> {tmp_path}/cargo-calls")
    script("rust/bin/rust-lld", 'for last; do :; done; echo "$@" > "$last"')
    Path("rust/lib").mkdir()
    write(SITE / "rpds_py-1.0.dist-info/METADATA")


@pytest.fixture
def downloaded(monkeypatch: pytest.MonkeyPatch) -> None:
    """Saves the time that pip takes."""
    monkeypatch.setattr(sources, "download", lambda *_: archive(SOURCE))


def test_concurrent_projects_share_one_build(capsys: pytest.CaptureFixture[str]) -> None:
    publish()
    write("other/rpds_py-1.0.dist-info/METADATA")
    with ThreadPoolExecutor() as pool:
        first, second = pool.map(lambda site: provide(site, ["Rpds_Py"]), [SITE, Path("other")])
    assert first == second
    assert "--export=PyInit_rpds" in first[RPDS_PATH].read_text()
    assert "Use it well." in first[RPDS_PATH].with_name(store.LICENCES).read_text()
    assert Path("cargo-calls").read_text() == "rustc\n"
    assert capsys.readouterr().out.count("building rpds-py 1.0 for WASI") == 1
    Path("rust/bin/cargo").unlink()
    assert provide(SITE, KNOWN) == first


def test_unknown_and_absent_packages_are_left_out() -> None:
    write(SITE / "numpy-2.0.dist-info/METADATA")
    assert provide(SITE, ["numpy", "jiter"]) == {}


@pytest.mark.parametrize(
    ("folder", "message"),
    [
        ("rpds_py-2.0", "rpds-py 1.0 and 2.0"),
        ("jiter-1 @ x", "jiter has the invalid version"),
    ],
)
def test_unusable_versions_are_refused(folder: str, message: str) -> None:
    write(SITE / f"{folder}.dist-info/METADATA")
    with pytest.raises(Unavailable, match=message):
        provide(SITE, KNOWN)
    assert message in obstacles(SITE, KNOWN)[0]


def publish_wheel(name: str, version: str) -> None:
    module = name.replace("-", "_")
    file = Path(f"{module}-{version}-py3-none-any.whl").absolute()
    with zipfile.ZipFile(file, "w") as wheel:
        for path in (f"{module}/__init__.py", f"{module}/native.so", "../outside.py"):
            wheel.writestr(path, version)
        info = f"{module}-{version}.dist-info"
        wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\n")
    write(f"index/{name}/index.html", f'<!DOCTYPE html><a href="{file.as_uri()}">{file.name}</a>')


def test_a_release_that_is_too_old_gets_a_successor(capsys: pytest.CaptureFixture[str]) -> None:
    write(SITE / "ormsgpack-1.9.1.dist-info/METADATA")
    library = install_prebuilt(SITE, Release("ormsgpack", "1.13.1"))
    with pytest.raises(Unavailable, match="cannot download ormsgpack 1.13.1: pip"):
        provide(SITE, ["ormsgpack"])
    publish_wheel("ormsgpack", "1.13.1")
    files = provide(SITE, ["ormsgpack"])
    assert files.pop("ormsgpack/ormsgpack.cpython-314-wasm32-wasi.so") == library
    assert files.pop("ormsgpack/__init__.py").read_text() == "1.13.1"
    assert "Version: 1.13.1" in files.pop("ormsgpack-1.9.1.dist-info/METADATA").read_text()
    assert not files
    assert capsys.readouterr().out.count("ormsgpack 1.13.1 instead of 1.9.1") == 1


@pytest.mark.parametrize(("version", "added"), [("1.10.2", 0), ("2.10.6", 2), ("2.12.0", 0)])
def test_a_successor_keeps_the_major_version_and_brings_what_it_needs(version: str, added: int) -> None:
    write(SITE / f"pydantic-{version}.dist-info/METADATA")
    for folder in ("pydantic-2.12.5", "typing-inspection-0.4.2"):
        write(f"home/python-extensions/wheels/{folder}/{folder}.py")
    assert len(provide(SITE, ["pydantic"])) == added


def test_all_obstacles_are_named_without_a_build() -> None:
    assert obstacles(SITE, KNOWN) == []
    for folder in ("xxhash-3.0.0", "jiter-1 @ x", "ormsgpack-1.12.2"):
        write(SITE / f"{folder}.dist-info/METADATA")
    install_prebuilt(SITE, Release("ormsgpack", "1.13.1"))
    Path("rust/bin/cargo").unlink()
    version, rust, zig = obstacles(SITE, KNOWN)
    assert "jiter has the invalid version" in version
    assert "cannot build rpds-py 1.0, xxhash 3.6.0 for WASI: Rust is not installed" in rust
    assert "cannot build xxhash 3.6.0 for" in zig and "manes setup zig" in zig
    [delay] = delays(SITE, KNOWN)
    assert "for rpds-py 1.0, xxhash 3.6.0 (in place of your 3.0.0), so the first build needs Rust and zig" in delay
    assert not Path("home").exists()


@pytest.mark.usefixtures("downloaded")
def test_a_version_that_is_not_prebuilt_delays_only_the_first_build() -> None:
    install_prebuilt(SITE, Release("rpds-py", "2.0"))
    [warning] = delays(SITE, KNOWN)
    assert "rpds-py 1.0" in warning and "manes-python-extensions[pinned]" in warning
    provide(SITE, KNOWN)
    assert delays(SITE, KNOWN) == []


@pytest.mark.parametrize("place", ["site", "tool/lib/python3.12/site-packages", "own"])
def test_prebuilt_extensions_need_no_rust(place: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MANES_BINARY", "tool/bin/manes")
    monkeypatch.syspath_prepend("own")
    Path("rust/bin/cargo").unlink()
    library = install_prebuilt(Path(place), RPDS)
    assert provide(SITE, KNOWN) == {RPDS_PATH: library}
    assert not Path("home").exists()


def test_without_rust_the_error_offers_the_prebuilt_version() -> None:
    Path("rust/bin/rustc").unlink()
    with pytest.raises(Unavailable, match=r"rpds-py 1.0 .*Rust is not installed.*\n.*manes-python-extensions"):
        provide(SITE, KNOWN)
    install_prebuilt(SITE, Release("rpds-py", "2.0"))
    with pytest.raises(Unavailable, match="need no compiler: rpds-py==2.0"):
        provide(SITE, KNOWN)


def test_a_missing_target_is_named() -> None:
    Path("rust/lib").rmdir()
    with pytest.raises(Unavailable, match="wasm32-wasip2; run `manes setup rust`"):
        provide(SITE, KNOWN)


def test_a_missing_zig_is_reported_before_anything_is_built() -> None:
    write(SITE / "xxhash-1.0.dist-info/METADATA")
    script("rust/bin/zig", "echo 0.9.0")
    with pytest.raises(Unavailable, match="xxhash 1.0 .*manes setup zig"):
        provide(SITE, KNOWN)
    assert not Path("cargo-calls").exists()
    script("home/tools/ziglang-0.17.1/ziglang/zig", "echo 0.17.1")
    write("home/tools/ziglang-0.17.1/COMPLETE")
    assert tools.find_zig(store.manes_home()).is_relative_to(store.manes_home())


@pytest.mark.usefixtures("downloaded")
@pytest.mark.parametrize(
    ("output", "advice"),
    [("E0308", "the build failed"), ("a requires rustc 9", "rustup update"), ("spurious network", "check the network")],
)
def test_a_failed_build_is_explained_and_not_cached(output: str, advice: str) -> None:
    script("rust/bin/cargo", f"echo {output} >&2; exit 1")
    with pytest.raises(Unavailable, match=f"rpds-py 1.0 .*{advice}.*\n +{output}"):
        provide(SITE, KNOWN)
    assert Path("home/python-extensions/rpds-py-1.0.log").read_text() == f"{output}\n"
    assert not store.cache(store.manes_home()).has(RPDS)
    script("rust/bin/cargo", "")
    assert provide(SITE, KNOWN)[RPDS_PATH].is_file()


@pytest.mark.usefixtures("downloaded")
@pytest.mark.parametrize(("version", "calls"), [("0.2.99", ["update", "rustc"]), ("0.2.180", ["rustc"])])
def test_only_an_old_libc_is_updated(version: str, calls: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(SOURCE, "top/Cargo.lock", f'name = "libc"\nversion = "{version}"')
    provide(SITE, KNOWN)
    assert Path("cargo-calls").read_text().split() == calls


def test_an_unusable_home_is_explained() -> None:
    write("home")
    with pytest.raises(Unavailable, match="rpds-py 1.0 .*home/python-extensions"):
        provide(SITE, KNOWN)


def test_the_hash_of_the_index_is_checked() -> None:
    publish("0" * 64)
    with pytest.raises(Unavailable, match="does not have the expected hash"):
        provide(SITE, KNOWN)


def test_a_pinned_hash_overrules_the_index_and_the_cache() -> None:
    publish()
    provide(SITE, KNOWN)
    with pytest.raises(Unavailable, match="does not have the expected hash"):
        builder.build([Release("rpds-py", "1.0", "0" * 64)], store.manes_home())


def test_an_active_environment_needs_no_pip(monkeypatch: pytest.MonkeyPatch) -> None:
    venv.create("bare", symlinks=True)
    monkeypatch.setattr(sys, "executable", os.path.abspath("bare/bin/python"))
    script("rust/bin/pip3", "echo pip")
    assert sources.find_pip()[0] in (os.path.realpath(sys.executable), "pip3")


@pytest.mark.parametrize("name", ["top/../outside", "{}/outside"])
def test_paths_outside_of_the_archive_are_refused(name: str, tmp_path: Path) -> None:
    with pytest.raises(Unavailable, match="outside of its folder"):
        sources.unpack(archive({name.format(tmp_path): "x"}), Path("source"))
    assert not Path("outside").exists()


def test_links_are_not_unpacked() -> None:
    link = tarfile.TarInfo("top/link")
    link.type, link.linkname = tarfile.SYMTYPE, ".."
    sources.unpack(archive({"top/link/file": "x"}, link), Path("source"))
    assert Path("source/link/file").is_file() and not Path("file").exists()


def test_truncated_and_huge_archives_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    file = archive(SOURCE)
    os.truncate(file, 200)
    with pytest.raises(Unavailable, match="cannot be unpacked"):
        sources.unpack(file, Path("source"))
    monkeypatch.setattr(sources, "MAX_UNPACKED_BYTES", 3)
    with pytest.raises(Unavailable, match="more than 3 bytes"):
        sources.unpack(archive({"top/a": "aa", "top/b": "bb"}), Path("source"))


def test_only_short_methods_without_arguments_get_a_parameter() -> None:
    rest = 'PyObject *b(T *self, PyObject *_); PyObject *c(T *self); {"a", a, METH_NOARGS}, {"b", b, METH_NOARGS}'
    completed = compiler.complete_signatures(f"PyObject *a(T *self); {rest}")
    assert completed == f"PyObject *a(T *self, PyObject *unused); {rest}"
    assert "d(T *self, PyObject *unused)" in compiler.complete_signatures('PyObject* d(T *self); {"d", (getter)d}')


def test_licences_cover_crates_and_bundled_c() -> None:
    write("source/include/json/json.h", "/* Copyright C */ int x;")
    write("a/LICENSE-MIT", "Shared")
    write("b/COPYING", "Shared")
    write("c/Cargo.toml", 'license = "Zlib"')
    text = licences.collect(Path("source"), map(Path, "abc"))
    for part in ("source\n\n/* Copyright C */\n", "a, b\n\nShared\n", 'c\n\nlicense = "Zlib"'):
        assert part in text
