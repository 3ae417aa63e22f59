"""The connections of ``http.client``."""

from typing import Any

from manes._program.clients.sockets import EagerSocket
from manes._program.hooks import patch


def adapt(client: Any) -> None:
    """Makes the connections call the host."""

    def connect(connection: Any) -> None:
        scheme = "https" if isinstance(connection, client.HTTPSConnection) else "http"
        connection.sock = EagerSocket(connection, scheme, lambda error: ConnectionError(str(error)))

    patch(client.HTTPConnection, connect=connect)
    patch(client.HTTPSConnection, connect=connect)
