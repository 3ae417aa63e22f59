"""An agent of LlamaIndex."""

from llama_index.core.agent.workflow import FunctionAgent
from llama_index.llms.openai import OpenAI


def weather(city: str) -> str:
    """Returns the weather in a city.

    Args:
        city: The name of the city.
    """
    return f"sunny in {city}"


agent = FunctionAgent(tools=[weather], llm=OpenAI(model="gpt-4o-mini"))
