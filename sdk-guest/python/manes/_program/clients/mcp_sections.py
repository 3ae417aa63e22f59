"""Finds the ``[mcp]`` section for the server that a program starts or connects to."""

import json
import posixpath
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

from manes._failure import Denied
from manes._program import activation, files, settings, withheld


def for_command(command: Sequence[str]) -> str | None:
    """Returns the name of the section with this command. The setting has only its beginning."""
    return _find(
        "command",
        lambda other: list(other) == list(command),
        lambda other: _essence(other) == _essence(command)[: len(_essence(other))],
    )


def is_launcher(program: str) -> bool:
    """Returns whether a program usually starts servers, or starts that of a section."""
    commands = (each["command"] for each in _sections().values() if each.get("command"))
    return program in ("npx", "uvx", *(posixpath.basename(each[0]) for each in commands))


def for_url(url: str) -> str | None:
    """Returns the name of the section with this address. It may leave out the query."""
    return _find(
        "url",
        lambda other: _address(other) == _address(url),
        lambda other: _address(other) == (_address(url)[0], ""),
        lambda other: other.endswith("/*") and _address(url)[0].startswith(_address(other)[0][:-1]),
    )


def missing_command(command: Sequence[str], folder: object = None) -> Denied:
    """Returns the error for a command without a section."""
    program, *arguments = command
    words = list(map(_on_the_host, arguments))
    words.insert(0, ".venv/bin/python" if _is_python(program) else program)
    lines = [f"command = {json.dumps(words, ensure_ascii=False)}"]
    if place := activation.shown(f"{folder or ''}/").strip("/"):
        lines.append(f"cwd = {json.dumps(place, ensure_ascii=False)}")
    return _missing(lines, "env")


def _on_the_host(word: str) -> str:
    """The project is at the root of the sandbox, and the host starts a server in its folder."""
    if activation.is_native:
        return _in_project(word) if f"{word}/".startswith(activation.root) else word
    if not word.startswith("/") or word.split("/")[1] in ("home", "tmp"):
        return word
    is_own = re.search(r"\.(py|[cm]?[jt]s)$", word) or withheld.has(word)
    return (word[1:] or ".") if is_own or files.find(word) is not None else word


def missing_url(url: str) -> Denied:
    """Returns the error for an address without a section. It omits what may be a credential."""
    parts = urlsplit(url)
    address = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{parts.path}"
    note = " (plus the program's query, if the server needs it)" if parts.query else ""
    return _missing([f"url = {json.dumps(address, ensure_ascii=False)}"], "key", note)


def _missing(lines: list[str], key: str, note: str = "") -> Denied:
    names = ("server", *(f"server{number}" for number in range(2, len(_sections()) + 2)))
    name = next(name for name in names if name not in _sections())
    keys = " and ".join(f"`{line}`" for line in lines)
    return Denied(
        "the program uses an MCP server whose tools the agent may not call; in manes.toml, add "
        f"the section `[mcp.{name}]` with {keys}{note}, and give the agent "
        f'`tools = ["{name}/*"]`; a credential of the server belongs in `{key}`'
    )


def _sections() -> Mapping[str, Mapping[str, Any]]:
    return settings.get("mcp") or {}


def _find(key: str, *tests: Callable[[Any], bool]) -> str | None:
    """Returns the section that passes the first test that any section passes."""
    for test in tests:
        names = [name for name, each in _sections().items() if each.get(key) and test(each[key])]
        if len(names) > 1:
            raise Denied(
                f"the [mcp] sections {' and '.join(names)} have the same {key}, so the program's "
                "server is ambiguous; grant the tools of only one of them to this agent"
            )
        if names:
            return names[0]
    return None


def _essence(command: Sequence[str]) -> list[str]:
    """A command without what differs between the sandbox and the host."""
    program = "python" if _is_python(command[0]) else posixpath.basename(command[0])
    words = [each for each in command[1:] if program != "npx" or each not in ("-y", "--yes")]
    return [program, *map(_in_project, words)]


def _in_project(path: str) -> str:
    return activation.shown(posixpath.normpath(path) + "/").strip("/") or "."


def _is_python(program: str) -> bool:
    name = posixpath.basename(program)
    return program == sys.executable or re.fullmatch(r"python[\d.]*", name) is not None


def _address(url: str) -> tuple[str, str]:
    parts = urlsplit(url)
    host = parts.netloc.rpartition("@")[2].lower()
    return f"{parts.scheme}://{host}{parts.path.rstrip('/')}", parts.query
