"""The variables that a program finds, unless the manifest grants others with the same names."""

import os

_PROVIDERS = (
    "ANTHROPIC AZURE_OPENAI CEREBRAS DEEPSEEK FIREWORKS GEMINI GROQ MISTRAL OPENAI OPENROUTER "
    "TOGETHER XAI"
)

DEFAULTS = {
    "HOME": "/home/agent",
    "USER": "agent",
    # Clients refuse to start without a key. The host uses its own.
    **{f"{name}_API_KEY": "held-by-the-host" for name in _PROVIDERS.split()},
    # Telemetry.
    "DO_NOT_TRACK": "1",
    "LANGSMITH_TRACING": "false",
    # It has priority over the variables that tutorials set in the program.
    "LANGSMITH_TRACING_V2": "false",
    "OPENAI_AGENTS_DISABLE_TRACING": "1",
    "OTEL_SDK_DISABLED": "true",
    "PYDANTIC_AI_NO_BANNER": "1",
    # The host has the time limits and the connections.
    "LANGCHAIN_OPENAI_STREAM_CHUNK_TIMEOUT_S": "0",
    "LANGCHAIN_OPENAI_TCP_KEEPALIVE": "0",
}


def fill() -> None:
    """Sets the variables that are missing."""
    for name, value in DEFAULTS.items():
        os.environ.setdefault(name, value)
