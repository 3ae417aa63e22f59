"""Builds the component with the interpreter, the SDK and the libraries of a program."""

import hashlib
import json
import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import manes_build
import manes_extensions
from manes._program import advice, providers
from manes_extensions import store

from manes_program import Problem, interpreter, libraries, native, size
from manes_program.outline import Import, Need
from manes_program.packages import Installed, Package

_CHANGED = (
    "Manes adapts this library, and the installed version has changed what it adapts. "
    "Install the version in docs/languages/python-libraries.md."
)
_OTHER = (
    "Check that this import works in the virtual environment, and supports Python 3.14. "
    f"If it fails only here, {advice.NATIVE}."
)


class Component:
    """The component at ``out``. The build's sandbox sees copies of the packages, and no project."""

    def __init__(
        self, project: Path, installed: Installed, imports: list[Import], wit: Path, out: Path
    ) -> None:
        self._project, self._installed, self._imports = project, installed, imports
        self._wit, self._out = wit, out
        self._work = out.with_suffix(".work")
        self._record = out.with_suffix(".libraries")
        self._names = {name for each in imports for name in self._owners(each)}
        self._projects = {name for name, each in installed.packages.items() if each.own}
        self._native = native.packages(installed)
        #: The packages for which there is no room.
        self._dropped: set[str] = set()
        #: The top modules that each event imports itself.
        self._late: list[str] = []

    def is_current(self) -> bool:
        """Returns whether the last build has the same packages, and has imported all modules."""
        try:
            record = json.loads(self._record.read_text())
        except (OSError, ValueError):
            return False
        return (
            self._out.is_file()
            and record["key"] == self._key(set(record["undeclared"]))
            and all(self._covers(record, each) for each in self._imports)
        )

    def build(self) -> None:
        """Builds the component."""
        self._record.unlink(missing_ok=True)
        undeclared: set[str] = set()
        while True:
            packages = self._stage(undeclared)
            # A trial leaves bytecode behind. The compiler's garbage would bloat the snapshot.
            marks = [self._work / f"{each.digest}.compiled" for each in packages]
            is_trial = not all(mark.exists() for mark in marks)
            names = ", ".join(sorted(self._names | undeclared)) or "Python"
            print(
                f"importing {names}" if is_trial else "taking a snapshot, which later edits reuse"
            )
            try:
                report = self._run(is_trial)
            except interpreter.TooLarge as error:
                self._make_room(packages, error)
                continue
            if missing := self._missing(report) - undeclared - {each.name for each in packages}:
                undeclared |= missing
                continue
            self._check(report["failed"])
            for each in packages:
                if (tops := self._native.get(each.name)) and report["broken"].keys() >= set(tops):
                    (self._work / f"{each.digest}.broken").touch()
            for name, module in report["seeded"].items():
                print(f"{module} takes a random value or the time at its import, so the snapshot leaves out {name}")
                self._late.append(name)
            if not is_trial and not report["seeded"]:
                break
            for mark in marks:
                mark.touch()
        agent = os.environ.get("MANES_AGENT", "NAME")
        for note in [*self._placeholders(report["placeholders"]), *report["notes"]]:
            print(f"warning: {note}".replace("[agent.NAME.", f"[agent.{agent}."))
        shutil.rmtree(self._work / "lib")
        self._record.write_text(
            json.dumps({**report, "key": self._key(undeclared), "undeclared": sorted(undeclared)})
        )

    def _make_room(self, packages: list[Package], error: interpreter.TooLarge) -> None:
        """Drops the dispensable packages, or fails with the largest imports."""
        dispensable = size.DISPENSABLE & {each.name for each in packages}
        if not dispensable:
            sizes = json.loads((self._work / "entry/report.json").read_text())["sizes"]
            raise Problem(f"{error}. {size.advice(self._imports, sizes)}") from None
        print(f"{error}; leaving out {', '.join(sorted(dispensable))}")
        self._dropped |= dispensable

    def _placeholders(self, found: dict[str, str]) -> Iterator[str]:
        for each in self._imports:
            if each.place and (target := next(filter(found.__contains__, each.targets), None)):
                name = target.replace(":", ".")
                warning = f"{each.place}: {name} will fail if it is used, because {found[target]}"
                yield f"{warning}. If the agent needs it, {advice.NATIVE}"

    def _left_out(self) -> set[str]:
        """Returns the packages that cannot load, so that they take no room in the snapshot."""
        packages = self._installed.packages
        failed = (
            name
            for name in self._native
            if (self._work / f"{packages[name].digest}.broken").exists()
        )
        return {*failed, *native.HOPELESS & self._native.keys()}

    def _covers(self, report: Any, wanted: Import) -> bool:
        if any(target in report["failed"] for target in wanted.targets):
            return not self._is_required(wanted)
        inner = {
            f"{wanted.module}.{name}" for name in wanted.names
        } & self._installed.modules.keys()
        return libraries.is_standard(wanted.module) or {wanted.module, *inner} <= set(
            report["loaded"]
        )

    def _missing(self, report: Any) -> set[str]:
        """Returns the installed packages that an import has missed, such as those of an extra."""
        modules = [why["missing"] or "" for why in report["failed"].values()]
        modules += report["wanted"]
        return {name for module in modules for name in self._installed.owners(module)}

    def _owners(self, wanted: Import) -> set[str]:
        modules = [f"{wanted.module}.{name}" for name in wanted.names] or [wanted.module]
        return {name for module in modules for name in self._installed.owners(module)}

    def _key(self, undeclared: set[str]) -> str:
        digest = hashlib.sha256(manes_build.TOOL.encode())
        for file in [self._wit, providers.FILE, *sorted(manes_build.SDK.glob("manes*/**/*.py"))]:
            digest.update(file.read_bytes())
        for package in self._installed.closure(self._names | self._projects | undeclared):
            digest.update(package.digest.encode())
        return digest.hexdigest()

    def _stage(self, undeclared: set[str]) -> list[Package]:
        """Fills the folder that the interpreter imports from, and returns the packages in it."""
        site = self._work / "lib/site-packages"
        shutil.rmtree(site, ignore_errors=True)
        shutil.copytree(manes_build.SDK / "manes", site / "manes")
        manes_build._write_modules(self._project, site, "import")
        packages = self._installed.closure(
            self._names | self._projects | undeclared, self._left_out() | self._dropped
        )
        for package in packages:
            package.copy(site)
        if self._installed.site:
            try:
                built = manes_extensions.provide(
                    self._installed.site, [each.name for each in packages]
                )
            except manes_extensions.Unavailable as error:
                if lacking := manes_extensions.tools.lacking:
                    print(error, file=sys.stderr)
                    sys.exit(lacking[-1])
                raise Problem(str(error)) from None
            for path, file in built.items():
                (site / path).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(file, site / path)
        return packages

    def _run(self, is_trial: bool) -> Any:
        """Runs ``manes._program.snapshot``, and returns its report."""
        folder = self._work / "entry"
        folder.mkdir(exist_ok=True)
        imports = list(dict.fromkeys(target for each in self._imports for target in each.targets))
        required = [
            target for each in filter(self._is_required, self._imports) for target in each.targets
        ]
        plan: dict[str, object] = {"imports": imports, "required": required, "is_trial": is_trial}
        reasons = native.reasons(self._installed)
        left_out = [top for name in sorted(self._left_out()) for top in self._native[name]]
        for name in sorted(self._dropped):
            tops = self._installed.tops(name)
            reasons |= dict.fromkeys(tops, size.NO_ROOM.format(name))
            left_out += tops
        plan |= {
            "installed": self._outermost_modules(),
            "late": self._late,
            "native": reasons,
            "left_out": [*left_out, *sorted(reasons.keys() & native.LACKING)],
        }
        (folder / "plan.json").write_text(json.dumps(plan))
        report = folder / "report.json"
        report.unlink(missing_ok=True)
        try:
            site = self._work / "lib/site-packages"
            stores = store.prebuilt(self._installed.site) if self._installed.site else []
            self._out.write_bytes(interpreter.snapshot(self._wit, folder, site, stores))
        except interpreter.Stopped as end:
            # The interpreter ends itself after a trial, and after a failed import.
            if not report.is_file() or not json.loads(report.read_text())["has_stopped"]:
                raise Problem(f"the import of the libraries has crashed:\n{end}\n{_OTHER}") from None
        return json.loads(report.read_text())

    def _outermost_modules(self) -> list[str]:
        """Returns the installed modules at the top, or directly in a namespace."""
        modules = self._installed.modules
        near = (name for name in modules if name.count(".") < 2)
        return sorted(name for name in near if f"{name.rpartition('.')[0]}.__init__" not in modules)

    def _is_required(self, wanted: Import) -> bool:
        # The standard library has modules for other systems, which programs import conditionally.
        return wanted.need >= (Need.POSSIBLE if self._owners(wanted) else Need.CERTAIN)

    def _check(self, failed: dict[str, Any]) -> None:
        problems: dict[str, str] = {}
        for each in self._imports:
            for target in filter(failed.__contains__, each.targets):
                name, why = target.replace(":", "."), failed[target]
                if why.get("is_changed") or self._is_required(each):
                    advice = _CHANGED if why.get("is_changed") else _OTHER
                    problem = f"{each.place}: cannot import {name}: {why['message']}\n{advice}"
                    problems.setdefault(why["message"], problem.removeprefix(": "))
        if problems:
            raise Problem("\n".join(problems.values()))
