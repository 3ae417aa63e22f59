"""An agent of Google's ADK."""

from google.adk.agents import Agent


def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


root_agent = Agent(name="forecaster", model="gemini-2.5-flash", tools=[weather])
