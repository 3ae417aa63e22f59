"""An agent of CrewAI."""

from crewai import Agent
from crewai.tools import tool


@tool
def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


forecaster = Agent(role="Forecaster", goal="Tell the weather", backstory="Careful.", tools=[weather], llm="gpt-4o-mini")
