"""A shop's assistant in LangGraph. It knows nothing about Manes."""

from langchain_openai import ChatOpenAI  # type: ignore[import-not-found]
from langgraph.graph import START, MessagesState, StateGraph  # type: ignore[import-not-found]
from langgraph.prebuilt import ToolNode, tools_condition  # type: ignore[import-not-found]
from langgraph.types import interrupt  # type: ignore[import-not-found]

ORDERS = {"A7": "a kettle for $49, which arrives on Friday"}


def find_order(order: str) -> str:
    """Returns the content and the state of an order."""
    return ORDERS.get(order, "there is no such order")


def request_refund(order: str) -> str:
    """Asks a member of staff whether an order may be refunded."""
    return "approved" if interrupt(f"Refund order {order}?") else "refused"


tools = [find_order, request_refund]
model = ChatOpenAI(model="gpt-4o-mini").bind_tools(tools)


def assistant(state: MessagesState) -> MessagesState:
    return {"messages": [model.invoke([("system", "You help the customers of a shop."), *state["messages"]])]}


builder = StateGraph(MessagesState)
builder.add_node("assistant", assistant)
builder.add_node("tools", ToolNode(tools))
builder.add_edge(START, "assistant")
builder.add_conditional_edges("assistant", tools_condition)
builder.add_edge("tools", "assistant")
graph = builder.compile()
