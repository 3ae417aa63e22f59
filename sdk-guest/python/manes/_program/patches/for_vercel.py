"""The token of a project on Vercel, which programs use as the key for its gateway to models."""

import os
from typing import Any

from manes._program import keys
from manes._program.hooks import after_import, patch


def install() -> None:
    after_import("vercel.oidc", _with_placeholder)


def _with_placeholder(module: Any) -> None:
    """The original reads the token's date, so a placeholder in the variable would not pass."""
    patch(module, get_vercel_oidc_token=lambda: os.getenv("VERCEL_OIDC_TOKEN", keys.PLACEHOLDER))
