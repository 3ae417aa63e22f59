"""An MCP server with one tool that answers after a fixed time: `mcp_tool.py SECONDS`. Calls can overlap.

It writes its process id into the file `mcp.pid`.
"""

import json
import os
import sys
import threading
from pathlib import Path
from typing import Any

from work import TOOL, TOOL_DESCRIPTION, TOOL_RESULT

RESULTS = {
    "tools/list": {"tools": [{"name": TOOL, "description": TOOL_DESCRIPTION, "inputSchema": {"type": "object"}}]},
    "tools/call": {"content": [{"type": "text", "text": TOOL_RESULT}]},
    "ping": {},
}


def respond(request: dict[str, Any]) -> None:
    message = {"jsonrpc": "2.0", "id": request["id"]}
    if request["method"] == "initialize":
        message["result"] = {
            "protocolVersion": request["params"]["protocolVersion"],
            "capabilities": {"tools": {}},
            "serverInfo": {"name": "benchmark", "version": "1"},
        }
    elif request["method"] in RESULTS:
        message["result"] = RESULTS[request["method"]]
    else:
        message["error"] = {"code": -32601, "message": "unknown method"}
    # A short write to a pipe is atomic, so the threads need no lock.
    os.write(sys.stdout.fileno(), f"{json.dumps(message)}\n".encode())


def main() -> None:
    delay_s = float(sys.argv[1])
    Path("mcp.pid").write_text(str(os.getpid()))
    for request in map(json.loads, sys.stdin):
        if delay_s and request.get("method") == "tools/call":
            threading.Timer(delay_s, respond, [request]).start()
        elif "id" in request and "method" in request:
            respond(request)


if __name__ == "__main__":
    main()
