"""An agent of pydantic-ai."""

from pydantic_ai import Agent


def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


agent = Agent("openai:gpt-4o-mini", tools=[weather])
