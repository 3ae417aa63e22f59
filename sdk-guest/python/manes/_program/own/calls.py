"""One call of ``own/NAME``: the host judges it, and the body runs here or in the outside process."""

import base64
import contextlib
import functools
import importlib
import json
import sys
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from manes import tools
from manes._failure import Failed, Unavailable
from manes._program import activation, exchange, placeholders
from manes._program.own import audience, crossing, dispatched, errors, typed

#: The call whose body is running. Its tool may pass it on, as from ``_arun`` to ``_run``.
_running: ContextVar[object] = ContextVar("running", default=None)
_OF_REQUESTS: tuple[type[Exception], ...] = (TimeoutError, *exchange.FAILURES)
_MOVE_CALLER = "or name the function that calls it in `outside` instead"


@dataclass
class Call:
    """A call, which ``judged`` completes."""

    name: str
    #: The arguments, without the injected ones.
    values: dict[str, Any]
    hints: dict[str, Any] = field(default_factory=dict)
    is_outside: bool = False
    #: Returns the data of the injected arguments.
    injected: Callable[[], Any] = dict
    result: Any = None

    @contextlib.contextmanager
    def judged(self) -> Iterator[bool]:
        """Yields True if the block has to run the body with ``values``, and to set ``result``."""
        sent = {name: self._write(name) for name in self.values}
        if not self.is_outside and _running.get() == (self.name, sent):
            yield True
            return
        answer = (not self.is_outside and dispatched.claim(self.name, sent)) or ask(self.name, sent, self.injected)
        allowed = answer.get("arguments", sent)
        changes = {key: new for key, new in allowed.items() if key not in sent or sent[key] != new}
        audience.note_change(self.name, changes | {key: None for key in sent if key not in allowed})
        if not answer.get("inside"):
            self.result = outcome(self.name, answer)
            yield False
            return
        token = _running.set((self.name, allowed))
        try:
            if self.is_outside:
                raise Unavailable(f"own/{self.name} no longer runs outside")
            self.values = {key: value for key, value in self.values.items() if key in allowed}
            self.values |= {
                key: typed.convert(changes[key], self.hints.get(key)) for key in changes
            }
            yield True
        except BaseException as error:
            self._report(answer["call"], error, has_failed=True)
            raise
        else:
            self._report(answer["call"], self.result, has_failed=False)
        finally:
            _running.reset(token)

    def outside(self) -> Any:
        """Returns the result of a call that has no body here."""
        self.is_outside = True
        with self.judged():
            return self.result

    def _write(self, name: str) -> Any:
        if not self.is_outside:
            return typed.plain(self.values[name])
        try:
            return typed.write(self.values[name], self.hints.get(name))
        except (ArithmeticError, TypeError, ValueError) as error:
            raise cannot_cross(
                f"the argument `{name}` of own/{self.name} cannot leave the sandbox: {error}; "
                f"pass data that fits the parameter's annotation, {_MOVE_CALLER}"
            ) from None

    def _report(self, call: Any, result: Any, has_failed: bool) -> None:
        report = {"call": call, "text": errors.text_of(result), "failed": has_failed}
        recorded = tools.call(f"own/{self.name}:result", report).text
        # A native program that catches up has run the body again, and must go on as it did the first time.
        if activation.is_native and not has_failed and recorded != report["text"]:
            self.result = errors.with_text(result, recorded)


def cannot_cross(message: str) -> Exception:
    """Returns the error, and logs it, because a framework may show it only to the model."""
    activation.warn_once(message)
    return crossing.CannotCross(message)


def ask(name: str, arguments: dict[str, Any], injected: Callable[[], Any] = dict) -> dict[str, Any]:
    """Calls the host, and serves the requests of the process until there is a result."""
    activation.has_acted |= not name.endswith(":describe")
    while True:
        first = answer = _call(name, arguments)
        while "request" in answer:
            request = answer["request"]
            response = json.dumps(injected()) if request == "injected" else _send(request)
            answer = _call(f"{name}:continue", {"call": first["call"], "response": response})
        if not answer.get("lost"):
            return answer | {"arguments": first.get("arguments", arguments)}


def outcome(name: str, answer: dict[str, Any]) -> Any:
    """Returns the value in an answer of the process, or raises its exception."""
    if "raise" in answer:
        data = json.loads(answer["raise"])
        if advice := data.get("advice"):
            activation.warn_once(f"own/{name}: {advice}")
        raise errors.decode(data, _class)
    value, changed = json.loads(answer["value"])
    caller = audience.current.get()
    if caller and caller.name == name and caller.is_model:
        # Nobody looks at the arguments of a model again.
        changed = [each for each in changed if each not in answer["arguments"]]
    if changed:
        raise cannot_cross(
            f"own/{name} has run, and has changed `{changed[0]}`, of which it has only a copy "
            f"outside; return the new value, {_MOVE_CALLER}"
        )
    try:
        return crossing.decode(value, _class)
    except crossing.CannotCross as error:
        raise cannot_cross(f"own/{name} has run, but {error}; import it in the program") from None


def _call(name: str, arguments: dict[str, Any]) -> dict[str, Any]:
    try:
        output = tools.call(f"own/{name}", arguments)
    except tuple(audience.PROBLEMS) as error:
        raise audience.with_text(error, f"{audience.PROBLEMS[type(error)]}: {error}") from None
    except Unavailable as error:
        activation.warn_once(f"own/{name}: {error}")
        raise
    if output.data is None:
        raise audience.with_text(Failed(f"own/{name} has no result: {output.text}"), output.text)
    return dict(output.data)


def _send(request: dict[str, Any]) -> dict[str, Any]:
    headers = [(name, value) for name, value in request["headers"]]
    parts: Any = request | {"headers": headers, "body": bytes(*request["body"])}
    try:
        answer = exchange.send(exchange.Request(**parts))
        body = base64.b64encode(b"".join(answer)).decode()
    except _OF_REQUESTS as error:
        return {"error": type(error).__name__, "message": str(error)}
    return {"status": answer.status, "headers": answer.headers, "body": body}


def _class(full_name: str) -> Any:
    module, _, name = full_name.partition(":")
    main = sys.modules["__main__"]
    is_main = getattr(main.__spec__, "name", None) == module
    try:
        owner = main if is_main else importlib.import_module(module)
        return functools.reduce(getattr, name.split("."), owner)
    except Exception:
        return placeholders.error_class(module, name)
