"""The files that count as source: those that Git tracks, and those that the manifest lists in ``include``."""

import os
import subprocess
from collections.abc import Iterable
from pathlib import Path

from manes_program.sources import Sources


class Tracked:
    """Only the repositories of the program's modules count, because any other one may hold data."""

    def __init__(self, sources: Sources) -> None:
        self.listed = [Path(line).resolve() for line in os.environ.get("MANES_INCLUDED", "").splitlines()]
        #: The files that change with the result. Some do not exist before `git init`.
        self.inputs = [sources.project / ".git/index"]
        #: What has gone wrong with Git.
        self.problems: list[str] = []
        files = {*self.listed, *(file.resolve() for file in sources.outlines)}
        for repository in sorted(set(filter(None, map(_repository, [sources.project, *sources.outlines])))):
            files.update(self._ask(repository, "ls-files", "-z", "--recurse-submodules"))
            self.inputs += self._ask(repository, "rev-parse", "--git-path", "index")
        self._paths = files | {folder for each in {file.parent for file in files} for folder in (each, *each.parents)}

    def __contains__(self, path: Path) -> bool:
        """A folder counts if it contains source. A link counts only together with its target."""
        places = path.parent.resolve() / path.name, path.resolve()
        return all(each in self._paths or self.lists(each) for each in places)

    def lists(self, real: Path) -> bool:
        """A listed folder brings everything in it that is not hidden."""
        below = (real.relative_to(each) for each in self.listed if real.is_relative_to(each))
        return any(not any(name.startswith(".") for name in each.parts) for each in below)

    def _ask(self, repository: Path, *words: str) -> list[Path]:
        try:
            done = subprocess.run(["git", *words], cwd=repository, capture_output=True, check=True)
        except (OSError, subprocess.CalledProcessError) as error:
            why = os.fsdecode(getattr(error, "stderr", b"")).strip() or error
            self.problems.append(f"warning: Git cannot say what it tracks in {repository}: {why}")
            return []
        return [repository / os.fsdecode(name) for name in done.stdout.removesuffix(b"\n").split(b"\0") if name]


def line_for(paths: Iterable[Path]) -> str:
    """Returns the line of the manifest that lists these paths."""
    names = (os.path.relpath(path, Path(os.environ.get("MANES_PROJECT") or ".").resolve()) for path in paths)
    return "`include = [" + ", ".join(f'"{name}"' for name in names) + "]`"


def _repository(path: Path) -> Path | None:
    real = path.resolve()
    return next((folder for folder in (real, *real.parents) if os.path.exists(folder / ".git")), None)
