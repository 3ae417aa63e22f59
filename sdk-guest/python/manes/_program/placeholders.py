"""Stand-ins for the things in a module that cannot load.

A placeholder can be imported, named in annotations, tested with ``isinstance`` and inherited from.
Every use that would need its value fails.
"""

import functools
import inspect
import sys
from abc import ABCMeta
from types import FrameType
from typing import Any, NoReturn, Union

from manes._program import activation, advice, losses

#: Modules that print and compare the types in annotations.
_DESCRIBING = frozenset(
    "abc annotationlib dataclasses functools importlib inspect pydantic traceback types typing "
    "typing_extensions typing_inspection".split()
)
_DATA = (bytes, complex, dict, float, int, list, set, str, tuple)
_OPERATORS = "add and divmod floordiv lshift matmul mod mul pow rshift sub truediv xor".split()
_NEED_A_VALUE = [
    *"abs aenter aiter await bytes complex contains delitem enter float fspath ge gt index".split(),
    *"int invert iter le len lt neg next pos round setitem".split(),
    *_OPERATORS,
    *(f"r{name}" for name in _OPERATORS),
]
#: The classes of exceptions, by their package and name. A package offers them in several modules.
_errors: dict[tuple[str, str], type] = {}
#: The packages that have placeholders.
_packages: set[str] = set()


class NotInSandbox(ImportError):
    """The program has used something that the sandbox lacks."""

    def __init__(self, message: str, why: str) -> None:
        super().__init__(message)
        self.why = why


def _refuse(path: str, why: str) -> NoReturn:
    # Packages that do not fit each other fail like this outside the sandbox too.
    is_mismatch = "ImportError: cannot import name" in why
    first = (
        "Check that this import works in the virtual environment. If so, do"
        if is_mismatch
        else "Do"
    )
    message = (
        f"{path} does not work in the sandbox, because {why}. "
        f"{first} without it, or {advice.NATIVE}"
    )
    losses.warn(message)
    raise NotInSandbox(message, why)


def _is_top_of_library(frame: FrameType) -> bool:
    code = frame.f_code
    return not code.co_flags & inspect.CO_OPTIMIZED and code.co_filename not in activation.own_files


def _compares_values(placeholder: object, other: object) -> bool:
    is_own = sys._getframe(2).f_code.co_filename in activation.own_files
    return isinstance(other, _DATA) or (
        is_own and isinstance(other, _Kind) and other is not placeholder
    )


class _Kind(ABCMeta):
    """A placeholder is a class, because libraries register and check it as one."""

    _path: str
    _why: str

    def _needs_value(cls, *_: object) -> NoReturn:
        _refuse(cls._path, cls._why)

    def _describe(cls, description: Any) -> Any:
        caller = sys._getframe(2).f_globals.get("__name__", "")
        return description if caller.partition(".")[0] in _DESCRIBING else cls._needs_value()

    def __getattr__(cls, name: str) -> Any:
        # Libraries probe for protocols. A wrong guess would make them use the placeholder.
        is_protocol = name.startswith(("_", "model_")) and name != "__version__"
        if is_protocol or "_path" not in vars(cls):
            raise AttributeError(name)
        return of(f"{cls._path}.{name}", cls._why)

    def __call__(cls, *arguments: object, **options: object) -> Any:
        # A library may keep `EMPTY = numpy.zeros(0)` for a function that the program never calls.
        if _is_top_of_library(sys._getframe(1)):
            return of(f"{cls._path}()", cls._why)
        cls._needs_value()

    def __getitem__(cls, _: object) -> Any:
        return cls

    def __or__(cls, other: Any) -> Any:
        return cls._needs_value() if isinstance(other, int) else Union[cls, other]  # noqa: UP007

    __ror__ = __or__

    def __eq__(cls, other: object) -> bool:
        return cls._describe(False) if _compares_values(cls, other) else cls is other

    def __ne__(cls, other: object) -> bool:
        return cls._describe(True) if _compares_values(cls, other) else cls is not other

    def __bool__(cls) -> bool:
        return bool(cls._describe(True))

    def __repr__(cls) -> str:
        return str(cls._describe(cls._path))

    def __format__(cls, _: str) -> str:
        return str(cls._describe(cls._path))

    __hash__ = type.__hash__


for _name in _NEED_A_VALUE:
    setattr(_Kind, f"__{_name}__", _Kind._needs_value)


@functools.cache
def of(path: str, why: str) -> Any:
    """Returns the placeholder for a dotted name. ``why`` continues the sentence "…, because"."""
    module, _, name = path.rpartition(".")
    _packages.add(path.partition(".")[0])
    if name.endswith(("Error", "Exception", "Warning")):
        base = Warning if name.endswith("Warning") else Exception
        made = type(name, (base,), {"__module__": module})
        return _errors.setdefault((module.partition(".")[0], name), made)
    fields = {
        "_path": path,
        "_why": why,
        "__module__": module,
        "__all__": [],
        "__init_subclass__": lambda *_, **options: None,
        "__get_pydantic_core_schema__": classmethod(_schema),
    }
    return _Kind(name, (), fields)


def error_class(module: str, name: str) -> type | None:
    """Returns the class with which the program catches an exception of a module that cannot load."""
    package = module.partition(".")[0]
    is_error = name.endswith(("Error", "Exception")) and package in _packages
    return of(f"{package}.{name}", "") if is_error else None


def why(value: object) -> str | None:
    """Returns the reason if a value is a placeholder."""
    return value._why if isinstance(value, _Kind) else None


def _schema(kind: type, *_: object) -> object:
    return {"type": "is-instance", "cls": kind}
