"""The small functions of Unix that libraries call on their way, and that WASI lacks."""

import os
import sys
from collections import namedtuple
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from manes._program import environment, files, scratch
from manes._program.hooks import replace

_User = namedtuple("_User", "pw_name pw_passwd pw_uid pw_gid pw_gecos pw_dir pw_shell")


def install() -> None:
    """Adds the functions and modules."""
    name, home = environment.DEFAULTS["USER"], environment.DEFAULTS["HOME"]
    replace(os, **dict.fromkeys(["getuid", "geteuid", "getgid", "getegid"], lambda: files.USER))
    replace(os, getlogin=lambda: name, umask=lambda mask: 0o022)
    user = _User(name, "x", files.USER, files.USER, "", home, "")
    _add("pwd", getpwuid=lambda _: user, getpwnam=lambda wanted: {name: user}[wanted])
    _add("fcntl", LOCK_SH=1, LOCK_EX=2, LOCK_NB=4, LOCK_UN=8, flock=_lock, lockf=_lock)


def _add(name: str, **attributes: object) -> None:
    sys.modules[name] = ModuleType(name)
    replace(sys.modules[name], __spec__=ModuleSpec(name, None), **attributes)


def _lock(file: Any, *_: object) -> None:
    """No other process sees a file in memory. One in a granted folder cannot be locked."""
    if not scratch.has(file if isinstance(file, int) else file.fileno()):
        raise OSError("the sandbox cannot lock a file in a granted folder; use `concurrency = 1`")
