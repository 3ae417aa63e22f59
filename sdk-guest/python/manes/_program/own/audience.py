"""Tells a model what the host has done to its call. Code gets an exception instead of a text."""

import itertools
import json
from contextvars import ContextVar
from typing import Any

from manes._failure import Denied, Failed, Invalid, OverBudget
from manes._program.own import typed

#: The errors after which a model can go on, each with the word that it reads.
PROBLEMS: dict[type[Exception], str] = {
    Denied: "denied",
    Failed: "failed",
    Invalid: "invalid arguments",
    OverBudget: "refused",
}

current: "ContextVar[Audience | None]" = ContextVar("audience", default=None)


def with_text(error: Exception, text: str) -> Exception:
    """Marks an error, so that the model whose call has led to it gets this text as the result."""
    vars(error)["text_for_model"] = text
    return error


def note_change(name: str, changes: dict[str, Any]) -> None:
    """Notes the arguments that a person has changed."""
    if changes and (audience := current.get()):
        listed = json.dumps(changes, ensure_ascii=False)
        audience.notes.append(f"A person has changed these arguments of {name}: {listed}")


class Audience:
    """The context of one call of a tool. Its block sets ``result``, and its end may change that."""

    def __init__(self, name: str, is_model: bool, has_artifact: bool = False) -> None:
        self.name, self.is_model, self._has_artifact = name, is_model, has_artifact
        self.notes: list[str] = []
        self.result: Any = None

    def __enter__(self) -> "Audience":
        self._outer = current.get()
        self._token = current.set(self)
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> bool:
        current.reset(self._token)
        # Of the layers of one tool, the outermost knows its caller and the form of its result.
        if not self.is_model or (self._outer and self._outer.name == self.name):
            if self._outer:
                self._outer.notes += self.notes
            return False
        if error is not None:
            if (text := vars(error).get("text_for_model")) is None:
                return False
            self.result = (text, None) if self._has_artifact else text
        if self.notes and self._has_artifact:
            self.result = (_noted(self.result[0], self.notes), self.result[1])
        elif self.notes:
            self.result = _noted(self.result, self.notes)
        return True


def _noted(result: Any, notes: list[str]) -> Any:
    match type(result).__name__:
        case "Command":
            messages = result.update.get("messages", []) if isinstance(result.update, dict) else []
            for message in [each for each in messages if type(each).__name__ == "ToolMessage"][-1:]:
                _noted(message, notes)
        case "ToolMessage":
            result.content = _noted(result.content, notes)
        case "ToolReturn":
            result.return_value = _noted(result.return_value, notes)
        case "generator":
            return itertools.chain(notes, result)
        case "async_generator":
            return _noted_stream(result, notes)
        case _:
            data = typed.plain(result)
            text = str(result) if isinstance(data, str) else json.dumps(data, ensure_ascii=False)
            return "\n".join([*notes, text])
    return result


async def _noted_stream(pieces: Any, notes: list[str]) -> Any:
    # Any piece may be the last one, which is the result.
    async for piece in pieces:
        yield _noted(piece, notes)
