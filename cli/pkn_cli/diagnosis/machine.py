"""Checks of this machine, which need no daemon."""

from __future__ import annotations

import shutil
import sys
import time
from importlib.util import find_spec
from pathlib import Path

from pkn_cli.diagnosis.finding import Finding
from pkn_cli.failures import NotRunning, Starting
from pkn_cli.output.advised import shell_command, typed, unbroken
from pkn_cli.output.amounts import moment, size
from pkn_cli.service.manager import errors_file, installed, system_unit_of
from pkn_cli.service.ownership import renew_command, take_over_command, takes_over, unit_state
from pkn_client.process import daemon_process
from pkn_system import system
from pkn_system.home import (
    FAILURE_FILE_NAME,
    MIN_FREE_BYTES,
    MOVE_HOME_HINT,
    is_in_app_package,
    network_drive_warning,
)

_CLOCK_SLACK_SECONDS = 3600


def stopped(home: Path, failure: NotRunning) -> Finding:
    """Say why no daemon answers."""
    unit = system_unit_of(home)
    start = shell_command("sudo systemctl restart {}", unit.stem) if unit else typed("up")
    file = home / FAILURE_FILE_NAME
    try:
        reason, since = file.read_text("utf-8", "replace"), int(file.stat().st_mtime * 1000)
    except OSError:
        reason = ""
    if reason:
        return Finding("daemon", f"pknd gave up: {reason}", f"correct that, then: {start}", since=since)
    return Finding("daemon", failure.message, failure.hint if isinstance(failure, Starting) else start)


def disk(home: Path) -> Finding:
    """Check the place of the home, and the free space there."""
    if is_in_app_package(home):
        installing = shell_command("uv run start.py")
        return Finding(
            "disk",
            f"Windows deletes {home} when the Microsoft Store's Python is uninstalled",
            rf"stop pkn, move that folder to %LOCALAPPDATA%\pkn in Explorer, and run: {installing}",
        )
    if warning := network_drive_warning(home):
        return Finding("network-drive", warning, MOVE_HOME_HINT)
    free = shutil.disk_usage(home).free
    if free < MIN_FREE_BYTES:
        return Finding("disk", f"only {size(free)} are free in {home}", "delete something on this volume")
    return Finding("disk", f"{size(free)} are free")


def keys(home: Path) -> Finding:
    """Check that the keys are there, and that nobody else can read them."""
    folder = home / "keys"
    if not (folder / "device.key").exists():
        return Finding(
            "keys",
            f"the key of this device is not in {folder}",
            f"restore a backup with {typed('restore FILE')}, or your identity with {typed('up --recover')}",
        )
    open_ones = [path for path in sorted(folder.glob("*.key")) if not system.is_private(path)]
    if open_ones:
        cure = unbroken("; ".join(map(system.privacy_command, open_ones)))
        return Finding("keys", "other users of this machine can read your keys", cure)
    return Finding("keys", "only you can read them")


def clock(home: Path) -> Finding:
    """Check that the clock has not gone back since the daemon last wrote."""
    written = max((path.stat().st_mtime for path in home.iterdir()), default=0)
    now = time.time()  # noqa: TID251
    if written > now + _CLOCK_SLACK_SECONDS:
        shown, later = (moment(int(at * 1000)) for at in (now, written))
        return Finding(
            "clock",
            f"it says {shown}, but your daemon already wrote something at {later}",
            "set the date and time of this machine",
        )
    return Finding("clock", moment(int(now * 1000)))


def service(home: Path) -> Finding:
    """Check that the installed service names a program that exists, and watches the daemon."""
    if unit := system_unit_of(home):
        return _system_unit(home, unit)
    if (manager := installed(home)) is None:
        return Finding("service", f"none; {typed('service install')} starts your daemon at each login")
    written = manager.file.read_bytes()
    if not any(sys.executable.encode(form, "replace") in written for form in ("utf-8", "utf-16-le")):
        return Finding(
            "service",
            f"{manager.file} runs another installation of pkn",
            typed("service install"),
        )
    found = "your daemon starts when you log in"
    state = unit_state(manager.file, of_user=True) if system.service_manager == "systemd" else None
    pid = daemon_process(home)
    if state is not None and pid not in (None, state.pid):
        # No fault: the first start and a start with options are by hand, and the next login ends that.
        advice = f"to let systemd restart it after a crash: {typed('down')}; {typed('up')}"
        return Finding("service", f"{found}, but this run was started by hand", hint=advice)
    if state is not None and state.has_failed:
        return Finding(
            "service", f"{manager.file.name} has failed; {errors_file(home)} says why", typed("up")
        )
    return Finding("service", found)


def _system_unit(home: Path, unit: Path) -> Finding:
    state = unit_state(unit)
    pid = daemon_process(home)
    if state is not None and pid not in (None, state.pid):
        problem = "has failed, and does not watch" if state.has_failed else "does not watch"
        found = f"{unit.name} {problem} your daemon, so nothing restarts it after a crash"
        return Finding("service", found, take_over_command(unit))
    if state is not None and state.has_failed:
        log = shell_command("journalctl -u {}", unit.stem)
        advice = f"see: {log}; then: {shell_command('sudo systemctl restart {}', unit.stem)}"
        return Finding("service", f"{unit.name} has failed", advice)
    if not takes_over(unit):
        found = f"{unit} is from an earlier pkn, and fails if your daemon runs already"
        return Finding("service", found, hint=renew_command(unit))
    return Finding("service", f"your daemon starts with the system, by {unit}")


def editor() -> Finding:
    """Check that this installation has the visual editor. The wheel's build says why if it has not."""
    daemon = find_spec("pknd")
    built = Path(daemon.origin or "" if daemon else "").parent / "faces" / "web" / "static" / "built"
    if (built / "editor.js").is_file():
        return Finding("editor", "the visual editor is installed")
    note = built / "missing.txt"
    why = note.read_text("utf-8") if note.is_file() else "`make editor` has not run in this checkout"
    # No fault, since all else works: scripts read the exit status.
    return Finding("editor", f"Markdown only, because {why}; installing pkn again adds the visual one")
