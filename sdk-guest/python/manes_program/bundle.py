"""The text with a program's own files. It is stored in the ledger, so it must have no secrets."""

import base64
import json
import os
import re
import zlib
from collections.abc import Iterable, Iterator
from itertools import islice
from pathlib import Path

from manes_program import Problem, private
from manes_program.libraries import uses
from manes_program.sources import Sources, walk
from manes_program.tracked import Tracked, line_for

TEXT_BYTES_MAX = 4 << 20
DATA_BYTES_MAX = 1 << 20
#: The most files of a project about which a program can warn.
WITHHELD_MAX = 5000
PACKED, UNTRACKED = "in the program", "left out, as Git does not track them"

_DATA = re.compile(
    r"\.(cfg|conf|csv|gql|graphql|html|ini|j2|jinja2?|jpe?g|jsonl?|mdx?|mustache|pdf|png|prompt"
    r"|properties|rst|sql|template|tmpl|toml|tsv|txt|xml|ya?ml)$"
)


def pack(sources: Sources, own: object = None) -> tuple[str, list[Path]]:
    """Returns what ``manes._program.exports`` loads, and the files that this text depends on."""
    private.check_modules(sources)
    tracked = Tracked(sources)
    verdicts = data_files(sources, tracked)
    for problem in tracked.problems[:1] if UNTRACKED in verdicts else ():
        print(problem)
    for verdict, judged in verdicts.items():
        print(f"data files {verdict}: {listed(sources, judged)}{cure(sources, verdict, judged)}")
    files = [*sorted(sources.outlines), *verdicts.get(PACKED, [])]
    folders = {each for top in tracked.listed for file in walk(top) for each in file.parents if top in each.parents}
    lists = [*tracked.inputs, *tracked.listed, *sorted(folders)] if verdicts or tracked.listed else []
    return _text(sources, files, own), [*files, *lists]


def cure(sources: Sources, verdict: str, files: list[Path]) -> str:
    """Returns the end of a message, with the lines that make untracked files available."""
    if verdict != UNTRACKED:
        return ""
    paths = sorted({file if file.parent == sources.project else file.parent for file in files})
    folders = (path.relative_to(sources.project).as_posix() for path in paths if path.is_dir())
    grants = ", ".join(f'{{ host = "{name}", guest = "/{name}", access = "read" }}' for name in folders)
    grant = f"grant data with `directories = [{grants}]`" if grants else "move data into a folder in `directories`"
    return f"; {grant}, or store source with `git add` or {line_for(paths)}"


def listed(sources: Sources, files: list[Path]) -> str:
    """Returns the names of files for a message."""
    names = [file.relative_to(sources.project).as_posix() for file in files]
    return ", ".join(names[:10]) + (f" and {len(names) - 10} more" if len(names) > 10 else "")


def _text(sources: Sources, files: list[Path], own: object) -> str:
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
        "own_state": _own_state(sources),
        "required_ids": required_ids(file.read_bytes() for file in sources.outlines),
        "withheld": sorted(
            zlib.crc32(os.fsencode(inside(each))) for each in _withheld(sources, files)
        ),
        "dotenv": os.environ.get("MANES_DOTENV_NAMES", "").split(),
    }
    result = json.dumps(program | ({"own": own} if own else {}), ensure_ascii=False)
    if len(result.encode()) > TEXT_BYTES_MAX:
        raise Problem(
            "the program's own files have more than 4 MiB; install a part of them as a package"
        )
    return result


def _own_state(sources: Sources) -> list[str]:
    """Returns what the program keeps in the memory by itself."""
    if uses(sources.imports, "manes.memory"):
        return ["store", "thread"]
    words = {name for each in sources.imports for name in each.names}
    words.update(*(outline.attributes for outline in sources.outlines.values()))
    return ["thread"] if words & {"ThreadSaver", "ThreadSession"} else []


def required_ids(sources: Iterable[bytes]) -> list[str]:
    """Returns the ids of LangGraph's server that the program takes from its config without a fallback."""
    found = (re.findall(rb"""\]\[["'](assistant_id|graph_id)["']\]""", text) for text in sources)
    return sorted({name.decode() for names in found for name in names})


def _withheld(sources: Sources, files: list[Path]) -> set[Path]:
    """Returns the files that the program could miss, and their folders unless those have code."""
    found = set(islice(_files(sources), WITHHELD_MAX)).difference(files)
    code = {file.parent for file in [*found, *files] if file.suffix == ".py"}
    # Each import lists these folders.
    code.update(sources.roots)
    # Libraries look for the settings of their tools.
    found = {file for file in found if file.suffix != ".py" and file.name != "pyproject.toml"}
    return found | ({file.parent for file in found} - code)


def data_files(sources: Sources, tracked: Tracked) -> dict[str, list[Path]]:
    """Returns the data files that the program names or the manifest lists, by the decision about them."""
    named, room = set(_named(sources)), DATA_BYTES_MAX
    verdicts: dict[str, list[Path]] = {}
    wanted = {*named, *_included(sources, tracked)}
    for file in sorted(wanted, key=lambda each: (each not in named, each.stat().st_size, each)):
        name = file.relative_to(sources.project).as_posix()
        if not _DATA.search(name) and not tracked.lists(file):
            verdict = "left out, as this kind of file needs `directories`"
        elif file.stat().st_size > room:
            verdict = "left out, as data over 1 MiB needs `directories`"
        elif private.may_have_secret(name, file.read_bytes()):
            verdict = "left out, as they may have secrets"
        elif file not in tracked:
            verdict = UNTRACKED
        else:
            verdict = PACKED
            room -= file.stat().st_size
        if verdict != PACKED and _is_granted_outside(file):
            verdict = "that only the code outside can read"
        verdicts.setdefault(verdict, []).append(file)
    return verdicts


def _is_granted_outside(file: Path) -> bool:
    folders = os.environ.get("MANES_OUTSIDE_FOLDERS", "").splitlines()
    return any(file.is_relative_to(Path(folder).resolve()) for folder in folders)


def _named(sources: Sources) -> Iterator[Path]:
    """Yields the data files whose name ends a string, or whose folder's name ends a path."""
    ends = set(map(_end, sources.texts))
    path_ends = {_end(path) for outline in sources.outlines.values() for path in outline.paths}
    if uses(sources.imports, "crewai.project"):
        # A crew finds these files without naming them.
        ends |= {"agents.yaml", "tasks.yaml"}
    for file in _files(sources):
        is_in_named = file.parent != sources.project and file.parent.name in path_ends
        # Programs name a lock file only to skip it or to create it.
        if (file.name in ends or is_in_named) and file.suffix not in ("", ".lock", ".py"):
            yield file


def _included(sources: Sources, tracked: Tracked) -> Iterator[Path]:
    """Yields the listed files, except for modules and private files."""
    reserved = private.of_the_host()
    for top in tracked.listed:
        for file in walk(top) if top.is_dir() else [top]:
            is_private = file.name.startswith((".env", "manes.")) or any(map(file.is_relative_to, reserved))
            is_own = file.is_relative_to(sources.project) and file.is_file() and not file.is_symlink()
            if is_own and not is_private and file not in sources.outlines:
                yield file


def _files(sources: Sources) -> Iterator[Path]:
    """Yields the files of the project, except for hidden, installed and private ones."""
    reserved = private.of_the_host()
    if any(map(sources.project.is_relative_to, reserved)):
        return
    for file in walk(sources.project, reserved):
        if not file.name.startswith("manes.") and file not in reserved and not file.is_symlink():
            yield file


def _end(path: str) -> str:
    """Returns the last part of a path that is not a pattern."""
    return next((part for part in reversed(path.split("/")) if part and "*" not in part), "")
