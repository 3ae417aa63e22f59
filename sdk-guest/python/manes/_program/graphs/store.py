"""A store of LangGraph with one entry of the memory for each item."""

import datetime
import json
from collections import defaultdict
from collections.abc import Iterable
from typing import Any
from urllib.parse import quote

from langgraph.store.base import GetOp, Item, PutOp, SearchOp  # type: ignore[import-not-found]
from langgraph.store.memory import InMemoryStore  # type: ignore[import-not-found]

from manes import memory
from manes._program import activation, turn, values
from manes._program.graphs import store_index


class LentStore(InMemoryStore):  # type: ignore[misc]
    """Loads the items that an operation needs, and leaves filters and ranking to its base class.

    What the top level of the program puts into it stays in this activation, as it is put again in each.
    """

    __slots__ = ()

    if not hasattr(SearchOp, "query"):
        # Early releases have no search by meaning.
        index_config, _vectors = None, defaultdict[Any, dict[str, Any]](dict)

    @property
    def place(self) -> str | None:
        """The key below which the items lie, or None if the manifest grants none."""
        return turn.store_place()

    def batch(self, ops: Iterable[Any]) -> Any:
        results = super().batch(ops := self._load(ops))
        self._save(ops)
        return results

    async def abatch(self, ops: Iterable[Any]) -> Any:
        results = await super().abatch(ops := self._load(ops))
        self._save(ops)
        return results

    def _key(self, namespace: tuple[str, ...], key: str | None = None) -> str:
        folder = "".join(quote(part, safe="") + "/" for part in namespace)
        return f"{self.place}{folder}" + ("" if key is None else "=" + quote(key, safe=""))

    def _load(self, ops: Iterable[Any]) -> list[Any]:
        ops = list(ops)
        for op in ops if self.place else ():
            if isinstance(op, GetOp):
                entries = filter(None, [memory.get(self._key(op.namespace, op.key))])
            elif isinstance(op, PutOp):
                continue
            else:
                entries = filter(None, memory.scan(self._key(getattr(op, "namespace_prefix", ()))))
            items = [entry.value for entry in entries]
            for item in items:
                self._add(item)
            if isinstance(op, SearchOp) and getattr(op, "query", None):
                store_index.check_search(self.index_config, items)
        return ops

    def _add(self, item: dict[str, Any]) -> None:
        created, updated = map(datetime.datetime.fromisoformat, item["times"])
        space, key = tuple(item["namespace"]), item["key"]
        self._data[space][key] = Item(
            value=item["value"], key=key, namespace=space, created_at=created, updated_at=updated
        )
        self._vectors[space][key] = item["vectors"] if store_index.fits(self.index_config, item) else {}

    def _save(self, ops: list[Any]) -> None:
        for op in ops:
            if not isinstance(op, PutOp) or activation.is_starting:
                continue
            if not self.place:
                advice = 'grant `memory = ["user/store/*", "agent/store/*"]`'
                activation.warn_once(
                    "the store forgets its items after the event; to keep them, "
                    + ("put them into manes.memory" if "store" in turn.own_state else advice)
                )
            elif item := self._data[op.namespace].get(op.key):
                stored = {
                    "namespace": op.namespace,
                    "key": op.key,
                    "value": item.value,
                    "times": [item.created_at, item.updated_at],
                    "vectors": self._vectors[op.namespace].get(op.key, {}),
                    **store_index.mark(self.index_config),
                }
                memory.put(self._key(op.namespace, op.key), json.loads(values.write(stored)))
            else:
                memory.remove(self._key(op.namespace, op.key))
