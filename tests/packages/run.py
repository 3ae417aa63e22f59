"""Installs each package of `just dist` in a clean system without a network, and uses it there.

    python3 tests/packages/run.py [-k WORD]

A clean system is a copy of a minimal Debian with only the installer of the package. The container image runs
in podman. Programs for another processor run in QEMU.
"""

import http.server
import json
import platform
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
TARGET = HERE.parents[1] / "target"
PACKAGES = TARGET / "packages"
# This ends only a command that hangs. It equals the limit in .config/nextest.toml.
TIMEOUT_S = 1800
# The defaults of podman are higher than some machines allow.
CONTAINER_LIMITS = ["--ulimit=nofile=4096", "--ulimit=nproc=4096"]

# Runs a script after the start of the system. The system then stops with the exit code of the script.
TEST_UNIT = """\
[Unit]
SuccessAction=exit
FailureAction=exit
[Service]
Type=oneshot
ExecStart=/bin/sh /test.sh
StandardOutput=tty
"""


def run(*command):
    """Runs a program, and returns its output. The output is also in the error."""
    ran = subprocess.run(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT_S
    )
    if ran.returncode:
        raise AssertionError(f"{command[0]} failed with exit code {ran.returncode}:\n{ran.stdout}")
    return ran.stdout


def debian_with(installer):
    """The folder of a minimal Debian with one more package. The folder is kept for later runs."""
    folder = TARGET / "clean-systems" / installer
    if not folder.exists():
        folder.parent.mkdir(exist_ok=True)
        unfinished = Path(tempfile.mkdtemp(dir=folder.parent))
        run("mmdebstrap", "--variant=minbase", f"--include={installer}", "bookworm", unfinished)
        unfinished.chmod(0o755)
        unfinished.rename(folder)
    return folder


def run_in_clean_system(installer, script, boots=False):
    """Runs a shell script in a new copy of a system. With `boots`, systemd runs there."""
    with tempfile.TemporaryDirectory() as temporary:
        root = Path(temporary) / "system"
        run("cp", "--archive", debian_with(installer), root)
        (root / "test.sh").write_text(f"set -eux\n{script}\necho all steps passed\n")
        command = ["/bin/sh", "/test.sh"]
        if boots:
            (root / "etc/systemd/system/test.service").write_text(TEST_UNIT)
            command = ["--boot", "--", "systemd.unit=test.service"]
        isolation = ["--quiet", "--register=no", "--keep-unit", "--private-network", "--link-journal=no"]
        folders = [f"--directory={root}", f"--bind-ro={PACKAGES}:/packages", f"--bind-ro={HERE}:/tests"]
        output = run("systemd-nspawn", *isolation, *folders, *command)
        assert "all steps passed" in output, output


class RefusingModel(http.server.BaseHTTPRequestHandler):
    """A model server whose error message shows that a request has arrived."""

    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        self.send_response(400)
        self.end_headers()
        self.wfile.write(json.dumps({"error": {"message": "the request has arrived"}}).encode())

    def log_message(self, *_):
        pass


class PackageTests:
    """The tests for one processor. `rust`, `debian` and `npm` are its names."""

    def setUp(self):
        if not any(PACKAGES.glob(f"*-linux-{self.rust}.tar.gz")):
            self.skipTest(f"run `./justw dist {self.rust}` first")
        self.is_native = platform.machine() == self.rust

    def test_archive(self):
        install = f"tar -xf /packages/*-linux-{self.rust}.tar.gz -C /usr/local --strip-components 1"
        run_in_clean_system("tar", f"{install}\nsh /tests/use.sh")

    def test_wheel(self):
        foreign = "" if self.is_native else f"--platform manylinux2014_{self.rust} --only-binary :all: --target /foreign"
        script = f"""
            python3 -m venv /venv
            /venv/bin/pip install --no-index --find-links /packages {foreign} manes-cli
            PATH=/venv/bin:/foreign/bin:$PATH sh /tests/use.sh"""
        run_in_clean_system("python3-venv", script)

    def test_npm(self):
        # The launcher chooses its package by the processor of Node.js.
        foreign = f"""
            echo "Object.defineProperty(process, 'arch', {{ value: '{self.npm}' }})" > /arch.js
            export NODE_OPTIONS='--require /arch.js'"""
        script = f"""{"" if self.is_native else foreign}
            npm install --global --offline /packages/manes-cli-[0-9]*.tgz /packages/manes-cli-linux-{self.npm}-*.tgz
            sh /tests/use.sh"""
        run_in_clean_system("npm", script)

    def test_debian_package_and_service(self):
        script = f"dpkg --add-architecture {self.debian}\nsh /tests/service.sh /packages/*_{self.debian}.deb"
        run_in_clean_system("systemd", script, boots=True)

    def test_image(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        storage = [f"--root={folder}/images", f"--runroot={folder}/run", "--storage-driver=vfs"]
        # The default runtime, crun, does not support machines with both versions of cgroups.
        podman = ["podman", "--runtime=runc", *storage]
        [image] = PACKAGES.glob(f"*-image-{self.debian}.tar")
        name = run(*podman, "load", "--quiet", "--input", image).split()[-1]

        def manes(*arguments, inside="/project/letters", options=("--rm", "--network=none")):
            volumes = ["--volume=data:/data", "--volume=project:/project", f"--workdir={inside}"]
            return run(*podman, "run", "--pull=never", *CONTAINER_LIMITS, *options, *volumes, name, *arguments)

        manes("new", "letters", "--pattern", "review", inside="/project")
        self.assertIn("The sea is salt water", manes("run", "write", "The sea"))
        # Without arguments, a container runs a host. It continues the ledger of the first container.
        manes(options=("--detach", "--name=host", "--network=none"))
        self.addCleanup(run, *podman, "rm", "--force", "host")
        for _ in range(120):
            if "stop with Ctrl-C" in run(*podman, "logs", "host"):
                break
            time.sleep(1)
        self.assertIn("The sea is salt water", run(*podman, "exec", "host", "manes", "run", "write", "The sea"))
        run(*podman, "stop", "host")
        self.assertEqual(run(*podman, "wait", "host").split()[-1], "0")
        self.assertIn("identical", manes("replay", manes("flows").splitlines()[-1][:8]))
        manes("verify")

        # The image has no root certificates, and must still be able to ask a model.
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), RefusingModel))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        manifest = folder / "images/volumes/project/_data/letters/manes.toml"
        model = f'"openai/test"\nurl = "http://127.0.0.1:{server.server_port}/v1"'
        manifest.write_text(manifest.read_text().replace('"script:model.toml"', model))
        with self.assertRaisesRegex(AssertionError, "the request has arrived"):
            manes("run", "write", "The sea", options=("--rm", "--network=host"))


class X86(PackageTests, unittest.TestCase):
    rust, debian, npm = "x86_64", "amd64", "x64"


class Arm(PackageTests, unittest.TestCase):
    rust, debian, npm = "aarch64", "arm64", "arm64"


class PythonExtensions(unittest.TestCase):
    def test_extensions_work_without_rust(self) -> None:
        """This test needs the network, for the Python packages and componentize-py."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        run("sh", HERE / "extensions.sh", PACKAGES, folder)


class Checksums(unittest.TestCase):
    def test_checksums(self):
        run("env", f"--chdir={PACKAGES}", "sha256sum", "--check", "--strict", "SHA256SUMS")


if __name__ == "__main__":
    unittest.main(verbosity=2)
