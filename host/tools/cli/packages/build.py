"""Writes the packages of a release into target/packages: archives, wheels, npm packages, Debian packages, images.

    python3 host/tools/cli/packages/build.py [x86_64 | aarch64 | macos]...
    python3 host/tools/cli/packages/build.py extensions      # only the wheel with Python extensions

All packages of a processor have the same two programs. Those for Linux are linked statically, so they run on every
distribution. The same programs give the same packages, byte for byte: owners, times and the order
of files are fixed. `tests/packages/run.py` installs and tests the packages.
"""

import gzip
import hashlib
import io
import json
import lzma
import os
import subprocess
import sys
import tarfile
import tomllib
import zipfile
from base64 import urlsafe_b64encode
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import extensions
import interpreters
import macos
from notices import notices

ROOT = Path(__file__).resolve().parents[4]
HERE = Path(__file__).resolve().parent
DIST = ROOT / "target/packages"
INTERPRETERS = ROOT / "target/dist-interpreters"
TOOLS = ROOT / "target/dist-tools"
WORKSPACE = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]
VERSION = WORKSPACE["version"]
LICENSE = WORKSPACE["license"]
SUMMARY = "Runs AI agents as sandboxed WebAssembly components, and records every call"
PROGRAMS = ["manes", "manes-verify"]
# All files have the time of the commit.
TIME = int(subprocess.check_output(["git", "log", "-1", "--format=%ct"], cwd=ROOT))


@dataclass(frozen=True)
class Processor:
    """A processor with its operating system, and their names in each kind of package."""

    rust: str
    debian: str
    npm: str
    system: str = "linux"

    @property
    def name(self) -> str:
        """The argument that selects it."""
        return self.rust if self.system == "linux" else self.system

    @property
    def npm_system(self) -> str:
        return "linux" if self.system == "linux" else "darwin"

    @property
    def npm_package(self) -> str:
        return f"manes-cli-{self.npm_system}-{self.npm}"

    @property
    def wheel_tags(self) -> list[str]:
        if self.system == "macos":
            return [macos.WHEEL_TAG]
        return [f"{kind}_{self.rust}" for kind in ("manylinux_2_17", "manylinux2014", "musllinux_1_1")]

    @property
    def target(self):
        return f"{self.rust}-unknown-linux-musl" if self.system == "linux" else macos.TARGET

    @property
    def folder(self) -> Path:
        """Where cargo puts its programs."""
        return ROOT / "target" / self.target / "dist"

    @property
    def image(self):
        return self.debian


PROCESSORS = [
    Processor("x86_64", "amd64", "x64"),
    Processor("aarch64", "arm64", "arm64"),
    Processor("aarch64", "arm64", "arm64", "macos"),
]


@dataclass(frozen=True)
class File:
    """A file of a package."""

    path: str
    content: bytes
    mode: int = 0o644


@dataclass(frozen=True)
class Folder:
    """A folder of an image. Folders above a file need no entry."""

    path: str
    mode: int = 0o755
    owner: int = 0


def install_tools() -> None:
    if not (TOOLS / "bin/cargo-zigbuild").exists():
        subprocess.run([sys.executable, "-m", "venv", TOOLS], check=True)
        packages = ["--requirement", HERE / "requirements.txt"]
        subprocess.run([TOOLS / "bin/pip", "install", "--quiet", *packages], check=True)


def compile_programs(processor: Processor, digests: str) -> dict[str, bytes]:
    """Compiles the programs for a processor. Zig links them, because it has the C library of every target."""
    subprocess.run(["rustup", "target", "add", processor.target], check=True)
    registry = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo")) / "registry/src"
    environment = os.environ | {
        interpreters.DIGESTS: digests,
        "PATH": f"{TOOLS / 'bin'}:{os.environ['PATH']}",
        # Messages do not have the paths of this machine.
        "RUSTFLAGS": f"--remap-path-prefix={ROOT}=manes --remap-path-prefix={registry}=crates",
        # Some arm64 systems have pages of 64 KiB.
        "JEMALLOC_SYS_WITH_LG_PAGE": "16" if processor.rust == "aarch64" else "12",
    }
    if processor.system == "macos":
        environment["RUSTFLAGS"] += f" -L framework={macos.write_frameworks(ROOT, TOOLS / 'frameworks')}"
        environment["MACOSX_DEPLOYMENT_TARGET"] = macos.VERSION_MIN
    command = ["cargo", "zigbuild", "--locked", "--profile", "dist", "--target", processor.target]
    packages = [argument for program in PROGRAMS for argument in ("--package", program)]
    subprocess.run([*command, *packages], cwd=ROOT, env=environment, check=True)
    return {program: (processor.folder / program).read_bytes() for program in PROGRAMS}


def tar(entries, start=""):
    """A tar archive with fixed owners, times and order. All names begin with `start`."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT) as archive:
        folders = {str(folder) for entry in entries for folder in Path(entry.path).parents}
        named = {entry.path for entry in entries}
        above = [Folder(path) for path in folders - named - {".", "/"}]
        for entry in sorted([*above, *entries], key=lambda entry: entry.path):
            info = tarfile.TarInfo(start + entry.path)
            info.mode, info.mtime = entry.mode, TIME
            if isinstance(entry, Folder):
                info.type, info.uid, info.gid = tarfile.DIRTYPE, entry.owner, entry.owner
                archive.addfile(info)
            else:
                info.size = len(entry.content)
                archive.addfile(info, io.BytesIO(entry.content))
    return buffer.getvalue()


def gz(data):
    return gzip.compress(data, mtime=0)


@cache
def licences(folder):
    """The licence of Manes and the licences of its libraries. `folder` is empty or ends with a slash."""
    [zig] = TOOLS.glob("lib/*/site-packages/ziglang")
    return (
        File(f"{folder}LICENSE", (ROOT / "LICENSE").read_bytes()),
        File(f"{folder}THIRD-PARTY-LICENSES", notices(ROOT, PROGRAMS, [each.target for each in PROCESSORS], zig).encode()),
    )


def completions(manes):
    """The files with which shells complete the arguments of `manes`."""
    shells = {
        "bash": "share/bash-completion/completions/manes",
        "zsh": "share/zsh/vendor-completions/_manes",
        "fish": "share/fish/vendor_completions.d/manes.fish",
    }
    return [
        File(path, subprocess.check_output([manes, "completion", shell]))
        for shell, path in shells.items()
    ]


def archive(processor, programs, shared):
    """An archive that a user unpacks anywhere."""
    folder = f"manes-{VERSION}-{processor.system}-{processor.rust}"
    documents = [File(f"share/doc/manes/{name}", (ROOT / name).read_bytes()) for name in ("README.md", "CHANGELOG.md")]
    documents += licences("share/doc/manes/")
    files = [File(f"bin/{name}", content, 0o755) for name, content in programs.items()]
    entries = [File(f"{folder}/{file.path}", file.content, file.mode) for file in files + documents + shared]
    write(f"{folder}.tar.gz", gz(tar(entries)))


def wheel(processor, programs):
    """A wheel for pip. It has no Python code, and puts the programs into the environment's `bin`."""
    name = f"manes_cli-{VERSION}"
    tags = processor.wheel_tags
    metadata = [
        "Metadata-Version: 2.4",
        "Name: manes-cli",
        f"Version: {VERSION}",
        f"Summary: {SUMMARY}",
        f"License-Expression: {LICENSE}",
        "License-File: LICENSE",
        "License-File: THIRD-PARTY-LICENSES",
        "Requires-Python: >=3.9",
        "Description-Content-Type: text/markdown",
    ]
    about = ["Wheel-Version: 1.0", "Generator: manes", "Root-Is-Purelib: false"]
    about += [f"Tag: py3-none-{tag}" for tag in tags]
    readme = (HERE / "README.md").read_text()
    files = [File(f"{name}.data/scripts/{program}", content, 0o755) for program, content in programs.items()]
    files += [
        File(f"{name}.dist-info/METADATA", ("\n".join(metadata) + f"\n\n{readme}").encode()),
        File(f"{name}.dist-info/WHEEL", ("\n".join(about) + "\n").encode()),
        *licences(f"{name}.dist-info/licenses/"),
    ]
    write_wheel(name, tags, files)


def compile_extensions() -> list[File]:
    """The files of the wheel with Python extensions for WASI, which is the same for all processors."""
    subprocess.run(["rustup", "target", "add", "wasm32-wasip2"], check=True)
    [zig] = TOOLS.glob("lib/*/site-packages/ziglang")
    os.environ["PATH"] += f":{zig}"
    files = extensions.files(VERSION, extensions.pinned(), ROOT / "target/languages")
    return [File(path, content) for path, content in files.items()]


def compile_with_interpreters(processor: Processor) -> dict[str, bytes]:
    """A host loads only code for its exact target, so the packaged program has to compile the interpreters."""
    [zig] = TOOLS.glob("lib/*/site-packages/ziglang")
    programs = compile_programs(processor, interpreters.PLACEHOLDER)
    interpreters.build(processor.folder / "manes", extensions.pinned(), ROOT / "target/languages", zig, INTERPRETERS)
    return programs | {"manes": interpreters.with_digests(programs["manes"], INTERPRETERS)}


def local_program(native: Processor | None) -> Path:
    """A `manes` that runs on this machine."""
    if native:
        return native.folder / "manes"
    subprocess.run(["cargo", "build", "--workspace", "--locked", "--bin", "manes"], cwd=ROOT, check=True)
    return ROOT / "target/debug/manes"


def write_wheel(name: str, tags: list[str], files: list[File]) -> None:
    """Adds the list of files, and writes the wheel."""
    record = f"{name}.dist-info/RECORD"
    lines = [
        f"{file.path},sha256={urlsafe_b64encode(hashlib.sha256(file.content).digest()).decode().rstrip('=')},{len(file.content)}\n"
        for file in files
    ]
    files.append(File(record, ("".join(lines) + f"{record},,\n").encode()))
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as package:
        for file in files:
            info = zipfile.ZipInfo(file.path)
            info.external_attr = (0o100000 | file.mode) << 16
            info.compress_type = zipfile.ZIP_DEFLATED
            package.writestr(info, file.content)
    write(f"{name}-py3-none-{'.'.join(tags)}.whl", buffer.getvalue())


def npm_package(name, fields, files):
    about = {"name": name, "version": VERSION, "description": SUMMARY, "license": LICENSE} | fields
    files = [
        File("package.json", json.dumps(about, indent=2).encode()),
        *licences(""),
        File("README.md", (HERE / "README.md").read_bytes()),
        *files,
    ]
    entries = [File(f"package/{file.path}", file.content, file.mode) for file in files]
    write(f"{name}-{VERSION}.tgz", gz(tar(entries)))


def npm(processor, programs):
    """An npm package with the programs for one processor."""
    files = [File(f"bin/{name}", content, 0o755) for name, content in programs.items()]
    npm_package(processor.npm_package, {"os": [processor.npm_system], "cpu": [processor.npm]}, files)


def npm_launcher():
    """The npm package that users install. npm adds the package for their processor."""
    packages = {processor.npm_package: VERSION for processor in PROCESSORS}
    fields = {
        "bin": {program: f"bin/{program}" for program in PROGRAMS},
        "engines": {"node": ">=18"},
        "optionalDependencies": packages,
    }
    files = [File(f"bin/{program}", (HERE / "launcher.sh").read_bytes(), 0o755) for program in PROGRAMS]
    npm_package("manes-cli", fields, [*files, File("bin/locate.js", (HERE / "locate.js").read_bytes())])


def debian(processor, programs, shared):
    """A Debian package with a systemd service for each project."""
    service = (HERE / "manes@.service").read_bytes()
    copyright = f"License: {LICENSE}\n\nThe text is in /usr/share/common-licenses/Apache-2.0.\n"
    files = [File(f"usr/bin/{name}", content, 0o755) for name, content in programs.items()]
    files += [File(f"usr/{file.path}", file.content) for file in shared]
    files += [
        File("usr/lib/systemd/system/manes@.service", service),
        File("usr/share/doc/manes/copyright", copyright.encode()),
        *licences("usr/share/doc/manes/"),
        File("usr/share/doc/manes/changelog.gz", gz((ROOT / "CHANGELOG.md").read_bytes())),
    ]
    control = [
        "Package: manes",
        f"Version: {VERSION}",
        f"Architecture: {processor.debian}",
        "Maintainer: The Manes authors <manes@localhost>",
        f"Installed-Size: {sum(len(file.content) for file in files) // 1024}",
        "Depends: passwd",
        "Recommends: bubblewrap, ca-certificates",
        "Section: utils",
        "Priority: optional",
        f"Description: {SUMMARY.split(',')[0]}",
        " Agents can use only the models, tools, files and hosts that a manifest grants.",
        " Every call is a signed record, and any run can be replayed from these records.",
    ]
    sums = [f"{hashlib.md5(file.content).hexdigest()}  {file.path}\n" for file in files]
    about = [
        File("control", ("\n".join(control) + "\n").encode()),
        File("md5sums", "".join(sums).encode()),
        *(File(script, (HERE / script).read_bytes(), 0o755) for script in ("postinst", "prerm")),
    ]
    members = {
        "debian-binary": b"2.0\n",
        "control.tar.xz": lzma.compress(tar(about, "./")),
        "data.tar.xz": lzma.compress(tar(files, "./")),
    }
    package = b"!<arch>\n"
    for name, content in members.items():
        package += f"{name:<16}{TIME:<12}{0:<6}{0:<6}{'100644':<8}{len(content):<10}`\n".encode()
        package += content + b"\n" * (len(content) % 2)
    write(f"manes_{VERSION}_{processor.debian}.deb", package)


def image(processor, programs):
    """A container image: an OCI image layout in a tar archive, which podman, docker and skopeo read."""
    user = 1000
    files = [File(f"usr/bin/{name}", content, 0o755) for name, content in programs.items()]
    files += [
        File("etc/passwd", f"root:x:0:0::/root:/usr/bin/manes\nmanes:x:{user}:{user}::/data:/usr/bin/manes\n".encode()),
        File("etc/group", f"root:x:0:\nmanes:x:{user}:\n".encode()),
        *licences("usr/share/doc/manes/"),
        Folder("tmp", 0o1777),
        Folder("data", 0o700, user),
        Folder("project", 0o755, user),
    ]
    layer = tar(files)
    packed = gz(layer)
    name = f"manes:{VERSION}"
    config = {
        "architecture": processor.image,
        "os": "linux",
        "config": {
            "User": f"{user}:{user}",
            "Env": ["PATH=/usr/bin", "HOME=/data", "MANES_HOME=/data/manes"],
            "Entrypoint": ["/usr/bin/manes"],
            "Cmd": ["up"],
            "WorkingDir": "/project",
            "Volumes": {"/data": {}},
            "StopSignal": "SIGTERM",
            "Labels": {
                "org.opencontainers.image.title": "Manes",
                "org.opencontainers.image.version": VERSION,
                "org.opencontainers.image.licenses": LICENSE,
            },
        },
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    blobs = []

    def blob(kind, content):
        digest = hashlib.sha256(content).hexdigest()
        blobs.append(File(f"blobs/sha256/{digest}", content))
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    described = blob("config.v1+json", json.dumps(config).encode())
    layers = [blob("layer.v1.tar+gzip", packed)]
    manifest = {
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": described,
        "layers": layers,
    }
    entry = blob("manifest.v1+json", json.dumps(manifest).encode()) | {
        "platform": {"architecture": processor.image, "os": "linux"},
        "annotations": {"org.opencontainers.image.ref.name": VERSION, "io.containerd.image.name": f"docker.io/library/{name}"},
    }
    index = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": [entry]}
    # Older versions of docker read only this file.
    path = lambda described: f"blobs/sha256/{described['digest'].removeprefix('sha256:')}"
    docker = [{"Config": path(described), "RepoTags": [name], "Layers": [path(layer) for layer in layers]}]
    files = [
        File("oci-layout", json.dumps({"imageLayoutVersion": "1.0.0"}).encode()),
        File("index.json", json.dumps(index).encode()),
        File("manifest.json", json.dumps(docker).encode()),
        *blobs,
    ]
    write(f"manes-{VERSION}-image-{processor.image}.tar", tar(files))


def write(name, content):
    (DIST / name).write_bytes(content)
    print(f"{len(content) / 1_000_000:6.1f} MB  target/packages/{name}", flush=True)


def main(names):
    unknown = set(names) - {processor.name for processor in PROCESSORS} - {"extensions"}
    if unknown:
        sys.exit(f"unknown processor {', '.join(sorted(unknown))}: use x86_64, aarch64, macos or extensions")
    chosen = [processor for processor in PROCESSORS if not names or processor.name in names]
    install_tools()
    libraries = compile_extensions()
    native = next((each for each in chosen if (each.system, each.rust) == (sys.platform, os.uname().machine)), None)
    compiled = {native: compile_with_interpreters(native)} if native else {}
    libraries += [File(path, content) for path, content in interpreters.files(INTERPRETERS).items()]
    digests = interpreters.digests(INTERPRETERS)
    compiled |= {processor: compile_programs(processor, digests) for processor in chosen if processor != native}
    DIST.mkdir(parents=True, exist_ok=True)
    if compiled:
        for old in DIST.iterdir():
            old.unlink()
        shared = completions(local_program(native))
        for processor, programs in compiled.items():
            archive(processor, programs, shared)
            wheel(processor, programs)
            npm(processor, programs)
            if processor.system == "linux":
                debian(processor, programs, shared)
                image(processor, programs)
        npm_launcher()
    write_wheel(extensions.wheel_name(VERSION), ["any"], libraries)
    packages = sorted(set(DIST.iterdir()) - {DIST / "SHA256SUMS"})
    sums = [f"{hashlib.sha256(package.read_bytes()).hexdigest()}  {package.name}\n" for package in packages]
    write("SHA256SUMS", "".join(sums).encode())


if __name__ == "__main__":
    main(sys.argv[1:])
