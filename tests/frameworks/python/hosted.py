"""Frameworks with the host's tools, people and memory."""

from typing import Any, TypedDict

import agents
import pydantic_ai
from langchain.agents import create_agent
from langchain.agents.middleware import before_model
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, StateGraph
from langgraph.types import interrupt
from manes.frameworks import langgraph as for_langgraph
from manes.frameworks import openai_agents as for_agents
from manes.frameworks import pydantic_ai as for_pydantic_ai

MODEL = "gpt-4o-mini"
QUESTION = "What is the weather in Oslo?"
CONFIG = {"configurable": {"thread_id": "1"}}


class Choice(TypedDict):
    advice: str
    colour: str


def choose() -> Any:
    builder = StateGraph(Choice)
    builder.add_node("advise", lambda state: {"advice": ChatOpenAI(model=MODEL).invoke("Name a colour.").content})
    builder.add_node("ask", lambda state: {"colour": interrupt("Which colour?")})
    builder.add_edge(START, "advise").add_edge("advise", "ask")
    return builder.compile(InMemorySaver()).invoke({}, CONFIG)["colour"]


def with_langgraph(text: str, **options: Any) -> str:
    graph = create_agent(ChatOpenAI(model=MODEL), **options)
    return graph.invoke({"messages": [("user", text)]}, CONFIG)["messages"][-1].content


@before_model
def fail_after_tool(state: Any, runtime: Any) -> None:
    if state["messages"][-1].type == "tool":
        raise RuntimeError("out of paper")


def answer(data: dict[str, Any]) -> Any:
    agent = agents.Agent("Assistant", model=MODEL)
    match data["case"], data.get("library"):
        case "tools", "langgraph":
            return with_langgraph(QUESTION, tools=for_langgraph.host_tools())
        case "tools", "agents":
            return agents.Runner.run_sync(agent.clone(tools=for_agents.host_tools()), QUESTION).final_output
        case "tools", "pydantic_ai":
            return pydantic_ai.Agent(f"openai:{MODEL}", tools=for_pydantic_ai.host_tools()).run_sync(QUESTION).output
        case "fail", _:
            tools, saver = for_langgraph.host_tools(), for_langgraph.ThreadSaver()
            return with_langgraph(QUESTION, tools=tools, checkpointer=saver, middleware=[fail_after_tool])
        case "interrupt", _:
            return choose()
        case "remember", "langgraph":
            return with_langgraph(data["text"], checkpointer=for_langgraph.ThreadSaver())
        case "remember", "agents":
            return agents.Runner.run_sync(agent, data["text"], session=for_agents.ThreadSession()).final_output
