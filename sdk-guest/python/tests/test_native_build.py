"""What a native program gets of its project."""

import json

import pytest
from native_host import Native

KEY = "sk-proj-" + "a1B2c3D4e5F6g7H8i9J0" * 3


@pytest.fixture
def native(tmp_path):
    return Native(tmp_path)


def test_the_copy_has_the_project_without_its_secrets(native, capfd):
    wanted = {
        "skills/a/SKILL.md": "a",
        "tokens.py": "token = computed_value",
        "settings.yaml": "api_key: your_api_key",
        ".claude/rules.md": "a",
        "shop.db": "a",
    }
    hidden = dict.fromkeys([".env", "a/.env.local", ".manes/a", ".netrc", "credentials.json", "vault/a", "old.db"], "a")
    hidden |= {"notes.md": KEY, "unused.py": repr(KEY), "db.yaml": "password: hunter2hunter2", "mounted/a": "a"}
    hidden |= {"data/ada.json": "a", "local.py": "a = 1", "data/ada/shop.db": "a", "prod.env": "a", "a.tfstate": "a"}
    native.write(wanted | hidden | {".gitignore": "*.db\ndata\nlocal.py", "../elsewhere": "a"})
    for name, target in (("a.txt", ".env"), ("b.txt", "../elsewhere"), ("c.txt", "vault/a"), ("skills/loop", "..")):
        (native.project / name).symlink_to(target)
    (native.project / "d.txt").symlink_to("old.db")
    native.track()
    native.write({"stray.csv": "a", "skills/stray.md": "a"})
    native.build(
        "open('ran', 'w')\ndef f(): return '.claude', 'shop.db', 'data', '.env', '.netrc'",
        MANES_PRIVATE_PATHS=f"{native.project}/vault",
        MANES_OUTSIDE_FOLDERS=f"{native.project}/mounted",
        MANES_INCLUDED=f"{native.project}/shop.db",
    )
    assert set(native.program["files"]) == {"agent.py", ".gitignore", *wanted}
    said = capfd.readouterr().out
    assert all(part in said for part in ["data/ is left out", '{ host = "data"', 'include = ["data"]', "stray.csv"])
    assert not (native.project / "ran").exists()
    inputs = (native.folder / "a.inputs").read_text().splitlines()
    assert {f"{native.project}/{name}" for name in ("skills", "shop.db", "db.yaml", ".git/index")} <= set(inputs)


def test_a_search_for_what_is_left_out_warns(native):
    native.write({f"{name}/secret.txt": "a" for name in "abcde"})
    native.track()
    native.build("""
        import glob, pathlib, shutil, sqlite3, subprocess
        def f(text):
            pathlib.Path("a/secret.txt").exists()
            glob.glob("b/*")
            subprocess.run("cat c/secret.txt", shell=True)
            shutil.copy2("agent.py", "copy.py", follow_symlinks=False)
            sqlite3.connect("d/secret.txt")
    """)
    warnings = native.turn().warnings
    assert "did not get a/secret.txt (agent.py:4), as it may have a secret" in warnings
    assert [name for name in "abcde" if f'host = "{name}"' in warnings] == [*"abcd"]


def test_an_editable_project_runs_from_its_copy(native):
    info = native.site / "shop-1.dist-info"
    native.write({"src/shop/__init__.py": "V = 'deployed'", native.site / "shop.pth": f"{native.project}/src"})
    native.write({info / "RECORD": "shop.pth,,", info / "direct_url.json": '{"editable": true}'})
    native.build("""
        import shop, subprocess
        def f(text): return shop.V, subprocess.getoutput("python -c 'import shop; print(shop.V)'")
    """)
    native.write({"src/shop/__init__.py": "V = 'edited'"})
    assert json.loads(native.turn().text) == ["deployed"] * 2


def test_libraries_get_bytecode_and_other_versions_warn(native):
    for name, text in (("outer", "import inner"), ("inner", ""), ("unused", "")):
        native.install(name, text)
    native.build("import outer\ndef f(text): pass")
    assert {file.name.partition(".")[0] for file in native.site.glob("__pycache__/*")} == {"outer", "inner"}
    (native.site / "inner-1.0.dist-info").rename(native.site / "inner-2.0.dist-info")
    assert "was built with inner-1.0, which" in native.turn().warnings


def test_a_granted_folder_causes_no_warning(native):
    native.write({"data/a": "a"})
    native.build("import os\ndef f(text): os.system('echo b > data/b')", MANES_OUTSIDE_FOLDERS=f"{native.project}/data")
    (native.folder / "app/data").mkdir()
    assert native.turn().warnings == ""


def test_hidden_files_that_git_tracks_are_copied(native):
    tracked = {".flake8": "a", ".github/a.yml": "a", ".netrc": "a", ".dev.vars": "a", ".tool": KEY}
    native.write(tracked | {".github/local": "a", ".local": "a"})
    native.track(*tracked)
    native.build("def f(): pass")
    assert set(native.program["files"]) == {"agent.py", ".flake8", ".github/a.yml"}


def test_settings_are_found_beside_a_main_guard(native):
    native.build("import os\nos.environ['A'] = 'b'\nimport json\ndef f(): pass\nif __name__ == '__main__': f()")
    assert json.loads(native.program["code"]["plan.json"]["text"])["variables"] == [["A", "b", False]]


def test_without_git_only_imports_and_listed_files_are_copied(native):
    wanted = ["lib/used.py", "prompts/a/b.md"]
    native.write(dict.fromkeys([*wanted, "lib/unused.py", "lib/dump.json", "prompts/.b.md.swp", "data/a.csv"], ""))
    native.build("import lib.used\ndef f(text): open('data/a.csv')", MANES_INCLUDED=f"{native.project}/prompts")
    assert set(native.program["files"]) == {"agent.py", *wanted}
    assert "did not get data/a.csv (agent.py:2), as Git does not track it" in native.turn().warnings


@pytest.mark.parametrize(
    ("value", "is_shared"),
    [
        ("os.urandom(8)", False),
        ("uuid.uuid4()", False),
        ("random.random()", False),
        ("random.Random().randrange(2**64)", False),
        ("time.time_ns()", False),
        ("random.Random(1).random(), random.Random(), tempfile.mktemp()", True),
    ],
)
def test_turns_share_no_import_that_has_taken_a_seed(native, value, is_shared):
    native.install("ids", f"import os, random, tempfile, time, uuid\nSEED = {value}")
    native.install("shop", "import ids")
    native.build("import shop, ids\ndef f(text): return repr(ids.SEED)")
    with native.forking():
        assert (native.turn(seed="1").text == native.turn(seed="2").text) == is_shared
