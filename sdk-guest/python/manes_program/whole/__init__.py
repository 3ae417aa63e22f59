"""Packs a whole project for its own Python. ``manes_native`` runs it."""

import base64
import json
import os
import sys
from pathlib import Path

import manes_build
from manes._program import withheld

from manes_program import Problem, bundle, libraries, private
from manes_program.outline import Need
from manes_program.own import plan, process
from manes_program.packages import Installed
from manes_program.sources import Sources
from manes_program.whole import bytecode, variables
from manes_program.whole.selection import Selection

_BINDING = ("manes/**/*.py", "manes/**/*.json", "manes_native/*.py", "manes_outside/clients.py")
_RUN = """import pathlib

if __name__ == "__main__":
    from manes_native.main import main

    main(pathlib.Path(__file__).parent)
"""


def build(project: Path, source: Path, function: str, out: Path) -> None:
    """Writes the files that ``native.md`` describes."""
    installed, name = Installed(project), str(source.relative_to(project))
    sources = Sources(project, name, function, installed)
    sources.check_function()
    private.check_modules(sources)
    own = plan.Plan(sources)
    selection = Selection(Path.cwd() if project.is_relative_to(Path.cwd()) else project, sources)
    selection.report()
    for_host = own.for_host(installed)
    if for_host["process"]:
        sources = Sources(project, name, function, installed, own.edits)
    imports = _imports(sources, installed, selection)
    needs, interpreter = _needs(installed), f"Python {sys.version.split()[0]}"
    for_binding = _describe(sources, installed, selection) | {
        **_preloading(sources, imports),
        "needs": [process._relative(Path.cwd() / each, selection.top) for each in needs],
        "own": own.for_guest(),
        "versions": [interpreter, *(each.info.stem for each in installed.packages.values())],
    }
    sdk = manes_build.SDK
    code = {str(file.relative_to(sdk)): _packed(file) for pattern in _BINDING for file in sdk.glob(pattern)}
    program: dict[str, object] = {
        "command": [process._relative(Path(sys.executable), Path.cwd()), "-B", "-s", "-Xutf8", "{code}/run.py"],
        "code": code | {"run.py": {"text": _RUN}, "plan.json": {"text": json.dumps(for_binding, sort_keys=True)}},
        "files": {selection.name(file): _packed(file) for file in selection.files},
        "needs": needs,
        "interpreter": interpreter,
        "libraries": {name: each.version for name, each in installed.packages.items()},
        "forks": True,
        "relies_on_host": True,
    }
    if selection.top != Path.cwd():
        program["root"] = os.path.relpath(selection.top)
    out.with_suffix(".own").write_text(json.dumps(for_host), "utf-8")
    out.with_suffix(".program").write_text(json.dumps(program, ensure_ascii=False, sort_keys=True), "utf-8")
    out.with_suffix(".inputs").write_bytes(b"".join(bytes(path) + b"\n" for path in selection.inputs))


def _imports(sources: Sources, installed: Installed, selection: Selection) -> list[str]:
    """Returns what to import before the event, and prepares these libraries."""
    if libraries.uses(sources.imports, "capabilities"):
        raise Problem("a native program cannot import interfaces from `wit`; offer them as tools instead")
    # A program can extend `sys.path` by any of its folders.
    own = {part.partition(".")[0] for file in selection.files for part in selection.name(file).split("/")}
    own -= {*installed.modules, *sys.stdlib_module_names}
    sources.imports = [each for each in sources.imports if each.module.partition(".")[0] not in own]
    for problem in libraries.missing(sources, installed, Need.CERTAIN):
        print(f"warning: {problem}")
    found = libraries.present(sources, installed)
    targets = list(dict.fromkeys(target for each in found for target in each.targets))
    if installed.site:
        bytecode.write(installed.site, [target.replace(":", ".") for target in targets])
        owners = {name for each in found for name in installed.owners(each.module)}
        if any(each.name == "tiktoken" for each in installed.closure(owners)):
            process._copy_tables(installed.site)
    return targets


def _preloading(sources: Sources, imports: list[str]) -> dict[str, object]:
    """Loading libraries early only saves time, so a failed analysis must not end the build."""
    try:
        return {"imports": imports, "variables": list(variables.before_imports(sources))}
    except Exception as error:
        print(f"warning: each turn loads its libraries anew, because the search for their settings failed: {error}")
        return {"imports": [], "variables": []}


def _needs(installed: Installed) -> list[str]:
    folders = [installed.site.parents[2]] if installed.site else []
    # The link to the interpreter can lead through another name of its folder.
    link = Path(sys.executable)
    while link.is_symlink():
        link = Path(os.path.normpath(link.parent / link.readlink()))
        folders += [link.parents[1]] if link.parents[1].resolve() == Path(sys.base_prefix).resolve() else []
    folders += [Path(sys.base_prefix), *(top for each in installed.packages.values() for top in each.linked_tops)]
    return [process._relative(each, Path.cwd()) for each in dict.fromkeys(folders)]


def _describe(sources: Sources, installed: Installed, selection: Selection) -> dict[str, object]:
    def digests(reasons: dict[Path, str]) -> dict[int, str]:
        return {withheld.digest(os.path.normpath(f"/{selection.name(path)}")): why for path, why in reasons.items()}

    visible = {path: why for path, why in selection.left_out.items() if not path.name.startswith(".")}
    return {
        "project": selection.name(sources.project),
        "source": os.path.relpath(sources.source, sources.project),
        "module": sources.module,
        "function": sources.function,
        "roots": [os.path.relpath(root, sources.project) for root in sources.roots if root.is_dir()],
        "editable": sorted({os.path.relpath(top.parent, sources.project) for top in installed.own.values()}),
        "names": sorted(sources.names),
        "own_state": bundle._own_state(sources),
        "required_ids": bundle.required_ids(file.read_bytes() for file in sources.outlines),
        "granted": sorted(selection.name(each) for each in selection.granted if each.is_relative_to(selection.top)),
        "withheld": digests(selection.left_out),
        "incomplete": digests({path.parent: why for path, why in visible.items() if path not in selection.reserved}),
        "dotenv": os.environ.get("MANES_DOTENV_NAMES", "").split(),
    }


def _packed(file: Path) -> dict[str, object]:
    content = file.read_bytes()
    mode = {"executable": True} if file.stat().st_mode & 0o100 else {}
    try:
        return {"text": content.decode(), **mode}
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(content).decode(), **mode}
