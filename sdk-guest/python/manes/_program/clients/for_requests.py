"""The adapter of requests."""

import sys
from typing import Any

from manes._program import exchange
from manes._program.clients import wire


def adapt(requests: Any) -> None:
    """Makes the default adapter call the host."""

    def send(
        adapter: Any, request: Any, stream: bool = False, timeout: Any = None, *_: Any, **tls: Any
    ) -> Any:
        url = requests.utils.urldefragauth(request.url)
        seconds = timeout[1] if isinstance(timeout, tuple) else timeout
        try:
            response = wire.send(request.method, url, request.headers, request.body, seconds)
        except TimeoutError as error:
            raise requests.ReadTimeout(str(error), request=request) from error
        except exchange.FAILURES as error:
            raise requests.ConnectionError(str(error), request=request) from error
        raw = sys.modules["urllib3"].HTTPResponse(
            response,
            response.msg.items(),
            response.status,
            reason=response.reason,
            preload_content=False,
            decode_content=False,
            original_response=response,
            request_method=request.method,
        )
        return adapter.build_response(request, raw)

    requests.adapters.HTTPAdapter.send = send
