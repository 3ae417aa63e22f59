"""Async handlers and tools, with mocks."""

import asyncio

import pytest
from manes import Agent, Denied, Reject, Toolbox, Unavailable, emit, http, models, testing, tools


def run(handler):
    agent = Agent("a")
    agent.on("go")(handler)
    return [event.json() for event in testing.run(agent, "go")]


def test_awaited_calls_use_the_mocks_of_the_calls_that_wait(monkeypatch):
    monkeypatch.setattr(tools, "call", lambda name, arguments: tools.Output(name))
    monkeypatch.setattr(models, "ask", lambda model, prompt: prompt)
    monkeypatch.setattr(http, "send", lambda request: http.Response(200, body=request.body))

    async def handler():
        output, text, response = await asyncio.gather(
            tools.call_async("a/read", {}),
            models.ask_async("default", "Why?"),
            http.post_async("https://example.com", 7),
        )
        return emit("done", [output.text, text, response.json()])

    assert run(handler) == [["a/read", "Why?", 7]]


def test_a_handler_can_yield_events_also_in_an_async_test():
    async def handler():
        yield emit("done", 1)
        await asyncio.sleep(0)
        yield emit("done", 2)

    async def test():
        return run(handler)

    assert asyncio.run(test()) == [1, 2]


def test_a_tool_can_be_async():
    toolbox = Toolbox()

    @toolbox.local
    async def double(number: int) -> int:
        return number * 2

    assert toolbox.call("double", {"number": 2}) == ("4", "4")


def test_a_task_group_fails_like_its_tasks():
    async def fail(error):
        raise error

    async def group(*errors):
        async with asyncio.TaskGroup() as tasks:
            for error in errors:
                tasks.create_task(fail(error))

    with pytest.raises(Unavailable):
        run(lambda: asyncio.run(group(Unavailable("later"))))
    with pytest.raises(KeyError):
        run(lambda: group(Unavailable("later"), KeyError("a mistake")))
    with pytest.raises(Reject, match="was cancelled"):
        run(lambda: fail(asyncio.CancelledError()))


def test_a_conversation_keeps_the_order_and_forgets_a_cancelled_answer(monkeypatch):
    async def call(name, arguments):
        await (asyncio.Event().wait() if name == "never" else asyncio.sleep(0))
        if name == "denied":
            raise Denied("no grant")
        await asyncio.sleep(0)
        return tools.Output(name)

    def complete(conversation):
        match conversation.messages:
            case [*_, models.User(text)]:
                return models.Reply(models.Turn(calls=list(map(models.ToolCall, text.split()))))
            case [*_, first, second]:
                return models.Reply(models.Turn(f"{first.text}, {second.text}"))

    monkeypatch.setattr(tools, "call_async", call)
    monkeypatch.setattr(models, "complete", complete)
    conversation = models.Conversation()
    with pytest.raises(TimeoutError):
        asyncio.run(asyncio.wait_for(conversation.answer_async("never"), 0.01))
    assert conversation.messages == []
    assert asyncio.run(conversation.answer_async("slow denied")) == "slow, denied: no grant"
