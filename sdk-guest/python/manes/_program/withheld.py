"""Warns when the program looks for a file or a variable that its project has, and the sandbox lacks.

Programs often fall back to a default then, and give a wrong answer without any error.
"""

import os
import re
import zlib
from typing import Any

from manes._program import activation
from manes._program.hooks import after_import, replace

UNTRACKED = "Git does not track it"

#: The digests of the paths of the files that were left out, and of their folders.
paths: set[int] = set()
#: The names in ``.env``.
variables: set[str] = set()

_CREDENTIAL = re.compile(r"SECRET|CREDENTIAL|PASSW|(KEYS?|TOKEN)(_|\d|$)|(^|_)(AUTH|DSN|PASS|PAT|PWD)$", re.I)


def digest(path: str) -> int:
    """Returns a number for an absolute path. The ledger need not know the names of all files."""
    return zlib.crc32(os.fsencode(path))


def has(path: Any) -> bool:
    """Returns whether the project has more at this path than the program got."""
    if not paths or isinstance(path, int):
        return False
    return digest(os.path.abspath(os.fsdecode(path))) in paths


def advice(path: Any, is_folder: bool = False) -> str:
    """Returns what to do about such a path."""
    path = os.path.abspath(os.fsdecode(path))
    folder = path if is_folder else os.path.dirname(path)
    grant = f'{{ host = "{folder[1:] or "."}", guest = "{folder}", access = "read" }}'
    what = f"all files in {path[1:]}" if is_folder else path[1:]
    ledger = '`ledger = "/A/FOLDER/OUTSIDE"` at the top of manes.toml'
    risk = f", which needs {ledger}, and no .env in that folder" if folder == "/" else ""
    return (
        f"the program did not get {what}{activation.place()}; "
        f"let it read the folder with `directories = [{grant}]`{risk}. "
        "If it is source, list it in `include`"
    )


def warn_of_file(path: Any, is_folder: bool = False) -> None:
    """Call this for a file that was not found, and for a folder that is listed."""
    if has(path):
        activation.warn_once(advice(path, is_folder))


def install() -> None:
    """Watches the reading of variables."""
    real = type(os.environ).__getitem__

    def get(environment: Any, name: Any) -> Any:
        try:
            return real(environment, name)
        except KeyError:
            _warn_of_variable(name)
            raise

    replace(type(os.environ), __getitem__=get)
    after_import("pydantic_settings", _watch_settings)
    after_import("dotenv", lambda dotenv: replace(dotenv, dotenv_values=_values(dotenv)))


def _warn_of_variable(name: object) -> None:
    if name in variables:
        remedy = (
            f'if it needs this credential, grant it a `[secret.NAME]` with `env = "{name}"`'
            if _CREDENTIAL.search(str(name))
            else f'add `env = ["{name}"]` and `env_file = ".env"`, or a secret for a credential'
        )
        activation.warn_once(
            f"the program reads {name}{activation.place()}, which .env sets and the manifest does not grant; {remedy}"
        )


def _watch_settings(module: Any) -> None:
    """These settings copy all variables, and do not ask for a single one."""
    real = module.BaseSettings.__init__

    def init(settings: Any, /, *arguments: Any, **options: Any) -> None:
        prefix = type(settings).model_config.get("env_prefix", "")
        for field in type(settings).model_fields:
            os.environ.get(f"{prefix}{field}".upper())
        real(settings, *arguments, **options)

    module.BaseSettings.__init__ = init


def _values(dotenv: Any) -> Any:
    """Lets ``dotenv_values`` find the granted variables of ``.env``."""
    real = dotenv.dotenv_values

    def values(dotenv_path: Any = None, stream: Any = None, *rest: Any, **options: Any) -> Any:
        if stream or os.path.basename(dotenv_path or ".env") != ".env":
            return real(dotenv_path, stream, *rest, **options)
        return {name: os.environ[name] for name in sorted(variables) if name in os.environ}

    return values
