"""An agent of Strands."""

from strands import Agent, tool


@tool
def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


agent = Agent(tools=[weather])
