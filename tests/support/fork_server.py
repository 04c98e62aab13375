"""`python fork_server.py PACKAGE DESCRIPTOR`: load a program once, and fork a run of it for each request.

A request on the socket DESCRIPTOR carries a channel and three standard streams. The channel brings one line
of JSON about the run. It takes back two lines: the process id, and later the exit status.
"""

from __future__ import annotations

import ctypes
import gc
import json
import os
import runpy
import signal
import socket
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

_CLONE_NEWNET = 0x40000000


def _load(package: str) -> None:
    if package == "pknd":
        from pknd.main import load_daemon

        load_daemon()
        # Most homes of tests are new.
        import_module("pknd.storage.store.migrations.schema")
        if os.environ.get("PKN_JITTER") == "1":
            runpy.run_path(str(Path(__file__).with_name("jitter.py")))["install"]()
    else:
        from pkn_cli.catalogue import COMMANDS

        import_module("pkn_cli.root")
        for command in COMMANDS.values():
            import_module(f"pkn_cli.commands.{command.module}")
    gc.freeze()


def _serve(requests: socket.socket) -> list[int]:
    """Return the descriptors of each request in a new process. The server ends with its socket."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while descriptors := socket.recv_fds(requests, 1, 4)[1]:
        if os.fork() == 0:
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            return descriptors
        for descriptor in descriptors:
            os.close(descriptor)
    os._exit(0)


def _supervise(channel: socket.socket) -> Any:
    """Return the description of the run in a new process. This one stays to report its end."""
    with channel.makefile() as lines:
        run = json.loads(lines.readline())
    if pid := os.fork():
        try:
            channel.sendall(b"%d\n" % pid)
            channel.sendall(b"%d\n" % os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
        finally:
            os._exit(0)
    return run


def _enter(namespace: str) -> None:
    with Path("/var/run/netns", namespace).open("rb") as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), _CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"cannot enter the network namespace {namespace}")


def main(package: str, descriptor: str) -> None:
    # The thread that started this server may have been pinned to one core.
    os.sched_setaffinity(0, range(os.cpu_count() or 1))
    _load(package)
    with socket.socket(fileno=int(descriptor)) as requests:
        first, *streams = _serve(requests)
    with socket.socket(fileno=first) as channel:
        run = _supervise(channel)
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    if os.isatty(0):
        # Away from the terminal that runs the tests. The old streams remember that they were files.
        os.setsid()
        sys.stdin, sys.stdout, sys.stderr = (
            os.fdopen(old.fileno(), old.mode, 1, old.encoding, old.errors, closefd=False)
            for old in (sys.stdin, sys.stdout, sys.stderr)
        )
    if run["namespace"] is not None:
        _enter(run["namespace"])
    os.chdir(run["folder"])
    os.environ.clear()
    os.environ.update(run["environment"])
    sys.argv[1:] = run["arguments"]
    runpy.run_module(package, run_name="__main__")


if __name__ == "__main__":
    main(*sys.argv[1:])
