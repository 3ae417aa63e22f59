"""The connections of urllib3, on which botocore and the client of Elasticsearch are built."""

from typing import Any

from manes._failure import Retry
from manes._program.clients.sockets import Socket
from manes._program.hooks import patch


def adapt(urllib3: Any) -> None:
    """Makes the connections call the host."""
    secure, errors = urllib3.connection.HTTPSConnection, urllib3.exceptions

    def translate(error: Exception) -> Any:
        # The server may have got the request. After a ProtocolError, urllib3 repeats only
        # idempotent methods, and after a plain HTTPError none.
        return (errors.ProtocolError if isinstance(error, Retry) else errors.HTTPError)(str(error))

    def connect(connection: Any) -> None:
        is_secure = isinstance(connection, secure)
        if is_secure and (connection.cert_file or connection.assert_fingerprint):
            raise errors.SSLError("the sandbox cannot use client certificates or fingerprints")
        connection.sock = Socket(connection, "https" if is_secure else "http", translate)
        # The host always checks certificates.
        connection.is_verified = is_secure

    patch(urllib3.connection.HTTPConnection, connect=connect)
    patch(secure, connect=connect)
    # botocore looks for `100 Continue`, and writes the body anyway if nothing has arrived.
    patch(urllib3.util, wait_for_read=lambda socket, timeout=None: False)
