"""Language models.

The manifest defines the models, and ``models = ["default"]`` in the agent's section grants one::

    from manes import models

    title = models.ask("default", "A title for a story about a lighthouse")

A ``Conversation`` keeps the messages, and lets the model call tools.
"""

import base64
import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from manes import _failure, _started
from manes._call import call, interface

if TYPE_CHECKING:
    from manes.tools import Output, Tool

_chat = interface("manes_llm_chat_0_1_0")

#: Maximum number of answers in one call of ``Conversation.answer``.
TURNS_MAX = 50


@dataclass(frozen=True)
class System:
    """Instructions for the model."""

    text: str


@dataclass(frozen=True)
class User:
    """Text for the model."""

    text: str


@dataclass(frozen=True)
class Attachment:
    """A picture or a file that belongs to the user message before it."""

    #: MIME type.
    media_type: str
    content: bytes


@dataclass(frozen=True)
class ToolCall:
    """A tool call that the model wants to make."""

    name: str
    arguments: dict[str, Any] = field(default_factory=dict)
    #: Identifies the call in its turn.
    id: str = ""


@dataclass(frozen=True)
class Turn:
    """One answer of the model."""

    text: str = ""
    calls: Sequence[ToolCall] = ()
    #: Data that only the provider of the model understands. It may be empty.
    state: str = ""


@dataclass(frozen=True)
class ToolResult:
    """The result of a tool call in the last turn."""

    #: ``ToolCall.id``.
    id: str
    text: str


Message = System | User | Attachment | Turn | ToolResult


@dataclass(frozen=True)
class Usage:
    """The size and the price of a request and its answer."""

    #: Tokens of the request, including cached tokens.
    input: int = 0
    #: Tokens of the request that the provider had cached.
    cached: int = 0
    #: Tokens of the answer, including reasoning.
    output: int = 0
    #: Price in millionths of a US dollar. None if the manifest has no price.
    cost: int | None = None


@dataclass(frozen=True)
class Reply:
    """The answer to a request."""

    turn: Turn
    #: Why the answer ended: ``done``, ``calls``, ``length`` or ``filtered``.
    stop: str = "done"
    #: The model that answered, as ``PROVIDER/MODEL``.
    model: str = ""
    usage: Usage = Usage()


def ask(model: str, prompt: str) -> str:
    """Sends one text to a model, and returns the text of its answer.

    Raises Denied, OverBudget, Invalid, Malformed or Unavailable.
    """
    answer: str = call(_chat.ask, model, prompt)
    return answer


async def ask_async(model: str, prompt: str) -> str:
    """Like ``ask``, but other tasks run in the meantime."""
    if _started.model_calls is None:
        return ask(model, prompt)
    return _whole(await complete_async(Conversation(model=model, messages=[User(prompt)]))).text


@dataclass
class Conversation:
    """A conversation with a model.

    For example::

        conversation = Conversation("You answer questions about orders.", tools=tools.available())
        answer = conversation.answer("Where is order 7?")
    """

    #: Instructions for the model.
    instructions: str = ""
    model: str = "default"
    #: The tools that the model may call.
    tools: "Sequence[Tool]" = ()
    #: JSON schema of the answers. The text of an answer is then JSON that matches it.
    schema: dict[str, Any] | None = None
    #: Maximum number of tokens in one answer. Without it, the manifest decides.
    max_tokens: int | None = None
    #: Randomness of the answers, from 0. Without it, the manifest decides.
    temperature: float | None = None
    #: The messages so far, without the instructions.
    messages: list[Message] = field(default_factory=list)

    def answer(self, text: str, *attachments: Attachment) -> str:
        """Adds a text, and returns the answer of the model.

        The tools that the model wants to call are called before, and those of one turn at the same
        time. If a tool fails or is denied, the model gets the reason and can continue. Raises the
        same exceptions as ``ask``. An answer that was cut off or filtered raises Malformed.
        """
        self.messages += [User(text), *attachments]
        for _ in range(TURNS_MAX):
            turn = _whole(complete(self))
            self.messages.append(turn)
            if not turn.calls:
                return turn.text
            self.messages += _results(turn.calls)
        raise _failure.Reject(f"the model still calls tools after {TURNS_MAX} answers")

    async def answer_async(self, text: str, *attachments: Attachment) -> str:
        """Like ``answer``, but other tasks run in the meantime.

        If it is cancelled, the conversation is as it was before.
        """
        import asyncio

        count = len(self.messages)
        self.messages += [User(text), *attachments]
        try:
            for _ in range(TURNS_MAX):
                turn = _whole(await complete_async(self))
                self.messages.append(turn)
                if not turn.calls:
                    return turn.text
                self.messages += await asyncio.gather(*map(_result_async, turn.calls))
        except asyncio.CancelledError:
            # Providers refuse a conversation that has a tool call without a result.
            del self.messages[count:]
            raise
        raise _failure.Reject(f"the model still calls tools after {TURNS_MAX} answers")


def complete(conversation: Conversation) -> Reply:
    """Sends a conversation, and returns the next turn. It does not change the conversation.

    Raises the same exceptions as ``ask``.
    """
    return _reply(call(_chat.complete, _request(conversation)))


async def complete_async(conversation: Conversation) -> Reply:
    """Like ``complete``, but other tasks run in the meantime."""
    if _started.model_calls is None:
        return complete(conversation)
    return _reply(await _started.result(_started.model_calls, _request(conversation)))


def _request(conversation: Conversation) -> Any:
    """Converts a conversation to a request in WIT."""
    system = [System(conversation.instructions)] if conversation.instructions else []
    return _chat.Request(
        conversation.model,
        [_message(message) for message in system + conversation.messages],
        [
            _chat.Tool(tool.name, tool.description, json.dumps(tool.parameters))
            for tool in conversation.tools
        ],
        None if conversation.schema is None else json.dumps(conversation.schema),
        conversation.max_tokens,
        conversation.temperature,
    )


def _reply(reply: Any) -> Reply:
    """Converts a reply from its type in WIT."""
    calls = [ToolCall(each.name, json.loads(each.arguments), each.id) for each in reply.turn.calls]
    usage = Usage(reply.usage.input, reply.usage.cached, reply.usage.output, reply.usage.cost)
    turn = Turn(reply.turn.text, calls, reply.turn.state)
    return Reply(turn, reply.stop.name.lower(), reply.model, usage)


def _message(message: Message) -> Any:
    """Converts a message to its type in WIT."""
    match message:
        case System(text):
            return _chat.Message_System(text)
        case User(text):
            return _chat.Message_User(text)
        case Attachment(media_type, content):
            data = base64.b64encode(content).decode()
            return _chat.Message_Attachment(_chat.Attachment(media_type, data))
        case Turn(text, calls, state):
            wit_calls = [
                _chat.ToolCall(each.id, each.name, json.dumps(each.arguments)) for each in calls
            ]
            return _chat.Message_Assistant(_chat.Turn(text, wit_calls, state))
        case ToolResult(id, text):
            return _chat.Message_Tool(_chat.ToolResult(id, text))


# The words for a model. Scripted models also match them.
_PROBLEMS: dict[type[Exception], str] = {
    _failure.Failed: "failed",
    _failure.Invalid: "invalid arguments",
    _failure.Denied: "denied",
    _failure.OverBudget: "refused",
    _failure.Unavailable: "unavailable",
}


def _whole(reply: Reply) -> Turn:
    """Returns the turn, unless a part of it is missing."""
    if reply.stop == "length":
        raise _failure.Malformed(
            f"the answer of {reply.model} was cut off after {reply.usage.output} tokens; raise "
            "`max_tokens` of the model, unless a budget or its context is the limit"
        )
    if reply.stop == "filtered":
        raise _failure.Malformed(
            f"{reply.model} refused to answer, or its provider filtered the answer: "
            f"{reply.turn.text[:200]}"
        )
    return reply.turn


def _results(calls: Sequence[ToolCall]) -> list[ToolResult]:
    """Calls the tools of a turn at the same time, and returns their results in the same order."""
    # Only an agent that imports `manes.tools` can offer tools to a model.
    from manes import tools

    outputs = tools._start_all([(each.name, each.arguments) for each in calls])
    return list(map(_result, calls, outputs))


def _result(tool_call: ToolCall, output: "Callable[[], Output]") -> ToolResult:
    try:
        return ToolResult(tool_call.id, output().text)
    except tuple(_PROBLEMS) as error:
        return _problem(tool_call, error)


async def _result_async(tool_call: ToolCall) -> ToolResult:
    from manes import tools

    try:
        output = await tools.call_async(tool_call.name, tool_call.arguments)
    except tuple(_PROBLEMS) as error:
        return _problem(tool_call, error)
    return ToolResult(tool_call.id, output.text)


def _problem(tool_call: ToolCall, error: Exception) -> ToolResult:
    return ToolResult(tool_call.id, f"{_PROBLEMS[type(error)]}: {error}")
