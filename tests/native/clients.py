"""Sends one described request with a real client, and returns what it has seen. `clients.mjs` does so with fetch."""

import asyncio
import hashlib
import json
import subprocess
import sys
import tempfile
from pathlib import Path

import aiohttp
import httpx
import requests


def with_requests(method, url, headers, body, timeout):
    answer = requests.request(method, url, headers=headers, data=body, timeout=timeout)
    return answer.status_code, answer.headers.get("x-note"), answer.content


def with_httpx(method, url, headers, body, timeout):
    answer = httpx.request(method, url, headers=headers, content=body, timeout=timeout, follow_redirects=True)
    return answer.status_code, answer.headers.get("x-note"), answer.content


def with_aiohttp(method, url, headers, body, timeout):
    async def send():
        texts = {name: value.decode(errors="replace") for name, value in headers.items()}
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(sock_read=timeout)) as session,
            session.request(method, url, headers=texts, data=body) as answer,
        ):
            return answer.status, answer.headers.get("x-note"), await answer.read()

    return asyncio.run(send())


def with_curl(method, url, headers, body, timeout):
    with tempfile.TemporaryDirectory() as name:
        out = Path(name, "out")
        out.touch()
        command = ["curl", "-sSLg", "--compressed", "-o", out, "-w", "%{http_code} %header{x-note}", url]
        command += ["-I", "-o", "/dev/null"] if method == "HEAD" else ["-X", method]
        command += [word for key, value in headers.items() for word in ("-H", key.encode() + b": " + value)]
        command += ["--data-binary", "@-"] * (body is not None) + ["--max-time", str(timeout)] * bool(timeout)
        done = subprocess.run(command, input=body or b"", capture_output=True, check=False)
        if done.returncode:
            return f"exit {done.returncode}", None, b""
        status, _, note = done.stdout.decode("latin-1").partition(" ")
        return int(status), note, b"" if method == "HEAD" else out.read_bytes()


def main(case):
    headers = {name: bytes.fromhex(value) for name, value in case["headers"].items()}
    body = case["body"] and bytes.fromhex(case["body"][0]) * case["body"][1]
    try:
        status, note, content = globals()["with_" + case["client"]](
            case["method"], case["url"], headers, body, case["timeout"]
        )
    except (OSError, httpx.HTTPError, aiohttp.ClientError) as error:
        return {"seen": "time-out" if "time" in repr(error).lower() else repr(error)}
    return {"seen": [status, ascii(note), len(content), hashlib.sha256(content).hexdigest()]}


if __name__ == "__main__":
    print(json.dumps(main(json.load(sys.stdin))))
