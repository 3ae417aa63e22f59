"""Finds the sources of a package that is installed with ``pip install -e``, without running its hook."""

import ast
from collections.abc import Iterable, Iterator
from pathlib import Path


def modules(site: Path, files: Iterable[str]) -> dict[str, Path]:
    """Returns the folder or the file of each top module, from the files of a package in ``site``."""
    found: dict[str, Path] = {}
    for name in files:
        if name.endswith(".pth") and "/" not in name:
            for line in (site / name).read_text("utf-8").splitlines():
                if line.strip() and not line.startswith(("#", "import")):
                    found |= _below(site / line.strip())
        elif name.startswith("__editable__") and name.endswith("finder.py"):
            found |= _mapped(ast.parse((site / name).read_bytes()))
    return found


def _below(root: Path) -> Iterator[tuple[str, Path]]:
    for path in sorted(root.resolve().iterdir()) if root.is_dir() else ():
        is_package = path.is_dir() and any(path.glob("*.py"))
        if path.stem.isidentifier() and path.stem not in ("setup", "tests"):
            if is_package or path.suffix == ".py":
                yield path.stem, path


def _mapped(finder: ast.Module) -> Iterator[tuple[str, Path]]:
    """Reads the table that setuptools writes."""
    for node in finder.body:
        match node:
            case ast.Assign([ast.Name("MAPPING")], table) | ast.AnnAssign(
                ast.Name("MAPPING"), _, ast.Dict() as table
            ):
                for name, place in ast.literal_eval(table).items():
                    path = Path(place).resolve()
                    if "." not in name:
                        yield name, path if path.is_dir() else path.with_suffix(".py")
