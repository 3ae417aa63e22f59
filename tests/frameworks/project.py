"""Makes a project of a sample in target/frameworks, where its component stays between runs."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from mock_server import Mock

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
WORK = ROOT / "target/frameworks"
# The first build compiles Python's native extensions.
COMMAND_TIMEOUT_S = 3600
MODEL = "model-of-the-manifest"
PROVIDERS = {"chat": "openai", "responses": "openai_resp", "messages": "anthropic"}
MODEL_GRANT = 'models = ["default"]'
MANIFEST = """\
[agent.sample]
source = "{source}"
function = "answer"
subscribe = ["ask"]
{grants}

[model.default]
uses = "{uses}"
url = "{origin}/v1"
key = "secret:mock"

[secret.mock]
env = "MOCK_KEY"
"""


class Failure(Exception):
    """Manes has not done what a check expects."""


def expect(condition: object, message: str) -> None:
    if not condition:
        raise Failure(message)


def expect_equal(what: str, found: object, expected: object) -> None:
    expect(found == expected, f"{what}:\n  found    {found!r:.2000}\n  expected {expected!r:.2000}")


@dataclass(frozen=True)
class Language:
    name: str
    sdk: str
    suffix: str
    pins: str  # the file with the versions of the libraries
    libraries: str  # the folder in which a project has them

    def install(self) -> None:
        """Installs the libraries once for all samples, and again after their versions have changed."""
        folder, pins = WORK / self.name, HERE / self.name / self.pins
        installed = folder / self.libraries / ".pins"
        if installed.exists() and installed.read_text() == pins.read_text():
            return
        folder.mkdir(parents=True, exist_ok=True)
        if self.sdk == "python":
            if not (python := folder / self.libraries / "bin/python").exists():
                subprocess.check_call([sys.executable, "-m", "venv", folder / self.libraries])
            subprocess.check_call([python, "-m", "pip", "install", "--quiet", "--requirement", pins])
        else:
            for file in pins.parent.glob("package*.json"):
                shutil.copy(file, folder)
            subprocess.check_call(["npm", "install", "--loglevel=error", "--no-audit"], cwd=folder, stdout=sys.stderr)
        shutil.copy(pins, installed)


PYTHON = Language("python", "python", ".py", "requirements.txt", ".venv")
TYPESCRIPT = Language("typescript", "js", ".ts", "package.json", "node_modules")
# These frameworks need other versions of some libraries, or take long to install.
CREWAI = Language("crewai", "python", ".py", "requirements.txt", ".venv")
MORE = Language("more", "python", ".py", "requirements.txt", ".venv")
MASTRA = Language("mastra", "js", ".ts", "package.json", "node_modules")
NATIVE_PYTHON = WORK / "python/.venv/bin/python"


@dataclass(frozen=True)
class Sample:
    language: Language
    file: Path

    @property
    def library(self) -> str:
        return "example" if self == EXAMPLE else self.file.stem.removeprefix("with_").removeprefix("new_")

    @property
    def is_new(self) -> bool:
        """True if `manes new` has to write its manifest."""
        return self.file.name.startswith("new_")

    def __str__(self) -> str:
        return f"{self.language.name}/{self.library}"


EXAMPLE = Sample(PYTHON, ROOT / "examples/langgraph/agent.py")


def samples() -> list[Sample]:
    return [
        Sample(language, file)
        for language in (PYTHON, TYPESCRIPT, CREWAI, MORE, MASTRA)
        for pattern in ("with_*", "hosted", "new_*")
        for file in sorted((HERE / language.name).glob(pattern + language.suffix))
    ] + [EXAMPLE]


class Project:
    """The folder of a sample, as its user would have it. The ledger is elsewhere, so each run has a new one."""

    def __init__(self, sample: Sample, mock: Mock, binary: Path, home: Path, ledgers: Path) -> None:
        self.sample = sample
        self.mock = mock
        self.binary = binary
        self.ledgers = ledgers
        self.folder = WORK / str(sample)
        self.source = self.folder / f"agent{sample.language.suffix}"
        self.environment = os.environ | {"MANES_HOME": str(home), "MOCK_KEY": mock.key or ""}
        self.begin_ledger()

    def begin_ledger(self) -> None:
        """Each ledger has a new path, because Manes objects if one takes the place of another."""
        self.ledger = Path(tempfile.mkdtemp(dir=self.ledgers))
        self.environment["MANES_LEDGER"] = str(self.ledger)

    def create(self) -> None:
        language = self.sample.language
        self.folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(HERE / language.name / language.pins, self.folder)
        if not (libraries := self.folder / language.libraries).is_symlink():
            libraries.symlink_to(Path("..", language.libraries))
        (self.folder / "manes.tools.json").unlink(missing_ok=True)
        shutil.rmtree(self.folder / ".manes/sdk", ignore_errors=True)
        if self.sample == EXAMPLE:
            for file in EXAMPLE.file.parent.glob("*.toml"):
                shutil.copy(file, self.folder)
        else:
            self.configure("chat", MODEL_GRANT)
        self.restore()

    def use_sdk_of_checkout(self) -> None:
        """Lets a build that fails early write the binary's SDK, and replaces the files of that SDK."""
        self.source.write_text("(")
        self.manes("build", code=1)
        self.restore()
        sdk = self.sample.language.sdk
        shutil.copytree(ROOT / "sdk-guest" / sdk, self.folder / ".manes/sdk" / sdk, dirs_exist_ok=True)

    def configure(self, provider: str, grants: str) -> None:
        uses = f"{PROVIDERS[provider]}/{MODEL}"
        manifest = MANIFEST.format(source=self.source.name, grants=grants, uses=uses, origin=self.mock.origin)
        (self.folder / "manes.toml").write_text(manifest)

    def edit(self) -> str:
        """Gives the case `fresh` a name that no earlier build has seen, and returns that name."""
        name = f"fresh{os.urandom(4).hex()}"
        self.source.write_text(self.sample.file.read_text().replace("fresh", name))
        return name

    def restore(self) -> None:
        shutil.copy(self.sample.file, self.source)

    def ledger_bytes(self) -> int:
        return sum(file.stat().st_size for file in self.ledger.rglob("*") if file.is_file())

    def manes(self, *command: str, code: int = 0) -> str:
        """Runs a command that must end with this code, and returns its output."""
        ran = subprocess.run(
            [self.binary, *command, "--json"],
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=COMMAND_TIMEOUT_S,
            check=False,
        )
        output = ran.stdout[-3000:] + ran.stderr[-3000:]
        expect(ran.returncode == code, f"`manes {' '.join(command)}` ended with code {ran.returncode}:\n{output}")
        return ran.stdout

    def json(self, *command: str) -> Any:
        return json.loads(self.manes(*command))
