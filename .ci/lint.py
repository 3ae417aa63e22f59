"""Lints the files that were added after a commit, and checks the types of those that are not tests.

    python3 .ci/lint.py COMMIT

The script works on the repository of the current folder. Files that COMMIT already had are exempt, also after they
were changed or moved. Rust is left to clippy. `./justw lint` installs the linters and runs this script.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

MANES = Path(__file__).resolve().parents[1]
TOOLS = MANES / "target/lint"
SCRIPTS = (".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx")
TEST = re.compile(r"(^|/)tests?/|(^|/)test_[^/]*$|[._]test\.\w+$")
SHELL = re.compile(rb"#!.*\b(ba|da)?sh\b")


def git(*arguments: str) -> list[str]:
    return subprocess.check_output(["git", *arguments], text=True).split("\0")[:-1]


def new_files(commit: str) -> list[str]:
    """The files that the commit does not have, including those that are not committed yet."""
    if subprocess.run(["git", "cat-file", "-e", commit], check=False).returncode != 0:
        sys.exit(f"this clone lacks the commit {commit}; run `git fetch --unshallow`")
    added = git("diff", "-z", "--name-only", "--find-renames", "-l0", "--diff-filter=A", commit)
    # A file that has changed much is recognised only in the commit that has moved it.
    old = set(git("ls-tree", "-r", "-z", "--name-only", commit))
    options = ["-z", "--reverse", "--format=", "--name-status", "--find-renames", "-l0", "--diff-filter=R"]
    moves = git("log", *options, f"{commit}..HEAD")
    for source, target in zip(moves[1::3], moves[2::3], strict=True):
        if source in old:
            old.add(target)
    added = [file for file in added if file not in old]
    return [file for file in added + git("ls-files", "-z", "--others", "--exclude-standard") if Path(file).is_file()]


def is_shell(file: str) -> bool:
    with open(file, "rb") as content:
        return file.endswith(".sh") or SHELL.match(content.readline(200)) is not None


def run(*command: str | Path, folder: str | Path = ".", **variables: str) -> str:
    """Returns the output of a program if it fails, and an empty text otherwise."""
    try:
        ran = subprocess.run(
            command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False
        )
    except FileNotFoundError:
        return f"{command[0]} is not installed"
    return "" if ran.returncode == 0 else (ran.stdout + ran.stderr).strip() or f"exit code {ran.returncode}"


def about(files: list[str], output: str) -> str:
    """Removes findings about other files. A finding begins with `FILE:` or `FILE(`, and its details are indented."""
    kept = []
    is_kept = True
    for line in output.splitlines():
        if not line.startswith((" ", "\t")):
            place = re.match(r"([^\s:(]+\.\w+)[:(]\d", line)
            is_kept = Path(place[1]).as_posix() in files if place else not line.startswith("#")
        if is_kept:
            kept.append(line)
    return "\n".join(kept)


def mypy(*files: str) -> str:
    """Checks files whose modules have different names."""
    options = ["--strict", "--follow-imports=silent", "--python-version=3.11", f"--cache-dir={TOOLS}/mypy"]
    return run(TOOLS / "bin/mypy", *options, *files, MYPYPATH=str(MANES / "sdk-guest/python"))


def tsc(files: list[str]) -> str:
    sdk = MANES / "sdk-guest/js"
    options = {
        **dict.fromkeys(["strict", "noEmit", "allowJs", "checkJs", "allowImportingTsExtensions"], True),
        "target": "esnext",
        "module": "preserve",
        "moduleDetection": "force",
        "types": ["node"],
        "typeRoots": [str(TOOLS / "node_modules/@types")],
        "paths": {"manes": [str(sdk / "index.d.ts")], "manes/*": [str(sdk / "*.d.ts")]},
    }
    with tempfile.TemporaryDirectory() as folder:
        project = Path(folder) / "tsconfig.json"
        project.write_text(json.dumps({"compilerOptions": options, "files": [os.path.abspath(file) for file in files]}))
        return about(files, run(TOOLS / "node_modules/.bin/tsc", "--pretty", "false", "--project", project))


def go_vet(package: Path, files: list[str]) -> str:
    """Checks a package against the SDK of this checkout, which `manes build` would otherwise have to provide."""
    module = next((folder for folder in [package, *package.parents] if (folder / "go.mod").exists()), None)
    if module is None:
        return f"{package} belongs to no Go module"
    sdk = MANES / "sdk-guest/go"
    with tempfile.TemporaryDirectory() as folder:
        modules = Path(folder) / "go.mod"
        text = (module / "go.mod").read_text()
        modules.write_text(re.sub(r"(?m)^replace manes => .*$", lambda _: f'replace manes => "{sdk}"', text))
        own = [Path(file).name for file in files if Path(file).parent == package]
        # The native build leaves out the files for WebAssembly.
        is_for_wasm = any("wasip1" in name + (package / name).read_text() for name in own)
        outputs = [
            run("go", "vet", f"-modfile={modules}", ".", folder=package, GOPROXY="off", GOTOOLCHAIN="local", **target)
            for target in ([{}, {"GOOS": "wasip1", "GOARCH": "wasm"}] if is_for_wasm else [{}])
        ]
    return about(own, "\n".join(outputs)).strip()


def findings(files: list[str]) -> Iterator[tuple[str, str]]:
    """The name of each checker that has files to check, with what it has found."""
    python = [file for file in files if file.endswith((".py", ".pyi"))]
    scripts = [file for file in files if file.endswith(SCRIPTS)]
    go = [file for file in files if file.endswith(".go")]
    if python:
        yield "ruff", run(TOOLS / "bin/ruff", "check", "--no-cache", "--config", MANES / ".config/ruff.toml", *python)
    typed = [file for file in python if not TEST.search(file)]
    if of_sdk := [file for file in typed if file.startswith("sdk-guest/python/")]:
        yield "mypy", mypy(*of_sdk)
    # Scripts in different folders can have the same name.
    for file in sorted(set(typed) - set(of_sdk)):
        yield "mypy", mypy(file)
    if scripts:
        yield "oxlint", run(TOOLS / "node_modules/.bin/oxlint", "--deny-warnings", *scripts)
    if sources := [file for file in scripts if not TEST.search(file)]:
        yield "tsc", tsc(sources)
    if shell := [file for file in files if is_shell(file)]:
        yield "shellcheck", run("shellcheck", *shell)
    for package in sorted({Path(file).parent for file in go}):
        yield "go vet", go_vet(package, go)


def main() -> None:
    [commit] = sys.argv[1:]
    results = list(findings(new_files(commit)))
    failed = [f"{checker} failed:\n{found}" for checker, found in results if found]
    if failed:
        sys.exit("\n\n".join(failed))
    print(f"new files pass: {', '.join(dict.fromkeys(checker for checker, _ in results)) or 'there are none'}")


if __name__ == "__main__":
    main()
