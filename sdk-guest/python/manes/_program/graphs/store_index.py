"""The index that the manifest's ``store_index`` gives to a lent store.

Each item is marked with the fields and the model of its vectors, because those of another index cannot be compared.
"""

import json
import logging
from typing import Any

from manes._program import activation, exchange, keys, routes, settings

Index = dict[str, Any] | None
_MARK = "indexed_by"

# LangGraph advises to install NumPy, which the sandbox cannot load.
logging.getLogger("langgraph.store.memory").addFilter(lambda record: "NumPy" not in record.getMessage())


def of_manifest() -> Index:
    """Returns the index in the form that a store of LangGraph takes."""
    if not (fields := settings.get("store_index")):
        return None
    current = [fields, [settings.get("store_model")], settings.get("store_embedder")]
    return {"embed": _embed, "fields": fields, _MARK: current}


def _embed(texts: list[str]) -> list[list[float]]:
    body = json.dumps({"model": routes.EMBEDDINGS, "input": texts}).encode()
    headers = [("authorization", f"Bearer {keys.PLACEHOLDER}")]
    answer = exchange.send(exchange.Request("POST", "https://models.invalid/embeddings", headers, body))
    return [each["embedding"] for each in answer.json()["data"]]


def mark(index: Index) -> dict[str, Any]:
    """Returns what an item keeps about the index. An index that the program has made leaves no mark."""
    return {_MARK: index[_MARK]} if index and _MARK in index else {}


def fits(index: Index, item: dict[str, Any]) -> bool:
    """Returns whether the vectors of a stored item belong to this index."""
    if not index or _MARK not in index:
        return True
    fields, [model], embedder = index[_MARK]
    # A stored mark may list further names of its model, and may lack the embedder.
    item_fields, names, *item_embedder = item.get(_MARK, (None, []))
    return item_fields == fields and model in names and item_embedder in ([], [embedder])


def check_search(index: Index, items: list[dict[str, Any]]) -> None:
    """Warns if a search cannot rank these items by its query."""
    if not index:
        activation.warn_once(
            "the store ignores the query of a search, because it has no index; if the program creates "
            'the store, give it `index`, and otherwise set `store_index = ["$"]` in the manifest'
        )
    elif not all(fits(index, item) for item in items):
        activation.warn_once(
            "some items of the store are older than its `store_index` or its model `embeddings`, "
            "so a search ranks them last; put them into the store again"
        )
