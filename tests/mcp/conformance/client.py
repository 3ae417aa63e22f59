"""Uses a server of the MCP conformance suite as a user would: lists its tools, and lets an agent call one.

    client.py URL

The suite starts this program, and names the scenario in MCP_CONFORMANCE_SCENARIO.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
MANES = REPOSITORY / "target/debug/manes"
DESK = REPOSITORY / "guests/target/wasm32-wasip2/release/desk.wasm"

MANIFEST = """
results = ["desk.answered"]
[agent.desk]
component = "{desk}"
subscribe = ["desk.asked"]
publish   = ["desk.answered"]
models    = ["default"]
tools     = ["suite/*"]
attempts  = 1
[model.default]
uses = "script:model.toml"
[mcp.suite]
url = "{url}"
"""
MODEL = """
[[reply]]
calls = [{{ name = "suite/{tool}", arguments = {arguments} }}]
[[reply]]
after = "suite/*"
text  = "done"
"""
# The tool that a scenario expects to be called, with its arguments as TOML.
CALLS = {
    "tools_call": ("add_numbers", "{ a = 2, b = 3 }"),
    "sse-retry": ("test_reconnection", "{}"),
    "elicitation-sep1034-client-defaults": ("test_client_elicitation_defaults", "{}"),
}


def main():
    [url] = sys.argv[1:]
    call = CALLS.get(os.environ["MCP_CONFORMANCE_SCENARIO"])
    with tempfile.TemporaryDirectory() as folder:
        folder = Path(folder)
        (folder / "manes.toml").write_text(MANIFEST.format(desk=DESK, url=url))
        tool, arguments = call or ("unused", "{}")
        (folder / "model.toml").write_text(MODEL.format(tool=tool, arguments=arguments))
        environment = {**os.environ, "MANES_HOME": str(folder / "home")}
        command = [MANES, "--manifest", folder / "manes.toml"]
        command += ["run", "desk.asked", "Call the tool"] if call else ["tools"]
        sys.exit(subprocess.run(command, env=environment, timeout=60).returncode)


if __name__ == "__main__":
    main()
