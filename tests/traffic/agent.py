"""A LangGraph program with the time in its prompt. One of its tools blocks, and the other one awaits."""

import os
from datetime import datetime

import httpx
from langchain.agents import create_agent
from langchain.agents.middleware import dynamic_prompt
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver


@dynamic_prompt
def prompt(_):
    return f"Help the customer. It is {datetime.now()}."


async def order(id: str) -> str:
    """Looks up an order."""
    async with httpx.AsyncClient() as client:
        return (await client.get(f"{os.environ['SHOP']}/orders/{id}")).text


def refund(body: dict) -> str:
    """Refunds an order."""
    return httpx.post(f"{os.environ['SHOP']}/refunds", json=body).text


graph = create_agent(ChatOpenAI(model="m"), [order, refund], middleware=[prompt], checkpointer=InMemorySaver())
