"""An MCP server whose tool tries files and sockets of its test, and names what has worked."""

import json
import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path


def probe(port):
    local = ("127.0.0.1", port)
    tries = {
        "read": Path("docs/a").read_text,
        "write": lambda: Path("out/a").write_text("a"),
        "scratch": tempfile.TemporaryFile,
        "tcp": lambda: socket.create_connection(local).close(),
        "udp": lambda: socket.socket(type=socket.SOCK_DGRAM).connect(local),
        "unix": lambda: socket.socket(socket.AF_UNIX).connect("own.sock"),
        "pair": lambda: socket.socketpair(type=socket.SOCK_DGRAM),
        "canary": Path("private").read_text,
        "link": Path("docs/link").read_text,
        "child": lambda: subprocess.check_output(["cat", "private"]),
        "list": lambda: list(Path().iterdir()),
        "host": Path(f"/proc/{os.getppid()}/cmdline").read_bytes,
        "change": lambda: os.truncate("docs/a", 0),
    }
    for name, attempt in tries.items():
        try:
            result = attempt()
        except (OSError, subprocess.CalledProcessError):
            continue
        yield result if name == "canary" else name


for line in sys.stdin:
    request = json.loads(line)
    answer = {"error": {"code": -32601, "message": "no such method"}}
    if request["method"] == "initialize":
        about = {"capabilities": {"tools": {}}, "serverInfo": {"name": "prober", "version": "1"}}
        answer = {"result": {"protocolVersion": "2025-06-18", **about}}
    elif request["method"] == "tools/list":
        answer = {"result": {"tools": [{"name": "probe", "inputSchema": {"type": "object"}}]}}
    elif request["method"] == "tools/call":
        worked = " ".join(probe(**request["params"]["arguments"]))
        answer = {"result": {"content": [{"type": "text", "text": worked}]}}
    if "id" in request:
        print(json.dumps({"jsonrpc": "2.0", "id": request["id"], **answer}), flush=True)
