"""OpenAI's Responses for the mock model. Like OpenAI, it stores answers unless a request has `"store": false`."""

import time
from collections.abc import Iterator

from mock_chat import answer_schema, offer
from mock_model import Answer, Json, Question, new_id, require, require_fields, text_of, tokens

OPTIONS = """background context_management include instructions max_output_tokens max_tool_calls metadata moderation
    parallel_tool_calls previous_response_id prompt_cache_key prompt_cache_options prompt_cache_retention reasoning
    safety_identifier service_tier store stream stream_options temperature text tool_choice tools top_logprobs top_p
    truncation user"""
# The items for which the id of an item or of a response stands.
STORED: dict[str, list[Json]] = {}


def stored(key: str) -> list[Json]:
    require(key in STORED, f"Item with id '{key}' not found. Items are not persisted when `store` is set to false.")
    return STORED[key]


def items_of(body: Json) -> Iterator[Json]:
    if previous := body.get("previous_response_id"):
        yield from stored(previous)
    for item in [{"role": "user", "content": body["input"]}] if isinstance(body["input"], str) else body["input"]:
        yield from stored(item["id"]) if item.get("type") == "item_reference" else [item]


def read_item(question: Question, item: Json) -> None:
    kind = item.get("type", "message")
    if kind == "function_call":
        require_fields(item, "type call_id name arguments", "id status namespace caller async")
        require((item.get("id") or "fc").startswith("fc"), "Expected an id that begins with 'fc'.")
        require(isinstance(item["arguments"], str), "Invalid 'arguments': expected a string.")
        question.call(item["call_id"], item["name"])
    elif kind == "function_call_output":
        require_fields(item, "type call_id output", "id status name namespace caller")
        question.result(item["call_id"], text_of(item["output"], "input_text input_image input_file"))
    else:
        require(kind == "message", f"Invalid type '{kind}' of an item.")
        require_fields(item, "role content", "type id status phase")
        require(item["role"] in ("system", "developer", "user", "assistant"), f"Invalid role '{item['role']}'.")
        kinds = "output_text refusal" if item["role"] == "assistant" else "input_text input_image input_file"
        question.say(item["role"], text_of(item["content"], kinds))


def read(body: Json) -> Question:
    require_fields(body, "model input", OPTIONS)
    require_fields(body.get("stream_options") or {}, "", "include_obfuscation")
    question = Question()
    for item in items_of(body):
        read_item(question, item)
    for tool in body.get("tools") or []:
        require_fields(tool, "type name", "description parameters strict defer_loading allowed_callers output_schema")
        offer(question, tool)
    if choice := body.get("tool_choice"):
        question.choose(choice if isinstance(choice, str) else choice["name"])
    if form := (body.get("text") or {}).get("format"):
        question.schema = answer_schema(form["type"], form)
    return question


def whole(body: Json, answer: Answer) -> Json:
    item: Json = {"status": "completed"}
    if answer.tool:
        item |= {"type": "function_call", "id": new_id("fc_"), "call_id": new_id("call_")}
        item |= {"name": answer.tool, "arguments": answer.text}
    else:
        part = {"type": "output_text", "text": answer.text, "annotations": [], "logprobs": []}
        item |= {"type": "message", "id": new_id("msg_"), "role": "assistant", "content": [part]}
    response_id = new_id("resp_")
    if body.get("store") is not False:
        STORED.update({item["id"]: [item], response_id: [*items_of(body), item]})
    return {
        "id": response_id,
        "object": "response",
        "created_at": int(time.time()),
        "model": body["model"],
        "status": "completed",
        "error": None,
        "incomplete_details": None,
        "output": [item],
        "parallel_tool_calls": True,
        "tool_choice": body.get("tool_choice") or "auto",
        "tools": body.get("tools") or [],
        "usage": {
            "input_tokens": tokens(body),
            "input_tokens_details": {"cached_tokens": 0, "cache_write_tokens": 0},
            "output_tokens": tokens(answer.text),
            "output_tokens_details": {"reasoning_tokens": 0},
            "total_tokens": tokens(body) + tokens(answer.text),
        },
    }


def steps(response: Json, answer: Answer) -> Iterator[tuple[str, Json]]:
    [item] = response["output"]
    for kind in ("created", "in_progress"):
        yield kind, {"response": response | {"status": "in_progress", "output": [], "usage": None}}
    empty: Json = {"arguments": ""} if answer.tool else {"content": []}
    yield "output_item.added", {"output_index": 0, "item": item | empty | {"status": "in_progress"}}
    place = {"output_index": 0, "item_id": item["id"]}
    if answer.tool:
        yield from (("function_call_arguments.delta", place | {"delta": piece}) for piece in answer.pieces())
        yield "function_call_arguments.done", place | {"name": answer.tool, "arguments": answer.text}
    else:
        [part] = item["content"]
        place["content_index"] = 0
        yield "content_part.added", place | {"part": part | {"text": ""}}
        yield from (("output_text.delta", place | {"delta": piece, "logprobs": []}) for piece in answer.pieces())
        yield "output_text.done", place | {"text": answer.text, "logprobs": []}
        yield "content_part.done", place | {"part": part}
    yield "output_item.done", {"output_index": 0, "item": item}
    yield "completed", {"response": response}


def events(body: Json, answer: Answer) -> Iterator[Json]:
    for number, (kind, fields) in enumerate(steps(whole(body, answer), answer)):
        yield {"type": f"response.{kind}", "sequence_number": number} | fields
