"""A shop's analyst in LangGraph. It knows nothing about Manes."""

from langchain_openai import ChatOpenAI  # type: ignore[import-not-found]
from langgraph.graph import START, MessagesState, StateGraph  # type: ignore[import-not-found]
from langgraph.prebuilt import ToolNode, tools_condition  # type: ignore[import-not-found]
from shop import change, revenue

tools = [revenue, change]
model = ChatOpenAI(model="gpt-4o-mini").bind_tools(tools)


def analyst(state: MessagesState) -> MessagesState:
    return {"messages": [model.invoke([("system", "You analyse the orders of a shop."), *state["messages"]])]}


builder = StateGraph(MessagesState)
builder.add_node("analyst", analyst)
builder.add_node("tools", ToolNode(tools))
builder.add_edge(START, "analyst")
builder.add_conditional_edges("analyst", tools_condition)
builder.add_edge("tools", "analyst")
graph = builder.compile()
