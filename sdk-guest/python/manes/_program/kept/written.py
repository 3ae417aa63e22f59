"""The files that a program has changed in its project, as JSON."""

import base64
from collections.abc import Iterator

from manes._program import databases, files, scratch

#: The text of each file, its bytes in a list with their base64, an empty list for a folder, or None for a removed one.
Written = dict[str, str | list[str] | None]


def restore(written: Written) -> None:
    """Repeats the changes of earlier events."""
    scratch.changed = set(written)
    for path, content in written.items():
        folder, _, name = path.rpartition("/")
        if content is None:
            if isinstance(entries := files.find(folder or "/"), dict):
                entries.pop(name, None)
        elif content == []:
            files.add_folder(path)
        else:
            data = content.encode() if isinstance(content, str) else base64.b64decode(content[0])
            files.add_folder(folder)[name] = bytearray(data)


def collect() -> Written:
    """Returns these changes together with the new ones."""
    return dict(pair for path in sorted(scratch.changed or ()) for pair in _below(path))


def _below(path: str) -> Iterator[tuple[str, str | list[str] | None]]:
    databases.write_back(path)
    node = files.find(path)
    if isinstance(node, dict):
        yield path, []
        for name in sorted(node):
            yield from _below(f"{path}/{name}")
    elif node is None:
        yield path, None
    else:
        try:
            yield path, files.read(node).decode()
        except UnicodeDecodeError:
            yield path, [base64.b64encode(files.read(node)).decode()]
