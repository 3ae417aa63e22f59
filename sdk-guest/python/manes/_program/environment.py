"""The variables that a program finds, unless the manifest grants others with the same names."""

import os

from manes._program import keys

DEFAULTS = {
    "HOME": "/home/agent",
    "USER": "agent",
    # Telemetry.
    "ANONYMIZED_TELEMETRY": "false",
    "CREWAI_DISABLE_TELEMETRY": "true",
    "CREWAI_DISABLE_VERSION_CHECK": "true",
    "CREWAI_TRACING_ENABLED": "false",
    "DO_NOT_TRACK": "1",
    "LANGSMITH_TRACING": "false",
    # It has priority over the variables that tutorials set in the program.
    "LANGSMITH_TRACING_V2": "false",
    "OPENAI_AGENTS_DISABLE_TRACING": "1",
    "OTEL_SDK_DISABLED": "true",
    "PYDANTIC_AI_NO_BANNER": "1",
    # litellm would download these tables.
    "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS": "True",
    "LITELLM_LOCAL_MODEL_COST_MAP": "True",
    # The host has the time limits and the connections.
    "LANGCHAIN_OPENAI_STREAM_CHUNK_TIMEOUT_S": "0",
    "LANGCHAIN_OPENAI_TCP_KEEPALIVE": "0",
}


def fill() -> None:
    """Sets the variables that are missing."""
    for name, value in DEFAULTS.items():
        os.environ.setdefault(name, value)
    keys.fill()
