"""Offers an MCP server that speaks on its standard streams over HTTP on loopback.

    bridge.py KEY COMMAND…

The bridge prints its address. It changes no message: it gives each POST request to the program, and returns the
answer with the same id. If the client wants to see progress, it gets the notifications before the answer. A client
has to send the key as a bearer token.
"""

import json
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TIMEOUT_S = 600


class Bridge(ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self, command, environment=None, key=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.key = key
        self.command = command
        self.environment = environment
        self.program = None
        self.answers = {}
        self.changed = threading.Condition()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.server_port}/mcp"

    def start_program(self):
        """Each client gets a program of its own, as it would on standard streams."""
        self.stop_program()
        self.answers = {}
        self.program = subprocess.Popen(
            self.command,
            env=self.environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        )
        threading.Thread(target=self.read, args=[self.program], daemon=True).start()

    def stop_program(self):
        if self.program:
            self.program.stdin.close()
            self.program.wait(timeout=TIMEOUT_S)

    def read(self, program):
        for line in program.stdout:
            message = json.loads(line)
            with self.changed:
                self.answers.setdefault(message.get("id"), []).append(message)
                self.changed.notify_all()

    def send(self, message):
        if self.program is None or message.get("method") == "initialize":
            self.start_program()
        self.program.stdin.write(json.dumps(message) + "\n")
        self.program.stdin.flush()

    def answer(self, request):
        """Waits for the answer to a request."""
        with self.changed:
            self.changed.wait_for(lambda: request["id"] in self.answers, timeout=TIMEOUT_S)
            return self.answers.pop(request["id"])[0]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.server.key and self.headers["Authorization"] != f"Bearer {self.server.key}":
            self.send_response(401)
            self.send_header("WWW-Authenticate", "Bearer")
            self.send_header("Content-Length", "0")
            self.end_headers()
            return
        self.server.send(message)
        if "id" not in message or "method" not in message:
            self.reply(202, "application/json", b"")
            return
        answer = self.server.answer(message)
        if "progressToken" not in message.get("params", {}).get("_meta", {}):
            self.reply(200, "application/json", json.dumps(answer).encode())
            return
        events = [*self.server.answers.pop(None, []), answer]
        events = "".join(f"data: {json.dumps(event)}\n\n" for event in events)
        self.reply(200, "text/event-stream", events.encode())

    def reply(self, status, content_type, body):
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Mcp-Session-Id", str(self.server.program.pid))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        # The protocol allows servers without a stream of their own.
        self.send_error(405)

    do_DELETE = do_GET

    def log_message(self, *_):
        pass


def main():
    key, *command = sys.argv[1:]
    bridge = Bridge(command, key=key)
    print(bridge.url, flush=True)
    bridge.serve_forever()


if __name__ == "__main__":
    main()
