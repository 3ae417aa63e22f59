"""A store of LangGraph with one entry of the memory for each item."""

import datetime
import json
import logging
from collections.abc import Iterable
from typing import Any
from urllib.parse import quote

from langgraph.store.base import GetOp, Item, PutOp, SearchOp  # type: ignore[import-not-found]
from langgraph.store.memory import InMemoryStore  # type: ignore[import-not-found]

from manes import memory
from manes._program import activation, exchange, keys, settings, turn, values

_INDEX_ADVICE = 'set `store_index = ["$"]` in the manifest, or give `index` to a store that the program creates'

# LangGraph advises to install NumPy, which the sandbox cannot load.
logging.getLogger("langgraph.store.memory").addFilter(lambda record: "NumPy" not in record.getMessage())


def index() -> dict[str, Any] | None:
    """Returns the manifest's ``store_index`` in the form that a store of LangGraph takes."""
    fields = settings.get("store_index")
    return {"embed": _embed, "fields": fields} if fields else None


def _embed(texts: list[str]) -> list[list[float]]:
    # No section has this name, so the request goes to `embeddings`, or its error says how to add that.
    body = json.dumps({"model": "MODEL", "input": texts}).encode()
    headers = [("authorization", f"Bearer {keys.PLACEHOLDER}")]
    answer = exchange.send(exchange.Request("POST", "https://models.invalid/embeddings", headers, body))
    return [each["embedding"] for each in answer.json()["data"]]


class LentStore(InMemoryStore):  # type: ignore[misc]
    """Loads the items that an operation needs, and leaves filters and ranking to its base class.

    What the top level of the program puts into it stays in this activation, as it is put again in each.
    """

    __slots__ = ()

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
            for entry in entries:
                self._add(**entry.value)
            if isinstance(op, SearchOp) and op.query and not self.index_config:
                activation.warn_once(
                    "the store ignores the query of a search, because it has no index; "
                    + _INDEX_ADVICE
                )
        return ops

    def _add(self, namespace: list[str], key: str, value: Any, times: Any, vectors: Any) -> None:
        created, updated = map(datetime.datetime.fromisoformat, times)
        space = tuple(namespace)
        self._data[space][key] = Item(
            value=value, key=key, namespace=space, created_at=created, updated_at=updated
        )
        self._vectors[space][key] = vectors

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
                }
                memory.put(self._key(op.namespace, op.key), json.loads(values.write(stored)))
            else:
                memory.remove(self._key(op.namespace, op.key))
