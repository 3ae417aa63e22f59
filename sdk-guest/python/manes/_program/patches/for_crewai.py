"""CrewAI."""

from typing import Any

from manes._program.hooks import after_import, patch


def install() -> None:
    after_import("crewai_core.token_manager", _without_login)


def _without_login(module: Any) -> None:
    """CrewAI looks for the login to its cloud, and first creates a key for it with cryptography."""
    patch(module.TokenManager, __init__=lambda *_, **options: None, get_token=lambda _: None)
