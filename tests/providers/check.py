"""Validates the requests of Manes against the types of the providers' Python SDKs.

    python3 tests/providers/check.py MANES

An agent has one conversation in each format, with attachments, reasoning, a tool that returns a picture, and a
structured answer. A server on loopback answers it. Each request must have the SDK's type for a request, without a
field that the SDK does not know. Each event of the server must have the SDK's type too, so the server is not more
tolerant than the provider. `./justw check-providers` installs the SDKs and runs this script.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import get_type_hints

import clouds
import cohere as co
from anthropic.types import RawMessageStreamEvent
from anthropic.types.message_create_params import MessageCreateParamsStreaming
from botocore.exceptions import ParamValidationError
from google.genai import types as google
from google.genai._gaos.types import interactions as ix
from ollama._types import ChatRequest, ChatResponse
from openai.types.chat import ChatCompletionChunk
from openai.types.chat.completion_create_params import CompletionCreateParamsStreaming
from openai.types.responses import ResponseStreamEvent
from openai.types.responses.response_create_params import ResponseCreateParamsStreaming
from pydantic import TypeAdapter

ANSWER = '{"answer":[1,2]}'
TOOL = "shop__stock"
MODELS = {
    "chat": "openai/gpt-5",
    "responses": "openai_resp/gpt-5.6-sol",
    "anthropic": "anthropic/claude-sonnet-5-5",
    "gemini2": "gemini/gemini-2.5-pro",
    "gemini3": "gemini/gemini-3-pro",
    "ollama": "ollama/qwen3",
    "interactions": "gemini_ix/gemini-3-pro",
    "cohere": "cohere/command-a",
    "bedrock-claude": "bedrock/global.anthropic.claude-sonnet-5-5",
    "bedrock-haiku": "bedrock_api/eu.anthropic.claude-haiku-4-5-20251001-v1:0",
    "bedrock-nova": "bedrock/eu.amazon.nova-2-lite-v1:0",
    "bedrock-arn": "bedrock/arn:aws:bedrock:eu-central-1:123456789012:application-inference-profile/a1",
    "vertex-anthropic": "vertex/claude-sonnet-5-5",
    "vertex-old-anthropic": "vertex/claude-haiku-4-5@20251001",
    "vertex-gemini": "vertex/gemini-3-pro",
}


def plain(value):
    """Pydantic validates the items of an iterable only when they are read."""
    if isinstance(value, dict):
        return {name: plain(item) for name, item in value.items()}
    return [plain(item) for item in value] if isinstance(value, Iterable) and not isinstance(value, str) else value


def dropped(sent, kept, path=""):
    """The fields that a validation has left out, because the type does not have them."""
    if isinstance(sent, dict):
        for name, value in sent.items():
            yield from dropped(value, kept[name], f"{path}.{name}") if name in kept else [f"{path}.{name}"]
    elif isinstance(sent, list):
        for place, (item, other) in enumerate(zip(sent, kept, strict=True)):
            yield from dropped(item, other, f"{path}[{place}]")


def typed(kind, body):
    adapter = TypeAdapter(kind)
    if unknown := list(dropped(body, plain(adapter.validate_python(body)))):
        raise ValueError(f"the SDK does not know {', '.join(unknown)}")


def events(kind, listed):
    for event in listed:
        TypeAdapter(kind).validate_python(event)
    return "".join(f"data: {json.dumps(event)}\n\n" for event in listed)


def chat(body, calls):
    typed(CompletionCreateParamsStreaming, body)
    call = {"index": 0, "id": "c", "type": "function", "function": {"name": TOOL, "arguments": "{}"}}
    delta, reason = ({"tool_calls": [call]}, "tool_calls") if calls else ({"content": ANSWER}, "stop")
    chunk = {"id": "c", "created": 1, "model": "m", "object": "chat.completion.chunk"}
    return events(ChatCompletionChunk, [chunk | {"choices": [{"index": 0, "delta": delta, "finish_reason": reason}]}])


def responses(body, calls):
    typed(ResponseCreateParamsStreaming, body)
    text = {"type": "output_text", "text": ANSWER, "annotations": []}
    output = [{"type": "reasoning", "id": "r", "summary": [], "encrypted_content": "sealed"}]
    if calls:
        output.append({"type": "function_call", "call_id": "c", "name": TOOL, "arguments": "{}"})
    else:
        output.append({"type": "message", "id": "m", "role": "assistant", "status": "completed", "content": [text]})
    response = {"id": "r", "created_at": 1, "model": "m", "object": "response", "status": "completed"}
    response |= {"output": output, "parallel_tool_calls": True, "tool_choice": "auto", "tools": []}
    return events(ResponseStreamEvent, [{"type": "response.completed", "sequence_number": 1, "response": response}])


def anthropic(body, calls):
    typed(MessageCreateParamsStreaming, body)
    blocks = [{"type": "thinking", "thinking": "Hm.", "signature": "s"}, {"type": "redacted_thinking", "data": "d"}]
    call = {"type": "tool_use", "id": "c", "name": TOOL, "input": {}}
    blocks.append(call if calls else {"type": "text", "text": ANSWER})
    listed = [{"type": "content_block_start", "index": at, "content_block": block} for at, block in enumerate(blocks)]
    delta = {"stop_reason": "tool_use" if calls else "end_turn"}
    listed.append({"type": "message_delta", "delta": delta, "usage": {"output_tokens": 1}})
    return events(RawMessageStreamEvent, listed)


def gemini(body, calls):
    # The SDK has a type for each part of the body. These types refuse unknown fields.
    kinds = {"contents": list[google.Content], "systemInstruction": google.Content, "tools": list[google.Tool]}
    kinds["generationConfig"] = google.GenerationConfig
    for name, value in body.items():
        TypeAdapter(kinds[name]).validate_json(json.dumps(value))
    part = {"functionCall": {"name": TOOL, "args": {}}, "thoughtSignature": "c2ln"} if calls else {"text": ANSWER}
    candidate = {"content": {"role": "model", "parts": [part]}, "finishReason": "STOP"}
    return events(google.GenerateContentResponse, [{"candidates": [candidate]}])


def ollama(body, calls):
    # The SDK wraps each picture in an object before it validates a request.
    for message in body["messages"]:
        message["images"] = [{"value": picture} for picture in message.get("images", [])]
    ChatRequest.model_validate(body, extra="forbid")
    message = {"tool_calls": [{"function": {"name": TOOL, "arguments": {}}}]} if calls else {"content": ANSWER}
    line = {"message": {"role": "assistant"} | message, "done": True, "done_reason": "stop"}
    return ChatResponse.model_validate(line).model_dump_json()


def interactions(body, calls):
    # The SDK keeps a step that it cannot read in a wrapper, so a valid request is one that it leaves as it is.
    parsed = ix.CreateModelInteraction.model_validate(body, extra="forbid")
    clouds.same(body, parsed.model_dump(mode="json", by_alias=True))
    clouds.same("Unknown" in repr(parsed), False)
    call = {"event_type": "step.start", "step": {"type": "function_call", "id": "c", "name": TOOL, "arguments": {}}}
    step = call if calls else {"event_type": "step.delta", "delta": {"type": "text", "text": ANSWER}}
    ended = {"id": "i", "status": "requires_action" if calls else "completed"}
    listed = [step | {"index": 0}, {"event_type": "interaction.completed", "interaction": ended}]
    return events(ix.StepStart | ix.StepDelta | ix.InteractionCompletedEvent, listed)


def cohere(body, calls):
    parameters = get_type_hints(co.Client.chat_stream)
    for name in body.keys() - {"stream"}:
        TypeAdapter(parameters[name]).validate_python(body[name])
    call = {"event_type": "tool-calls-generation", "tool_calls": [{"name": TOOL, "parameters": {}}]}
    end = {"event_type": "stream-end", "finish_reason": "COMPLETE", "response": {"text": ""}}
    return events(co.StreamedChatResponse, [call if calls else {"event_type": "text-generation", "text": ANSWER}, end])


def mcp(message):
    schema = {"properties": {"kind": {"type": "str"}, "tags": {"type": "array"}}}
    server = {"name": "shop", "version": "1"}
    result = {
        "initialize": {"protocolVersion": "2025-06-18", "capabilities": {}, "serverInfo": server},
        "tools/list": {"tools": [{"name": "stock", "description": "The stock", "inputSchema": schema}]},
        "tools/call": {"content": [{"type": "image", "mimeType": "image/png", "data": "cGljdHVyZQ=="}]},
    }
    return json.dumps({"jsonrpc": "2.0", "id": message["id"], "result": result.get(message["method"], {})})


class Server(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_POST(self):
        text = self.rfile.read(int(self.headers["content-length"])).decode()
        name = self.path.split("/")[1]
        body = {} if name == "token" else json.loads(text)
        if name == "mcp":
            status, answer = (200, mcp(body)) if "id" in body else (202, "")
        elif name == "sdk":
            self.server.of_sdk.append((self.path, self.headers["authorization"], body))
            status, answer = 400, "{}"
        else:
            try:
                status, answer = 200, self.answer(name, text, body)
                self.server.valid.append(name)
            except (ValueError, KeyError, ParamValidationError) as error:
                # The host does not try another form of a request after this status.
                status, answer = 401, "{}"
                print(f"{name}: {error}\n{text}", file=sys.stderr)
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.end_headers()
        self.wfile.write(answer if isinstance(answer, bytes) else answer.encode())

    def answer(self, name, text, body):
        calls = name not in self.server.valid
        if name == "token":
            return clouds.token(text)
        if name.startswith("bedrock"):
            return clouds.bedrock(self, text, calls and TOOL, ANSWER)
        if name.startswith("vertex"):
            body = clouds.vertex(self, body)
        formats = {each.__name__: each for each in [chat, responses, anthropic, ollama, interactions, cohere]}
        return formats.get(name.split("-")[-1], gemini)(body, calls)


def section(name, url):
    access = {
        "bedrock": f'url = "{url}"\nauth = "aws"\nregion = "{clouds.REGION}"',
        "vertex": f'url = "{url}{clouds.VERTEX}"\nauth = "google"',
    }.get(name.split("-")[0], f'url = "{url}"')
    return f'[model.{name}]\nuses = "{MODELS[name]}"\nreasoning_effort = "low"\n{access}\n'


def main():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Server)
    server.valid, server.of_sdk = [], []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"
    manifest = 'results = ["talk.done"]\n[agent.talker]\nsource = "agent.py"\nsubscribe = ["talk"]\n'
    manifest += 'publish = ["talk.done"]\nmodels = ["*"]\ntools = ["shop/*"]\n'
    manifest += f'[mcp.shop]\nurl = "{url}/mcp"\n[model.default]\nuses = "script"\n'
    manifest += "".join(section(name, f"{url}/{name}") for name in MODELS)
    os.environ |= clouds.AWS | {"GOOGLE_APPLICATION_CREDENTIALS": "key.json"}
    failed = 0
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(Path(__file__).with_name("agent.py"), folder)
        Path(folder, "manes.toml").write_text(manifest)
        Path(folder, "key.json").write_text(clouds.key_file(url))
        for name, uses in MODELS.items():
            command = [os.path.abspath(sys.argv[1]), "run", "talk", json.dumps(name)]
            ran = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
            is_right = ran.stdout.strip() == "[1,2,1,2]" and server.valid.count(name) == 3
            print(f"{uses}: {server.valid.count(name)} valid requests" + ("" if is_right else f"\n{ran.stderr}"))
            failed += not is_right
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
