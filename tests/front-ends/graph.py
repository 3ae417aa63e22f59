"""A graph with a public and a private key in its state, and with an interrupt."""

from langchain_openai import ChatOpenAI
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import interrupt


class State(MessagesState):
    steps: int
    risk: str


def refund(order: str) -> str:
    """Pays an order back."""
    return "probably-a-fraud" if interrupt(f"Really {order}?") else "refused"


def assistant(state: State):
    answer = ChatOpenAI(model="gpt-4o-mini").bind_tools([refund]).invoke(state["messages"])
    return {"messages": [answer], "steps": state.get("steps", 0) + 1, "risk": "probably-a-fraud"}


builder = StateGraph(State).add_node(assistant).add_node("tools", ToolNode([refund]))
builder.add_edge(START, "assistant").add_conditional_edges("assistant", tools_condition).add_edge("tools", "assistant")
graph = builder.compile()
