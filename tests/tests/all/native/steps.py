"""Carries out the steps in its event, and returns their results. `steps.js` does the same."""

import concurrent.futures
import datetime
import json
import os
import random
import signal
import socket
import subprocess
import urllib.request
import uuid
from pathlib import Path

VERSION = "first"
seen = []


def refund(amount):
    return f"refunded {amount}"


def shell(command):
    return subprocess.getoutput(command).strip()


def post(url, data):
    request = urllib.request.Request(url, json.dumps(data).encode(), {"content-type": "application/json"})
    with urllib.request.urlopen(request) as answer:
        return answer.read().decode()


def ask(results):
    body = {"model": "m", "stream": True, "messages": [{"role": "user", "content": json.dumps(results)}]}
    lines = post("https://api.openai.com/v1/chat/completions", body).splitlines()
    chunks = [json.loads(line[6:]) for line in lines if line.startswith("data: {")]
    return "".join(choice["delta"].get("content") or "" for chunk in chunks for choice in chunk["choices"])


def dispatch(url):
    tools = [{"type": "function", "function": {"name": "pay_out", "parameters": {"type": "object"}}}]
    messages = [{"role": "user", "content": "Pay."}]
    while True:
        body = {"model": "m", "stream": True, "messages": messages, "tools": tools}
        lines = post("https://api.openai.com/v1/chat/completions", body).splitlines()
        deltas = [json.loads(line[6:])["choices"][0]["delta"] for line in lines if line.startswith("data: {")]
        if not (calls := [call for delta in deltas for call in delta.get("tool_calls", [])]):
            return "".join(delta.get("content", "") for delta in deltas)
        messages.append({"role": "assistant", "tool_calls": calls})
        for call in calls:
            result = f"paid {post(url, json.loads(call['function']['arguments']))} at {shell('date +%N')}"
            messages.append({"role": "tool", "tool_call_id": call["id"], "content": result})


def parallel(url):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        tasks = [pool.submit(lambda n: post(url, [post(url, n), str(uuid.uuid4())]), n) for n in range(3)]
        return [task.result() for task in tasks]


def tcp(address):
    host, port = address.split(":")
    with socket.create_connection((host, int(port))) as stream:
        stream.sendall(b"GET /direct HTTP/1.1\r\nhost: direct\r\n\r\n")
        return stream.makefile("rb").read(12).decode()


def main(data):
    results = []
    steps = {
        "ask": lambda: ask(results),
        "crash": lambda: os.kill(os.getpid(), signal.SIGSEGV),
        "dispatch": dispatch,
        "env": os.environ.get,
        "keep": lambda item: seen.append(item) or list(seen),
        "now": lambda: datetime.datetime.now().isoformat(),
        "parallel": parallel,
        "post": lambda url: post(url, results),
        "random": lambda: [random.random(), str(uuid.uuid4())],
        "read": lambda path: Path(path).read_text(),
        "refund": refund,
        "sh": shell,
        "tcp": tcp,
        "version": lambda: VERSION,
    }
    for name, *arguments in data["steps"]:
        try:
            results.append(steps[name](*arguments))
        except Exception as error:
            results.append(f"caught: {error}")
    return {"results": results}
