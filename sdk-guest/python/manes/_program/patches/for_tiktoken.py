"""tiktoken loads the tables that ``manes_extensions.tokens`` has put beside it, and downloads none of them."""

import functools
import io
import itertools
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

from manes._program.hooks import after_import, patch

_P50K = "94b5ca7dff4d00767bc256fdd1b27e5b17361d7b8a5f968547f9f23eb70d2069"
#: The hashes that tiktoken expects for r50k_base and for gpt2. Both have the first ranks of p50k_base.
_BEFORE_P50K = (
    "306cd27f03c1a714eca7108e03d66b7dc042abe8c258b44c199a7ed9838dd930",
    "1ce1664773c50f3e0cc8842619a93edc4624525b728b188a9e0be33b7726adc5",
)
_RANKS_BEFORE_P50K = 50256
_MISSING = (
    "the component lacks this table of tiktoken. If the build has warned about the tables, "
    "remove the cause, delete .manes/build, and build again"
)

_Load = Callable[..., dict[bytes, int]]


def install() -> None:
    """Patches the library when it is imported."""
    after_import("tiktoken", adapt)


def adapt(tiktoken: Any, folder: Path | None = None) -> None:
    """Makes the library use the tables in a folder."""
    load, folder = import_module("tiktoken.load"), folder or Path(tiktoken.__file__).with_name("tables")
    names = ("load_tiktoken_bpe", "data_gym_to_mergeable_bpe_ranks")
    patch(load, **{name: functools.partial(_load, folder, getattr(load, name)) for name in names})
    # The search for the encodings is then in the snapshot.
    tiktoken.list_encoding_names()


def _load(folder: Path, original: _Load, *arguments: str, **options: Any) -> dict[bytes, int]:
    digest = options.get("expected_hash") or options.get("vocab_bpe_hash")
    is_part = digest in _BEFORE_P50K
    if digest and (file := folder / (_P50K if is_part else digest)).is_file():
        return _ranks(file.read_bytes(), _RANKS_BEFORE_P50K if is_part else None)
    if any("//openaipublic." in str(each) for each in (*arguments, *options.values())):
        raise FileNotFoundError(_MISSING)
    return original(*arguments, **options)


def _ranks(table: bytes, count: int | None) -> dict[bytes, int]:
    content = io.BytesIO(table)
    lengths = content.read(int.from_bytes(content.read(4), "big"))[:count]
    ranks = dict(zip(map(content.read, lengths), itertools.count()))
    ranks.pop(b"", None)
    return ranks
