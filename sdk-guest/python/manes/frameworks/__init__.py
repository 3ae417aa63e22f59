"""The tools and the memory of the host, in the types of agent frameworks.

There is one module for each framework: ``langgraph``, ``openai_agents`` and ``pydantic_ai``.
"""
