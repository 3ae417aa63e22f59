"""The commands of ``manes_build.py`` for existing programs."""

import contextlib
import io
import json
import sys
from pathlib import Path

import manes_build

from manes_program import Problem, bundle, entries, libraries, obstacles, private, survey
from manes_program.component import Component
from manes_program.entries.commands import confirms
from manes_program.own import plan
from manes_program.packages import Installed
from manes_program.sources import Sources
from manes_program.syntax import nodes_in
from manes_program.virtual import prefer_python_of, site_of


def interfaces(project: Path, source: str) -> list[str]:
    """Returns the interfaces that the component of a program imports."""
    installed, sources = _read(project, source, "__main__")
    known = manes_build.OPTIONAL | {
        manes_build._module(name): name
        for direction, name in manes_build.interfaces_of(project)
        if direction == "import"
    }
    # Any program can borrow the memory of its thread.
    modules = {"manes.memory", "manes.relay"}
    modules |= {name for name in known if libraries.uses(sources.imports, name)}
    if libraries.uses(sources.imports, "manes.frameworks"):
        modules |= {"manes.models", "manes.tools"}
    if "langgraph" in installed.modules:
        # An interrupt calls a tool.
        modules.add("manes.tools")
    if "mcp" in installed.modules:
        # An MCP client gets the tools of the host.
        modules.add("manes.tools")
    if any(plan.wanted()) or any(confirms(nodes_in(each.tree)) for each in sources.outlines.values()):
        modules.add("manes.tools")
    used = {known[module] for module in modules}
    started = {
        call for name, call in manes_build.STARTED.items() if name in (*used, known["manes.http"])
    }
    return sorted({manes_build.CALLS, *used, *started})


def build(project: Path, source: str, function: str, wit: Path, out: Path) -> None:
    """Writes the text of a program, and builds its component if that is out of date."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)
    installed, sources = _read(project, source, function)
    sources.check_function()
    private.check_modules(sources)
    own, modules = plan.Plan(sources), sorted(sources.outlines)
    for_host = own.for_host(installed)
    if for_host["process"]:
        sources = Sources(sources.project, source, function, installed, own.edits)
    text, inputs = bundle.pack(sources, own.for_guest())
    inputs += [file for file in modules if file not in inputs]
    inputs += [file for package in installed.packages.values() for file in package.linked.values()]
    component = Component(project, installed, libraries.imports(sources, installed), wit, out)
    if not component.is_current():
        component.build()
    out.with_suffix(".own").write_text(json.dumps(for_host), "utf-8")
    out.with_suffix(".program").write_text(text, "utf-8")
    out.with_suffix(".inputs").write_bytes(b"".join(bytes(file) + b"\n" for file in inputs))


def list_entries(project: Path, source: str | None = None) -> list[dict[str, object]]:
    """Returns what could get the events, in a source file or in the whole project."""
    found = entries.find(project.resolve(), site_of(project.resolve()), source)
    if found and not source:
        # This saves a second start. If the entry has a problem and is chosen, the host asks again.
        with contextlib.suppress(Problem):
            found[0]["survey"] = describe(project, str(found[0]["source"]), str(found[0]["function"]))
    return found


def describe(project: Path, source: str, function: str) -> dict[str, object]:
    """Returns what a program needs, and what stands in its way."""
    installed, sources = _read(project, source, function)
    return survey.of(sources) | obstacles.of(sources, installed)


def _read(project: Path, source: str, function: str) -> tuple[Installed, Sources]:
    installed = _installed(project)
    return installed, Sources(project.resolve(), source, function, installed)


def _installed(project: Path) -> Installed:
    prefer_python_of(project)
    return Installed(project.resolve())
