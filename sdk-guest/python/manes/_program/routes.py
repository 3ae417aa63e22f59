"""Recognises the requests of providers' clients, and finds the model of the manifest for them."""

import functools
import json
import re
import sys
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote, urlsplit

from manes import _host
from manes._program import activation, bedrock, bodies
from manes._program.providers import PROVIDERS
from manes._relayed import Format

#: The name of the model for the embeddings that no other name selects.
EMBEDDINGS = "embeddings"

#: The formats that the host's interface names. A body names any other one in `$format`.
_OF_THE_INTERFACE: dict[str, Format] = {
    "chat": "chat",
    "responses": "responses",
    "messages": "messages",
}
#: A picture in base64. It takes about as many tokens as a text with the length of the group.
_FILE = re.compile(rb"(?<![\w+/-])([\w+/-]{6400})[\w+/-]+")
#: The formats whose streams are binary.
_FRAMES = {"converse": bedrock.events, "invoke": bedrock.chunks}

#: The names that the program has used for each model.
_used: dict[str, set[str]] = {}
_reader = bodies.Reader()


@dataclass(frozen=True)
class Route:
    """A request for the host's models."""

    #: The model, as the program names it.
    name: str
    #: The format of the program's request.
    kind: str
    body: str
    betas: str = ""
    is_streamed: bool = False
    #: True if the program expects a stream as a list in JSON.
    is_list: bool = False

    @property
    def format(self) -> Format:
        """The format for the host's interface."""
        return "messages" if self.kind == "invoke" else _OF_THE_INTERFACE.get(self.kind, "chat")

    @property
    def is_for_embeddings(self) -> bool:
        """True if the answer consists of vectors."""
        return self.kind.endswith("embeddings")

    @property
    def may_be_plain(self) -> bool:
        """True if an `http` grant and a credential are another way for this request."""
        return self.kind not in _OF_THE_INTERFACE and self.name not in _model_names()

    @property
    def model(self) -> str | None:
        """The model of the manifest. Embeddings never fall back to one for conversations."""
        names = _model_names()
        fallback = names.get(EMBEDDINGS) if self.is_for_embeddings else names.get("*", "")
        return names.get(self.name, fallback)

    @property
    def content_type(self) -> str:
        """The type of the answer."""
        if not self.is_streamed:
            return "application/json"
        return bedrock.TYPE if self.kind in _FRAMES else "text/event-stream; charset=utf-8"

    def encode(self, piece: str) -> bytes:
        """Turns a piece of the host's answer into a piece of the body."""
        if self.is_streamed and self.kind in _FRAMES:
            return _FRAMES[self.kind](piece)
        return (f"[{piece}]" if self.is_list else piece).encode()


def find(url: str, content: bytes, betas: str) -> Route | None:
    """Returns the route of a POST request, if it asks a model."""
    _, _, path, query, _ = urlsplit(url)
    matches = ((kind, re.search(end, path)) for kind, end in PROVIDERS["paths"].items())
    kind, match = next((each for each in matches if each[1]), ("", None))
    if not match:
        return None
    try:
        text = content.decode()
        body = _reader.without_history(content) if kind in _OF_THE_INTERFACE else json.loads(text)
    except ValueError:
        return None
    if not isinstance(body, dict):
        return None
    in_path = match if match.groups() else re.search(PROVIDERS["deployment_path"], path)
    name = unquote(in_path[1]) if in_path else body.get("model")
    if not isinstance(name, str):
        return None
    if kind in _OF_THE_INTERFACE:
        return Route(name, kind, text, betas, body.get("stream") is True)
    is_streamed = bool(re.search(PROVIDERS["streamed_path"], path))
    if kind == "invoke":
        if body.pop("anthropic_version", None) is None:
            return None
        betas = ",".join(body.pop("anthropic_beta", None) or [])
        return Route(name, kind, json.dumps({"stream": is_streamed, **body}), betas, is_streamed)
    is_list = is_streamed and kind == "gemini" and "alt=sse" not in query
    if is_streamed and not is_list:
        return Route(name, kind, json.dumps({"$format": kind, "stream": True, **body}), "", True)
    return Route(name, kind, json.dumps({"$format": kind, **_with_texts(body)}), is_list=is_list)


def _with_texts(body: dict[str, Any]) -> dict[str, Any]:
    """Turns the tokens in a request for embeddings back into texts, which any model can read."""
    given, tiktoken = body.get("input"), sys.modules.get("tiktoken")
    if not tiktoken or not given or not isinstance(given, list) or isinstance(given[0], str):
        return body
    # All of OpenAI's embedding models use this encoding.
    encoding = tiktoken.get_encoding("cl100k_base")
    inputs = [given] if isinstance(given[0], int) else given
    return {**body, "input": [encoding.decode(tokens) for tokens in inputs]}


def count(url: str, content: bytes) -> dict[str, int] | None:
    """Answers a request that only counts tokens with an estimate, so that its prompt stays here."""
    path, ends = urlsplit(url).path, PROVIDERS["counting_paths"]
    field = next((field for field, end in ends.items() if re.search(end, path)), None)
    return {field: len(_FILE.sub(rb"\1", content)) // 4} if field else None


def advice_on_embeddings(route: Route) -> str:
    """Says how a request for embeddings can become a model call."""
    provider = "openai" if route.kind == "embeddings" else "gemini"
    # The index of a store asks for the section itself.
    of, uses = ("its store", "PROVIDER/MODEL") if route.name == EMBEDDINGS else (route.name, f"{provider}/{route.name}")
    return (
        f"the agent has no model for the embeddings of {of}; add [model.{EMBEDDINGS}] with "
        f'uses = {json.dumps(uses)}, and add "{EMBEDDINGS}" to its `models`'
    )


def note_use(route: Route, model: str) -> None:
    """Warns once if only the fallback has made one model of several."""
    names, used = _model_names(), _used.setdefault(model, set())
    # The table names the target of "*" only if the manifest has left this choice to the host.
    is_chosen = not route.is_for_embeddings and names.get(model) != model
    was_mixed = len(used) > 1 and not used <= names.keys()
    used.add(route.name)
    if len(used) > 1 and not used <= names.keys() and not was_mixed and not is_chosen:
        pairs = ", ".join(f'{json.dumps(name)} = "{model}"' for name in sorted(used - names.keys()))
        activation.warn_once(
            f"the program asks for {', '.join(sorted(used))}, but gets [model.{model}] for each; "
            "give each a [model.NAME] that `uses` it and grant it in `models`, "
            f"or keep it so with model_names = {{ {pairs} }}"
        )


@functools.cache
def _model_names() -> dict[str, str]:
    return dict(json.loads(_host.config("manes.models", "{}")))
