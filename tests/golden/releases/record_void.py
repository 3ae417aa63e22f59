"""Records the golden project whose deployed version has lines that later versions refuse or read more narrowly.

    python3 tests/golden/releases/record_void.py MANES COMPONENTS

MANES is the program of version 0.6.0, and COMPONENTS the folder with its test components. The result is the folder
0.6.0-void, which `tests/tests/all/upgrade/void.rs` continues. The private keys in it protect nothing.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
MANIFEST = """\
[role.clerk]
prompt   = "You are a clerk."
tools    = ["shop/*", "shop/refund if amount > 50 ask"]
restrict = ["shop/refund ask if amount > 1000", "shop/refund only if order = A*"]

[role.greeter]
prompt = "You greet people."

# A deployment pins the path of a folder. This path stays the same when the project is copied.
[capability.shop]
component   = "shop.wasm"
directories = [{ host = "/proc/self/cwd/shop", guest = "/shop", access = "read-write" }]

[model.default]
uses = "script:model.toml"
"""
#: Version 0.7 lets no `*` cover the `+;` in two of these orders.
REFUNDS = {"wide": ("A1+;", 12), "waiting": ("A2+;", 5000), "new": ("A3", 12)}
REPLY = """\
[[reply]]
when  = "Refund {name}"
calls = [{{ name = "shop/refund", arguments = {{ order = "{order}", amount = {amount} }} }}]

"""
OTHER_REPLIES = """\
[[reply]]
after = "shop/refund"
text  = "I have tried to refund it."

[[reply]]
when = "Hello"
text = "Good day."
"""


def record(program: Path, components: Path) -> None:
    """Creates the project in the current folder, and uses it."""

    def manes(*arguments: str, code: int = 0) -> bytes:
        ran = subprocess.run([program, *arguments], stdout=subprocess.PIPE, check=False)
        assert ran.returncode == code, (arguments, ran)
        return ran.stdout

    replies = (REPLY.format(name=name, order=order, amount=amount) for name, (order, amount) in REFUNDS.items())
    Path("manes.toml").write_text(MANIFEST)
    Path("model.toml").write_text("".join(replies) + OTHER_REPLIES)
    Path("shop").mkdir()
    shutil.copyfile(components / "shop.wasm", "shop.wasm")
    manes("deploy")
    manes("run", "clerk", "Refund wide")
    manes("run", "clerk", "Refund waiting", code=6)
    flows = {flow["status"]: flow["flow"] for flow in json.loads(manes("flows", "--json"))}
    Path("flows.json").write_text(json.dumps({"wide": flows["done"], "waiting": flows["open"]}, indent=2) + "\n")


def main() -> None:
    program, components = (Path(argument).resolve() for argument in sys.argv[1:])
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        os.environ.update(MANES_HOME=f"{folder}/home", MANES_LEDGER="ledger")
        record(program, components)
        left_out = shutil.ignore_patterns("cache*", "control", ".manes")
        shutil.copytree(folder, HERE / "0.6.0-void", ignore=left_out)


if __name__ == "__main__":
    main()
