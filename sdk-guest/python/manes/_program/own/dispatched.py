"""Passes a model's calls by the host's judge, before the program gets them.

The judge knows the formats. It answers the step ``own/:answer``, and names the calls of the host that it needs.
"""

import json
from collections.abc import Callable
from typing import Any

from manes._failure import Denied
from manes._program import activation
from manes._program.own import audience, rules
from manes._program.routes import Route
from manes._relayed import Call

#: Begins what the host appends to a streamed answer for its judge.
_MARK = "\n: manes "

#: What the judge has to remember. In a native program, the host keeps that.
_state: str | None = None


class Judged:
    """A request to a model, which is repeated while the answer has only refused calls. It is used like a ``Call``."""

    def __init__(self, route: Route, start: Callable[[str], Call]) -> None:
        self._route, self._start, self._names = route, start, rules.judged()
        self._held: str | None = None
        rules.offered.update(_mentioned(self._names, route.body))
        self._send()

    @property
    def is_open(self) -> bool:
        """True if a part of the answer is left."""
        return self._call.is_open

    def read(self) -> str:
        """Returns the next piece of the answer."""
        while (piece := self._passed(self.is_open, self._call.read())) is None:
            pass
        return piece

    async def read_async(self) -> str:
        """Like ``read``, but other tasks run in the meantime."""
        while (piece := self._passed(self.is_open, await self._call.read_async())) is None:
            pass
        return piece

    def close(self) -> None:
        """Cancels the request, unless it has ended."""
        self._call.close()

    def _send(self) -> None:
        step = self._ask() if _has_state() else {}
        body, self._differs = step.get("body") or self._route.body, step.get("differs", False)
        if self._route.is_streamed:
            is_whole = self._differs or _mentioned(self._names - rules.functions(), body)
            body = body.replace("{", f'{{"$judged":"{"whole" if is_whole else "pieces"}",', 1)
        self._call = self._start(body)

    def _passed(self, was_open: bool, piece: str) -> str | None:
        if self.is_open or not was_open:
            return piece
        events, mark, document = piece.rpartition(_MARK)
        if not self._differs and not any(f'"{name}' in document for name in self._names):
            return f"{events}\n" if mark else piece
        step = self._ask(answer=piece)
        if step["next"] == "deny":
            raise Denied(step["text"])
        if step["next"] == "repeat":
            self._held = step["held"]
            self._send()
            return step["text"] or None
        return str(step["text"])

    def _ask(self, answer: str | None = None) -> dict[str, Any]:
        names = {"names": sorted(self._names), "functions": sorted(self._names & rules.functions())}
        return _ask(format=self._route.kind, request=self._route.body, answer=answer, held=self._held, **names)


def is_judged(route: Route) -> bool:
    """Returns whether the answer to a request may call a tool that has to be judged."""
    return bool(rules.judged() or _state) and not route.is_for_embeddings


def claim(name: str, arguments: dict[str, Any]) -> dict[str, Any] | None:
    """Returns the host's answer to a call that it has already allowed in a model's answer."""
    is_possible = name in rules.exact and _has_state()
    key = is_possible and _ask(claim={"name": name, "arguments": arguments}).get("call")
    return {"inside": True, "call": key} if key else None


def objection(url: str, body: bytes) -> str | None:
    """Says why a request for no model of the host must not be sent."""
    names = rules.judged() - rules.functions()
    if not names or not (found := _mentioned(names, text := body.decode(errors="replace"))):
        return None
    why: str | None = _ask(plain=url, request=text, names=found)["text"]
    rules.offered.update(found if why else ())
    return why


def offered_elsewhere() -> list[str]:
    """Returns the ruled names that a subprocess has offered to a model."""
    return list(_ask(offered=True)["offered"]) if activation.is_native else []


def _mentioned(names: set[str], text: str) -> list[str]:
    return sorted(name for name in names if f'"{name}"' in text)


def _has_state() -> bool:
    return bool(_state) or activation.is_native


def _ask(**question: object) -> dict[str, Any]:
    global _state
    replies: dict[str, dict[str, Any]] = {}
    while True:
        step: dict[str, Any] = _call("own/:answer", {**question, "replies": replies, "state": _state}).data
        _state = step.get("state")
        if step.get("next") != "call":
            return step
        replies |= {key: _reply(tool, arguments) for key, tool, arguments in step["calls"]}


def _reply(tool: str, arguments: str) -> dict[str, Any]:
    try:
        output = _call(tool, json.loads(arguments))
    except tuple(audience.PROBLEMS) as error:
        return {"text": f"{audience.PROBLEMS[type(error)]}: {error}"}
    return {"text": output.text, "data": output.data}


def _call(name: str, arguments: dict[str, Any]) -> Any:
    # The component of a program without rules may lack this interface.
    from manes import tools

    return tools.call(name, arguments)
