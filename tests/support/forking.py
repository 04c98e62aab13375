"""Daemons and commands as forks of a process that has loaded their modules, which is most of a start."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import cycle
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, Any, ClassVar

_SERVER = Path(__file__).with_name("fork_server.py")


class ForkedProcess:
    """The part of `subprocess.Popen` that tests use."""

    def __init__(self, reports: IO[str], arguments: Sequence[str]) -> None:
        self.pid = int(reports.readline())
        self._arguments = arguments
        self._status: int | None = None
        self._waiter = threading.Thread(target=self._read_status, args=(reports,), daemon=True)
        self._waiter.start()

    def _read_status(self, reports: IO[str]) -> None:
        with reports:
            self._status = int(reports.readline())

    def poll(self) -> int | None:
        return self._status

    def wait(self, timeout: float) -> int:
        self._waiter.join(timeout)
        if self._status is None:
            raise subprocess.TimeoutExpired(self._arguments, timeout)
        return self._status

    def send_signal(self, number: int) -> None:
        if self._status is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


class _ForkServer:
    """Server for one package. It starts at the first request."""

    def __init__(self, package: str) -> None:
        self._package = package
        self._environment = dict(os.environ)
        self._requests, self._served = socket.socketpair()
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None

    def fork(
        self,
        arguments: Sequence[str],
        environment: Mapping[str, str],
        streams: Sequence[IO[Any]],
        namespace: str | None = None,
    ) -> ForkedProcess:
        run = {
            "arguments": arguments,
            "environment": environment,
            "folder": Path.cwd(),
            "namespace": namespace,
        }
        channel, theirs = socket.socketpair()
        with channel:
            with self._lock, theirs:
                self._process = self._process or self._start()
                socket.send_fds(self._requests, [b"."], [theirs.fileno(), *(one.fileno() for one in streams)])
            channel.sendall(json.dumps(run, default=os.fspath).encode() + b"\n")
            return ForkedProcess(channel.makefile(), arguments)

    def _start(self) -> subprocess.Popen[bytes]:
        with self._served:
            return subprocess.Popen(
                [sys.executable, "-P", _SERVER, self._package, str(self._served.fileno())],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                env=self._environment,
                pass_fds=[self._served.fileno()],
            )

    def close(self) -> None:
        self._requests.close()
        self._served.close()
        if self._process is not None:
            self._process.wait()


class Forks:
    """Source of daemons and commands; `close` it in the end."""

    current: ClassVar[Forks | None] = None
    """Set while tests run. Without it each daemon and command is a new interpreter, as benchmarks need."""

    def __init__(self) -> None:
        self._commands = _ForkServer("pkn_cli")
        # Forks share the order of their sets. Two servers take turns, so that peers differ in it.
        self._daemons = (_ForkServer("pknd"), _ForkServer("pknd"))
        self._turns = cycle(self._daemons)

    def daemon(
        self, arguments: Sequence[str], environment: Mapping[str, str], log: IO[bytes], namespace: str | None
    ) -> ForkedProcess:
        with Path(os.devnull).open("rb") as nothing:
            return next(self._turns).fork(arguments, environment, (nothing, log, log), namespace)

    def on_terminal(
        self, words: Sequence[str], environment: Mapping[str, str], terminal: IO[bytes]
    ) -> ForkedProcess:
        return self._commands.fork(words, environment, (terminal,) * 3)

    def command(
        self, words: Sequence[str], environment: Mapping[str, str], text: str | None, seconds: float
    ) -> subprocess.CompletedProcess[str]:
        """Run `pkn` to its end, with `text` as its standard input."""
        with (
            Path(os.devnull).open("r+") if text is None else TemporaryFile("w+") as given,
            TemporaryFile("w+") as out,
            TemporaryFile("w+") as errors,
        ):
            given.write(text or "")
            given.seek(0)
            process = self._commands.fork(words, environment, (given, out, errors))
            try:
                status = process.wait(seconds)
            finally:
                process.kill()
            out.seek(0)
            errors.seek(0)
            return subprocess.CompletedProcess(["pkn", *words], status, out.read(), errors.read())

    def close(self) -> None:
        for server in (self._commands, *self._daemons):
            server.close()
