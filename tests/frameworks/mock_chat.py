"""OpenAI's Chat Completions for the mock model."""

import time
from collections.abc import Iterator

from mock_model import Answer, Json, Question, new_id, require, require_closed, require_fields, text_of, tokens

OPTIONS = """audio frequency_penalty logit_bias logprobs max_completion_tokens max_tokens metadata modalities moderation
    n parallel_tool_calls prediction presence_penalty prompt_cache_key prompt_cache_options prompt_cache_retention
    reasoning_effort response_format safety_identifier seed service_tier stop store stream stream_options temperature
    tool_choice tools top_logprobs top_p user verbosity web_search_options"""


def read_message(question: Question, message: Json) -> None:
    role = message["role"]
    if role == "tool":
        require_fields(message, "role content tool_call_id", "name")
        question.result(message["tool_call_id"], text_of(message["content"], "text"))
    elif role == "assistant":
        question.require_results()
        calls = message.get("tool_calls")
        require(calls != [], "Invalid 'tool_calls': empty array.")
        require(calls or message.get("content") is not None, "Invalid 'content': expected a string, got null.")
        question.say(role, text_of(message.get("content") or "", "text refusal"))
        for call in calls or []:
            require(call["type"] == "function", "The type of a tool call must be 'function'.")
            require(isinstance(call["function"]["arguments"], str), "Invalid 'arguments': expected a string.")
            question.call(call["id"], call["function"]["name"])
    else:
        require(role in ("system", "developer", "user"), f"Invalid role '{role}'.")
        require_fields(message, "role content", "name")
        question.say(role, text_of(message["content"], "text image_url input_audio file"))


def offer(question: Question, function: Json) -> None:
    question.offer(function["name"], function.get("parameters") or {"type": "object"})
    if function.get("strict"):
        require_closed(function["parameters"], all_required=True)


def answer_schema(kind: str, details: Json) -> Json | None:
    if kind != "json_schema":
        return {"text": None, "json_object": {"type": "object", "properties": {"answer": {}}}}[kind]
    require_fields(details, "name schema", "type strict description")
    require(details["schema"].get("type") == "object", "The schema of an answer must have the type 'object'.")
    if details.get("strict"):
        require_closed(details["schema"], all_required=True)
    return dict(details["schema"])


def read(body: Json) -> Question:
    require_fields(body, "model messages", OPTIONS)
    for name, needed in [("stream_options", "stream"), ("tool_choice", "tools"), ("parallel_tool_calls", "tools")]:
        require(body.get(name) is None or body.get(needed), f"'{name}' is only allowed with '{needed}'.")
    require(not (body.get("max_tokens") and body.get("max_completion_tokens")), "Set only one limit of tokens.")
    question = Question()
    for message in body["messages"]:
        read_message(question, message)
    for tool in body.get("tools") or []:
        require_fields(tool, "type function")
        require_fields(tool["function"], "name", "description parameters strict")
        offer(question, tool["function"])
    if choice := body.get("tool_choice"):
        question.choose(choice if isinstance(choice, str) else choice["function"]["name"])
    if form := body.get("response_format"):
        question.schema = answer_schema(form["type"], form.get("json_schema", {}))
    return question


def whole(body: Json, answer: Answer) -> Json:
    message: Json = {"role": "assistant", "content": answer.text, "refusal": None}
    if answer.tool:
        function = {"name": answer.tool, "arguments": answer.text}
        message |= {"content": None, "tool_calls": [{"id": new_id("call_"), "type": "function", "function": function}]}
    usage = {"prompt_tokens": tokens(body), "completion_tokens": tokens(answer.text)}
    reason = "tool_calls" if answer.tool else "stop"
    return {
        "id": new_id("chatcmpl-"),
        "object": "chat.completion",
        "created": int(time.time()),
        "model": body["model"],
        "choices": [{"index": 0, "message": message, "logprobs": None, "finish_reason": reason}],
        "usage": usage | {"total_tokens": sum(usage.values())},
    }


def events(body: Json, answer: Answer) -> Iterator[Json]:
    completion: Json = whole(body, answer) | {"object": "chat.completion.chunk"}
    [choice] = completion["choices"]

    def chunk(delta: Json, reason: str | None = None) -> Json:
        choices = [{"index": 0, "delta": delta, "logprobs": None, "finish_reason": reason}]
        return completion | {"choices": choices, "usage": None}

    if answer.tool:
        call = choice["message"]["tool_calls"][0] | {"index": 0, "function": {"name": answer.tool, "arguments": ""}}
        yield chunk(choice["message"] | {"tool_calls": [call]})
        yield from (chunk({"tool_calls": [{"index": 0, "function": {"arguments": p}}]}) for p in answer.pieces())
    else:
        yield chunk(choice["message"] | {"content": ""})
        yield from (chunk({"content": piece}) for piece in answer.pieces())
    yield chunk({}, choice["finish_reason"])
    if (body.get("stream_options") or {}).get("include_usage"):
        yield completion | {"choices": []}
