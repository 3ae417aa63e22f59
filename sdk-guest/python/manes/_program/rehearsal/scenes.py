"""The usual calls of each library. They must not leave a setting or a conversation behind.

Streams come last in each scene, because a full snapshot has no room for them.
"""

import asyncio
import sys
from collections.abc import AsyncIterable, Callable
from importlib import import_module
from typing import Any

_MESSAGES = [{"role": "user", "content": "a"}]
_SCHEMA = {"type": "object", "properties": {"word": {"type": "string"}}}
_URL = "https://rehearsal.invalid/"


def look(word: str) -> str:
    """Looks a word up.

    Args:
        word: The word.
    """
    return word


def _shape() -> Any:
    return import_module("pydantic").create_model("Shape", word=(str, ...))


async def _drain(items: AsyncIterable[object]) -> None:
    async for _ in items:
        pass


def _pydantic(pydantic: Any) -> None:
    _shape().model_json_schema()
    pydantic.TypeAdapter(list[int]).validate_json("[1]")


def _httpx(httpx: Any) -> None:
    httpx.get(_URL).json()
    asyncio.run(httpx.AsyncClient().get(_URL))


def _openai(openai: Any) -> None:
    client, function = openai.OpenAI(), {"name": "look", "parameters": _SCHEMA, "strict": True}
    chat, responses = {"model": "a", "messages": _MESSAGES}, {"model": "a", "input": _MESSAGES}
    client.chat.completions.parse(**chat, response_format=_shape())
    client.responses.parse(**responses, text_format=_shape())
    for api, request, tool in (
        (client.chat.completions, chat, {"type": "function", "function": function}),
        (client.responses, responses, {"type": "function", **function}),
    ):
        _plain_and_streamed(api, request, tool)

    async def stream() -> None:
        await _drain(await openai.AsyncOpenAI().chat.completions.create(**chat, stream=True))

    asyncio.run(stream())


def _plain_and_streamed(api: Any, request: dict[str, Any], tool: dict[str, Any]) -> None:
    for tools in ([], [tool]):
        api.create(**request, tools=tools).model_dump()
    for tools in ([], [tool]):
        with api.stream(**request, tools=tools) as events:
            list(events)


def _anthropic(anthropic: Any) -> None:
    client, request = anthropic.Anthropic(), {"model": "a", "max_tokens": 1, "messages": _MESSAGES}
    asyncio.run(anthropic.AsyncAnthropic().messages.create(**request))
    client.messages.parse(**request, output_format=_shape())
    if "anthropic.resources.beta" in sys.modules:
        client.beta.messages.tool_runner(**request, tools=[anthropic.beta_tool(look)]).until_done()
    _plain_and_streamed(client.messages, request, {"name": "look", "input_schema": _SCHEMA})


def _chat_model(model: Any) -> None:
    tool = import_module("langchain_core.tools").tool(look)
    with_tool = model.bind_tools([tool])
    asked = with_tool.invoke("a")
    with_tool.invoke(["a", asked, tool.invoke(asked.tool_calls[0])])
    model.with_structured_output(_shape(), method="json_schema").invoke("a")
    if create_agent := getattr(sys.modules.get("langchain.agents"), "create_agent", None):
        create_agent(model, [tool]).invoke({"messages": _MESSAGES})
    list(with_tool.stream("a"))
    asyncio.run(_drain(model.astream("a")))


def _langgraph(_: object) -> None:
    graphs = import_module("langgraph.graph")
    call = {"id": "a", "name": "look", "args": {"word": "a"}}
    message = {"role": "assistant", "content": "", "tool_calls": [call]}
    builder = graphs.StateGraph(graphs.MessagesState)
    builder.add_node("model", lambda state: {"messages": [message]})
    builder.add_node("tools", import_module("langgraph.prebuilt").ToolNode([look]))
    builder.add_edge(graphs.START, "model").add_edge("model", "tools")
    graph = builder.compile(import_module("langgraph.checkpoint.memory").InMemorySaver())
    config = {"configurable": {"thread_id": "a"}}
    graph.invoke({"messages": _MESSAGES}, config)
    asyncio.run(_drain(graph.astream({"messages": _MESSAGES}, config, stream_mode="messages")))


def _pydantic_ai(*models: object) -> None:
    library = import_module("pydantic_ai")

    async def use(agent: Any) -> None:
        await agent.run("a")
        await agent.run("a", output_type=library.PromptedOutput(_shape()))
        async with agent.run_stream("a") as result:
            await _drain(result.stream_text(delta=True))

    for model in models:
        asyncio.run(use(library.Agent(model, name="a", tools=[look])))


def _agents(agents: Any) -> None:
    async def use(model: object) -> None:
        agent = agents.Agent("a", model=model, tools=[agents.function_tool(look)])
        await agents.Runner.run(agent.clone(output_type=_shape()), "a")
        await _drain(agents.Runner.run_streamed(agent, "a").stream_events())

    for kind in (agents.OpenAIResponsesModel, agents.OpenAIChatCompletionsModel):
        asyncio.run(use(kind("a", import_module("openai").AsyncOpenAI())))


def _adk(adk: Any) -> None:
    """A run imports hundreds of modules, also with a model that only says a word."""
    models, types = import_module("google.adk.models"), import_module("google.genai.types")

    async def say(*_: object, **options: object) -> Any:
        yield models.LlmResponse(content=types.ModelContent("a"))

    model = type("Model", (models.BaseLlm,), {"generate_content_async": say, "__module__": __name__})
    agent = adk.Agent(name="a", model=model(model="a"), tools=[look])
    runner = import_module("google.adk.runners").InMemoryRunner(agent)
    asyncio.run(runner.run_debug("a", quiet=True))


#: Each scene gets the module.
BY_MODULE: dict[str, Callable[[Any], object]] = {
    "pydantic": _pydantic,
    "httpx": _httpx,
    "httpx2": _httpx,
    "requests": lambda requests: requests.get(_URL).json(),
    "openai": _openai,
    "anthropic": _anthropic,
    "langchain_openai": lambda module: _chat_model(module.ChatOpenAI(model="gpt-4o")),
    "langchain_anthropic": lambda module: _chat_model(module.ChatAnthropic(model="claude")),
    "langgraph": _langgraph,
    "pydantic_ai.models.openai": lambda module: _pydantic_ai(
        module.OpenAIResponsesModel("gpt-4o"), module.OpenAIChatModel("gpt-4o")
    ),
    "pydantic_ai.models.anthropic": lambda module: _pydantic_ai(module.AnthropicModel("claude")),
    "agents": _agents,
    "google.adk": _adk,
}
