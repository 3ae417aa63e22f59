"""Everything that a look at the sources shows to stand in a program's way."""

import ast
import re
from collections.abc import Iterator
from pathlib import PurePosixPath

import manes_extensions
from manes._program import advice

from manes_program import Problem, bundle, fit, libraries, native, private
from manes_program.entries.code import ID_FIELDS
from manes_program.outline import Need
from manes_program.packages import Installed
from manes_program.sources import Sources, walk
from manes_program.syntax import required
from manes_program.tracked import Tracked

#: The host refuses a folder that contains the ledger.
_WHOLE_PROJECT = ', which needs `ledger = "/A/FOLDER/OUTSIDE"` at the top of manes.toml, and no .env in that folder'
_CONNECT = "if the agent needs that, name the server in `connect` of the native section"
#: Classes of libraries in plain Python, each with the package with machine code that they need.
_NEED_NATIVE = {
    r"crewai_tools:(CSV|CodeDocs|DOCX|Directory|JSON|MDX|PDF|TXT|Website|XML)SearchTool": "chromadb",
    r"crewai_tools:(GithubSearch|Rag|Youtube.*Search)Tool": "chromadb",
    r"langchain.*:Chroma": "chromadb",
    r"langchain.*:FAISS": "faiss-cpu",
    r"(langchain.*|smolagents):DuckDuckGoSearch.*": "primp",
}


def of(sources: Sources, installed: Installed) -> dict[str, list[str]]:
    """Returns the obstacles in each mode, the reasons for the native one, and what delays the first build."""
    found = libraries.missing(sources, installed, Need.CERTAIN)
    for check in (sources.check_function, lambda: private.check_modules(sources)):
        try:
            check()
        except Problem as problem:
            found.append(str(problem))
    found += _arguments(sources)
    suspects = native.suspects(installed)
    reasons = fit.misfits(sources, installed, suspects)
    sockets = [f"{each}; {_CONNECT}" for each in reasons if each.endswith(fit.SOCKETS)]
    of_sandbox = _unusable(sources, suspects)
    for verdict, files in bundle.data_files(sources, Tracked(sources)).items():
        if verdict != bundle.PACKED:
            (found if verdict == bundle.UNTRACKED else of_sandbox).append(
                f"{bundle.listed(sources, files)}: {verdict}{bundle.cure(sources, verdict, files)}"
            )
        if "`directories`" in verdict:
            reasons.append(f"{bundle.listed(sources, files)}: the sandbox does not pack such data")
    of_sandbox += _databases(sources)
    unbuilt: list[str] = []
    delays: list[str] = []
    if installed.site:
        names = {name for each in sources.imports for name in installed.owners(each.module)}
        packages = [each.name for each in installed.closure(names, native.HOPELESS)]
        unbuilt = manes_extensions.obstacles(installed.site, packages)
        delays = manes_extensions.delays(installed.site, packages)
    return {
        "obstacles": [*found, *of_sandbox, *unbuilt],
        "native_obstacles": [*found, *sockets],
        "native_reasons": [*reasons, *unbuilt],
        "delays": delays,
    }


def _unusable(sources: Sources, suspects: dict[str, str]) -> list[str]:
    reasons = suspects | {name: f"it {what}" for name, what in fit.POINTLESS.items()}
    found: dict[str, str] = {}
    move = f"If the agent needs it, {advice.NATIVE}"
    for each in sources.imports:
        near = (top for top in reasons if top.startswith(each.module[:1]) and top not in found)
        for top in (top for top in near if each.need and libraries.uses([each], top)):
            message = f"{each.place}: {top} will fail if it is used, because {reasons[top]}. {move}"
            found.setdefault(top, message)
        for target in each.targets:
            for pattern, package in _NEED_NATIVE.items():
                if re.fullmatch(pattern, target):
                    why = f"the package {package} needs machine code"
                    name = target.partition(":")[2]
                    found[name] = f"{each.place}: {name} will fail if it is used, because {why}. {move}"
    return list(found.values())


def _databases(sources: Sources) -> Iterator[str]:
    """The name of a database is often in a file with settings."""
    if any(libraries.uses(sources.imports, name) for name in ("sqlalchemy", "sqlite3")):
        for file in walk(sources.project):
            if file.suffix in (".db", ".sqlite", ".sqlite3"):
                name = file.relative_to(sources.project)
                guest = PurePosixPath("/", name.parent)
                yield (
                    f"{name} stays outside the sandbox; to let the program read it, add "
                    f'`directories = [{{ host = "{name.parent}", guest = "{guest}", access = "read" }}]`'
                    + ("" if guest.name else _WHOLE_PROJECT)
                )


def _arguments(sources: Sources) -> Iterator[str]:
    node = sources.outlines[sources.source].functions.get(sources.function)
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and not node.decorator_list:
        needed = required(node)
        if len([name for name in needed if name not in ID_FIELDS]) > 1:
            yield (
                f"{sources.source.name}:{node.lineno}: `{node.name}` needs the arguments "
                f"{', '.join(needed)}; write them in `input`, or send them as a JSON object"
            )
