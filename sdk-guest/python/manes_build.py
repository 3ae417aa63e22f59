"""Builds components from Python. `manes build` runs this file.

manes_build.py imports PROJECT SOURCE
    Prints the interfaces that the source file uses, one in each line. The component imports them.

manes_build.py component PROJECT SOURCE KIND WIT OUT
    Builds a component. KIND is `agent` or `capability`. A capability that exports no interface of
    its own is a toolbox. WIT is a folder with the world `component`. Generated modules are written
    beside it. Problems in the source go to standard error.

manes_build.py program-imports PROJECT SOURCE
    Like `imports`, for an existing program.

manes_build.py program PROJECT SOURCE FUNCTION WIT OUT
    Builds a component with the libraries of an existing program, unless OUT already has them.
    Writes the program's own files beside it, with the extension `.program`.

manes_build.py entries PROJECT [SOURCE]
manes_build.py survey PROJECT SOURCE FUNCTION
    Print JSON for `manes new`: what could get the events, and what one of these entries needs.

manes_build.py interfaces PROJECT
    Writes modules for the interfaces in PROJECT/wit, for editors and unit tests.
"""

import gc
import json
import keyword
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

SDK = Path(__file__).resolve().parent
#: The program that creates components. `manes build` sets its path.
TOOL = os.environ.get("COMPONENTIZE_PY", "componentize-py")

#: Modules of the SDK that need an interface, which not every component imports.
OPTIONAL = {
    "manes.http": "manes:http/client@0.1.0",
    "manes.memory": "manes:memory/memory@0.1.0",
    "manes.models": "manes:llm/chat@0.1.0",
    "manes.relay": "manes:calls/relay-calls@0.1.0",
    "manes.schedules": "manes:schedule/schedules@0.1.0",
    "manes.tasks": "manes:flow/tasks@0.1.0",
    "manes.tools": "manes:tools/tools@0.1.0",
}
#: The interface of the event loop.
CALLS = "manes:calls/calls@0.1.0"
#: The interfaces that start the calls of other ones.
STARTED = {
    OPTIONAL["manes.http"]: "manes:calls/http-calls@0.1.0",
    OPTIONAL["manes.models"]: "manes:calls/model-calls@0.1.0",
    OPTIONAL["manes.tools"]: "manes:calls/tool-calls@0.1.0",
}


def imports(project: Path, source: str) -> list[str]:
    """Returns the interfaces that a source file uses, directly or in other files of the project."""
    interfaces = OPTIONAL | {"asyncio": CALLS} | {
        _module(name): name for direction, name in interfaces_of(project) if direction == "import"
    }
    used, visited, pending = set(), set(), [project / source]
    while pending:
        file = pending.pop()
        if file in visited or not file.is_file():
            continue
        visited.add(file)
        text = file.read_text("utf-8")
        if re.search(r"^[ \t]*async[ \t]+def\b", text, re.MULTILINE):
            used.add(CALLS)
        for name in _imported_names(text):
            used |= {
                interface
                for module, interface in interfaces.items()
                if f"{name}.".startswith(f"{module}.")
            }
            for folder in (file.parent, project):
                path = folder.joinpath(*name.split("."))
                pending += [path.with_suffix(".py"), path / "__init__.py"]
    if CALLS in used:
        used |= {STARTED[interface] for interface in used & STARTED.keys()}
    elif {OPTIONAL["manes.models"], OPTIONAL["manes.tools"]} <= used:
        # A conversation starts the tools of a turn together.
        used.add(STARTED[OPTIONAL["manes.tools"]])
    if OPTIONAL["manes.relay"] in used:
        # A stream that is closed early cancels its call.
        used.add(CALLS)
    return sorted(used)


def _imported_names(text: str) -> Iterator[str]:
    """Returns the names that a source text imports.

    The text is not parsed, because its syntax can be newer than this Python.
    """
    text = re.sub(r"#.*|\\\n", "", text)
    for names in re.findall(r"^[ \t]*import[ \t]+(.+)", text, re.MULTILINE):
        yield from re.findall(r"([\w.]+)(?:\s+as\s+\w+)?", names)
    statement = r"^[ \t]*from[ \t]+\.*(\S*)[ \t]+import[ \t]*(\([^)]*\)|.+)"
    for module, names in re.findall(statement, text, re.MULTILINE):
        for name in re.findall(r"(\w+)(?:\s+as\s+\w+)?", names):
            yield f"{module}.{name}".lstrip(".")
        if module:
            yield module


def component(project: Path, source: str, kind: str, wit: Path, out: Path) -> None:
    """Builds a component."""
    folder = wit.parent
    _write_modules(project, folder, "export" if kind == "capability" else "import")
    exported = [name for direction, name in interfaces_of(project) if direction == "export"]
    if kind == "capability" and not exported:
        kind = "toolbox"
    arguments = [source, exported] if kind == "capability" else [source]
    has_loop = CALLS in imports(project, source)
    loop = "from manes._component import loop\n\nloop.install()\n" if has_loop else ""
    (folder / "manes_entry.py").write_text(
        "# The entry module of the component. Written by `manes build`.\n"
        "import sys\n\n"
        "sys.dont_write_bytecode = True\n"
        f"{loop}"
        f"from manes._component import {kind}\n\n"
        f"globals().update({kind}.export({', '.join(map(repr, arguments))}))\n"
    )
    paths = [option for path in (folder, project, SDK) for option in ("-p", path)]
    command = ["-q", "-d", wit, "-w", "component", "--full-names", "componentize", *paths]
    _run([*command, "manes_entry", "-o", out], VIRTUAL_ENV=str(_packages(project, folder)))


def _packages(project: Path, folder: Path) -> Path:
    """Returns the virtual environment with the packages of the author."""
    if (project / ".venv").is_dir():
        return project / ".venv"
    if "VIRTUAL_ENV" in os.environ:
        return Path(os.environ["VIRTUAL_ENV"])
    # Without a virtual environment, componentize-py would take the packages of this machine.
    (folder / "no-packages" / "lib" / "site-packages").mkdir(parents=True, exist_ok=True)
    return folder / "no-packages"


def interfaces(project: Path) -> None:
    """Writes modules for the interfaces in PROJECT/wit, for editors and unit tests."""
    folder = project / ".manes" / "python"
    shutil.rmtree(folder, ignore_errors=True)
    worlds = [name for text in _wit(project) for name in re.findall(r"\bworld\s+%?([\w-]+)", text)]
    if not worlds:
        return
    options = [option for world in worlds for option in ("-w", world)]
    _run(["-q", "-d", project / "wit", *options, "--full-names", "bindings", folder])
    _write_modules(project, folder, "import")
    for stub in folder.glob("wit_world/imports/*.py"):
        text = stub.read_text()
        problem = '"a unit test has no host: replace this function with a mock"'
        stub.write_text(
            text.replace("raise NotImplementedError", f"raise NotImplementedError({problem})")
        )


def _write_modules(project: Path, folder: Path, preferred: str) -> None:
    """Writes a module such as capabilities/local/words/api.py for each interface of the project.

    A project can import and export the same interface. Then ``preferred`` decides.
    """
    for direction, name in sorted(interfaces_of(project), key=lambda each: each[0] == preferred):
        path = folder.joinpath(*_module(name).split(".")).with_suffix(".py")
        path.parent.mkdir(parents=True, exist_ok=True)
        module = re.sub(r"\W", "_", name)
        path.write_text(
            f"# The interface {name}. Written by `manes build`.\n"
            f"from wit_world.{direction}s.{module} import *\n"
        )


def _module(interface: str) -> str:
    """Returns the name of the module for an interface: `local:words/api` is `local.words.api`."""
    parts = re.split("[:/]", interface.partition("@")[0].replace("-", "_"))
    return ".".join(["capabilities", *(f"{part}_" if keyword.iskeyword(part) else part for part in parts)])


def interfaces_of(project: Path) -> list[tuple[str, str]]:
    """Returns the interfaces in PROJECT/wit, each with `import` or `export`."""
    texts = _wit(project)
    package = next(iter(re.findall(r"\bpackage\s+([^;\s]+)\s*;", "".join(texts))), "")
    found = []
    for direction, name in re.findall(r"\b(import|export)\s+([^;{}()\s]+)\s*;", "".join(texts)):
        if "/" not in name:
            start, _, version = package.partition("@")
            name = f"{start}/{name}" + (f"@{version}" if version else "")
        found.append((direction, name.replace("%", "")))
    return found


def _wit(project: Path) -> list[str]:
    """Returns the texts of the files in PROJECT/wit without comments."""
    return [re.sub(r"//.*", "", file.read_text("utf-8")) for file in project.glob("wit/*.wit")]


def _run(arguments: list[object], **environment: str) -> None:
    """Runs componentize-py. If it fails, prints the part of its output that helps the author."""
    command = [TOOL, *map(str, arguments)]
    environment = {**os.environ, "RUST_BACKTRACE": "0", **environment}
    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    if result.returncode:
        text = result.stderr.partition("AssertionError: ")[2] or result.stderr
        text = re.split(r"\s*Caused by:\s+0: error while executing at wasm", text)[0]
        sys.exit(text.strip())


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["imports", project, source]:
            for interface in imports(Path(project), source):
                print(interface)
        case ["component", project, source, kind, wit, out]:
            component(Path(project), source, kind, Path(wit), Path(out))
        case ["program-imports", project, source]:
            from manes_program import commands

            print(*commands.interfaces(Path(project), source), sep="\n")
        case ["program", project, source, function, wit, out]:
            from manes_program import commands

            commands.build(Path(project), source, function, Path(wit), Path(out))
        case ["entries" | "survey" as question, project, *rest]:
            # The syntax trees stay until the end, so searching them for garbage only takes time.
            gc.disable()
            from manes_program.virtual import prefer_python_of

            prefer_python_of(Path(project))
            from manes_program import commands

            answer = commands.list_entries if question == "entries" else commands.describe
            print(json.dumps(answer(Path(project), *rest)))
        case ["interfaces", project]:
            interfaces(Path(project))
        case _:
            sys.exit(__doc__)
