"""Decides what the mock model answers, independently of the format of the request."""

import json
import random
import re
import secrets
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

Json = dict[str, Any]
# U+2028 and U+0085 end a line for `str.splitlines`, but not in server-sent events.
AWKWARD = 'blåbær 天気 🌦️ "quoted" back\\slash a\u2028b\u0085c\n\ndata: [DONE]'
WORDS = ["fjord", "mild", "søndag", "breeze", "größer", "облако", "晴れ", "🌈", "later", "naïve"]


class Invalid(Exception):
    """A provider would answer the request with status 400."""


def require(condition: object, message: str) -> None:
    if not condition:
        raise Invalid(message)


def require_fields(value: Json, required: str, optional: str = "") -> None:
    """Refuses an object with a missing or an unknown field. Spaces separate the names."""
    for name in required.split():
        require(value.get(name) is not None, f"Missing required parameter '{name}' among {list(value)}.")
    for name in value:
        require(name in f"{required} {optional}".split(), f"Unknown parameter '{name}' among {list(value)}.")


def require_closed(schema: Json, *, all_required: bool) -> None:
    """Refuses a schema that a provider cannot enforce. Only OpenAI forbids optional properties."""
    properties = schema.get("properties", {})
    if schema.get("type") == "object":
        require(schema.get("additionalProperties") is False, "'additionalProperties' is required to be false.")
        if all_required:
            require(set(schema.get("required", [])) == set(properties), "'required' must list every property.")
    items = [schema["items"]] if "items" in schema else []
    for inner in [*properties.values(), *schema.get("$defs", {}).values(), *schema.get("anyOf", []), *items]:
        require_closed(inner, all_required=all_required)


def text_of(content: str | list[Json], kinds: str) -> str:
    """The text of a message whose parts may have these types."""
    if isinstance(content, str):
        return content
    for part in content:
        require(part["type"] in kinds.split(), f"Invalid value '{part['type']}'. Supported values are: {kinds}.")
    return "".join(part["text"] for part in content if part["type"].endswith("text"))


@dataclass
class Question:
    """The content of a request. Its methods refuse a conversation whose calls and results do not match."""

    texts: list[tuple[str, str]] = field(default_factory=list)  # roles and texts, without instructions
    results: list[str] = field(default_factory=list)  # of tools, since the user last wrote
    called: list[str] = field(default_factory=list)  # the names of these tools
    open_calls: dict[str, str] = field(default_factory=dict)  # names by id
    tools: Json = field(default_factory=dict)  # schemas by name
    choice: str = "auto"  # or "none", "required" or the name of a tool
    schema: Json | None = None

    @property
    def prompt(self) -> str:
        return next((text for role, text in reversed(self.texts) if role == "user"), "")

    def say(self, role: str, text: str) -> None:
        if role == "user":
            self.require_results()
            self.results, self.called = [], []
        if text and role in ("user", "assistant"):
            self.texts.append((role, text))

    def call(self, call_id: str, name: str) -> None:
        require(call_id and call_id not in self.open_calls, f"The id '{call_id}' of a tool call is not unique.")
        self.open_calls[call_id] = name

    def result(self, call_id: str, text: str) -> None:
        require(call_id in self.open_calls, f"No tool call found for the result with the id '{call_id}'.")
        self.called.append(self.open_calls.pop(call_id))
        self.results.append(text)

    def require_results(self) -> None:
        require(not self.open_calls, f"No results found for the tool calls {list(self.open_calls)}.")

    def offer(self, name: str, schema: Json) -> None:
        require(re.fullmatch(r"[a-zA-Z0-9_-]{1,64}", name), f"The name '{name}' does not match '^[a-zA-Z0-9_-]+$'.")
        require(name not in self.tools, "Tool names must be unique.")
        require(schema.get("type") == "object", f"The schema of '{name}' must have the type 'object'.")
        self.tools[name] = schema

    def choose(self, choice: str) -> None:
        possible = ["auto", "none", *self.tools, *(["required"] if self.tools else [])]
        require(choice in possible, f"The tool choice '{choice}' is not possible with these tools.")
        self.choice = choice


@dataclass
class Answer:
    """A text, or a call of `tool` whose arguments are the text."""

    text: str
    tool: str | None = None
    # The first piece of a text has random digits, so that no other answer can continue it.
    first_length: int = 8

    def open_with(self, piece: str) -> None:
        self.text, self.first_length = piece + self.text, len(piece)

    def pieces(self) -> Iterator[str]:
        at = self.first_length
        yield self.text[:at]
        while at < len(self.text):
            length = random.choice([1, 1, 2, 3, 5, 9])
            yield self.text[at : at + length]
            at += length


def new_id(prefix: str) -> str:
    return prefix + secrets.token_hex(12)


def tokens(value: object) -> int:
    return len(str(value)) // 4 + 1


def instance(schema: Json, root: Json, city: str, name: str = "") -> Any:
    """A value for a schema. It follows types, references, alternatives and ranges, but no patterns."""
    if "$ref" in schema:
        target = root
        for step in schema["$ref"].split("/")[1:]:
            target = target[step]
        return instance(target, root, city, name)
    if "const" in schema:
        return schema["const"]
    if "enum" in schema:
        return random.choice(schema["enum"])
    if options := schema.get("anyOf") or schema.get("oneOf") or schema.get("allOf"):
        return instance(options[0], root, city, name)
    kind = schema.get("type", "string")
    match kind[0] if isinstance(kind, list) else kind:
        case "object":
            return {key: instance(inner, root, city, key) for key, inner in schema.get("properties", {}).items()}
        case "array":
            return [instance(schema.get("items", {}), root, city, name) for _ in range(schema.get("minItems", 1))]
        case "integer" | "number":
            return min(max(random.randint(1, 40), schema.get("minimum", 1)), schema.get("maximum", 2**53))
        case "boolean":
            return random.random() < 0.5
        case "null":
            return None
    return city if name in ("city", "location") else new_id(random.choice(WORDS))


def tool_for(question: Question) -> str | None:
    """In each turn the model calls one tool, if possible one that the prompt mentions, unless it has to call more."""
    if question.choice in question.tools:
        return question.choice
    # smolagents reports a result as a message of the user, and needs a call for the answer.
    if "final_answer" in question.tools and question.prompt.rfind("Observation:") > question.prompt.rfind("New task:"):
        return "final_answer"
    if not question.tools or question.choice == "none" or (question.results and question.choice == "auto"):
        return None
    words = set(re.findall(r"[a-z]+", question.prompt.lower()))
    return min(question.tools, key=lambda name: (name in question.called, words.isdisjoint(name.lower().split("_"))))


def decide(question: Question, city: str, words: int) -> Answer:
    question.require_results()
    require(question.texts, "At least one message is required.")
    tool = tool_for(question)
    schema = question.tools[tool] if tool else question.schema
    if schema is not None:
        return Answer(json.dumps(instance(schema, schema, city), ensure_ascii=False), tool)
    subject = "; ".join(question.results) or question.prompt[:200]
    return Answer(" ".join([new_id("«"), f"{subject}»", AWKWARD, *random.choices(WORDS, k=words)]))
