"""The source file of the author. It is imported when the component is built.

The component is a snapshot of the process after that. So a component has no files, and messages
in this module are for the author who builds it.
"""

import importlib
import os
import sys
import traceback
from typing import NoReturn, TypeVar

import componentize_py_runtime as runtime

from manes import _stacks
from manes._component import archive

_Kind = TypeVar("_Kind")


class Source:
    """A source file, by its path in the project."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._project = next(
            folder for folder in sys.path if os.path.isfile(os.path.join(folder, path))
        )
        _stacks.root = f"{self._project}/"

    def load(self, kind: type[_Kind], hint: str = "") -> _Kind:
        """Imports the file, and returns the agent, capability or toolbox that it defines.

        If the file has no such object, the message for the author ends with ``hint``.
        """
        folder, file = os.path.split(os.path.join(self._project, self._path))
        sys.path.insert(0, folder)
        call_import, runtime.call_import = runtime.call_import, _call_without_host
        try:
            module = importlib.import_module(file.removesuffix(".py"))
        except Exception as error:
            fail(self._traceback(error))
        runtime.call_import = call_import
        archive.install()
        found = {id(value): value for value in vars(module).values() if isinstance(value, kind)}
        if len(found) != 1:
            fail(
                f"{self._path} needs exactly one {kind.__name__}(…), and it has {len(found)}{hint}"
            )
        return next(iter(found.values()))

    def explain(self, error: Exception) -> str:
        """Prints the traceback of a mistake of the author, and returns its type, message and place."""
        _stacks.print_traceback(error)
        text = f"{type(error).__name__}: {error}"
        if isinstance(error, ModuleNotFoundError):
            text += "; import it at the top of the file, because a component has no files"
        places = [
            (frame.f_code.co_filename, line)
            for frame, line in traceback.walk_tb(error.__traceback__)
        ]
        own = [place for place in places if self._owns(place[0])]
        file, line = (own or places)[-1]
        return f"{text} ({self._shorten(file)}:{line})"

    def _owns(self, file: str) -> bool:
        return file.startswith(f"{self._project}/")

    def _shorten(self, text: str) -> str:
        """Replaces absolute paths of the project with relative paths."""
        return text.replace(f"{self._project}/", "")

    def _traceback(self, error: Exception) -> str:
        """Returns the traceback of an error, from the first line in the project."""
        place = error.__traceback__
        while place and not self._owns(place.tb_frame.f_code.co_filename):
            place = place.tb_next
        text = "".join(traceback.format_exception(type(error), error, place))
        if isinstance(error, ModuleNotFoundError):
            text += f"If {error.name} is a package, install it: .venv/bin/pip install {error.name}"
        if package := _native_package(error):
            text += (
                f"The package {package} contains machine code, which cannot run in a component. "
                "Use a package that is written in Python alone."
            )
        return self._shorten(text)


def fail(message: str) -> NoReturn:
    """Ends the build with a message."""
    print(message)
    sys.exit(1)


def _call_without_host(*arguments: object) -> NoReturn:
    raise RuntimeError(
        "there is no host while the component is built; "
        "call config, log, models and similar functions only in a handler"
    )


def _native_package(error: Exception) -> str | None:
    """Returns the package whose machine code is the reason for an import error."""
    if not isinstance(error, ImportError):
        return None
    for frame, _ in traceback.walk_tb(error.__traceback__):
        folder = os.path.dirname(frame.f_code.co_filename)
        if os.path.isdir(folder) and any(name.endswith(".so") for name in os.listdir(folder)):
            return str(frame.f_globals["__name__"]).partition(".")[0]
    return None
