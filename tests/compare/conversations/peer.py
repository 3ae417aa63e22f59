"""Conversations in plain asyncio or in LangGraph: `peer.py asyncio|langgraph URL COUNT`.

It prints a line when it is ready, and begins after a line of input. Then it prints the answers as JSON, and ends when
its input is closed.
"""

import asyncio
import json
import operator
import sys
from collections.abc import Awaitable, Callable
from typing import Annotated, TypedDict

import aiohttp
from chat import Message, call_tools, complete, opening
from work import WARM_UP, questions

Converse = Callable[[str], Awaitable[str]]


class State(TypedDict):
    messages: Annotated[list[Message], operator.add]


def plain(session: aiohttp.ClientSession) -> Converse:
    async def converse(question: str) -> str:
        messages = opening(question)
        while (message := await complete(session, messages))["tool_calls"]:
            messages += [message, *call_tools(message)]
        return str(message["content"])

    return converse


def langgraph(session: aiohttp.ClientSession) -> Converse:
    # These modules must not count for the memory of plain asyncio.
    from langgraph.checkpoint.memory import MemorySaver
    from langgraph.graph import END, START, StateGraph

    async def model(state: State) -> State:
        return {"messages": [await complete(session, state["messages"])]}

    async def tools(state: State) -> State:
        return {"messages": call_tools(state["messages"][-1])}

    # LangGraph would run a function without `async` in a thread.
    async def after_model(state: State) -> str:
        return "tools" if state["messages"][-1]["tool_calls"] else END

    builder = StateGraph(State).add_node(model).add_node(tools)
    builder.add_edge(START, "model").add_conditional_edges("model", after_model).add_edge("tools", "model")
    graph = builder.compile(checkpointer=MemorySaver())

    async def converse(question: str) -> str:
        state = await graph.ainvoke({"messages": opening(question)}, {"configurable": {"thread_id": question}})
        return str(state["messages"][-1]["content"])

    return converse


async def main() -> None:
    name, url, count = sys.argv[1:]
    async with aiohttp.ClientSession(url, connector=aiohttp.TCPConnector(limit=0)) as session:
        converse = {"asyncio": plain, "langgraph": langgraph}[name](session)
        await converse(WARM_UP)
        print("ready", flush=True)
        sys.stdin.readline()
        print(json.dumps(await asyncio.gather(*map(converse, questions(int(count))))), flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    asyncio.run(main())
