"""The files that a program has changed in its project, as JSON."""

import base64
import json
from collections.abc import Iterator

from manes._program import activation, databases, files, scratch

#: The text of each file, its bytes in a list with their base64, an empty list for a folder, or None for a removed one.
Written = dict[str, str | list[str] | None]
#: An attempt may change 8 MiB of the memory, and its variables need some of that.
_GROWTH_MAX = (8 << 20) - (256 << 10)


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


def bounded(now: Written, earlier: Written) -> Written:
    """Leaves out the largest changes of a turn that has written more than the memory takes."""
    changed = (path for path in now if now[path] != earlier.get(path))
    growths = {path: len(json.dumps([path, now[path]])) - len(json.dumps(earlier.get(path))) for path in changed}
    total, lost = sum(growths.values()), []
    for path in sorted(growths, key=growths.__getitem__, reverse=True):
        if total > _GROWTH_MAX:
            total -= growths[path]
            lost.append(path)
            if path in earlier:
                now[path] = earlier[path]
            else:
                del now[path]
    if lost:
        others = f" and {len(lost) - 1} more files" if lost[1:] else ""
        activation.warn_once(
            f"the next event starts without the change of {lost[0][1:]}{others}, because the turn has written "
            "too much to keep; grant a folder with `directories` for large files"
        )
    return now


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
