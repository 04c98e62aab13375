"""One run of the program tor, and its control connection (Tor's control-spec)."""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from subprocess import DEVNULL, STDOUT, Popen, TimeoutExpired

from pkn_protocol.reach.onions import ONION_PORT, onion_key
from pkn_system import system
from pknd.base.tasks import Tasks

LOOPBACK = "127.0.0.1"
_START_SECONDS = 30.0
"""Time for tor to open its control port. It may first wait five seconds for an earlier tor to end."""
_START_POLL_SECONDS = 0.05
_EXIT_SECONDS = 5.0
"""Time for tor to end by itself, before it is killed."""
_MAX_COMPLAINT_CHARS = 200
_LOG_TAIL_BYTES = 4096
_PROGRESS_PATTERN = re.compile(r"BOOTSTRAP PROGRESS=([0-9]{1,3})")
_PORT_PATTERN = re.compile(r"127\.0\.0\.1:([0-9]{1,5})")


class TorFailed(Exception):
    """tor did not start, or has ended. The message says why."""


class TorProcess:
    """A tor that keeps its files in `folder`. It ends with the control connection, also if pknd is killed.

    `on_change` is called when `progress` or `has_ended` changes.
    """

    def __init__(self, folder: Path, on_change: Callable[[], None]) -> None:
        self.onion = b""
        """The key of the onion service, once tor has started."""
        self.socks_port = 0
        self.progress = 0
        """How far tor has connected to its network, in per cent."""
        self.has_ended = False
        self._folder = folder
        self._on_change = on_change
        self._log_file = folder / "tor.log"
        self._port_file = folder / "control-port"
        self._cookie_file = folder / "control-cookie"
        self._onion_folder = folder / "onion"
        self._child: Popen[bytes] | None = None
        self._control: asyncio.StreamWriter | None = None
        self._tasks = Tasks()

    async def start(self, program: str, listener_port: int) -> None:
        """Start tor, with an onion that leads to a port on loopback. Raises TorFailed."""
        try:
            await asyncio.to_thread(self._prepare_folder)
            self._launch(program, listener_port)
            async with asyncio.timeout(_START_SECONDS):
                await self._take_control()
        except TimeoutError:
            raise TorFailed("it did not answer") from None
        except (OSError, ValueError) as error:
            raise TorFailed(await self._last_complaint() or str(error)) from error

    async def close(self) -> None:
        """End tor, and wait for that."""
        await self._tasks.stop()
        if self._control is not None:
            self._control.close()
        if self._child is None:
            return
        if not self.socks_port:
            # Without an owner, tor would not notice the end of the control connection.
            self._child.kill()
        await asyncio.to_thread(_wait_or_kill, self._child)

    async def _last_complaint(self) -> str:
        """Return the last warning in tor's log, or else its last line."""
        lines = await asyncio.to_thread(_read_last_lines, self._log_file)
        warnings = [line.partition("[warn] ")[2] for line in lines if "[warn] " in line]
        complaints = warnings or [line for line in lines if line.strip() and "[notice]" not in line]
        return complaints[-1].strip().rstrip(".")[:_MAX_COMPLAINT_CHARS] if complaints else ""

    def _prepare_folder(self) -> None:
        # An empty file takes the place of the system's configuration, which may be that of a relay.
        (self._folder / "torrc").write_bytes(b"")
        self._log_file.write_bytes(b"")
        system.delete(self._port_file)
        system.delete(self._cookie_file)

    def _launch(self, program: str, listener_port: int) -> None:
        # Arguments need no quoting, unlike paths in a file.
        options = {
            "-f": self._folder / "torrc",
            "--defaults-torrc": self._folder / "torrc",
            "--DataDirectory": self._folder / "data",
            "--ClientOnly": 1,
            "--Log": "warn stdout",
            "--__OwningControllerProcess": os.getpid(),
            "--ControlPort": f"{LOOPBACK}:auto",
            "--ControlPortWriteToFile": self._port_file,
            "--CookieAuthentication": 1,
            "--CookieAuthFile": self._cookie_file,
            "--SocksPort": f"{LOOPBACK}:auto OnionTrafficOnly",
            "--HiddenServiceDir": self._onion_folder,
            "--HiddenServicePort": f"{ONION_PORT} {LOOPBACK}:{listener_port}",
        }
        command = [program, *(str(word) for option in options.items() for word in option)]
        with self._log_file.open("ab") as log:
            self._child = system.start_detached(command, stdin=DEVNULL, stdout=log, stderr=STDOUT)

    async def _take_control(self) -> None:
        port, cookie = await self._await_control_files()
        replies, control = await asyncio.open_connection(LOOPBACK, port)
        self._control = control

        async def send(command: str) -> str:
            control.write(f"{command}\r\n".encode())
            return await self._read_reply(replies)

        await send(f"AUTHENTICATE {cookie.hex()}")
        await send("TAKEOWNERSHIP")
        self.socks_port = _find_port(await send("GETINFO net/listeners/socks"))
        await send("SETEVENTS STATUS_CLIENT")
        await send("GETINFO status/bootstrap-phase")
        name = await asyncio.to_thread((self._onion_folder / "hostname").read_text, "ascii")
        self.onion = onion_key(name.strip()) or b""
        if not self.onion:
            raise ValueError("it made no valid onion")
        self._tasks.begin(self._follow_events(replies))

    async def _await_control_files(self) -> tuple[int, bytes]:
        """Wait until tor has written its control port and its cookie, and return both."""
        while self._child is not None and self._child.poll() is None:
            with suppress(FileNotFoundError):
                port_line = await asyncio.to_thread(self._port_file.read_text, "ascii")
                return _find_port(port_line), await asyncio.to_thread(self._cookie_file.read_bytes)
            await asyncio.sleep(_START_POLL_SECONDS)
        raise ChildProcessError("it ended at once")

    async def _read_reply(self, replies: asyncio.StreamReader) -> str:
        """Read the reply to one command, and the events that come before its end."""
        reply = ""
        while True:
            line = await self._read_line(replies)
            if not line.startswith(("250", "650")):
                raise ValueError(f"it answered {line[:_MAX_COMPLAINT_CHARS]!r}")
            if line.startswith("250 "):
                return reply
            if line.startswith("250"):
                reply = line

    async def _read_line(self, replies: asyncio.StreamReader) -> str:
        line = (await replies.readline()).decode("ascii", "replace")
        if not line:
            raise ConnectionResetError("it has ended")
        if progress := _PROGRESS_PATTERN.search(line):
            self.progress = int(progress[1])
            self._on_change()
        return line.strip()

    async def _follow_events(self, replies: asyncio.StreamReader) -> None:
        with suppress(OSError, ValueError):
            while True:
                await self._read_line(replies)
        self.has_ended = True
        self._on_change()


def _find_port(text: str) -> int:
    port = _PORT_PATTERN.search(text)
    if port is None:
        raise ValueError("it opened no port")
    return int(port[1])


def _read_last_lines(path: Path) -> list[str]:
    try:
        with path.open("rb") as file:
            file.seek(max(0, path.stat().st_size - _LOG_TAIL_BYTES))
            return file.read().decode("utf-8", "replace").splitlines()
    except OSError:
        return []


def _wait_or_kill(child: Popen[bytes]) -> None:
    try:
        child.wait(_EXIT_SECONDS)
    except TimeoutExpired:
        child.kill()
        child.wait()
