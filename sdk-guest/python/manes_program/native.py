"""The modules that need machine code which the sandbox lacks. Their imports get placeholders."""

import manes_extensions

from manes_program.packages import Installed

#: Modules of the standard library that CPython 3.14 for WASI lacks.
LACKING = (
    "audioop bz2 cgi ctypes curses distutils grp imghdr imp lzma mmap pty readline resource "
    "termios tkinter tty"
).split()
#: Packages that are known to be useless without their machine code. They are not even tried.
HOPELESS = frozenset(
    "asyncpg bcrypt cffi chromadb cryptography duckdb faiss-cpu grpcio lancedb lxml matplotlib numpy "
    "onnxruntime opencv-python pandas pillow psutil psycopg-binary psycopg2 psycopg2-binary pyarrow "
    "pymupdf pypdfium2 scikit-learn scipy tokenizers torch uvloop".split()
)
#: Packages that are known to work without their machine code.
_OPTIONAL = frozenset(
    "aiohttp charset-normalizer markupsafe multidict protobuf pyyaml sqlalchemy websockets wrapt yarl".split()
)


def packages(installed: Installed) -> dict[str, list[str]]:
    """Returns the top modules of each package whose machine code Manes cannot build."""
    return {
        name: installed.tops(name)
        for name, package in installed.packages.items()
        if name not in manes_extensions.KNOWN and (package.is_native or name in HOPELESS)
    }


def reasons(installed: Installed) -> dict[str, str]:
    """Returns the modules that may fail, each with the words that follow "because"."""
    found = {name: f"Python for WebAssembly lacks the module {name}" for name in LACKING}
    for name, tops in packages(installed).items():
        found |= dict.fromkeys(tops, f"the package {name} needs machine code")
    return {
        top: why for top, why in found.items() if top not in LACKING or top not in installed.modules
    }


def suspects(installed: Installed) -> dict[str, str]:
    """Like ``reasons``, without the packages that are known to work."""
    working = {
        top for name in _OPTIONAL & installed.packages.keys() for top in installed.tops(name)
    }
    return {top: why for top, why in reasons(installed).items() if top not in working}
