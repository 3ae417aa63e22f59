"""Warns when the program looks for a file that the build has left out, or cannot start a process.

Programs often catch such an error, and then give a wrong answer.
"""

import builtins
import io
import os
import re
import subprocess
import sys
from typing import Any

from manes._program import activation, databases, withheld
from manes._program.hooks import after_import, replace

from manes_native import parent
from manes_native.wrapping import wrap, wrap_method

_SETTINGS = re.compile(r"(config|settings).*\.json$|(/config|/\.\w+rc|\.(cfg|conf|env|ini|toml|ya?ml))$")
#: Why a file or a whole folder was left out, by the digest of its path in the copy.
_reasons: dict[str, str] = {}
#: The same for the folders that lack some of their entries.
_incomplete: dict[str, str] = {}
#: The copy of the manifest's folder.
top = ""
#: The subprocesses, each with the place that has started it.
processes: list[tuple["subprocess.Popen[Any]", str]] = []


def install(plan: dict[str, Any]) -> None:
    """Watches files, variables and subprocesses."""
    _reasons.update(plan["withheld"])
    _incomplete.update(plan["incomplete"])
    withheld.install()
    wrap_method(subprocess.Popen, "_execute_child", _execute)
    wrap(os, "system", _system)
    wrap(os, "fork", _for_process)
    after_import("multiprocessing.synchronize", lambda module: wrap_method(module.SemLock, "__init__", _for_process))
    after_import("sqlite3", _adapt_sqlite)
    for module, name in ((io, "open"), (os, "open"), (os, "stat")):
        wrap(module, name, _find)
    replace(builtins, open=io.open)
    if _reasons:
        wrap(os, "listdir", _list)
        wrap(os, "scandir", _list)


def _inside(path: object) -> str:
    """Returns the path from the top of the copy, with a slash in front, or an empty text."""
    if not (top and isinstance(path, str | bytes | os.PathLike)):
        return ""
    whole = os.path.abspath(os.fsdecode(path))
    return (whole.removeprefix(top) or "/") if f"{whole}/".startswith(f"{top}/") else ""


def _warn(what: str, folder: str, why: str) -> None:
    grant = f'`directories = [{{ host = "{folder[1:] or "FOLDER"}", access = "read" }}]` in `[agent.NAME.native]`'
    cure = f"grant its folder with {grant}" if folder[1:] else f"move it into a folder, and grant that with {grant}"
    if why == withheld.UNTRACKED:
        cure += ". If it is source, use `git add`, or list it in `include`"
    activation.warn_once(f"the program did not get {what}{activation.place()}, as {why}; {cure}")


def _check(path: object) -> None:
    wanted = part = _inside(path)
    while part[1:]:
        if (why := _reasons.get(str(withheld.digest(part)))) and not os.path.lexists(top + part):
            _warn(wanted[1:], os.path.dirname(wanted), why)
        part = os.path.dirname(part)


def _check_home(path: str) -> None:
    home = os.path.expanduser("~")
    if not (path.startswith(f"{home}/") and _SETTINGS.search(name := path.removeprefix(home))):
        return
    # Libraries look for many optional files.
    frame = sys._getframe(2)
    while frame.f_back and frame.f_globals.get("__name__", "").partition(".")[0] in sys.stdlib_module_names:
        frame = frame.f_back
    if frame.f_code.co_filename in activation.own_files:
        activation.warn_once(
            f"the program did not find ~{name}{activation.place()}, as its home folder is not yours; "
            "if it needs these settings, point it to a file in the project or in a granted folder"
        )


def _find(real: Any, /, *given: Any, **named: Any) -> Any:
    try:
        return real(*given, **named)
    except FileNotFoundError as error:
        _check(error.filename)
        _check_home(str(error.filename))
        raise


def _list(real: Any, path: Any = ".") -> Any:
    why = _incomplete.get(str(withheld.digest(folder := _inside(path))))
    if why and not sys._getframe(1).f_globals.get("__name__", "").startswith(("importlib", "manes_native", "pkg")):
        _warn(f"a file in {folder[1:] or 'its project'}", folder, why)
    return _find(real, path)


def _adapt_sqlite(sqlite3: Any) -> None:
    def connect(real: Any, database: Any, *given: Any, **named: Any) -> Any:
        _check(os.fsdecode(database).removeprefix("file:").partition("?")[0])
        connection = real(database, *given, **named)
        databases.note(connection, database)
        return connection

    wrap(sqlite3, "connect", connect)
    replace(sqlite3.dbapi2, connect=sqlite3.connect)


def _note_command(command: object) -> None:
    for word in re.findall(r"[\w./-]+", str(command))[:100] if _reasons else ():
        _check(word)


def _warn_of_process(error: OSError) -> None:
    if not (place := activation.place()):
        return
    if error.filename:
        cure = "install it on the host, or grant its folder with `directories` in `[agent.NAME.native]`"
    else:
        cure = "a native program needs bubblewrap for that, and `manes doctor` says whether it works"
    activation.warn_once(f"the program could not start a process{place}: {error}; {cure}")


def _execute(real: Any, process: "subprocess.Popen[Any]", /, *given: Any, **named: Any) -> None:
    _note_command(process.args)
    try:
        real(process, *given, **named)
    except OSError as error:
        _warn_of_process(error)
        raise
    if activation.event:
        activation.has_acted = True
        processes.append((process, activation.place()))


def _system(real: Any, command: object) -> Any:
    _note_command(command)
    if (status := real(command)) in (-1, 127 << 8):
        _warn_of_process(OSError(2, "not started", command) if parent.has_forked else OSError("not started"))
    return status


def _for_process(real: Any, /, *given: Any, **named: Any) -> Any:
    try:
        return real(*given, **named)
    except OSError as error:
        _warn_of_process(error)
        raise
