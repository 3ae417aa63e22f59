"""The inference client of Hugging Face, which is the usual model of smolagents."""

from typing import Any

from manes._program import keys
from manes._program.hooks import after_import, patch


def install() -> None:
    after_import("huggingface_hub.inference._providers._common", _with_placeholder)


def _with_placeholder(module: Any) -> None:
    """A placeholder in ``HF_TOKEN`` would also go with downloads, which need no token."""
    real = module.get_token
    patch(module, get_token=lambda: real() or f"hf_{keys.PLACEHOLDER}")
