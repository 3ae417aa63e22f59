"""Sends generated requests through real clients, directly and as a native program, and compares what both sides see.

Usage: differential.py BINARY [SEED [CASES]]. MANES_HOME needs the tools for JavaScript.
The project stays in target/differential.
"""

import gzip
import hashlib
import json
import random
import shutil
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROJECT = HERE.parents[1] / "target/differential"
LIBRARIES = ["requests==2.34.2", "httpx==0.29.0", "aiohttp==3.14.5"]
CLIENTS = ["requests", "httpx", "aiohttp", "curl", "fetch"]
NOTES = [b"plain", b'a "b", c; d=e', "Müller".encode("latin-1"), "Łódź.pdf".encode(), b"\xff\xc5 \xc3\xbc", b"x" * 4000]
PATHS = ["a", "group%2Fapp", "a%20b/%C3%BC", "a;v=1/@b:c", "a/", "a?q=%26%FF&q=b+c", "a?", "a?next=/../b"]
UNITS = [b"text ", "ü€😀".encode(), b"\0", b"\xff\xfe\x01", b'"\\\n']
SMALL_SIZES = [0, 1, 900, 70_000]
#: The last one is just below the default of `call_kib`.
SIZES = [*SMALL_SIZES, 700_000, 4_100_000]
TIMEOUT_S = 2
#: The silences within a body. The second list takes longer than the time-out, although each silence is shorter.
PAUSES = [[0.1] * 2, [0.4] * 9, [5]]


def content(draw, sizes):
    unit = draw.choice(UNITS)
    return [unit.hex(), draw.choice(sizes) // len(unit)]


def generate(draw, client):
    """Returns a request, and the plan for the server's response."""
    method = draw.choice(["GET", "GET", "HEAD", "DELETE", "POST", "POST", "PUT", "PATCH"])
    pauses = draw.choice(PAUSES) if draw.random() < 0.2 else []
    request = {
        "client": client,
        "method": method,
        "headers": {"x-note": draw.choice(NOTES).hex(), "content-type": b"application/x-test".hex()},
        # For some clients, the time-out includes the upload, which a slow machine could not finish.
        "body": content(draw, SMALL_SIZES if pauses else SIZES) if method.startswith("P") else None,
        "timeout": TIMEOUT_S if pauses else None,
    }
    plan = {
        "path": draw.choice(PATHS),
        "redirects": draw.sample([301, 302, 303, 307, 308], draw.choice([0, 0, 0, 1, 2])),
        "status": draw.choice([200, 200, 201, 204, 304, 404, 500]),
        "note": draw.choice(NOTES),
        "body": [b"slow ".hex(), 200] if pauses else content(draw, SIZES),
        "compresses": draw.random() < 0.3,
        "is_chunked": draw.random() < 0.4,
        "pauses": pauses,
    }
    return request, plan


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def respond(self):
        plan, seen = self.server.plan, self.server.seen
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        headers = [self.headers.get_all(name) for name in ("x-note", "content-type", "cookie")]
        seen.append([self.command, self.path.removesuffix("?"), *headers, len(body), hashlib.sha256(body).hexdigest()])
        step = int(self.path.split("/")[1])
        if step < len(plan["redirects"]):
            location = f"/{step + 1}/{plan['path']}"
            self.head(
                plan["redirects"][step],
                {"location": location, "set-cookie": f"step={step}; path=/", "content-length": 0},
            )
        else:
            self.answer(plan)

    def head(self, status, headers):
        self.send_response(status)
        for name, value in {**headers, "connection": "close"}.items():
            self.send_header(name, value)
        self.end_headers()

    def answer(self, plan):
        headers, body = {"x-note": plan["note"].decode("latin-1")}, bytes.fromhex(plan["body"][0]) * plan["body"][1]
        if self.command == "HEAD" or plan["status"] in (204, 304):
            self.head(plan["status"], headers)
            return
        if plan["compresses"] and "gzip" in self.headers.get("accept-encoding", ""):
            headers["content-encoding"], body = "gzip", gzip.compress(body)
        self.head(
            plan["status"],
            headers | ({"transfer-encoding": "chunked"} if plan["is_chunked"] else {"content-length": len(body)}),
        )
        count = len(plan["pauses"]) + 1
        for number, pause in enumerate([0, *plan["pauses"]]):
            time.sleep(pause)
            piece = body[len(body) * number // count : len(body) * (number + 1) // count]
            self.wfile.write(b"%x\r\n%b\r\n" % (len(piece), piece) if plan["is_chunked"] and piece else piece)
        self.wfile.write(b"0\r\n\r\n" * plan["is_chunked"])


for name in ("GET", "HEAD", "DELETE", "POST", "PUT", "PATCH"):
    setattr(Handler, f"do_{name}", Handler.respond)


def prepare(origin):
    shutil.rmtree(PROJECT / ".manes", ignore_errors=True)
    subprocess.run([sys.executable, "-m", "venv", PROJECT / ".venv"], check=True)
    subprocess.run([PROJECT / ".venv/bin/pip", "install", "--quiet", *LIBRARIES], check=True)
    manifest = '[model.default]\nuses = "script"\n'
    for name in ("py", "mjs"):
        shutil.copy(HERE / f"clients.{name}", PROJECT)
        manifest += f'[agent.{name}]\nsource = "clients.{name}"\nfunction = "main"\nsubscribe = ["{name}"]\n'
        manifest += f'attempts = 1\nhttp = ["* {origin}/"]\n[agent.{name}.native]\n'
    (PROJECT / "manes.toml").write_text(manifest)


def observe(server, command, request):
    """Returns what the client and the server have seen."""
    server.seen = []
    done = subprocess.run(
        command, cwd=PROJECT, input=json.dumps(request), capture_output=True, text=True, timeout=120, check=False
    )
    return (
        json.loads(done.stdout)["seen"] if done.returncode == 0 else f"exit {done.returncode}: {done.stderr[-500:]}"
    ), server.seen


def compare(server, origin, binary, seed):
    client = CLIENTS[seed % len(CLIENTS)]
    request, server.plan = generate(random.Random(seed), client)
    request["url"] = f"{origin}/0/{server.plan['path']}"
    script = "console.log(JSON.stringify(await (await import('./clients.mjs')).main(JSON.parse(fs.readFileSync(0)))))"
    alone = ["node", "--input-type=module", "-e", script] if client == "fetch" else [".venv/bin/python", "clients.py"]
    direct = observe(server, alone, request)
    hosted = observe(server, [binary, "run", "mjs" if client == "fetch" else "py", "-"], request)
    if not direct[1]:
        sys.exit(f"seed {seed}: the server has seen nothing of {client}: {direct[0]}")
    if direct != hosted:
        print(
            f"seed {seed} differs",
            *(f"  {part!r:.900}" for part in (request, server.plan, direct, hosted)),
            sep="\n",
            flush=True,
        )
    return direct == hosted


def main(binary, seed="0", cases="300"):
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.handle_error = lambda *_: None
    threading.Thread(target=server.serve_forever, daemon=True).start()
    origin, binary = f"http://127.0.0.1:{server.server_port}", Path(binary).resolve()
    prepare(origin)
    with subprocess.Popen(
        [binary, "up", "--no-dashboard"], cwd=PROJECT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    ) as host:
        try:
            if not any(b"Ctrl" in line for line in host.stdout):
                sys.exit("the host has not started")
            threading.Thread(target=host.stdout.read, daemon=True).start()
            equal = [compare(server, origin, binary, each) for each in range(int(seed), int(seed) + int(cases))]
        finally:
            host.terminate()
    print(f"{sum(equal)} of {len(equal)} exchanges are equal")
    sys.exit(not all(equal))


if __name__ == "__main__":
    main(*sys.argv[1:])
