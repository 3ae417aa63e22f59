"""The messages that ``useChat`` of the AI SDK makes of a stream, and sends back in the next turn."""

import json
import re
from typing import Any

Message = dict[str, Any]


def with_calls(body: str) -> list[Message]:
    """Returns nothing unless the stream has the result of a tool."""
    try:
        return _of_parts(body) if "tool-output-" in body else _of_lines(body)
    except (ValueError, LookupError, TypeError):
        # It has another format.
        return []


def _of_parts(body: str) -> list[Message]:
    parts: list[dict[str, Any]] = []
    calls: dict[str, dict[str, Any]] = {}
    for chunk in map(json.loads, re.findall(r"(?m)^data: ?(\{.*)$", body)):
        match chunk["type"]:
            case "start-step":
                parts.append({"type": "step-start"})
            case "text-delta" if parts and parts[-1]["type"] == "text":
                parts[-1]["text"] += chunk["delta"]
            case "text-delta":
                parts.append({"type": "text", "text": chunk["delta"]})
            case "tool-input-available" | "tool-input-error":
                parts.append(chunk | {"type": "dynamic-tool" if chunk.get("dynamic") else f"tool-{chunk['toolName']}"})
                calls[chunk["toolCallId"]] = parts[-1]
            case "tool-output-available" | "tool-output-error" as kind:
                call = calls[chunk["toolCallId"]]
                call |= chunk | {"type": call["type"], "state": kind.removeprefix("tool-")}
    parts = [part for part in parts if "state" in part or "toolCallId" not in part]
    text = "".join(part.get("text", "") for part in parts)
    return [{"role": "assistant", "content": text, "parts": parts}] if any("state" in part for part in parts) else []


def _of_lines(body: str) -> list[Message]:
    """Reads a stream before version 5, which has a message for each step."""
    steps: list[Message] = []
    calls: dict[str, dict[str, Any]] = {}
    for lines in re.split(r"(?m)^e:.*$", body):
        step: Message = {"role": "assistant", "content": ""}
        for code, written in re.findall(r"(?m)^([09a]):(.*)$", lines):
            value = json.loads(written)
            if code == "0":
                step["content"] += value
            elif code == "9":
                calls[value["toolCallId"]] = value
            else:
                step.setdefault("toolInvocations", []).append({"state": "result"} | calls[value["toolCallId"]] | value)
        steps += [step] if step["content"] or "toolInvocations" in step else []
    return steps if any("toolInvocations" in step for step in steps) else []
