"""Stand-ins for modules that libraries import at their top, and that a component lacks."""

import asyncio
import enum
import errno
import os
import socket
import subprocess
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import ModuleType, SimpleNamespace
from typing import Any, NoReturn

from manes._program import advice, losses
from manes._program.hooks import after_import, replace

_NO_SOCKETS = (
    "the sandbox has no sockets; send requests with an HTTP client, such as httpx or aiohttp, "
    f"or {advice.NATIVE}, and name the server in its key `connect`"
)
_NO_PROCESSES = f"the sandbox cannot start a process; do without it, or {advice.NATIVE}"
_HOST = "manes"


def install() -> None:
    """Adds the stand-ins."""
    # Libraries open sockets to test for features. The host would record each as a denied call.
    refuse = _refusal(OSError, _NO_SOCKETS)
    replace(socket.socket, __init__=refuse)
    replace(socket, getaddrinfo=_look_up, gethostbyname=_look_up, gethostname=lambda: _HOST)
    _refuse_processes()
    _add_ssl()
    _add("truststore", SSLContext=_Context, inject_into_ssl=_ignore, extract_from_ssl=_ignore)


def _look_up(host: object, *arguments: object, **options: object) -> NoReturn:
    if host != _HOST:
        losses.warn(_NO_SOCKETS)
    raise OSError(_NO_SOCKETS)


def _refuse_processes() -> None:
    """Each function raises the kind of error that libraries expect of a platform without processes."""
    refuse, lack = _refusal(OSError, _NO_PROCESSES), _refusal(NotImplementedError, _NO_PROCESSES)
    replace(subprocess.Popen, __init__=_start)
    replace(os, system=refuse)
    replace(asyncio.BaseEventLoop, _make_subprocess_transport=lack)
    after_import("multiprocessing.process", lambda module: replace(module.BaseProcess, start=refuse))
    after_import("multiprocessing.context", lambda module: replace(module.BaseContext, Pool=refuse))
    after_import("concurrent.futures.process", lambda module: replace(module, _check_system_limits=lack))


def _start(process: object, args: Any, *arguments: object, **options: object) -> NoReturn:
    # Libraries label their traces with the current commit.
    is_label = isinstance(args, list) and args[:2] in (["git", "describe"], ["git", "rev-parse"])
    if not (is_label and losses.is_by_library()):
        losses.warn(_NO_PROCESSES)
    raise OSError(errno.ENOTSUP, _NO_PROCESSES)


def _add(name: str, **attributes: object) -> None:
    sys.modules[name] = ModuleType(name)
    replace(sys.modules[name], __spec__=ModuleSpec(name, None), **attributes)


def _refusal(kind: type[Exception], message: str) -> Callable[..., NoReturn]:
    def refuse(*arguments: object, **options: object) -> NoReturn:
        losses.warn(message)
        raise kind(message)

    return refuse


def _ignore(*arguments: object, **options: object) -> None:
    """Takes a setting of TLS. The host makes the connections, and always checks certificates."""


class _Context:
    options = verify_flags = 0
    verify_mode = 2
    check_hostname = True
    post_handshake_auth = None
    __init__ = load_verify_locations = load_default_certs = _ignore
    set_alpn_protocols = set_ciphers = set_default_verify_paths = _ignore
    load_cert_chain = _refusal(OSError, "the sandbox cannot use client certificates")
    wrap_socket = wrap_bio = _refusal(OSError, _NO_SOCKETS)


def _add_ssl() -> None:
    error = type("SSLError", (OSError,), {})
    errors = (
        "SSLCertVerification Certificate SSLEOF SSLSyscall SSLWantRead SSLWantWrite SSLZeroReturn"
    )
    versions = "MINIMUM_SUPPORTED SSLv3 TLSv1 TLSv1_1 TLSv1_2 TLSv1_3 MAXIMUM_SUPPORTED"
    modes = {"CERT_NONE": 0, "CERT_OPTIONAL": 1, "CERT_REQUIRED": 2}
    paths = SimpleNamespace(cafile=None, capath=None, openssl_cafile="", openssl_capath="")
    _add(
        "ssl",
        SSLContext=_Context,
        create_default_context=_Context,
        _create_default_https_context=_Context,
        _create_unverified_context=_Context,
        get_default_verify_paths=lambda: paths,
        OPENSSL_VERSION="OpenSSL is replaced by the host",
        OPENSSL_VERSION_INFO=(3, 0, 0),
        OPENSSL_VERSION_NUMBER=0x30000000,
        HAS_NEVER_CHECK_COMMON_NAME=True,
        HAS_SNI=True,
        OP_NO_COMPRESSION=0x20000,
        OP_NO_SSLv2=0,
        OP_NO_SSLv3=0x2000000,
        OP_NO_TICKET=0x4000,
        VERIFY_X509_STRICT=0x20,
        VERIFY_X509_PARTIAL_CHAIN=0x80000,
        PROTOCOL_TLS=2,
        PROTOCOL_TLS_CLIENT=16,
        Purpose=enum.Enum("Purpose", "SERVER_AUTH CLIENT_AUTH"),
        TLSVersion=enum.IntEnum("TLSVersion", versions),
        VerifyMode=int,
        SSLError=error,
        **modes,
        **{f"{name}Error": type(f"{name}Error", (error,), {}) for name in errors.split()},
        **{name: type(name, (), {}) for name in ("SSLObject", "SSLSocket", "MemoryBIO")},
    )
