"""Checks of this machine, which need no daemon."""

import shutil
import sys
import time
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

from pkn_cli.diagnosis.finding import Finding
from pkn_cli.failures import NotRunning, Starting
from pkn_cli.output.amounts import format_time, size
from pkn_cli.output.command_hints import mark_unbreakable, shell_command, typed
from pkn_cli.service.manager import errors_file, installed_service, system_unit_of
from pkn_cli.service.ownership import can_take_over, renew_unit_command, take_over_command, unit_state
from pkn_client.process import find_daemon_pid
from pkn_system import presence, system
from pkn_system.home import (
    FAILURE_FILE_NAME,
    MIN_FREE_BYTES,
    MOVE_HOME_HINT,
    is_in_app_package,
    network_drive_warning,
)

_CLOCK_TOLERANCE_SECONDS = 3600


def explain_not_running(home: Path, failure: NotRunning) -> Finding:
    """Return a finding that explains why no daemon answers."""
    unit = system_unit_of(home)
    start_command = shell_command("sudo systemctl restart {}", unit.stem) if unit else typed("up")
    file = home / FAILURE_FILE_NAME
    try:
        reason, since = file.read_text("utf-8", "replace"), int(file.stat().st_mtime * 1000)
    except OSError:
        reason = ""
    if reason:
        return Finding(
            "daemon", f"pknd gave up: {reason}", f"correct that, then: {start_command}", since=since
        )
    return Finding(
        "daemon", failure.message, failure.hint if isinstance(failure, Starting) else start_command
    )


def check_disk(home: Path) -> Finding:
    """Check that the home folder lies in a safe location, and that its disk has enough free space."""
    if is_in_app_package(home):
        install_command = shell_command("uv run start.py")
        return Finding(
            "disk",
            f"Windows deletes {home} when the Microsoft Store's Python is uninstalled",
            rf"stop pkn, move that folder to %LOCALAPPDATA%\pkn in Explorer, and run: {install_command}",
        )
    if warning := network_drive_warning(home):
        return Finding("network-drive", warning, MOVE_HOME_HINT)
    free = shutil.disk_usage(home).free
    if free < MIN_FREE_BYTES:
        return Finding("disk", f"only {size(free)} are free in {home}", "delete something on this volume")
    return Finding("disk", f"{size(free)} are free")


def check_keys(home: Path) -> Finding:
    """Check that the keys are there, and that nobody else can read them."""
    folder = home / "keys"
    try:
        has_key = presence.exists(folder / "device.key")
    except OSError as error:
        return Finding("keys", f"{folder} cannot be read: {error.strerror}", "check its owner")
    if not has_key:
        return Finding(
            "keys",
            f"the key of this device is not in {folder}",
            f"restore a backup with {typed('restore FILE')}, or your identity with {typed('up --recover')}",
        )
    exposed_keys = [path for path in sorted(folder.glob("*.key")) if not system.is_private(path)]
    if exposed_keys:
        fix_command = mark_unbreakable("; ".join(map(system.privacy_command, exposed_keys)))
        return Finding("keys", "other users of this computer can read your keys", fix_command)
    return Finding("keys", "only you can read them")


def check_clock(home: Path) -> Finding:
    """Check that the clock has not gone back since the daemon last wrote."""
    last_write = 0.0
    for path in home.iterdir():
        # A running backup deletes its snapshot meanwhile.
        with suppress(FileNotFoundError):
            last_write = max(last_write, path.stat().st_mtime)
    now = time.time()  # noqa: TID251
    if last_write > now + _CLOCK_TOLERANCE_SECONDS:
        now_text, last_write_text = (format_time(int(timestamp * 1000)) for timestamp in (now, last_write))
        return Finding(
            "clock",
            f"it says {now_text}, but your daemon already wrote something at {last_write_text}",
            "set the date and time of this computer",
        )
    return Finding("clock", format_time(int(now * 1000)))


def check_service(home: Path) -> Finding:
    """Check that the installed service runs this installation of pkn, and that it supervises the daemon."""
    if unit := system_unit_of(home):
        return _check_system_unit(home, unit)
    if (manager := installed_service(home)) is None:
        return Finding("service", f"none; {typed('service install')} starts your daemon at each login")
    service_definition = manager.file.read_bytes()
    if not any(
        sys.executable.encode(form, "replace") in service_definition for form in ("utf-8", "utf-16-le")
    ):
        return Finding(
            "service",
            f"{manager.file} runs another installation of pkn",
            typed("service install"),
        )
    message = "your daemon starts when you log in"
    state = unit_state(manager.file, is_user_unit=True) if system.service_manager == "systemd" else None
    pid = find_daemon_pid(home)
    if state is not None and pid not in (None, state.pid):
        # No fault: the first start and a start with options are by hand, and the next login ends that.
        advice = f"to let systemd restart it after a crash: {typed('down')}; {typed('up')}"
        return Finding("service", f"{message}, but this run was started by hand", hint=advice)
    if state is not None and state.has_failed:
        return Finding(
            "service", f"{manager.file.name} has failed; {errors_file(home)} says why", typed("up")
        )
    return Finding("service", message)


def _check_system_unit(home: Path, unit: Path) -> Finding:
    state = unit_state(unit)
    pid = find_daemon_pid(home)
    if state is not None and pid not in (None, state.pid):
        problem = "has failed, and does not watch" if state.has_failed else "does not watch"
        message = f"{unit.name} {problem} your daemon, so nothing restarts it after a crash"
        return Finding("service", message, take_over_command(unit))
    if state is not None and state.has_failed:
        log_command = shell_command("journalctl -u {}", unit.stem)
        advice = f"see: {log_command}; then: {shell_command('sudo systemctl restart {}', unit.stem)}"
        return Finding("service", f"{unit.name} has failed", advice)
    if not can_take_over(unit):
        message = f"{unit} is from an earlier pkn, and fails if your daemon runs already"
        return Finding("service", message, hint=renew_unit_command(unit))
    return Finding("service", f"your daemon starts with the system, by {unit}")


def check_editor() -> Finding:
    """Check that the browser's visual editor is installed.

    If the editor is missing, report the reason from a file that was written when pkn's wheel was built.
    """
    daemon_spec = find_spec("pknd")
    build_folder = (
        Path(daemon_spec.origin or "" if daemon_spec else "").parent
        / "frontends"
        / "web"
        / "static"
        / "built"
    )
    if presence.is_file(build_folder / "editor.js"):
        return Finding("editor", "the visual editor is installed")
    reason_file = build_folder / "missing.txt"
    reason = (
        reason_file.read_text("utf-8")
        if presence.is_file(reason_file)
        else "`make editor` has not run in this checkout"
    )
    # No fault, since all else works: scripts read the exit status.
    return Finding("editor", f"Markdown only, because {reason}; installing pkn again adds the visual one")
