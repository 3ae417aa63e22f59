"""A program on LangGraph and langchain-openai."""

import asyncio
import random
import uuid
from typing import Any

import openai
import uuid_utils
from langchain_core.tools import tool
from langchain_core.utils.uuid import uuid7
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from pydantic import BaseModel

QUESTION = "What is the weather in Oslo?"
DICE = random.Random()


class Weather(BaseModel):
    city: str
    degrees: int


@tool
def weather(city: str) -> str:
    """Returns the weather in a city."""
    return f"sunny in {city}"


model = ChatOpenAI(model="gpt-4o-mini")
with_tools = model.bind_tools([weather])


def think(state: MessagesState) -> dict[str, Any]:
    return {"messages": [with_tools.invoke(state["messages"])]}


builder = StateGraph(MessagesState)
builder.add_node("think", think)
builder.add_node("tools", ToolNode([weather]))
builder.add_edge(START, "think")
builder.add_conditional_edges("think", tools_condition)
builder.add_edge("tools", "think")
graph = builder.compile(checkpointer=InMemorySaver())


def answer(data: dict[str, Any]) -> Any:
    asked, config = {"messages": [("user", QUESTION)]}, {"configurable": {"thread_id": str(uuid.uuid4())}}
    match data["case"]:
        case "tools":
            return graph.invoke(asked, config)["messages"][-1].content
        case "repeated":
            return [answer({"case": "tools"}) for _ in range(data["count"])]
        case "stream":
            chunks = graph.stream(asked, config, stream_mode="messages")
            pieces = [chunk.content for chunk, about in chunks if about["langgraph_node"] == "think" and chunk.content]
            return {"text": "".join(pieces), "pieces": len(pieces)}
        case "structured":
            return model.with_structured_output(Weather).invoke(QUESTION)
        case "concurrent":
            replies = asyncio.run(model.abatch([f"Say {number}" for number in range(data["count"])]))
            return [reply.content for reply in replies]
        case "fresh":
            state = graph.get_state(graph.update_state(config, asked, as_node="tools"))
            # The beginning of two of these ids is the time, which would hide a repeated random part.
            return {
                "checkpoint": state.config["configurable"]["checkpoint_id"][-12:],
                "run": str(uuid7())[-8:],
                "message": state.values["messages"][0].id,
                "uuid_utils": str(uuid_utils.uuid4()),
                "time": state.created_at,
                "random": DICE.random(),
            }
        case "refused":
            try:
                return graph.invoke(asked, config)
            except openai.APIStatusError as error:
                return {"status": error.status_code, "message": error.message}
