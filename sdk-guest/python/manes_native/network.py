"""Decides which connections the adapted clients make by themselves, and explains those that are refused."""

import asyncio
import contextlib
import errno
import glob
import os
import socket
from collections.abc import Iterator
from typing import Any

from manes._program import activation, clients
from manes._program.hooks import after_import, replace
from manes_outside import clients as direct

from manes_native import channel, parent
from manes_native.wrapping import wrap, wrap_method

_LOOPBACK = ("localhost", "127.0.0.1", "0.0.0.0", "::1", "::")
#: The warning for each address that the program has never reached.
refused: dict[tuple[str, object], str] = {}


def install() -> None:
    """Adapts the clients and the sockets."""
    direct.install(_is_direct)
    clients.install_services()
    after_import("certifi", _trust_the_host)
    wrap(socket, "getaddrinfo", _look_up)
    wrap(socket, "gethostbyname", _look_up)
    wrap_method(socket.socket, "__init__", _create)
    wrap_method(socket.socket, "connect", _connect)
    wrap_method(socket.socket, "connect_ex", _connect)
    wrap_method(asyncio.SelectorEventLoop, "sock_connect", _connect_async)


def _is_direct(host: str, port: int) -> bool:
    # The host intercepts the requests of a process that the program has forked.
    is_forked = bool(channel.opening) and not channel.is_open()
    return is_forked or direct.is_granted(host, port) or (host in _LOOPBACK and _is_own_server(port))


def _is_own_server(port: int) -> bool:
    """Returns whether a process of the program listens. Process 1 does so for the host."""
    if not parent.has_forked:
        return False
    listening = set()
    for table in glob.glob("/proc/net/tcp*"):
        with open(table) as lines:
            rows = map(str.split, lines)
            listening |= {f"socket:[{row[9]}]" for row in rows if row[3] == "0A" and row[1].endswith(f":{port:04X}")}
    for link in glob.glob("/proc/[0-9]*/fd/*") if listening else ():
        with contextlib.suppress(OSError):
            if not link.startswith("/proc/1/") and os.readlink(link) in listening:
                return True
    return False


def _trust_the_host(certifi: Any) -> None:
    real = certifi.where

    def where() -> str:
        path = os.environ.get("SSL_CERT_FILE", "")
        return path if os.path.isfile(path) else str(real())

    for module in (certifi, certifi.core):
        replace(module, where=where)


def _note(host: object, port: object, has_failed: bool) -> None:
    host = host.decode() if isinstance(host, bytes) else str(host)
    key = ("localhost" if host in _LOOPBACK else host, port)
    if not has_failed:
        refused.pop(key, None)
    elif activation.event and host != socket.gethostname() and not direct.is_granted(host, port):
        address = (f"[{host}]" if ":" in host else host) + f":{port or 'PORT'}"
        shown = "a server" if host == "HOST" else address
        refused[key] = (
            f"the program could not connect to {shown}{activation.place()}; grant requests with `http`, "
            f'and other connections with `connect = ["{address}"]` in `[agent.NAME.native]`'
        )


@contextlib.contextmanager
def _connecting(sock: socket.socket, address: Any) -> Iterator[None]:
    # Libraries connect a socket for datagrams only to learn their own address.
    is_watched = isinstance(address, tuple) and sock.type == socket.SOCK_STREAM
    try:
        yield
    except OSError as error:
        if is_watched and not isinstance(error, BlockingIOError):
            _note(address[0], address[1], has_failed=True)
        raise
    if is_watched:
        _note(address[0], address[1], has_failed=False)


def _look_up(real: Any, host: object, *given: Any, **named: Any) -> Any:
    try:
        return real(host, *given, **named)
    except OSError:
        _note(host, given[0] if given else named.get("port"), has_failed=True)
        raise


def _create(real: Any, /, *given: Any, **named: Any) -> None:
    """Without bubblewrap, a program may get no socket at all."""
    try:
        real(*given, **named)
    except PermissionError:
        # Libraries test for IPv6 in this way.
        if given[1:] != (socket.AF_INET6,):
            _note("HOST", None, has_failed=True)
        raise


def _connect(real: Any, sock: socket.socket, address: Any) -> Any:
    with _connecting(sock, address):
        code = real(sock, address)
    if code and code != errno.EINPROGRESS and isinstance(address, tuple):
        _note(address[0], address[1], has_failed=True)
    return code


async def _connect_async(real: Any, loop: object, sock: socket.socket, address: Any) -> None:
    with _connecting(sock, address):
        await real(loop, sock, address)
