"""The build of an existing program, with a simulated interpreter."""

import json
import subprocess

import pytest
from manes._program import withheld
from manes_program import Problem, commands, interpreter

ANSWER = "\ndef answer(data): ...\n"


class Project:
    uses_git = True

    def __init__(self, folder):
        self.folder, self.snapshots, self.failed = folder, 0, lambda: {}
        self.placeholders, self.mib, self.wanted, self.seeding = {}, {}, [], []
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

    def snapshot(self, wit, folder, site, stores):
        work = self.folder / ".manes/out.work"
        plan = json.loads((work / "entry/plan.json").read_text())
        self.imported = list(plan["imports"])
        self.staged = {each.name for each in (work / "lib/site-packages").iterdir()} - {"manes"}
        report = {"failed": self.failed(), "notes": [], "wanted": self.wanted, "loaded": self.imported}
        report["seeded"] = {name: name for name in self.seeding if name not in plan["late"]}
        self.late = plan["late"]
        report |= {"placeholders": self.placeholders, "broken": self.placeholders}
        sizes = {name: mib << 20 for name, mib in self.mib.items() if name not in plan["left_out"]}
        (work / "entry/report.json").write_text(json.dumps(report | {"sizes": sizes}))
        if not plan["is_trial"] and sum(sizes.values()) > interpreter.COMPONENT_MIB_MAX << 20:
            raise interpreter.TooLarge("too large")
        self.snapshots += not plan["is_trial"]
        return b""

    def build(self, text, source="agent.py", function="answer"):
        self.write({source: text})
        for words in (["init", "-q"], ["add", "--", ".", ":!.venv", ":!.manes"]) if self.uses_git else ():
            subprocess.run(["git", *words], cwd=self.folder, check=True)
        out = self.folder / ".manes/out.wasm"
        commands.build(self.folder, source, function, out.with_name("world.wit"), out)
        return json.loads(out.with_suffix(".program").read_text())


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project(tmp_path)
    monkeypatch.delenv("VIRTUAL_ENV", raising=False)
    monkeypatch.setenv("MANES_PROJECT", str(tmp_path))
    monkeypatch.setenv("MANES_HOME", str(tmp_path / ".home"))
    monkeypatch.setattr(interpreter, "snapshot", project.snapshot)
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


def test_an_extra_that_a_library_insists_on_goes_along(project):
    project.install("shop", 'client; extra == "client"')
    project.install("client")
    project.wanted = ["client"]
    project.build("import shop" + ANSWER)
    assert project.staged == {"shop", "client"}


def test_a_langgraph_that_is_too_old_is_named(project):
    project.write({".venv/lib/python3.10/site-packages/langgraph-0.2.3.dist-info/RECORD": "langgraph/graph.py"})
    with pytest.raises(Problem, match="LangGraph 0.2.3; install"):
        project.build("import langgraph.graph" + ANSWER)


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


def test_named_data_goes_along_but_no_secret(project, monkeypatch):
    left_out = dict.fromkeys([".env", "token.json", "local.json", "bank.txt", "live/a.txt"], "a")
    left_out |= {"config.yaml": "api_key: 0123456789", "large.txt": "a" * 2**21}
    left_out |= {"manes.toml": "", "db.yaml": "url: postgres://ada:pw@db/shop"}
    monkeypatch.setenv("MANES_PRIVATE_PATHS", f"{project.folder}/bank.txt\n{project.folder}/live\n")
    project.write(left_out | {"prompts/a.md": "", "b.txt": "", "c.txt": "", ".gitignore": "local*"})
    program = project.build(repr([*left_out, "prompts/*.md", "./b.txt"]) + ANSWER)
    assert set(program["texts"]) == {"/agent.py", "/prompts/a.md", "/b.txt"}
    inputs = (project.folder / ".manes/out.inputs").read_text().splitlines()
    assert set(inputs) == {f"{project.folder}{name}" for name in [*program["texts"], "/.git/index"]}


def test_without_git_data_has_to_be_listed(project, monkeypatch, capsys):
    project.uses_git = False
    project.write(dict.fromkeys(["customers.csv", "data/a.md", "prompts/a.odd", "prompts/token.json", ".env"], "a"))
    monkeypatch.setenv("MANES_INCLUDED", f"{project.folder}/prompts\n{project.folder}/.env")
    program = project.build('open("customers.csv"), open("data/a.md")' + ANSWER)
    assert set(program["texts"]) == {"/agent.py", "/prompts/a.odd"}
    said = capsys.readouterr().out
    assert 'include = ["customers.csv", "data"]' in said and '{ host = "data", guest = "/data"' in said


def test_a_library_that_takes_a_seed_stays_out_of_the_snapshot(project):
    project.install("shop")
    project.seeding = ["shop"]
    project.build("import shop" + ANSWER)
    assert project.late == ["shop"] and project.staged == {"shop"}


@pytest.mark.parametrize(
    ("text", "is_path"),
    [
        ('a = {"data": event["data"], "role": "data"}', False),
        ('open(event["data"]), Path(event.get("data")), event["data"] / 2', False),
        ('get(f"{base}/data"), get("https://a/data/"), " ".join(["data"])', False),
        ('Path(__file__).parents[1] / "data"', True),
        ('os.path.join(here, "data", name)', True),
        ('A = os.getenv("A", "data")\nopen(f"{A}/{name}")', True),
        ('load(f"{here}/data/{name}.md")', True),
        ('open("data/{}".format(name))', True),
        ('FileSystemLoader(["data"])', True),
        ('PROMPT_DIR = "./data/"', True),
    ],
)
def test_only_a_path_brings_a_folder(project, text, is_path):
    project.write({"data/a.md": ""})
    assert ("/data/a.md" in project.build(text + ANSWER)["texts"]) == is_path


def test_a_source_in_a_folder_has_its_siblings_and_the_data_of_the_project(project):
    project.write({"src/near.py": "", "prompts/a.md": ""})
    program = project.build('import near\nopen("prompts/a.md")' + ANSWER, "src/agent.py")
    assert (program["module"], program["roots"]) == ("agent", ["/src", "/"])
    assert set(program["texts"]) == {"/src/agent.py", "/src/near.py", "/prompts/a.md"}


@pytest.mark.parametrize("start", ["sk-proj-", "ghp_", "PRIVATE KEY-----\\n"])
def test_a_key_in_a_module_fails_the_build_but_a_placeholder_does_not(project, start):
    for rest in ("...", "x" * 48, "put-the-key-of-the-provider-here"):
        project.build(f'KEY = "{start}{rest}"' + ANSWER)
    project.write({"settings.py": f'\nKEY = "{start}{"q7Zr4T" * 8}"'})
    with pytest.raises(Problem, match=r"settings\.py:2 seems to have a key"):
        project.build("import settings" + ANSWER)


def test_a_granted_folder_gives_code_only_if_it_has_the_source(project, monkeypatch):
    project.write({"live/a.py": "", "b.txt": ""})
    text = 'import live.a\nopen("b.txt")' + ANSWER
    monkeypatch.setenv("MANES_PRIVATE_PATHS", str(project.folder))
    assert set(project.build(text)["texts"]) == {"/agent.py", "/live/a.py"}
    monkeypatch.setenv("MANES_PRIVATE_PATHS", str(project.folder / "live"))
    with pytest.raises(Problem, match=r"live/a\.py would be stored"):
        project.build(text)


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
        ("import absent" + ANSWER, "agent.py:1: the module absent is not installed"),
        ("from . import a" + ANSWER, "relative import"),
        ("from fast import core" + ANSWER, "agent.py:1: cannot import fast.core"),
    ],
)
def test_a_mistake_fails_the_build(project, text, message):
    project.install("fast", files=["fast/core.abi3.so"])
    project.failed = lambda: {
        "fast:core": {"message": "", "missing": "fast.core", "inside": "fast"}
    }
    with pytest.raises(Problem, match=message):
        project.build(text)


def test_a_package_that_cannot_load_stays_out_of_the_snapshot(project, capsys):
    project.install("shop", "fast", "numpy")
    project.install("numpy", files=["numpy/core.so"])
    project.install("fast", "tables", files=["fast/core.so"])
    project.install("tables")
    project.placeholders = {"fast": "it is native"}
    project.build("import shop, fast" + ANSWER)
    assert project.staged == {"shop"}
    assert (
        "agent.py:1: fast will fail if it is used, because it is native" in capsys.readouterr().out
    )


@pytest.mark.parametrize(("mib", "stays"), [(100, True), (300, False)])
def test_a_dispensable_package_stays_only_if_there_is_room(project, mib, stays):
    project.install("langchain_google_vertexai")
    project.mib = {"langchain_google_vertexai": mib}
    for _ in range(2):
        project.build("import langchain_google_vertexai" + ANSWER)
    assert bool(project.staged) == stays and project.snapshots == 1


def test_a_component_that_is_too_large_names_its_largest_libraries(project):
    for name in ("small", "large", "tiny"):
        project.install(name)
    project.mib = {"small": 60, "large": 50, "large:lazy": 150}
    with pytest.raises(Problem) as raised:
        project.build("import small, tiny\nfrom large import lazy\nimport large" + ANSWER)
    _, *largest, advice = str(raised.value).splitlines()
    assert largest == ["  200 MiB  large (agent.py:2)", "   60 MiB  small (agent.py:1)"]
    assert "[agent.NAME.native]" in advice


def test_a_file_that_is_granted_outside_needs_no_other_grant(project, monkeypatch, capsys):
    monkeypatch.setenv("MANES_OUTSIDE_FOLDERS", str(project.folder / "data"))
    project.write({"data/shop.db": "", "data/prompt.md": "", "other.db": ""})
    project.build('FILES = "data/shop.db", "data/prompt.md", "other.db"' + ANSWER)
    assert capsys.readouterr().out.splitlines()[:3] == [
        "data files in the program: data/prompt.md",
        "data files that only the code outside can read: data/shop.db",
        "data files left out, as this kind of file needs `directories`: other.db",
    ]


def test_editable_installations_are_followed(project, tmp_path_factory):
    (outside := tmp_path_factory.mktemp("outside") / "shared").mkdir()
    (outside / "__init__.py").write_text("")
    hooks = {
        "own": {"own.pth": str(project.folder / "libs")},
        "shared": {"__editable___shared_finder.py": f"MAPPING: dict = {{'shared': '{outside}'}}"},
    }
    for name, files in hooks.items():
        files[f"{name}-1.dist-info/direct_url.json"] = '{"dir_info": {"editable": true}}'
        files[f"{name}-1.dist-info/METADATA"] = ""
        files[f"{name}-1.dist-info/RECORD"] = "\n".join(files)
        project.write({f".venv/lib/python3.10/site-packages/{k}": v for k, v in files.items()})
    project.write({"libs/own/__init__.py": "import shared"})
    assert "/libs/own/__init__.py" in project.build("import own" + ANSWER)["texts"]
    assert "shared" in project.staged
    (outside / "__init__.py").write_text("changed = True")
    project.build("import own" + ANSWER)
    assert project.snapshots == 2


def test_the_program_knows_what_it_was_not_given(project, monkeypatch):
    monkeypatch.setenv("MANES_DOTENV_NAMES", "DRY_RUN\nREGION")
    project.write({"settings.ini": "", "data/shop.db": "", "b.py": ""})
    program = project.build('open("settings.ini"), open("data/shop.db")' + ANSWER)
    assert "/settings.ini" in program["texts"] and program["dotenv"] == ["DRY_RUN", "REGION"]
    assert set(program["withheld"]) == set(map(withheld.digest, ["/data", "/data/shop.db"]))
