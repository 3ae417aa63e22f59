"""Builds a native program, and answers its lines as the host would."""

import base64
import collections
import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
import sysconfig
import textwrap
import venv
from pathlib import Path
from types import SimpleNamespace

SDK = Path(__file__).parents[1]
TIME = 1_600_000_000_000


def unpack(files, folder):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for name, file in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(file["text"].encode() if "text" in file else base64.b64decode(file["base64"]))
        (folder / name).chmod(0o755 if file.get("executable") else 0o644)


class Native:
    def __init__(self, folder):
        self.folder, self.project = folder, folder / "project"
        self.memory, self.answers, self.parent = {}, {}, None
        #: The first text that each own tool has reported, which later turns get as if they were catching up.
        self.results = {}
        self.env = {"PATH": os.defpath, "HOME": f"{folder}/home", "TMPDIR": f"{folder}/tmp", "PYTHONHASHSEED": "0"}
        venv.create(self.project / ".venv", symlinks=True)
        [self.site] = self.project.glob(".venv/lib/*/site-packages")
        (self.site / "tests.pth").write_text(sysconfig.get_path("purelib"))

    def write(self, files):
        for name, text in files.items():
            (self.project / name).parent.mkdir(parents=True, exist_ok=True)
            (self.project / name).write_text(textwrap.dedent(text))

    def track(self, *names):
        for words in (["init", "-q"], ["add", "--", *(names or [".", ":!.venv"])]):
            subprocess.run(["git", *words], cwd=self.project, check=True)

    def install(self, name, text):
        self.write({self.site / f"{name}.py": text, self.site / f"{name}-1.0.dist-info/RECORD": f"{name}.py,,"})
        self.write({self.site / f"{name}-1.0.dist-info/METADATA": f"Name: {name}"})

    def build(self, text, function="f", source="agent.py", **variables):
        self.write({source: text})
        command = [sys.executable, "-B", SDK / "manes_native_build.py", source, function, self.folder / "a.wasm"]
        subprocess.run(command, cwd=self.project, env=os.environ | variables, check=True)
        self.program = json.loads((self.folder / "a.program").read_text())
        # The linked SDK can use its bytecode.
        unpack({name: file for name, file in self.program["code"].items() if "/" not in name}, self.folder / "code")
        for name in {name.partition("/")[0] for name in self.program["code"] if "/" in name}:
            (self.folder / "code" / name).symlink_to(SDK / name)
        self.renew()

    def renew(self):
        for name, files in (("app", self.program["files"]), ("home", {}), ("tmp", {})):
            unpack(files, self.folder / name)

    def start(self, variables, **options):
        python, *rest = (word.format(code=self.folder / "code") for word in self.program["command"])
        command = [self.project / python, *(word for word in rest if word != "-B")]
        return subprocess.Popen(command, cwd=self.folder / "app", env=self.env | variables, **options)

    @contextlib.contextmanager
    def forking(self):
        self.parent, its = socket.socketpair(type=socket.SOCK_SEQPACKET)
        runner = ["/bin/sh", "-c", f"echo {self.folder}/app; read end"]
        with its, self.start({"MANES_RUNNER": json.dumps(runner)}, stdin=its), self.parent:
            its.close()
            yield

    def turn(self, text="hello", setting=None, together=1, order=list, **opening):
        """The host holds requests for HTTP until it has ``together`` of them, and answers them in this order."""
        with contextlib.ExitStack() as stack:
            ours, theirs = zip(*(socket.socketpair() for _ in range(2)), strict=True)
            numbers = [each.fileno() for each in theirs]
            if self.parent:
                socket.send_fds(self.parent, [b"."], [*numbers, 2])
            else:
                channel = {"MANES_CHANNEL": str(numbers[1])}
                stack.enter_context(self.start(channel, pass_fds=numbers[1:], stdin=subprocess.DEVNULL))
            for own, other in zip(ours, theirs, strict=True):
                other.close()
                stack.enter_context(own).settimeout(120)
            event = dict.fromkeys(["id", "topic", "source", "flow", "cause", "time"], "a")
            event |= {"content_type": "text/plain", "data": {"Text": text}, "extensions": [["partitionkey", "t"]]}
            config = {"manes.program": json.dumps({"thread": "thread/"} | (setting or {}))}
            first = {"event": event, "attempt": 1, "seed": "1", "time": TIME, "env": {}, "config": config} | opening
            seen = self.converse(stack.enter_context(ours[1].makefile("rb")), ours[1], first, together, order)
        self.renew()
        return seen

    def converse(self, lines, channel, first, together, order):
        def send(line):
            channel.sendall(json.dumps(line).encode() + b"\n")

        seen = SimpleNamespace(calls=[], warnings="", printed="", cancelled=[])
        held, counts = [], collections.Counter()
        send(first)
        for line in map(json.loads, lines):
            match line:
                # The host answers these two without a record.
                case {"call": "http.silence", "id": number}:
                    send({"id": number, "result": None})
                case {"call": "tools.call", "args": ["own/:answer", _], "id": number}:
                    send({"id": number, "result": {"Ok": {"text": "", "data": '{"offered": []}'}}})
                case {"call": name, "args": arguments, "id": number}:
                    seen.calls.append([name, *arguments])
                    counts[key := json.dumps(seen.calls[-1])] += 1
                    held.append((f"{key}{counts[key]}", number, self.answer(name, *arguments)))
                    if name != "http.send" or len(held) == together:
                        for stream, number, (one, *rest) in order(sorted(held)):
                            for each in [one | {"stream": stream, "time": TIME + 60_000}, *rest]:
                                send({"id": number} | each)
                        held.clear()
                case {"log": [_, text, _]}:
                    seen.warnings += f"{text}\n"
                case {"stdout": text} | {"stderr": text}:
                    seen.printed += text
                case {"cancel": number}:
                    seen.cancelled.append(number)
                case {"end": end}:
                    seen.text = end["Ok"][0]["data"]["Text"] if end.get("Ok") else end
                    return seen
        raise AssertionError("the process has ended without a result")

    def answer(self, name, *arguments):
        result = None
        match name, *arguments:
            case _ if name in self.answers:
                return self.answers[name]
            case "http.send", request:
                result = {"status": 200, "headers": [], "body": request["body"]}
            case "memory.scan", prefix, after, _:
                keys = sorted(key for key in self.memory if key.startswith(prefix) and key > after)
                result = [{"key": key, "value": self.memory[key], "version": 1, "changed": ""} for key in keys]
            case "memory.put", key, value, _:
                self.memory[key] = value
            case "memory.remove", key, _:
                del self.memory[key]
            case ["tools.available"]:
                return [{"result": []}]
            case "tools.call", tool, given:
                text = self.results.setdefault(tool, json.loads(given).get("text", ""))
                result = {"text": text, "data": '{"inside": true, "call": 1}'}
        return [{"result": {"Ok": result}}]
