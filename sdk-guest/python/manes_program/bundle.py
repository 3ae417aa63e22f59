"""The text with a program's own files. It is stored in the ledger, so it must have no secrets."""

import base64
import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from manes_program import Problem, private
from manes_program.sources import Sources

TEXT_BYTES_MAX = 4 << 20
DATA_BYTES_MAX = 1 << 20

_DATA = re.compile(
    r"\.(csv|html|j2|jinja2?|jpe?g|jsonl?|md|pdf|png|prompt|sql|toml|tsv|txt|xml|ya?ml)$"
)
_FOREIGN = {"__pycache__", "node_modules", "target", "venv"}


def pack(sources: Sources) -> tuple[str, list[Path]]:
    """Returns what ``manes._program.exports`` loads, and the files that this text depends on."""
    private.check_modules(sources)
    named = sorted(_named(sources), key=lambda file: (file.stat().st_size, file))
    files = [*sorted(sources.outlines), *_data_files(sources, named)]
    rules = {rule for file in named for rule in _ignore_files(file)}
    return _text(sources, files), [*files, *sorted(rules)]


def _text(sources: Sources, files: list[Path]) -> str:
    def inside(path: Path) -> str:
        return "/" + "/".join(path.relative_to(sources.project).parts)

    texts, binaries = {}, {}
    for file in files:
        content = file.read_bytes()
        try:
            texts[inside(file)] = content.decode()
        except UnicodeDecodeError:
            binaries[inside(file)] = base64.b64encode(content).decode()
    program = {
        "module": sources.module,
        "function": sources.function,
        "roots": [inside(root) for root in sources.roots if root.is_dir()],
        "names": sorted(sources.names),
        "texts": texts,
        "binaries": binaries,
    }
    result = json.dumps(program, ensure_ascii=False)
    if len(result.encode()) > TEXT_BYTES_MAX:
        raise Problem(
            "the program's own files have more than 4 MiB; install a part of them as a package"
        )
    return result


def _data_files(sources: Sources, named: list[Path]) -> Iterator[Path]:
    """Yields the data files that go with the program, and tells the author about each decision."""
    ignored, room = _ignored(sources, named), DATA_BYTES_MAX
    verdicts: dict[str, list[str]] = {}
    for file in named:
        name = file.relative_to(sources.project).as_posix()
        if file.stat().st_size > room:
            verdict = "left out, as data over 1 MiB needs `directories`"
        elif file in ignored:
            verdict = "left out, as Git ignores them"
        elif private.may_have_secret(name, file.read_bytes()):
            verdict = "left out, as they may have secrets"
        else:
            verdict = "in the program"
            room -= file.stat().st_size
            yield file
        verdicts.setdefault(verdict, []).append(name)
    for verdict, names in verdicts.items():
        more = f" and {len(names) - 10} more" if len(names) > 10 else ""
        print(f"data files {verdict}: {', '.join(names[:10])}{more}")


def _named(sources: Sources) -> Iterator[Path]:
    """Yields the data files whose name ends a string, or whose folder's name ends a path."""
    ends = set(map(_end, sources.texts))
    path_ends = {_end(path) for outline in sources.outlines.values() for path in outline.paths}
    reserved = private.of_the_host()
    if any(map(sources.project.is_relative_to, reserved)):
        return
    for path, folders, names in os.walk(sources.project):
        folder = Path(path)
        folders[:] = [
            name
            for name in folders
            if not (name.startswith(".") or name in _FOREIGN or folder / name in reserved)
            and not os.path.exists(folder / name / "pyvenv.cfg")
        ]
        for file in (folder / name for name in names if not name.startswith((".", "manes."))):
            is_named = file.name in ends or (folder != sources.project and folder.name in path_ends)
            if (
                is_named
                and _DATA.search(file.name)
                and file not in reserved
                and not file.is_symlink()
            ):
                yield file


def _end(path: str) -> str:
    """Returns the last part of a path that is not a pattern."""
    return next((part for part in reversed(path.split("/")) if part and "*" not in part), "")


def _ignore_files(file: Path) -> Iterator[Path]:
    for folder in file.parents:
        if (rules := folder / ".gitignore").is_file():
            yield rules
        if (folder / ".git").exists():
            return


def _ignored(sources: Sources, files: list[Path]) -> set[Path]:
    if not files or not shutil.which("git"):
        return set()
    paths = b"\0".join(map(bytes, [sources.source, *files]))
    command = ["git", "check-ignore", "-z", "--stdin"]
    found = subprocess.run(
        command, input=paths, cwd=sources.project, capture_output=True, check=False
    )
    ignored = {Path(os.fsdecode(path)) for path in found.stdout.split(b"\0")}
    # If the whole project is ignored, that says nothing about a file.
    return set() if sources.source in ignored else ignored
