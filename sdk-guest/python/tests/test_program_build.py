"""The build of an existing program, with a simulated componentize-py."""

import json
import subprocess

import manes_build
import pytest
from manes_program import Problem, commands

ANSWER = "\ndef answer(data): ...\n"


class Project:
    def __init__(self, folder):
        self.folder, self.snapshots, self.failed = folder, 0, lambda: {}
        self.write({".manes/world.wit": ""})

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(text)

    def install(self, name, *requires, files=()):
        own = dict.fromkeys([f"{name}/__init__.py", *files], "")
        own[f"{name}-1.dist-info/RECORD"] = "\n".join(own)
        own[f"{name}-1.dist-info/METADATA"] = "".join(f"Requires-Dist: {r}\n" for r in requires)
        self.write({f".venv/lib/python3.10/site-packages/{k}": v for k, v in own.items()})

    def componentize(self, arguments, **environment):
        work = self.folder / ".manes/out.work"
        plan = json.loads((work / "entry/plan.json").read_text())
        self.imported = list(plan["imports"])
        self.staged = {each.name for each in (work / "lib/site-packages").iterdir()} - {"manes"}
        report = {"failed": self.failed(), "notes": [], "loaded": self.imported}
        (work / "entry/report.json").write_text(json.dumps(report))
        self.snapshots += not plan["is_trial"]
        arguments[-1].touch()

    def build(self, text, source="agent.py", function="answer"):
        self.write({source: text})
        out = self.folder / ".manes/out.wasm"
        commands.build(self.folder, source, function, out.with_name("world.wit"), out)
        return json.loads(out.with_suffix(".program").read_text())


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project(tmp_path)
    monkeypatch.delenv("VIRTUAL_ENV", raising=False)
    monkeypatch.setenv("MANES_HOME", str(tmp_path / ".home"))
    monkeypatch.setattr(manes_build, "_run", project.componentize)
    return project


def test_only_a_change_of_libraries_takes_a_new_snapshot(project):
    project.install("shop")
    project.build("import shop" + ANSWER)
    assert "csv" in project.build("import csv\nfrom shop import a" + ANSWER)["texts"]["/agent.py"]
    assert project.snapshots == 1
    project.install("shop", files=["shop/new.py"])
    project.build("import shop" + ANSWER)
    project.build("import shop.new" + ANSWER)
    assert project.snapshots == 3


def test_the_component_has_only_the_needed_packages(project):
    project.install("shop", "Base[fast]>=1", "absent", 'docs; extra == "docs"')
    project.install("base", 'turbo; extra == "fast"')
    for name in ("turbo", "docs", "undeclared"):
        project.install(name)
    missed = {"shop": {"missing": "undeclared"}}
    project.failed = lambda: {} if "undeclared" in project.staged else missed
    project.build("def answer():\n import shop")
    assert project.staged == {"shop", "base", "turbo", "undeclared"}


def test_the_name_of_a_model_brings_its_provider(project):
    for name in ("langchain", "langchain_openai", "langchain_anthropic"):
        project.install(name)
    project.build('import langchain\nMODEL = "claude-x"' + ANSWER)
    assert project.staged == {"langchain", "langchain_anthropic"}


def test_own_modules_are_followed(project):
    used = {"src/app/__init__.py": "", "src/app/a.py": "import app.b", "src/app/b.py": "import c"}
    used |= {"c.py": 'import_module(f"plugins.{name}")', "plugins/d.py": ""}
    project.write(used | {"src/app/unused.py": "("})
    program = project.build("from . import a" + ANSWER, "src/app/main.py")
    assert program["module"] == "app.main"
    assert set(program["texts"]) == {f"/{name}" for name in [*used, "src/app/main.py"]}


def test_a_module_in_a_package_hides_no_library(project):
    project.install("shop")
    project.write({"app/__init__.py": "", "app/shop.py": ""})
    assert "/app/shop.py" not in project.build("import shop" + ANSWER, "app/main.py")["texts"]
    assert project.staged == {"shop"}


def test_named_data_goes_along_but_no_secret(project):
    left_out = dict.fromkeys([".env", "token.json", "local.json", "bank.txt", "live/a.txt"], "a")
    left_out |= {"config.yaml": "api_key: 0123456789", "large.txt": "a" * 2**21}
    left_out["manes.toml"] = 'file = "bank.txt"\ndirectories = [{ host = "live" }]'
    project.write(left_out | {"prompts/a.md": "", "b.txt": "", "c.txt": "", ".gitignore": "local*"})
    subprocess.run(["git", "init", "-q", project.folder], check=True)
    program = project.build(repr([*left_out, "prompts", "./b.txt"]) + ANSWER)
    assert set(program["texts"]) == {"/agent.py", "/prompts/a.md", "/b.txt"}


@pytest.mark.parametrize(
    "text",
    [
        "try:\n import absent\nexcept ImportError: ...",
        "if TYPE_CHECKING:\n import absent",
        'if __name__ == "__main__":\n import absent',
        "def plot():\n import absent",
    ],
)
def test_an_import_that_need_not_run_may_be_missing(project, text):
    project.build(text + ANSWER)
    assert project.imported == []


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("\nawait x", "agent.py:2: SyntaxError"),
        ("def main(): ...", 'no function `answer`; set `function` to "main"'),
        ("def answer(a, b): ...", "gets one argument"),
        ("import absent" + ANSWER, "agent.py:1: the module absent is not installed"),
        ("import tiktoken" + ANSWER, "tiktoken cannot work"),
        ("from . import a" + ANSWER, "relative import"),
        ("from fast import core" + ANSWER, "The package fast has machine code"),
    ],
)
def test_a_mistake_fails_the_build(project, text, message):
    project.install("fast", files=["fast/core.abi3.so"])
    project.failed = lambda: {
        "fast:core": {"message": "", "missing": "fast.core", "inside": "fast"}
    }
    with pytest.raises(Problem, match=message):
        project.build(text)
