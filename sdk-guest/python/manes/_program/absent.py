"""Stand-ins for modules that libraries import at their top, and that a component lacks."""

import enum
import socket
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import ModuleType, SimpleNamespace
from typing import NoReturn

from manes._program.hooks import replace

_NO_SOCKETS = "the sandbox has no sockets; send requests with an HTTP client, such as httpx or aiohttp"


def install() -> None:
    """Adds the stand-ins."""
    # Libraries open sockets to test for features. The host would record each as a denied call.
    refuse = _refusal(OSError, _NO_SOCKETS)
    replace(socket.socket, __init__=refuse)
    replace(socket, getaddrinfo=refuse, gethostbyname=refuse, gethostname=lambda: "manes")
    _add_ssl()
    _add("truststore", SSLContext=_Context, inject_into_ssl=_ignore, extract_from_ssl=_ignore)


def _add(name: str, **attributes: object) -> None:
    sys.modules[name] = ModuleType(name)
    replace(sys.modules[name], __spec__=ModuleSpec(name, None), **attributes)


def _refusal(kind: type[Exception], message: str) -> Callable[..., NoReturn]:
    def refuse(*arguments: object, **options: object) -> NoReturn:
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
