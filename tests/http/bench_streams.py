"""Measures served components: `bench_streams.py MANES SITE RACER`, with the two fixtures of these names.

It gives the delay that Manes adds to the first piece of a proxied answer, and compares the processor time of a request
in WASI 0.3 with that in 0.2.
"""

import contextlib
import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ROUNDS = 3
STREAMS = 30
REQUESTS = 500
VERSIONS = {"site": "0.2", "racer": "0.3"}


class Model(BaseHTTPRequestHandler):
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: object) -> None:
        pass

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        for _ in range(3):
            time.sleep(0.05)
            self.wfile.write(f"data: {time.monotonic_ns()}\n\n".encode())


def first_piece_ms(client: http.client.HTTPConnection, path: str, headers: dict[str, str]) -> float:
    began = time.monotonic()
    client.request("GET", path, headers=headers)
    response = client.getresponse()
    first = response.readline()
    took = time.monotonic() - began
    if not first.startswith(b"data: ") or response.read().count(b"data: ") != 2:
        sys.exit(f"{path} has answered with the status {response.status}")
    return took * 1000


def processor_ms(process: int) -> float:
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) * 1000 / os.sysconf("SC_CLK_TCK")


def echo_ms(client: http.client.HTTPConnection, process: int, name: str, headers: dict[str, str]) -> float:
    before = processor_ms(process)
    for number in range(REQUESTS):
        client.request("POST", f"/v1/http/{name}/echo", str(number), headers)
        if client.getresponse().read() != str(number).encode():
            sys.exit(f"{name} has not answered with the body of the request")
    return (processor_ms(process) - before) / REQUESTS


def main(manes: str, *components: str) -> None:
    model = ThreadingHTTPServer(("127.0.0.1", 0), Model)
    threading.Thread(target=model.serve_forever, daemon=True).start()
    peer = f"127.0.0.1:{model.server_port}"
    sections = (
        f'[agent.{name}]\ncomponent = {json.dumps(file)}\nsubscribe = ["{name}"]\nserve = true\nstream = true\n'
        f'wasi = "{version}"\nhttp = ["GET http://{peer}/"]\n'
        for (name, version), file in zip(VERSIONS.items(), components, strict=True)
    )
    Path("manes.toml").write_text("".join(sections) + '[model.default]\nuses = "script"\n')
    create = [manes, "token", "create", "bench", "--topics", ">", "--rate", "100000000"]
    headers = {"Authorization": f"Bearer {subprocess.check_output(create, text=True).strip()}"}
    with subprocess.Popen([manes, "up", "--json", "--listen", "127.0.0.1:0"], stdout=subprocess.PIPE) as host:
        try:
            assert host.stdout
            door = http.client.HTTPConnection(json.loads(host.stdout.readline())["listen"].removeprefix("http://"))
            direct = http.client.HTTPConnection(peer)
            for name, version in VERSIONS.items():
                path = f"/v1/http/{name}/proxy?{peer}"
                delays = [first_piece_ms(door, path, headers) - first_piece_ms(direct, "/", {}) for _ in range(STREAMS)]
                print(f"WASI {version}: the first piece arrives {statistics.median(delays):.1f} ms later")
            rounds = [[echo_ms(door, host.pid, name, headers) for name in VERSIONS] for _ in range(ROUNDS)]
            old, new = (statistics.median(times) for times in zip(*rounds, strict=True))
            print(f"a request takes {old:.2f} ms of processor time in 0.2, and {new:.2f} ms in 0.3: {new / old:.2f}")
        finally:
            host.terminate()


if __name__ == "__main__":
    files = [os.path.abspath(file) for file in sys.argv[1:]]
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        os.environ |= {"MANES_HOME": f"{folder}/home", "MANES_LEDGER": f"{folder}/ledger"}
        main(*files)
