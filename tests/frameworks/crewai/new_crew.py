"""A crew of CrewAI, whose task runs in a thread."""

from crewai import Agent, Crew, Task
from crewai.tools import tool


@tool
def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


forecaster = Agent(role="Forecaster", goal="Tell the weather", backstory="Careful.", tools=[weather], llm="gpt-4o-mini")
task = Task(description="{question}", expected_output="A sentence", agent=forecaster, async_execution=True)
crew = Crew(agents=[forecaster], tasks=[task], max_rpm=100)
