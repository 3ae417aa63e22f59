"""The files that a program has changed in its project, as JSON."""

import base64
from collections.abc import Iterator

from manes._program import databases, files, scratch

#: The text of each file, its bytes in a list with their base64, or None for a removed one.
Written = dict[str, str | list[str] | None]


def restore(written: Written) -> None:
    """Repeats the changes of earlier events."""
    scratch.changed = set(written)
    for path, content in written.items():
        folder, _, name = path.rpartition("/")
        entries = files.add_folder(folder)
        if content is None:
            entries.pop(name, None)
        else:
            is_text = isinstance(content, str)
            entries[name] = bytearray(
                str(content).encode() if is_text else base64.b64decode(content[0])
            )


def collect() -> Written:
    """Returns these changes together with the new ones."""
    return dict(pair for path in sorted(scratch.changed or ()) for pair in _below(path))


def _below(path: str) -> Iterator[tuple[str, str | list[str] | None]]:
    node = files.find(path)
    if isinstance(node, dict):
        for name in sorted(node):
            yield from _below(f"{path}/{name}")
    elif node is None:
        yield path, None
    else:
        content = databases.content(path) or files.read(node)
        try:
            yield path, content.decode()
        except UnicodeDecodeError:
            yield path, [base64.b64encode(content).decode()]
