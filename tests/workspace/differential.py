"""Plays the same generated work in a workspace and in plain bash: differential.py MANES FIRST_SEED COUNT.

Each step must print the same in both. Afterwards, the export must equal the plain folder, and the patch must reproduce
all that git calls source. A file that was only moved counts as source wherever it is, and no other file in `skip` does.
"""

import contextlib
import json
import os
import random
import shlex
import shutil
import stat
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

TURNS, STEPS = 2, 24
FOLDERS = ["src", "src/make", "src/build", "build", "lib", "a b", "out", "src/ünï"]
NAMES = ["a.py", "b.log", "c d", "-x", "keep.log", "q'uote", "tab\t", "é.txt", "[x]", "#h", "e.{a,b}", "new\nline"]
PATTERNS = ["lib", "*.log", "!keep.log", "/out/", "src/*/a.py", "\\#h", "**/c d", "*.{a,b}", "[x]", "!lib", "é*"]
ENCODINGS = [("utf-8", "\n"), ("utf-8", "\r\n"), ("latin-1", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\n")]
INDEXES = ["--index-version 2", "--index-version 4", "--split-index"]
# Whether an empty folder in `skip` outlasts its sandbox depends on what it once contained.
TIDY = "find . -regex '.*/build\\(/.*\\)?' -type d -empty -delete; echo tidy"
MANIFEST = """
[role.coder]
prompt = "Work."
tools = ["repo/*"]
history_kib = 0
[workspace.repo]
template = "checkout"
skip = ["build"]
[model.default]
uses = "openai/mock"
url = "http://127.0.0.1:{port}/v1"
"""
GIT = {"GIT_CONFIG_GLOBAL": os.devnull, "GIT_EDITOR": "true", "LANG": "C.UTF-8"} | {
    f"GIT_{who}_{what}": "a" for who in ["AUTHOR", "COMMITTER"] for what in ["NAME", "EMAIL"]
}

Call = tuple[str, dict[str, str]]
Entry = tuple[int, bytes]


def bash(command: str, folder: Path) -> "subprocess.CompletedProcess[bytes]":
    return subprocess.run(["bash", "-c", command], cwd=folder, capture_output=True, check=False)


def files(top: Path) -> dict[str, Entry]:
    """The mode and the content of each file and link, apart from git's own."""
    found: dict[str, Entry] = {}
    for folder, inner, names in os.walk(top):
        inner[:] = [name for name in inner if name != ".git"]
        for path in (Path(folder, name) for name in inner + names):
            mode = path.lstat().st_mode
            if not stat.S_ISDIR(mode):
                content = os.fsencode(os.readlink(path)) if stat.S_ISLNK(mode) else path.read_bytes()
                found[str(path.relative_to(top))] = (mode, content)
    return found


def source(top: Path, options: str) -> set[str]:
    return {os.fsdecode(name) for name in bash(f"git ls-files -z {options}", top).stdout.split(b"\0")[:-1]}


def is_skipped(path: str) -> bool:
    return "build" in path.split("/")


class Shell:
    """The plain side. It invents each step from its own files, and follows each file by its inode."""

    def __init__(self, seed: int, top: Path) -> None:
        self.random, self.top, self.made = random.Random(seed), top, 0
        self.origins: dict[str, str] = {}
        # The files in `skip` that are source all the same.
        self.kept: set[str] = set()
        # Those that were kept at any time in this sandbox.
        self.ever: set[str] = set()

    def path(self, folders: list[str] = FOLDERS) -> str:
        return f"{self.random.choice(folders)}/{self.random.choice(NAMES)}"

    def create(self, path: str) -> str:
        self.made += 1
        encoding, end = self.random.choice(ENCODINGS)
        content = f"café {self.made}{end}one{end}two{end}".encode(encoding)
        escaped, file = "".join(f"\\x{byte:02x}" for byte in content), shlex.quote(path)
        return f"mkdir -p {shlex.quote(os.path.dirname(path))}; rm -rf {file}; printf '{escaped}' > {file}"

    def prepare(self) -> None:
        outside = [folder for folder in FOLDERS if not is_skipped(folder)]
        steps = [self.create(self.path(outside)) for _ in range(14)]
        patterns = shlex.join(self.random.sample(PATTERNS, 4))
        steps += [f"git init -q --object-format={self.random.choice(['sha1', 'sha1', 'sha256'])}", "git add -A"]
        steps += [f"git update-index {self.random.choice(INDEXES)}", f"printf '%s\\n' {patterns} > .gitignore"]
        steps += ["git add .gitignore", "git commit -qm first", self.create(self.path(outside))]
        # The copy lacks what git ignores.
        steps.append("git clean -qfdX")
        bash("set -e\n" + "\n".join(steps), self.top).check_returncode()
        self.origins = {path: path for path in files(self.top)}

    def command(self) -> str:
        present = sorted(path for path in files(self.top) if not path.endswith(".gitignore")) or ["missing"]
        file, new, pick = self.random.choice(present), self.path(), self.random.choice
        old, to, quoted = shlex.quote(file), shlex.quote(new), [shlex.quote(folder) for folder in FOLDERS]
        room = f"mkdir -p {shlex.quote(os.path.dirname(new))} &&"
        folder, other = self.random.sample([name for name in quoted if name != "src"], 2)
        # The modes are those that git knows. Whether a checkout resets any other depends on the clock.
        rules = pick([".gitignore", "src/.gitignore", ".git/info/exclude"])
        return pick(
            [
                self.create(new),
                f"{room} mv -nT {old} {to}",
                f"{room} git mv {old} {to}",
                f"[ ! -e {other} ] && mv {folder} {other}",
                f"[ ! -e {other} ] && git mv {folder} {other}",
                f"{room} cp -nPT {old} {to}",
                f"{room} ln -sT {shlex.quote(pick(NAMES))}{self.made} {to}",
                f"[ ! -L {old} ] && chmod {pick(['+x', '-x', '755'])} {old}",
                f"[ ! -L {old} ] && echo more >> {old}",
                f"rm {old}",
                f"git --literal-pathspecs {pick(['add -f', 'rm -q --cached', 'rm -qf', 'checkout -q --'])} {old}",
                pick(["git add -A", "git commit -qam next", "git stash -q && git stash pop -q", "git reset -q"]),
                f"echo {shlex.quote(pick(PATTERNS))} >> {rules}",
            ]
        )

    def step(self) -> tuple[Call, str]:
        """Takes a step here, and returns its call with a text that the call's result must contain."""
        before = files(self.top)
        editable = sorted(path for path, (mode, text) in before.items() if stat.S_ISREG(mode) and b"one" in text)
        if editable and self.random.random() < 0.15:
            return self.edit(self.random.choice(editable))
        command = f"{{ {self.command()}; }} > /dev/null 2>&1; echo status $?"
        with contextlib.ExitStack() as pinned:
            inodes: dict[int, str] = {}
            for path in before:
                descriptor = os.open(self.top / path, os.O_PATH | os.O_NOFOLLOW)
                pinned.callback(os.close, descriptor)
                inodes[os.fstat(descriptor).st_ino] = path
            printed = bash(command, self.top).stdout.decode()
            came = {path: inodes.get((self.top / path).lstat().st_ino, path) for path in files(self.top)}
        known = {path for path in before if not is_skipped(path)} | self.kept
        came = {path: old if old in known else path for path, old in came.items()}
        self.ever |= known
        self.kept = {path for path, old in came.items() if old in known or path in self.ever or not is_skipped(path)}
        # A file that was created in the place of a removed one counts as that file.
        self.origins = {path: self.origins.get(old, old) for path, old in came.items()}
        return ("run", {"command": command}), printed

    def edit(self, path: str) -> tuple[Call, str]:
        content, word = (self.top / path).read_bytes(), self.random.choice(["plain", "fermé"])
        call = ("edit", {"path": path, "old": "one\n", "new": f"{word}\none\n"})
        if b"\xe9" in content and not word.isascii():
            return call, "not in UTF-8"
        end = b"\r\n" if b"\r\n" in content else b"\n"
        (self.top / path).write_bytes(content.replace(b"one", word.encode() + end + b"one"))
        return call, "changed"


def model(answer: Callable[[list[str]], Call | None]) -> HTTPServer:
    class Model(BaseHTTPRequestHandler):
        def log_message(self, format: str, *args: object) -> None:
            pass

        def do_POST(self) -> None:
            request = json.loads(self.rfile.read(int(self.headers["content-length"])))
            results = [message["content"] for message in request["messages"] if message["role"] == "tool"]
            delta: dict[str, Any] = {"content": "Done."}
            if call := answer(results):
                function = {"name": f"repo__{call[0]}", "arguments": json.dumps(call[1])}
                delta = {"tool_calls": [{"index": 0, "id": f"c{len(results)}", "function": function}]}
            choice = {"delta": delta, "message": delta, "finish_reason": "tool_calls" if call else "stop"}
            body = json.dumps({"choices": [choice]})
            self.send_response(200)
            self.send_header("content-type", "text/event-stream" if request.get("stream") else "application/json")
            self.end_headers()
            self.wfile.write((f"data: {body}\n\ndata: [DONE]\n\n" if request.get("stream") else body).encode())

    server = HTTPServer(("127.0.0.1", 0), Model)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def differences(what: str, expected: dict[str, Entry], found: dict[str, Entry]) -> list[str]:
    paths = sorted(path for path in expected.keys() | found.keys() if expected.get(path) != found.get(path))
    return [f"{what} has {found.get(path)} at {path!r}, instead of {expected.get(path)}" for path in paths]


def after_patch(template: Path, shell: Shell) -> dict[str, Entry]:
    """The template, with the changes of all that git calls source before or after them."""
    old, new, was_source = files(template), files(shell.top), source(template, "-co --exclude-standard")
    is_source = source(shell.top, "-co --exclude-standard") | was_source
    removed = was_source - new.keys()
    is_source |= {path for path, origin in shell.origins.items() if origin in removed}
    kept = {path: entry for path, entry in new.items() if path in is_source and path in shell.kept}
    return {path: entry for path, entry in old.items() if path not in was_source} | kept


def as_in_git(entries: dict[str, Entry]) -> dict[str, Entry]:
    return {path: (mode & 0o170100, content) for path, (mode, content) in entries.items()}


def play(binary: str, seed: int, folder: Path) -> list[str]:
    template, plain = folder / "checkout", folder / "plain"
    plain.mkdir()
    shell = Shell(seed, plain)
    shell.prepare()
    shutil.copytree(plain, template, symlinks=True)
    played: list[tuple[Call, str]] = []
    faults: list[str] = []

    def answer(results: list[str]) -> Call | None:
        if results and played[-1][1] not in results[-1]:
            faults.append(f"{played[-1][0]} has given {results[-1]!r} instead of {played[-1][1]!r}")
        if faults or len(results) == STEPS:
            return None
        played.append(shell.step() if results else (("run", {"command": TIDY}), bash(TIDY, plain).stdout.decode()))
        return played[-1][0]

    def manes(*words: str) -> bytes:
        return subprocess.run([binary, *words], cwd=folder, capture_output=True, check=True).stdout

    with model(answer) as server:
        (folder / "manes.toml").write_text(MANIFEST.format(port=server.server_port))
        for _ in range(TURNS):
            flow = json.loads(manes("run", "coder", "Work.", "--thread", "t", "--json"))["flow"]
            # The sandbox has ended, and with it the skipped files.
            for path in files(plain).keys() - shell.kept:
                (plain / path).unlink()
            shell.ever.clear()
        server.shutdown()
    manes("workspace", "export", flow, "export")
    faults += differences("the export", files(plain), files(folder / "export"))
    expected = after_patch(template, shell)
    (folder / "patch").write_bytes(manes("workspace", "diff", flow))
    if (applied := bash("git apply --allow-empty ../patch", template)).returncode:
        faults.append(f"git refuses the patch: {applied.stderr!r}")
    faults += differences("the patched template", as_in_git(expected), as_in_git(files(template)))
    return faults and faults + [f"  step: {call}" for call, _ in played]


def main(binary: str, first: int, count: int) -> bool:
    os.umask(0o022)
    has_failed = False
    with tempfile.TemporaryDirectory() as top:
        os.environ |= GIT | {"MANES_HOME": os.environ.get("MANES_HOME", f"{top}/home")}
        for seed in range(first, first + count):
            (folder := Path(top, str(seed))).mkdir()
            faults = play(binary, seed, folder)
            print("\n".join(f"seed {seed}: {line}" for line in faults or ["equal"]), flush=True)
            has_failed |= bool(faults)
    return has_failed


if __name__ == "__main__":
    sys.exit(main(os.path.abspath(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])))
