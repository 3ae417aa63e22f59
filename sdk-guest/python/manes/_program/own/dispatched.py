"""Rules for the tools that a program dispatches by itself, so that no wrapper surrounds their code.

Their calls are judged in the model's answer, before the program gets it, and their results are read
from a later request. The host's step ``own/:answer`` knows the formats of answers.
"""

import dataclasses
import json
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from manes._failure import Denied
from manes._program import activation
from manes._program.own import audience, errors, rules
from manes._program.routes import Route

#: A request fails once the model has answered it this often with only refused calls.
_REFUSALS_MAX = 5
_HISTORY = {"gemini": "contents", "responses": "input"}
_IDS = ("call_id", "toolUseId", "tool_call_id", "tool_use_id")
_RESULTS = ("content", "output", "response")
#: The fields from which a model can learn of tools.
_SOURCES = ("cachedContent", "conversation", "functions", "previous_response_id", "prompt", "toolConfig", "tools")


@dataclass
class _Allowed:
    """A call that the program has received."""

    name: str
    #: The model's id for it, and the host's.
    id: str | None
    key: str
    arguments: dict[str, Any]
    #: The conversation before it.
    before: list[Any]
    note: str
    #: The text of its result in the record, and in this run.
    texts: tuple[str, str] | None = None


@dataclass
class _Refused:
    """The messages about the refused calls of one answer, which the program never sees."""

    messages: list[Any]
    before: list[Any]
    #: The id of another call in that answer, which the program has received.
    sibling: str | None

    def insertion(self, route: Route, body: dict[str, Any], history: list[Any]) -> tuple[int, list[Any]]:
        """Returns a place in a later conversation, and the messages that belong there."""
        if history[: len(self.before)] == self.before:
            return len(self.before), self.messages
        places = [at for at, each in enumerate(history) if self.sibling and f'"{self.sibling}"' in json.dumps(each)]
        if not places:
            return 0, []
        # A provider that has stored the answer lacks only the results.
        is_stored = body.get("previous_response_id") or body.get("conversation")
        messages = [each for each in self.messages if "output" in each or not is_stored]
        return places[-1 if route.kind == "responses" else 0], messages


_allowed: list[_Allowed] = []
_refused: list[_Refused] = []


def needs_judging(route: Route) -> bool:
    """Returns whether the answer could call a tool whose rules no wrapper applies."""
    names = rules.exact - rules.seen
    if not names or route.is_for_embeddings:
        return False
    body, mentioned = json.loads(route.body), {name for name in names if f'"{name}"' in route.body}
    sources = [body.get(field) for field in _SOURCES]
    rules.offered |= mentioned & {str(each.get("name")) for each in _objects(sources) if each.get("type") != "custom"}
    # A model can also call a tool that this request does not offer.
    return not route.is_streamed or any(sources) or bool(mentioned)


def claim(name: str, arguments: dict[str, Any]) -> dict[str, Any] | None:
    """Hands an allowed call to the wrapper of a tool that the program has created only afterwards."""
    for call in _allowed:
        if call.name == name and not call.texts and arguments | call.arguments == arguments:
            _allowed.remove(call)
            audience.note_change(name, call.arguments if call.note else {})
            return {"inside": True, "call": call.key}
    return None


def whole(route: Route) -> Route:
    """Returns the request for an answer in one piece."""
    if not route.is_streamed:
        return route
    body = {key: each for key, each in json.loads(route.body).items() if key not in ("stream", "stream_options")}
    return dataclasses.replace(route, body=json.dumps(body), is_streamed=False)


def judged(route: Route, answer: str) -> str | None:
    """Returns the answer as the program may see it, or None if the model has to answer again."""
    names = rules.exact - rules.seen
    if not route.is_streamed and not any(f'"{name}"' in answer for name in names):
        return answer
    body, verdicts = json.loads(route.body), dict[int, dict[str, Any]]()
    history = _history(route, body)
    question = {
        "format": "messages" if route.kind == "invoke" else route.kind,
        "answer": answer,
        "stream": route.is_streamed,
        "usage": bool((body.get("stream_options") or {}).get("include_usage")),
        "verdicts": verdicts,
    }
    found = _call("own/:answer", question).data
    for call in found["calls"]:
        if call["name"] in names and (verdict := _judge(call, history)):
            verdicts[call["place"]] = verdict
    if verdicts:
        found = _call("own/:answer", question).data
        received = (call["id"] for call in found["calls"] if "refusal" not in verdicts.get(call["place"], ()))
        _refused.append(_Refused(json.loads(found["refused"]), history, next(received, None)))
    if found["answer"] is not None:
        return str(found["answer"])
    if sum(each.before == history for each in _refused) >= _REFUSALS_MAX:
        raise Denied(f"the model keeps making calls that are refused: {verdicts.popitem()[1]['refusal']}")
    return None


def _judge(call: dict[str, Any], before: list[Any]) -> dict[str, Any] | None:
    name = call["name"]
    rules.offered.add(name)
    try:
        given = json.loads(call["arguments"], parse_constant=int)
    except ValueError:
        given = None
    if not isinstance(given, dict):
        return {"refusal": "invalid arguments: they must be a JSON object"}
    try:
        output = _call(f"own/{name}", given)
    except tuple(audience.PROBLEMS) as error:
        return {"refusal": f"{audience.PROBLEMS[type(error)]}: {error}"}
    if output.data is None:
        return {"refusal": output.text}
    allowed = output.data["arguments"]
    note = "" if allowed == given else f"A person has changed the arguments of {name} to {json.dumps(allowed)}."
    _allowed.append(_Allowed(name, call["id"], output.data["call"], allowed, before, note))
    return {"arguments": allowed} if note else None


def completed(route: Route) -> str:
    """Reports the results in a request, and returns its body with what rules and people have done."""
    if not (_allowed or _refused) or route.is_for_embeddings:
        return route.body
    body = json.loads(route.body)
    history = _history(route, body)
    due = [pair for each in _refused if (pair := each.insertion(route, body, history))[1]]
    taken: set[int] = set()
    for call in _allowed:
        if result := next((each for each in _results(call, history) if id(each) not in taken), None):
            taken.add(id(result))
            _report(call, result, next(field for field in _RESULTS if field in result))
    for place, added in reversed(sorted(due, key=lambda each: each[0])):
        history[place:place] = added
    return json.dumps(body | {_HISTORY.get(route.kind, "messages"): history}) if due or taken else route.body


def _results(call: _Allowed, history: list[Any]) -> Iterator[dict[str, Any]]:
    # A program may have shortened its conversation. Gemini and `functions` know a result only by its name.
    start = len(call.before)
    is_continued = history[start - 1 : start] == call.before[-1:]
    for is_later, part in [(is_continued, history[start:]), (False, history[:start])]:
        for each in _objects(part):
            has_id = call.id and call.id in map(each.get, _IDS)
            is_named = each.get("name") == call.name and ("response" in each or each.get("role") == "function")
            if (has_id or (is_later and is_named)) and any(field in each for field in _RESULTS):
                yield each


def _report(call: _Allowed, holder: dict[str, Any], field: str) -> None:
    has_failed = holder.get("is_error") is True or holder.get("status") == "error"
    has_failed |= field == "response" and list(holder[field] or ()) == ["error"]
    match holder[field]:
        case [{"text": str()} as part, *_]:
            holder, field = part, "text"
        case [{"json": _} as part, *_]:
            holder, field = part, "json"
    result, text = holder[field], errors.text_of(holder[field])
    if call.texts is None:
        report = {"call": call.key, "text": text, "failed": has_failed}
        call.texts = _call(f"own/{call.name}:result", report).text, text
    # A native program that catches up has run the tool again, and must repeat its first request.
    if activation.is_native and call.texts[0] != text == call.texts[1]:
        result = errors.with_text(result, call.texts[0])
    if call.note and isinstance(result, str):
        result = f"{call.note}\n{result}"
    elif call.note and isinstance(result, dict):
        result |= {"changedArguments": call.note}
    holder[field] = result


def _call(name: str, arguments: dict[str, Any]) -> Any:
    # The component of a program without rules may lack this interface.
    from manes import tools

    return tools.call(name, arguments)


def _history(route: Route, body: dict[str, Any]) -> list[Any]:
    given = body.get(_HISTORY.get(route.kind, "messages")) or []
    given = {"role": "user", "content": given} if isinstance(given, str) else given
    return given if isinstance(given, list) else [given]


def _objects(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for each in value:
            yield from _objects(each)
