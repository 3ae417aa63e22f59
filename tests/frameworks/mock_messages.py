"""Anthropic's Messages for the mock model."""

import json
import re
from collections.abc import Iterator

from mock_model import Answer, Json, Question, new_id, require, require_closed, require_fields, text_of, tokens

OPTIONS = """cache_control container context_management diagnostics inference_geo metadata output_config service_tier
    speed stop_sequences stream system temperature thinking tool_choice tools top_k top_p"""
TOOL_OPTIONS = "type description strict cache_control defer_loading eager_input_streaming input_examples"


def read_block(question: Question, role: str, block: Json) -> None:
    match role, block["type"]:
        case _, "text":
            require_fields(block, "type text", "cache_control citations")
            require(block["text"].strip(), "text content blocks must contain non-whitespace text")
            question.say(role, block["text"])
        case "assistant", "tool_use":
            require_fields(block, "type id name input", "cache_control caller toolset_name")
            require(re.fullmatch(r"[a-zA-Z0-9_-]+", block["id"]), "tool_use.id: should match '^[a-zA-Z0-9_-]+$'")
            require(isinstance(block["input"], dict), "tool_use.input: Input should be a valid dictionary")
            question.call(block["id"], block["name"])
        case "user", "tool_result":
            require_fields(block, "type tool_use_id", "content is_error cache_control")
            question.result(block["tool_use_id"], text_of(block.get("content", ""), "text image document"))
        case _, kind:
            require(role == "user" and kind in ("image", "document"), f"Unexpected block '{kind}' of the {role}")


def read(body: Json) -> Question:
    require_fields(body, "model messages max_tokens", OPTIONS)
    text_of(body.get("system", ""), "text")
    question = Question()
    for message in body["messages"]:
        require_fields(message, "role content")
        role, content = message["role"], message["content"]
        require(role in ("user", "assistant"), f"Unexpected role '{role}'")
        require(content, "all messages must have non-empty content")
        for block in [{"type": "text", "text": content}] if isinstance(content, str) else content:
            read_block(question, role, block)
    for tool in body.get("tools", []):
        require_fields(tool, "name input_schema", TOOL_OPTIONS)
        require(isinstance(tool.get("description", ""), str), "description: Input should be a valid string")
        question.offer(tool["name"], tool["input_schema"])
        if tool.get("strict"):
            require_closed(tool["input_schema"], all_required=False)
    if choice := body.get("tool_choice"):
        require_fields(choice, "type", "name disable_parallel_tool_use")
        question.choose({"auto": "auto", "none": "none", "any": "required", "tool": choice.get("name")}[choice["type"]])
    if form := body.get("output_config", {}).get("format"):
        require_fields(form, "type schema")
        require_closed(form["schema"], all_required=False)
        question.schema = form["schema"]
    return question


def whole(body: Json, answer: Answer) -> Json:
    block = {"type": "text", "text": answer.text}
    if answer.tool:
        block = {"type": "tool_use", "id": new_id("toolu_"), "name": answer.tool, "input": json.loads(answer.text)}
    return {
        "id": new_id("msg_"),
        "type": "message",
        "role": "assistant",
        "model": body["model"],
        "content": [block],
        "stop_reason": "tool_use" if answer.tool else "end_turn",
        "stop_sequence": None,
        "usage": {"input_tokens": tokens(body), "output_tokens": tokens(answer.text)},
    }


def events(body: Json, answer: Answer) -> Iterator[Json]:
    message = whole(body, answer)
    begun = {"content": [], "stop_reason": None, "usage": message["usage"] | {"output_tokens": 1}}
    yield {"type": "message_start", "message": message | begun}
    empty: Json = {"input": {}} if answer.tool else {"text": ""}
    yield {"type": "content_block_start", "index": 0, "content_block": message["content"][0] | empty}
    yield {"type": "ping"}
    kind, name = ("input_json_delta", "partial_json") if answer.tool else ("text_delta", "text")
    # Anthropic begins the arguments of a call with an empty piece.
    for piece in ["", *answer.pieces()] if answer.tool else answer.pieces():
        yield {"type": "content_block_delta", "index": 0, "delta": {"type": kind, name: piece}}
    yield {"type": "content_block_stop", "index": 0}
    delta = {"stop_reason": message["stop_reason"], "stop_sequence": None}
    yield {"type": "message_delta", "delta": delta, "usage": {"output_tokens": tokens(answer.text)}}
    yield {"type": "message_stop"}
