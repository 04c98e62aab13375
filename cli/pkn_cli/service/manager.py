"""Service managers: systemd on Linux, launchd on macOS."""

from __future__ import annotations

import hashlib
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol

from pkn_system import system

_ERRORS = "service-errors"


class Manager(Protocol):
    """Service of one home. `file` is where its description lies."""

    @property
    def file(self) -> Path: ...

    def install(self, command: Sequence[str], errors: Path) -> None:
        """Let the system run a command at each login; its standard error goes to a file."""

    def remove(self) -> None: ...

    def start(self) -> None: ...


def manager_of(home: Path) -> Manager | None:
    """Return the manager for a home's service; None on a system without one that this program knows."""
    name = service_name(home)
    if system.service_manager == "launchd":
        from pkn_cli.service.launchd import Launchd

        return Launchd(name)
    if system.service_manager == "systemd":
        from pkn_cli.service.systemd import Systemd

        return Systemd(name)
    return None


def installed(home: Path) -> Manager | None:
    """Return the manager of a home's service if it is installed."""
    manager = manager_of(home)
    return manager if manager is not None and manager.file.exists() else None


def service_name(home: Path) -> str:
    """Return `pknd` for the usual home, and a name of its own for any other."""
    from platformdirs import user_data_dir

    if home == Path(user_data_dir("pkn", appauthor=False)).resolve():
        return "pknd"
    return f"pknd-{hashlib.sha256(bytes(home)).hexdigest()[:8]}"


def daemon_command(home: Path) -> list[str]:
    """Return the command that runs the daemon, the same that `pkn up` uses."""
    # -P: Python must not load a module called pknd from the working folder.
    return [sys.executable, "-P", "-m", "pknd", "--home", str(home), "--background"]


def errors_file(home: Path) -> Path:
    """Return the file with the reasons why the service did not start."""
    return home / _ERRORS
