"""Replaces the lowest layer of HTTP and MCP clients. Redirects, cookies and the like stay their own."""

from manes._program import keys
from manes._program.clients import (
    for_aiohttp,
    for_http_client,
    for_httpx,
    for_mcp,
    for_requests,
    for_urllib,
    for_urllib3,
)
from manes._program.hooks import after_import


def install() -> None:
    """Adapts each client when it is imported."""
    after_import("aiohttp", for_aiohttp.adapt)
    after_import("http.client", for_http_client.adapt)
    after_import("httpx", for_httpx.adapt)
    after_import("httpx2", for_httpx.adapt)
    after_import("requests", for_requests.adapt)
    after_import("urllib.request", for_urllib.adapt)
    after_import("urllib3", for_urllib3.adapt)
    install_services()


def install_services() -> None:
    """Adapts only the clients of providers and of MCP."""
    after_import("botocore.session", keys.adapt_botocore)
    after_import("google.genai._api_client", keys.adapt_google)
    after_import("mcp.client.sse", for_mcp.adapt_sse)
    after_import("mcp.client.stdio", for_mcp.adapt_stdio)
    after_import("mcp.client.streamable_http", for_mcp.adapt_streamable_http)
