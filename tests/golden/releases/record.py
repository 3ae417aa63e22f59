"""Records the golden project of a release: a ledger in use, whose host was killed.

    python3 tests/golden/releases/record.py MANES COMPONENTS

MANES is the program of the release, and COMPONENTS the folder with its test components. The result is
the folder with the version's name. `tests/tests/all/upgrade.rs` continues each of these ledgers. Record a version
once, at its release. The private keys in these folders protect nothing.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
TEAM = HERE.parents[2] / "host/tools/build/templates/patterns/approval"

MANIFEST = """\
results = ["hello.greeted", "script.done", "notes.*"]

[agent.greeter]
component = "greeter.wasm"
subscribe = ["hello.asked"]
publish   = ["hello.greeted"]

[agent.script]
component    = "script.wasm"
subscribe    = ["script.do"]
publish      = ["script.done"]
capabilities = ["fixture:echo/echo"]

[capability.echo]
component = "echo.wasm"
"""

NOTES = """
[agent.notes]
component = "notes.wasm"
subscribe = ["notes.add", "notes.find"]
publish   = ["notes.added", "notes.found"]
memory    = ["agent/notes/*"]

"""


def record(program, components, folder, has_teams, has_users):
    def manes(*arguments, code=0):
        ran = subprocess.run([program, "--json", *arguments], stdout=subprocess.PIPE, text=True)
        assert ran.returncode == code, (arguments, ran)
        return json.loads(ran.stdout)

    os.chdir(folder)
    os.environ.update(MANES_HOME=f"{folder}/home", MANES_LEDGER="ledger")
    manifest, names = MANIFEST, ["greeter", "script", "echo"]
    if has_teams:
        manifest += NOTES + (TEAM / "manes.toml.in").read_text()
        names.append("notes")
        shutil.copy(TEAM / "model.toml.in", "model.toml")
    Path("manes.toml").write_text(manifest)
    for name in names:
        shutil.copyfile(components / f"{name}.wasm", f"{name}.wasm")

    flows = {}
    calls = [["wall"], ["random", 8], ["everything", 1], ["report", "script.done"]]
    flows["done"] = manes("run", "script.do", json.dumps(calls))
    flows["dead"] = manes("run", "hello.asked", '{"name":" "}', code=3)
    if has_users:
        for user in ["ada", "bob"]:
            flows[user] = manes("run", "hello.asked", json.dumps({"name": user}), "--user", user, "--thread", "chat")
        manes("forget", "bob", "--yes")
    manes("key", "rotate")
    with subprocess.Popen([program, "--json", "up"], stdout=subprocess.PIPE) as host:
        try:
            host.stdout.readline()
            manes("pause", "greeter")
            flows["queued"] = manes("emit", "hello.asked", '{"name":"Ada"}')
            if has_teams:
                manes("run", "notes.add", '"Ada likes green tea"')
                # A question expires, so the workflow waits for a paused agent instead.
                manes("pause", "sender")
                flows["workflow"] = manes("run", "answer", "My cup is broken", code=6)
                manes("answer", manes("answer")[0]["question"]["leaf"], "yes", "--timeout", "2", code=6)
            # `unnamed` is a write. The host is killed after it.
            calls = [["unnamed"], ["while-attempt", 1, ["sleep", 4000]], ["report", "script.done"]]
            flows["interrupted"] = manes("emit", "script.do", json.dumps(calls))
            time.sleep(2)
        finally:
            host.kill()
    # A killed host leaves 64 MiB of reserved space. A small part of it is enough.
    for segment in Path("ledger/segments").iterdir():
        segment.write_bytes(segment.read_bytes().rstrip(b"\0") + bytes(4096))
    ids = {name: ran["flow"] for name, ran in flows.items()}
    Path("flows.json").write_text(json.dumps(ids, indent=2) + "\n")


def main():
    program, components = (Path(argument).resolve() for argument in sys.argv[1:])
    version = subprocess.check_output([program, "--version"], text=True).split()[1]
    with tempfile.TemporaryDirectory() as folder:
        record(program, components, folder, has_teams=version != "0.1.0", has_users=version not in ("0.1.0", "0.2.0"))
        shutil.copytree(folder, HERE / version, ignore=shutil.ignore_patterns("cache*", "control", ".manes"))


if __name__ == "__main__":
    main()
