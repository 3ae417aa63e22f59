"""The interfaces that a component imports."""

from pathlib import Path

import manes_build

MAIN = """
from manes import (
    Agent,  # models
    tools as desk,
)
import shared
def late():
    from capabilities.local.words.api import count
"""


def test_only_used_interfaces_are_imported(tmp_path: Path):
    (tmp_path / "wit").mkdir()
    (tmp_path / "wit/imports.wit").write_text(
        "package local:imports;\n"
        "world imports {\n  import local:words/api@0.1.0;\n  import my:shop/orders;\n}\n"
    )
    (tmp_path / "main.py").write_text(MAIN)
    (tmp_path / "shared.py").write_text("import os, manes.http as http")
    (tmp_path / "other.py").write_text("from manes import memory, models, schedules, tasks")
    assert manes_build.imports(tmp_path, "main.py") == [
        "local:words/api@0.1.0",
        "manes:http/client@0.1.0",
        "manes:tools/tools@0.1.0",
    ]
    assert manes_build.imports(tmp_path, "other.py") == [
        "manes:flow/tasks@0.1.0",
        "manes:llm/chat@0.1.0",
        "manes:memory/memory@0.1.0",
        "manes:schedule/schedules@0.1.0",
    ]


def test_an_exported_interface_gets_the_package_of_its_file(tmp_path: Path):
    (tmp_path / "wit").mkdir()
    (tmp_path / "wit/api.wit").write_text(
        "package local:%use@0.1.0;\ninterface api { f: func(); }\nworld provider { export api; }"
    )
    assert manes_build.interfaces_of(tmp_path) == [("export", "local:use/api@0.1.0")]


def test_started_calls_are_imported_only_if_they_are_used(tmp_path: Path):
    def started(text: str) -> list[str]:
        (tmp_path / "main.py").write_text(text)
        names = manes_build.imports(tmp_path, "main.py")
        return [name[12:-6] for name in names if name.startswith("manes:calls/")]

    assert started("from manes import http, models  # async def") == []
    assert started("from manes import models, tools") == ["tool-calls"]
    assert started("from asyncio import run") == ["calls"]
    assert started("from manes import http\nasync def f(): ...") == ["calls", "http-calls"]
