"""Builds a native program. `manes build` runs this file in the manifest's folder.

manes_native_build.py SOURCE FUNCTION OUT
    Writes the files `.program`, `.own` and `.inputs` beside OUT. It runs none of the project's code.
"""

import os
import sys
from pathlib import Path


def main(source: str, function: str, out: str) -> None:
    """Continues in the project's own Python, which knows its syntax and its bytecode."""
    given = Path(os.environ.get("MANES_SOURCE_PROJECT", "."))
    project = given.resolve()
    file = project / os.path.relpath(source, given)
    if not sys.flags.no_site:
        folders = [project / name for name in (".venv", "venv", os.environ.get("VIRTUAL_ENV")) if name]
        python = next((str(each / "bin/python") for each in folders if (each / "lib").is_dir()), sys.executable)
        if not os.path.exists(python):
            sys.exit(f"{python} does not exist; create the virtual environment again")
        # With -S, the `.pth` files of packages do not run.
        os.execv(python, [python, "-B", "-S", "-E", "-u", *sys.argv])
    if sys.version_info.minor < 11:
        sys.exit(
            f"a native program needs Python 3.11 or later, but {sys.executable} is {sys.version.split()[0]}; "
            "create the virtual environment with a newer one"
        )
    from manes_program import whole

    whole.build(project, file, function, Path(out))


if __name__ == "__main__":
    main(*sys.argv[1:])
