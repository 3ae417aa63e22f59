"""The text with a program's own files. It is stored in the ledger, so it must have no secrets."""

import base64
import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from manes_program import Problem
from manes_program.sources import Sources

TEXT_BYTES_MAX = 4 << 20
DATA_BYTES_MAX = 1 << 20

_DATA = re.compile(
    r"\.(csv|html|j2|jinja2?|jpe?g|jsonl?|md|pdf|png|prompt|sql|toml|tsv|txt|xml|ya?ml)$"
)
_SECRET_NAME = re.compile(
    r"secret|credential|passw|service.?account|(?<![a-z])(env|(api)?keys?|tokens?)(?![a-z])", re.I
)
_SECRET_CONTENT = re.compile(
    rb"PRIVATE KEY-----|\bsk-[\w-]{20}|(api.?key|secret|password|token)[\"']? *[:=] *[\"']?[\w+/-]{8}",
    re.I,
)
_FOREIGN = {"__pycache__", "node_modules", "target", "venv"}


def text(sources: Sources) -> str:
    """Returns what ``manes._program.exports`` loads."""

    def inside(path: Path) -> str:
        return "/" + "/".join(path.relative_to(sources.project).parts)

    texts, binaries = {}, {}
    for file in [*sorted(sources.outlines), *_data_files(sources)]:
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


def _data_files(sources: Sources) -> Iterator[Path]:
    """Yields the data files that go with the program, and tells the author about each decision."""
    named = sorted(_named(sources), key=lambda file: (file.stat().st_size, file))
    ignored, room = _ignored(sources, named), DATA_BYTES_MAX
    verdicts: dict[str, list[str]] = {}
    for file in named:
        name = file.relative_to(sources.project).as_posix()
        if file.stat().st_size > room:
            verdict = "left out, as data over 1 MiB needs `directories`"
        elif file in ignored:
            verdict = "left out, as Git ignores them"
        elif _SECRET_NAME.search(name) or _SECRET_CONTENT.search(file.read_bytes()):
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
    """Yields the data files whose name, or whose folder's name, ends a string in the program."""
    ends = {text.partition("*")[0].rstrip("/").rpartition("/")[2] for text in sources.texts}
    reserved = set(_of_the_host(sources.project))
    for path, folders, names in os.walk(sources.project):
        folder = Path(path)
        folders[:] = [
            name
            for name in folders
            if not (name.startswith(".") or name in _FOREIGN or folder / name in reserved)
            and not os.path.exists(folder / name / "pyvenv.cfg")
        ]
        for file in (folder / name for name in names if not name.startswith((".", "manes."))):
            is_named = file.name in ends or (folder != sources.project and folder.name in ends)
            if (
                is_named
                and _DATA.search(file.name)
                and file not in reserved
                and not file.is_symlink()
            ):
                yield file


def _of_the_host(project: Path) -> Iterator[Path]:
    """Yields the files of secrets and the granted folders that a manifest names."""
    for folder in (project, *project.parents):
        if (manifest := folder / "manes.toml").is_file():
            for path in re.findall(
                r"\b(?:file|host)\s*=\s*[\"']([^\"']+)", manifest.read_text("utf-8")
            ):
                yield (folder / path).resolve()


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
