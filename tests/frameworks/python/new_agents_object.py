"""An agent of the OpenAI Agents SDK."""

from agents import Agent, function_tool


@function_tool
def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


agent = Agent("Forecaster", tools=[weather])
