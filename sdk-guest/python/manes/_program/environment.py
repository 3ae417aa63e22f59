"""The variables that a program finds, unless the manifest grants others with the same names."""

import os

from manes._program import keys
from manes._program.frameworks import FRAMEWORKS

DEFAULTS = {
    "HOME": "/home/agent",
    "USER": "agent",
    # Telemetry.
    "ANONYMIZED_TELEMETRY": "false",
    "DO_NOT_TRACK": "1",
    "LOGFIRE_SEND_TO_LOGFIRE": "false",
    "OTEL_SDK_DISABLED": "true",
    # logfire would recurse without end over the missing sources of the sandbox's libraries.
    "LOGFIRE_INSPECT_ARGUMENTS": "false",
    # litellm would download these tables.
    "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS": "True",
    "LITELLM_LOCAL_MODEL_COST_MAP": "True",
    **{name: value for each in FRAMEWORKS for name, value in each.variables.items()},
}


def fill() -> None:
    """Sets the variables that are missing."""
    for name, value in DEFAULTS.items():
        os.environ.setdefault(name, value)
    keys.fill()
