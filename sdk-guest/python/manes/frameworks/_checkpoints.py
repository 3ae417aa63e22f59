"""A checkpointer of LangGraph in the memory of the thread."""

import base64
import re
import sys
from collections.abc import Iterator
from typing import Any

from manes._program import activation, credentials
from manes.frameworks._document import Document
from manes.frameworks._releases import InMemorySaver, msgpack
from manes.frameworks._versions import Versions

_TABLES = ("storage", "writes", "blobs", "transcripts", "transcript_entries")
_TIME_IN_ID = re.compile(r"([0-9a-f]{8})-([0-9a-f]{4})-6([0-9a-f]{3})-")


class _Shared:
    """The unsaved state of all savers with one name."""

    def __init__(self) -> None:
        self.tables = {key: value for key, value in vars(InMemorySaver()).items() if key in _TABLES}
        self.tables["blobs"] = Versions()
        #: For each thread, its document and a saver whose serializer can read it.
        self.threads: dict[Any, tuple[Document, ThreadSaver]] = {}


_unsaved: dict[str, _Shared] = {}


class ThreadSaver(InMemorySaver):  # type: ignore[misc]
    """Keeps the state of a graph between the events of a thread. It needs the grant ``thread/*``.

    The memory changes only when an attempt succeeds, so the saver writes once, when the program has
    returned. It keeps the newest checkpoint. Graphs that share a thread need different names.
    """

    def __init__(self, name: str = "default", *, serde: Any = None) -> None:
        super().__init__(serde=serde)
        self._name = name

    def get_tuple(self, config: Any) -> Any:
        self._load(config["configurable"]["thread_id"])
        return super().get_tuple(config)

    def list(self, config: Any, **options: Any) -> Any:
        if config:
            self._load(config["configurable"]["thread_id"])
        return super().list(config, **options)

    def put(self, config: Any, *arguments: Any, **options: Any) -> Any:
        self._load(config["configurable"]["thread_id"])
        return super().put(config, *arguments, **options)

    def delete_thread(self, thread_id: str) -> None:
        self._load(thread_id)
        super().delete_thread(thread_id)

    def save(self) -> None:
        """Writes the state to the memory. Only a unit test has to call this."""
        if self._name not in _unsaved:
            return
        for thread, (document, saver) in _unsaved.pop(self._name).threads.items():
            # With the messages first, most entries of a long conversation stay as they are.
            rows = [msgpack.packb(row) for row in saver._rows(thread)]
            rows.sort(key=len, reverse=True)
            document.write(" ".join(base64.b64encode(credentials.concealed(row)).decode() for row in rows))

    def _load(self, thread: Any) -> None:
        if self._name not in _unsaved:
            _unsaved[self._name] = _Shared()
            activation.at_end.append(self.save)
        shared = _unsaved[self._name]
        self.__dict__.update(shared.tables)
        if thread in shared.threads:
            return
        document = self._document(thread, is_first=not shared.threads)
        shared.threads[thread] = document, self
        for row in document.read().split():
            value, table, *key = _tuples(msgpack.unpackb(base64.b64decode(row)))
            if table == "storage":
                self.storage[thread][key[0]][key[1]] = value
                _draw_ids_after(key[1])
            else:
                is_map = table in ("writes", "transcript_entries")
                getattr(self, table)[thread, *key] = dict(value) if is_map else value

    def _document(self, thread: Any, is_first: bool) -> Document:
        return Document("langgraph", self._name, str(thread))

    def _rows(self, thread: Any) -> Iterator[tuple[Any, ...]]:
        """Yields what is still needed from the tables of the base class: value, table and key."""
        newest = max(self.storage[thread][""], default="")
        for space, checkpoints in self.storage[thread].items():
            current = max(checkpoints, default="")
            # A subgraph that has run in an earlier step is never continued.
            if ":" in space and current < newest:
                continue
            versions: dict[tuple[str, Any], None] = {}
            while saved := checkpoints.get(current):
                checkpoint, metadata = map(self.serde.loads_typed, saved[:2])
                versions |= dict.fromkeys(checkpoint["channel_versions"].items())
                yield saved, "storage", space, current
                yield [*self.writes[thread, space, current].items()], "writes", space, current
                # A DeltaChannel is restored from the writes since its last snapshot.
                current = saved[2] if metadata.get("counters_since_delta_snapshot") else ""
            for version in versions:
                if blob := self.blobs.get((thread, space, *version)):
                    yield blob, "blobs", space, *version
        for table in ("transcripts", "transcript_entries"):
            for (owner, *key), value in getattr(self, table, {}).items():
                if owner == thread:
                    yield [*value.items()] if isinstance(value, dict) else value, table, *key


def _draw_ids_after(checkpoint: str) -> None:
    """LangGraph takes the highest id for the newest. Ids begin with the time, and this host's clock may be behind."""
    ids = vars(sys.modules["langgraph.checkpoint.base.id"])
    if parts := _TIME_IN_ID.match(checkpoint):
        ids["_last_v6_timestamp"] = max(ids.get("_last_v6_timestamp") or 0, int("".join(parts.groups()), 16))


def _tuples(value: Any) -> Any:
    return tuple(map(_tuples, value)) if isinstance(value, list) else value
