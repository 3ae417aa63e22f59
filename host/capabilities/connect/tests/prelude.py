"""Runs before each script. All ports belong to listeners of the test."""

import ctypes
import signal
import struct
import sys
import threading
from socket import AF_INET, create_connection, inet_aton, socket

signal.alarm(60)
OPEN, OPEN6, NAMED, SLOW, OTHER, DNS, SYS_SOCKET, SYS_SECCOMP = map(int, sys.argv[1:])
HERE = "127.0.0.1"
libc = ctypes.CDLL(None, use_errno=True)


def sockaddr(port):
    return struct.pack("H", AF_INET) + struct.pack("!H4s8x", port, inet_aton(HERE))


# Set `nscount` and `nsaddr_list` of glibc, so that even a broken filter reaches no real name server.
# This holds for the main thread only.
libc.__res_init()
libc.__res_state.restype = ctypes.c_void_p
ctypes.memmove(libc.__res_state() + 16, struct.pack("i", 1) + sockaddr(DNS), 20)


def c(function, *arguments):
    if getattr(libc, function)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), function)


def fails(code, function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        assert error.errno == code, (error, arguments)
    else:
        raise AssertionError((function, arguments))


def greet(host, port):
    with create_connection((host, port)) as s:
        assert s.recv(2) == b"hi"


def stall(count):
    """Starts connections that never finish, because the listener's queue is full."""
    for s in [socket() for _ in range(count)]:
        threading.Thread(target=s.connect_ex, args=[(HERE, SLOW)], daemon=True).start()


def pause():
    print(flush=True)
    sys.stdin.read()
