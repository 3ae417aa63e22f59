"""A made-up model. It calls the tool ``look`` once if it is offered, and then answers."""

import json
from collections.abc import Iterator
from typing import Any

from manes._program.exchange import Answer, Request

_Json = dict[str, Any]
#: Both the arguments of the tool and the text of the answer.
_TEXT = '{"word": "a"}'
_CALL = "call_rehearsed"
#: A component has at most 256 MiB, and its code takes a part of them.
_SNAPSHOT_MIB = 216
NO_ROOM = "the snapshot has no room left"


def send(request: Request) -> Answer:
    """Answers in the format of the request."""
    body = json.loads(request.body or "{}")
    calls = bool(body.get("tools")) and _CALL.encode() not in request.body
    create = _chat if "/chat/" in request.url else _responses if "input" in body else _messages
    # The schemas of all events of a stream take much more memory than those of one answer.
    if _room_mib() < (24 if body.get("stream") else 8):
        return Answer(400, [], json.dumps({"error": {"message": NO_ROOM}}).encode())
    whole, *events = create(calls)
    if not body.get("stream"):
        return Answer(200, [("content-type", "application/json")], json.dumps(whole).encode())
    text = "".join(
        (f"event: {event['type']}\n" if "type" in event else "") + f"data: {json.dumps(event)}\n\n"
        for event in events
    )
    end = "data: [DONE]\n\n" if create is _chat else ""
    return Answer(200, [("content-type", "text/event-stream")], (text + end).encode())


async def send_async(request: Request) -> Answer:
    """Like ``send``."""
    return send(request)


def heap_end() -> int:
    """Estimates the used memory by the address of a block that fits in no gap of the heap."""
    return id(bytes(3 << 20))


def _room_mib() -> int:
    return _SNAPSHOT_MIB - (heap_end() >> 20)


def _chat(calls: bool) -> Iterator[_Json]:
    """Yields the whole answer, and then the events of its stream. So do the next two functions."""
    message: _Json = {"role": "assistant", "content": None if calls else _TEXT}
    if calls:
        function = {"name": "look", "arguments": _TEXT}
        message["tool_calls"] = [
            {"index": 0, "id": _CALL, "type": "function", "function": function}
        ]
    usage: _Json = {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2}
    usage["prompt_tokens_details"] = {"cached_tokens": 0}
    usage["completion_tokens_details"] = {"reasoning_tokens": 0}
    head = {"id": "a", "created": 1, "model": "gpt-4o", "object": "chat.completion.chunk"}
    end = {"index": 0, "finish_reason": "tool_calls" if calls else "stop"}
    choice = {**end, "message": message}
    yield {**head, "object": "chat.completion", "choices": [choice], "usage": usage}
    yield {**head, "choices": [{"index": 0, "delta": message}]}
    yield {**head, "choices": [{**end, "delta": {}}], "usage": usage}


def _responses(calls: bool) -> Iterator[_Json]:
    part = {"type": "output_text", "text": _TEXT, "annotations": []}
    item: _Json = {"id": "a", "status": "completed"}
    steps: dict[str, _Json]
    if calls:
        item |= {"type": "function_call", "call_id": _CALL, "name": "look", "arguments": _TEXT}
        steps = {
            "output_item.added": {"item": {**item, "arguments": ""}},
            "function_call_arguments.delta": {"delta": _TEXT},
            "function_call_arguments.done": {"name": "look", "arguments": _TEXT},
        }
    else:
        item |= {"type": "message", "role": "assistant", "content": [part]}
        steps = {
            "output_item.added": {"item": {**item, "content": []}},
            "content_part.added": {"part": {**part, "text": ""}},
            "output_text.delta": {"delta": _TEXT, "logprobs": []},
            "output_text.done": {"text": _TEXT, "logprobs": []},
            "content_part.done": {"part": part},
        }
    usage: _Json = {"input_tokens": 1, "output_tokens": 1, "total_tokens": 2}
    usage["input_tokens_details"] = {"cached_tokens": 0}
    usage["output_tokens_details"] = {"reasoning_tokens": 0}
    head: _Json = {"id": "a", "object": "response", "created_at": 1, "model": "gpt-4o"}
    head |= {"tool_choice": "auto", "parallel_tool_calls": True, "reasoning": {"effort": None}}
    head["tools"] = [{"type": "function", "name": "look", "parameters": {}, "strict": True}]
    head["text"] = {"format": {"type": "text"}}
    whole = {**head, "status": "completed", "output": [item], "usage": usage}
    yield whole
    begun = {"response": {**head, "status": "in_progress", "output": []}}
    steps = {"created": begun, "in_progress": begun, **steps}
    steps |= {"output_item.done": {"item": item}, "completed": {"response": whole}}
    place = {"item_id": "a", "output_index": 0, "content_index": 0}
    for number, (name, fields) in enumerate(steps.items()):
        yield {"type": f"response.{name}", "sequence_number": number, **place, **fields}


def _messages(calls: bool) -> Iterator[_Json]:
    empty: _Json
    if calls:
        empty = {"type": "tool_use", "id": _CALL, "name": "look", "input": {}}
        block = {**empty, "input": json.loads(_TEXT)}
        delta = {"type": "input_json_delta", "partial_json": _TEXT}
    else:
        empty = {"type": "text", "text": ""}
        block, delta = {**empty, "text": _TEXT}, {"type": "text_delta", "text": _TEXT}
    usage = {"input_tokens": 1, "output_tokens": 1}
    head = {"id": "a", "type": "message", "role": "assistant", "model": "claude", "usage": usage}
    end = {"stop_reason": "tool_use" if calls else "end_turn", "stop_sequence": None}
    yield {**head, **end, "content": [block]}
    yield {"type": "message_start", "message": {**head, "content": []}}
    yield {"type": "content_block_start", "index": 0, "content_block": empty}
    yield {"type": "content_block_delta", "index": 0, "delta": delta}
    yield {"type": "content_block_stop", "index": 0}
    yield {"type": "message_delta", "delta": end, "usage": usage}
    yield {"type": "message_stop"}
