"""What single libraries need beyond the general stand-ins. Each module has ``install`` for one library.

A patch uses ``hooks.patch``, so the build fails if the library no longer has what it replaces.
"""

from manes._program.patches import (
    for_bs4,
    for_crewai,
    for_huggingface,
    for_langgraph,
    for_openai,
    for_tiktoken,
    for_vercel,
)


def install() -> None:
    """Patches each library when it is imported."""
    for module in (for_bs4, for_crewai, for_huggingface, for_langgraph, for_openai, for_tiktoken, for_vercel):
        module.install()
