"""The virtual environment of a project. This module loads quickly, because the process may start again."""

import os
import re
import sys
from pathlib import Path


def environment(project: Path) -> Path | None:
    """Returns the virtual environment of a project."""
    folders = [project / ".venv", project / "venv"]
    if active := os.environ.get("VIRTUAL_ENV"):
        folders.append(Path(active))
    return next((folder for folder in folders if (folder / "lib").is_dir()), None)


def site_of(project: Path) -> Path | None:
    """Returns the folder with the packages of a project."""
    folder = environment(project)
    return max(folder.glob("lib/*/site-packages"), default=None) if folder else None


def prefer_python_of(project: Path) -> None:
    """Starts again with the program's own Python if that is newer, and so knows more syntax."""
    if not (site := site_of(project.resolve())):
        return
    minor = re.match(r"python3\.(\d+)", site.parent.name)
    python = site.parents[2] / "bin/python"
    if (
        minor
        and int(minor[1]) > sys.version_info.minor
        and python.exists()
        and not sys.flags.no_site
    ):
        # With -S, the `.pth` files of packages do not run.
        os.execv(python, [str(python), "-B", "-S", *sys.argv])
