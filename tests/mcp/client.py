"""A small MCP client for tests: starts `manes mcp`, lists its tools, and calls them.

    client.py MANES MANIFEST
"""

import json
import subprocess
import sys

CALLS = [
    ("ask_desk", {"text": "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947"}),
    ("other", {}),
]


class Client:
    def __init__(self, command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.number = 0

    def send(self, message):
        self.process.stdin.write(json.dumps({"jsonrpc": "2.0", **message}) + "\n")
        self.process.stdin.flush()

    def ask(self, method, params):
        """Sends a request, and returns its result or its error."""
        self.number += 1
        self.send({"id": self.number, "method": method, "params": params})
        for line in self.process.stdout:
            answer = json.loads(line)
            if answer.get("method") == "notifications/progress":
                print(f"progress: {answer['params']['progress']}")
            if answer.get("id") == self.number:
                return answer.get("result") or answer["error"]
        sys.exit("the server closed the connection")


def main():
    manes, manifest = sys.argv[1:]
    client = Client([manes, "--manifest", manifest, "mcp"])
    client.ask("initialize", {
        "protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"},
    })
    client.send({"method": "notifications/initialized"})
    for tool in client.ask("tools/list", {})["tools"]:
        print(f"{tool['name']}: {tool['description']}")
    for name, arguments in CALLS:
        call = {"name": name, "arguments": arguments, "_meta": {"progressToken": name}}
        print(json.dumps(client.ask("tools/call", call)))
    client.process.stdin.close()
    sys.exit(client.process.wait(timeout=600))


if __name__ == "__main__":
    main()
