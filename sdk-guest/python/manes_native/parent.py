"""Forks a process for each turn, in namespaces of its own."""

import contextlib
import ctypes
import gc
import json
import os
import resource
import signal
import socket
import traceback
from typing import NoReturn

from manes_native import heritage, sharing

#: The flags of ``unshare`` for users, mounts, processes, the network and IPC.
_NAMESPACES = 0x10000000 | 0x00020000 | 0x20000000 | 0x40000000 | 0x08000000
_PR_CAPBSET_DROP, _PR_SET_NO_NEW_PRIVS, _CAPABILITY_VERSION = 24, 38, 0x20080522
_PR_CAP_AMBIENT, _PR_CAP_AMBIENT_RAISE = 47, 2
#: The capabilities that the runner needs: NET_BIND_SERVICE, NET_ADMIN and SYS_ADMIN.
_OF_RUNNER = (10, 12, 21)
#: Commands such as ``tar`` would expect the privileges of root if they had its id.
_USER = 1000
#: The most processes and threads of a turn.
_PROCESSES_MAX = 4096

_libc = ctypes.CDLL(None, use_errno=True)
#: True in a turn that has namespaces of its own.
has_forked = False


def serve(runner: str) -> int:
    """Returns only in the process of a turn, with the descriptor of its socket."""
    global has_forked
    heritage.collect()
    own_id = os.getpid()
    control = socket.socket(fileno=os.dup(0))
    control.setblocking(True)
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)
    signal.signal(signal.SIGCHLD, _reap)
    sharing.make_immortal()
    gc.freeze()
    sharing.fill_free_blocks()
    # Some libraries start a thread after each fork, and `unshare` refuses a process with threads.
    with heritage.postponing_threads():
        descriptors = _fork_for_packets(control)
        try:
            channel = _confine(json.loads(runner), own_id, *descriptors)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    has_forked = True
    heritage.hand_over()
    return channel


def _reap(*_: object) -> None:
    """Unlike an ignored signal, this adds the processor time of the turns to that of the parent's children."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def _fork_for_packets(control: socket.socket) -> list[int]:
    while descriptors := socket.recv_fds(control, 4096, 3)[1]:
        try:
            if os.fork() == 0:
                control.close()
                return descriptors
        except OSError as error:
            os.write(descriptors[-1], f"cannot fork: {error}\n".encode())
        for each in descriptors:
            os.close(each)
    os._exit(0)


def _confine(runner: list[str], parent_id: int, of_runner: int, channel: int, output: int) -> int:
    os.setsid()
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.dup2(output, 1)
    os.dup2(output, 2)
    os.close(output)
    for each in (of_runner, channel):
        os.set_inheritable(each, False)
    maps = {"setgroups": "deny", "uid_map": f"{_USER} {os.geteuid()} 1", "gid_map": f"{_USER} {os.getegid()} 1"}
    _check(_libc.unshare(_NAMESPACES), "create namespaces")
    for name, text in maps.items():
        with open(f"/proc/self/{name}", "wb", buffering=0) as file:
            file.write(text.encode())
    _pass_on_capabilities()
    folder = _start_runner(runner, of_runner)
    limit = min({_PROCESSES_MAX, resource.getrlimit(resource.RLIMIT_NPROC)[1]} - {resource.RLIM_INFINITY})
    resource.setrlimit(resource.RLIMIT_NPROC, (limit, limit))
    _drop_capabilities()
    os.chdir(folder)
    # OpenSSL and other libraries notice a fork only by a new id. The runner has the first one, and each
    # command that fails to start uses up another, so the turn gets a higher one than the parent.
    for _ in range(parent_id - 1):
        with contextlib.suppress(FileNotFoundError):
            os.posix_spawn("/proc/none", ["none"], {})
    if child := os.fork():
        _wait(child)
    return channel


def _start_runner(runner: list[str], its_socket: int) -> bytes:
    """Returns the working folder that it has prepared."""
    reading, writing = os.pipe()
    actions = [(os.POSIX_SPAWN_DUP2, its_socket, 0), (os.POSIX_SPAWN_DUP2, writing, 1)]
    os.posix_spawn(runner[0], runner, os.environ, file_actions=actions)
    os.close(its_socket)
    os.close(writing)
    with open(reading, "rb") as lines:
        return lines.readline().removesuffix(b"\n") or os._exit(1)


def _pass_on_capabilities() -> None:
    """Without them in its ambient set, a command of an ordinary user starts with none."""
    header, sets = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION, 0), (ctypes.c_uint32 * 6)()
    _check(_libc.capget(header, sets), "read capabilities")
    sets[2] = sum(1 << number for number in _OF_RUNNER)
    _check(_libc.capset(header, sets), "pass on capabilities")
    for number in _OF_RUNNER:
        _check(_libc.prctl(_PR_CAP_AMBIENT, _PR_CAP_AMBIENT_RAISE, number, 0, 0), "pass on capabilities")


def _drop_capabilities() -> None:
    number = 0
    while _libc.prctl(_PR_CAPBSET_DROP, number, 0, 0, 0) == 0:
        number += 1
    _check(_libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "refuse new privileges")
    _check(_libc.capset((ctypes.c_uint32 * 2)(_CAPABILITY_VERSION, 0), (ctypes.c_uint32 * 6)()), "drop capabilities")


def _wait(child: int) -> NoReturn:
    """This process holds the turn's socket, so the host sees its end only after this message."""
    if (code := os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])) < 0:
        os.write(2, f"the program was ended by signal {-code} ({signal.strsignal(-code)})\n".encode())
    elif code:
        os.write(2, f"the program has exited with code {code}\n".encode())
    os._exit(0)


def _check(result: int, purpose: str) -> None:
    if result:
        raise OSError(ctypes.get_errno(), f"cannot {purpose}: {os.strerror(ctypes.get_errno())}")
