"""An agent of smolagents."""

from smolagents import OpenAIModel, ToolCallingAgent, tool


@tool
def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


agent = ToolCallingAgent(tools=[weather], model=OpenAIModel("gpt-4o-mini"))
