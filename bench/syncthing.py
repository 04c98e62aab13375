"""Syncthing as a measure: two of its daemons on loopback that share one folder.

Discovery, relays, NAT traversal, upgrades and reports are off before a daemon first starts.
"""

from __future__ import annotations

import json
import os
import secrets
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from xml.sax.saxutils import quoteattr

from bench.machine import free_port

_POLL_SECONDS, _MOST_SECONDS = 0.2, 600.0
_CONFIG = """<configuration version="36">
  <folder id="notes" path={folder}>
    <device id="{me}"/><device id="{other}"/>
  </folder>
  <device id="{other}"><address>tcp://127.0.0.1:{other_port}</address><paused>{paused}</paused></device>
  <gui enabled="true" tls="false"><address>127.0.0.1:{api_port}</address><apikey>{key}</apikey></gui>
  <options>
    <listenAddress>tcp://127.0.0.1:{port}</listenAddress>
    <globalAnnounceEnabled>false</globalAnnounceEnabled>
    <localAnnounceEnabled>false</localAnnounceEnabled>
    <relaysEnabled>false</relaysEnabled>
    <natEnabled>false</natEnabled>
    <stunKeepaliveStartS>0</stunKeepaliveStartS>
    <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
    <urAccepted>-1</urAccepted>
    <crashReportingEnabled>false</crashReportingEnabled>
    <startBrowser>false</startBrowser>
    <setLowPriority>false</setLowPriority>
  </options>
</configuration>
"""


def version() -> str | None:
    """Return the installed version, or None if there is none."""
    return _command("--version").split()[1] if shutil.which("syncthing") else None


def seconds_to_copy(source: Path, work: Path) -> float:
    """Return the time from the connection until a second daemon has the files. The first has scanned them."""
    files = sum(path.is_file() for path in source.iterdir())
    sender, receiver = _Daemon(work / "sender", source), _Daemon(work / "receiver", work / "copy")
    with sender.running(receiver, paused=False), receiver.running(sender, paused=True):
        sender.wait_for_files(files)
        receiver.wait_for_files(0)
        receiver.ask("POST", f"system/resume?device={sender.id}")
        for _ in _polls():
            if receiver.ask("GET", "system/connections")["connections"][sender.id]["connected"]:
                break
        began = time.perf_counter()
        receiver.wait_for_files(files)
        return time.perf_counter() - began


class _Daemon:
    def __init__(self, home: Path, folder: Path) -> None:
        self._home, self._folder = home, folder
        self.port, self._api_port, self._key = free_port(), free_port(), secrets.token_hex()
        made = _command("generate", f"--home={home}", "--no-default-folder", "--skip-port-probing")
        self.id = made.partition("Device ID:")[2].split()[0]

    @contextmanager
    def running(self, other: _Daemon, *, paused: bool) -> Iterator[None]:
        config = _CONFIG.format(
            folder=quoteattr(str(self._folder)),
            me=self.id,
            other=other.id,
            port=self.port,
            other_port=other.port,
            api_port=self._api_port,
            key=self._key,
            paused=json.dumps(paused),
        )
        (self._home / "config.xml").write_text(config, encoding="utf-8")
        words = ["syncthing", "serve", f"--home={self._home}", "--no-browser", "--no-restart", "--no-upgrade"]
        with (
            (self._home / "log").open("wb") as log,
            # No variable may override the settings.
            subprocess.Popen(words, stdout=log, stderr=log, env=_plain_environment()) as process,
        ):
            try:
                yield
            finally:
                process.terminate()

    def ask(self, method: str, path: str) -> Any:
        with closing(HTTPConnection("127.0.0.1", self._api_port, timeout=60)) as connection:
            connection.request(method, f"/rest/{path}", headers={"X-API-Key": self._key})
            return json.loads(connection.getresponse().read() or "null")

    def wait_for_files(self, count: int) -> None:
        for _ in _polls():
            try:
                status = self.ask("GET", "db/status?folder=notes")
            except ConnectionRefusedError:
                continue
            if status["localFiles"] == count and status["state"] == "idle":
                return


def _polls() -> Iterator[None]:
    for _ in range(round(_MOST_SECONDS / _POLL_SECONDS)):
        yield
        time.sleep(_POLL_SECONDS)
    raise RuntimeError("Syncthing did not finish in time")


def _plain_environment() -> dict[str, str]:
    return {name: os.environ[name] for name in ("PATH", "HOME") if name in os.environ}


def _command(*words: str) -> str:
    return subprocess.check_output(["syncthing", *words], text=True, stderr=subprocess.STDOUT)
