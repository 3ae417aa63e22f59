"""A team of AutoGen."""

from autogen_agentchat.agents import AssistantAgent
from autogen_agentchat.teams import RoundRobinGroupChat
from autogen_ext.models.openai import OpenAIChatCompletionClient


def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


client = OpenAIChatCompletionClient(model="gpt-4o-mini")
forecaster = AssistantAgent("forecaster", client, tools=[weather], reflect_on_tool_use=True)
team = RoundRobinGroupChat([forecaster], max_turns=1)
