"""The handlers of ``urllib.request``."""

import io
from typing import Any

from manes._program import exchange
from manes._program.clients import wire


def adapt(urllib: Any) -> None:
    """Makes ``urlopen`` call the host."""

    def do_open(handler: object, connection: object, request: Any, **tls: object) -> Any:
        url, headers = request.full_url, dict(request.header_items())
        try:
            raw = wire.send(request.get_method(), url, headers, request.data, request.timeout)
        except exchange.FAILURES as error:
            raise urllib.URLError(str(error)) from error
        response = urllib.addinfourl(io.BufferedReader(raw), raw.msg, url, raw.status)
        response.msg = response.reason = raw.reason
        response.getheader, response.getheaders = raw.msg.get, raw.msg.items
        return response

    urllib.AbstractHTTPHandler.do_open = do_open
