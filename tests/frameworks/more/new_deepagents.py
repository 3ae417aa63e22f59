"""A graph of deepagents."""

from deepagents import create_deep_agent


def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


agent = create_deep_agent(model="anthropic:claude-sonnet-5-5", tools=[weather])
