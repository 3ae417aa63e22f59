"""Replaces the lowest layer of HTTP clients. Redirects, cookies and the like stay their own."""

from manes._program.clients import for_httpx, for_requests, for_urllib
from manes._program.hooks import after_import


def install() -> None:
    """Adapts each client when it is imported."""
    after_import("httpx", for_httpx.adapt)
    after_import("httpx2", for_httpx.adapt)
    after_import("requests", for_requests.adapt)
    after_import("urllib.request", for_urllib.adapt)
