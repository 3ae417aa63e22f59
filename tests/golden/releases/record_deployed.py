"""Records the golden project of a release with what operating it stores: versions, packed turns, `once` and a retry.

    python3 tests/golden/releases/record_deployed.py MANES COMPONENTS

MANES is the program of the release, and COMPONENTS the folder with its test components. The result is the folder
VERSION-deployed, which `tests/tests/all/upgrade/deployed.rs` continues. The private keys in it protect nothing.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
MANIFEST = f"""\
[role.clerk]
prompt = "You are a clerk.{"".join(f" Shelf {number} holds kettles." for number in range(40))}"
tools  = ["shop/refund once per order"]

# A deployment pins the path of a folder. This path stays the same when the project is copied.
[capability.shop]
component   = "shop.wasm"
directories = [{{ host = "/proc/self/cwd/shop", guest = "/shop", access = "read-write" }}]

[model.default]
uses = "script:model.toml"
"""

FIRST_MODEL = """\
[[reply]]
when  = "Refund A1"
calls = [{ name = "shop/refund", arguments = { order = "A1", amount = 12 } }]

[[reply]]
after = "shop/refund"
text  = "I have tried to refund it."
"""
#: The first version has no reply for this message, so it becomes a dead letter.
SECOND_MODEL = f"""\
{FIRST_MODEL}
[[reply]]
when = "Thank you"
text = "You are welcome."
"""


def record(program: Path, components: Path) -> None:
    """Creates the project in the current folder, and uses it."""

    def manes(*arguments: str, code: int = 0) -> bytes:
        ran = subprocess.run([program, *arguments], stdout=subprocess.PIPE, check=False)
        assert ran.returncode == code, (arguments, ran)
        return ran.stdout

    def turn(text: str, code: int = 0) -> str:
        ran = manes("run", "clerk", text, "--user", "ada", "--thread", "chat", "--json", code=code)
        return str(json.loads(ran)["flow"])

    Path("manes.toml").write_text(MANIFEST)
    Path("model.toml").write_text(FIRST_MODEL)
    Path("shop").mkdir()
    shutil.copyfile(components / "shop.wasm", "shop.wasm")
    manes("deploy")
    flows = {"refund": turn("Refund A1"), "retried": turn("Thank you", code=3)}
    Path("model.toml").write_text(SECOND_MODEL)
    manes("deploy")
    manes("retry", "--since", "1h")
    flows["thanks"] = turn("Thank you")
    manes("score", flows["refund"], "1")
    Path("flow.manes").write_bytes(manes("export", flows["retried"]))
    Path("flows.json").write_text(json.dumps(flows, indent=2) + "\n")


def main() -> None:
    program, components = (Path(argument).resolve() for argument in sys.argv[1:])
    version = subprocess.check_output([program, "--version"], text=True).split()[1]
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        os.environ.update(MANES_HOME=f"{folder}/home", MANES_LEDGER="ledger")
        record(program, components)
        left_out = shutil.ignore_patterns("cache*", "control", ".manes")
        shutil.copytree(folder, HERE / f"{version}-deployed", ignore=left_out)


if __name__ == "__main__":
    main()
