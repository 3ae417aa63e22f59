"""Compares a warm call of outside code with a call of an MCP program, and measures the pool under 200 conversations.

Run it with a Python that has the package mcp: bench.py BINARY. MANES_HOME needs the tools for Python.
"""

import json
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

CALLS = 200
ROUNDS = 7
CONVERSATIONS = 200
FILES = {
    "manes.toml": f"""
[agent.bench]
source = "agent.py"
function = "main"
subscribe = ["bench"]
tools = ["own/echo", "own/work", "server/echo"]
outside.names = ["native.py"]
[model.default]
uses = "script"
[mcp.server]
command = [{json.dumps(sys.executable)}, "server.py"]
""",
    "agent.py": f"""
from manes import tools
from native import echo, work

def main(kind):
    if kind == "work":
        return work()
    for number in range({CALLS} if kind != "nothing" else 0):
        echo(number) if kind == "outside" else tools.call("server/echo", {{"number": number}})
    return kind
""",
    "native.py": """
import time

def echo(number: int) -> int:
    return number

def work() -> str:
    time.sleep(0.2)
    return "done"
""",
    "server.py": """
from mcp.server import MCPServer

server = MCPServer("server")

@server.tool()
async def echo(number: int) -> int:
    return number

server.run()
""",
}


def pool_kib(host: int) -> list[int]:
    """Returns the resident memory of each outside process."""
    listed = subprocess.check_output(["ps", "-ww", "-o", "rss=,args=", "--ppid", str(host)], text=True)
    return [int(line.split()[0]) for line in listed.splitlines() if "python" in line and "server.py" not in line]


def measure(binary: Path, folder: str, host: int) -> None:
    def manes(*words: str) -> str:
        return subprocess.run([binary, *words], cwd=folder, check=True, capture_output=True, text=True).stdout

    def seconds(kind: str) -> float:
        began = time.monotonic()
        manes("run", "bench", kind)
        return time.monotonic() - began

    # The first round starts the processes.
    rounds = [[seconds(kind) for kind in ("nothing", "outside", "mcp")] for _ in range(ROUNDS + 1)][1:]
    nothing, *others = (statistics.median(times) for times in zip(*rounds, strict=True))
    outside, mcp = ((total - nothing) / CALLS * 1000 for total in others)
    print(f"a warm call: outside {outside:.2f} ms, MCP program {mcp:.2f} ms, ratio {outside / mcp:.2f}")

    manes("pause", "bench")
    for number in range(CONVERSATIONS):
        manes("emit", "bench", "work", "--thread", str(number))
    manes("resume", "bench")
    samples = []
    while "open" in (states := [flow["status"] for flow in json.loads(manes("flows", "--json"))]):
        samples.append(pool_kib(host))
        time.sleep(1)
    if set(states) != {"done"} or json.loads(manes("dead", "--json")):
        sys.exit("a conversation has failed")
    processes, mib = max(map(len, samples)), max(map(sum, samples)) // 1024
    print(f"{CONVERSATIONS} conversations: at most {processes} processes, with {mib} MiB together")


def main() -> None:
    binary = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as folder:
        for name, text in FILES.items():
            Path(folder, name).write_text(text)
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", ".venv"], cwd=folder, check=True)
        with subprocess.Popen([binary, "up", "--json"], cwd=folder, stdout=subprocess.PIPE) as host:
            try:
                if not (host.stdout and host.stdout.readline()):
                    sys.exit("the host has not started")
                measure(binary, folder, host.pid)
            finally:
                host.terminate()


if __name__ == "__main__":
    main()
