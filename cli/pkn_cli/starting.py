"""Starting the daemon in the background, waiting until it answers or fails, and stopping it."""

import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Protocol

from pkn_cli.client import JsonObject
from pkn_cli.context import App
from pkn_cli.failures import DidNotStart, Failure, NotRunning, Starting
from pkn_cli.output.command_hints import mark_unbreakable, shell_command, typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.release import RELEASE
from pkn_cli.service.calls import run_manager
from pkn_cli.service.manager import ServiceManager, daemon_command, errors_file, installed_service
from pkn_client.process import find_daemon_pid
from pkn_protocol.control.status import SHUT_DOWN, UPGRADE_FILE, Stopping
from pkn_system import presence, system
from pkn_system.home import SOCKET_CHECK_SECONDS, TRACE_FILE_NAME, has_temporary_folder

# Time for a cold disk, or for one step of an upgrade. A normal start takes less than a second.
START_TIMEOUT_SECONDS = 60.0
STOP_TIMEOUT_SECONDS = 30.0
_POLL_SECONDS = 0.02
# EX_TEMPFAIL of sysexits.h: another pknd serves this home, and may still be starting.
EXIT_HOME_IN_USE = 75
# EX_DATAERR: the recovery words are wrong.
EXIT_WRONG_WORDS = 65
"""Exit status of pknd when the recovery words are wrong."""
# Less than a pipe can buffer.
_MAX_RECOVERY_WORDS_BYTES = 4096
_ERROR_TAIL_BYTES = 4096
_DAEMON_ERROR_PREFIX = "pknd: "
# Errors while the daemon starts: no socket, a socket that says busy, or one that closes again.
_NOT_READY_CODES = frozenset({"not-running", "busy", "cut-off", "timed-out"})


class _LaunchedDaemon(Protocol):
    """A launched daemon. `errors` is the file with its error output."""

    errors: IO[bytes]
    pid: int | None
    """Process id of the daemon, or None if a service manager starts the process."""

    def poll(self) -> int | None:
        """Return the exit status, or None while the daemon runs."""


def start_daemon(
    app: App, options: Sequence[str], *, recovery_words: str = "", status_text: str = "pknd is starting"
) -> tuple[JsonObject, bool]:
    """Start pknd detached from this terminal, and wait until it answers.

    Return the daemon's status, and whether this call started the daemon. Another process may have started it
    at the same moment.

    `recovery_words` are written to the daemon's standard input. An installed service starts the daemon only
    if there are no options and no recovery words, because a service cannot pass them on.

    Raises:
        Failure: the daemon did not answer in time, or it exited. After an exit, the failure has the daemon's
            own message.
    """
    with (
        StatusLine(status_text, enabled=not app.json) as status_line,
        _launch(app, options, recovery_words) as run,
    ):
        for progress in _poll_upgrade_progress(app.home):
            exit_status = run.poll()
            if (status := _fetch_status(app)) is not None:
                # The loser of two starts may still be loading when the winner answers.
                return status, exit_status is None and run.pid in (None, status["pid"])
            if exit_status is not None and exit_status != EXIT_HOME_IN_USE:
                raise _start_failure(run.errors, exit_status, str(app.home / "pknd.log"))
            status_line.update(f"upgrading your home: {progress}" if progress else status_text)
        if exit_status == EXIT_HOME_IN_USE:
            raise _start_failure(run.errors, exit_status, str(app.home / "pknd.log"))
    raise Failure(
        "timed-out",
        f"pknd is still starting after {START_TIMEOUT_SECONDS:.0f} s",
        f"wait, then check with: {typed('status')}; {app.home / 'pknd.log'} says more",
    )


def restart_system_unit(app: App, unit: str) -> JsonObject:
    """Have systemd restart a server's daemon, and return the daemon's status.

    If systemd refuses, the old daemon keeps running.
    """
    try:
        run_manager("systemctl", "--no-ask-password", "restart", unit)
    except Failure as failure:
        # systemctl waits until the daemon is ready, and an upgrade may take longer than it was given.
        if not (failure.code == "timed-out" and _read_upgrade_progress(app.home)):
            restart_command = shell_command("sudo systemctl restart {}", unit)
            raise Failure(failure.code, failure.message, f"type: {restart_command}") from None
    for _ in _poll_upgrade_progress(app.home):
        if (status := _fetch_status(app)) is not None:
            return status
    raise Failure(
        "start-failed", "systemd did not start pknd", f"see: {shell_command('journalctl -u {}', unit)}"
    )


def ensure_daemon(app: App, options: Sequence[str], on_upgrade: Callable[[str], None]) -> None:
    """Start pknd unless it is running, and wait for its answer as long as its process lives.

    Raises:
        Failure: the daemon exited, or the service manager did not start a daemon.
    """
    if _fetch_status(app) is not None:
        return
    log_path = str(app.home / "pknd.log")
    # The daemon that holds the home at first may be stopping, or about to fail.
    for is_last_attempt in (False, True):
        with _launch(app, options) as run:
            deadline = time.monotonic() + START_TIMEOUT_SECONDS  # noqa: TID251
            while (exit_status := run.poll()) is None:
                if _await_daemon(app, on_upgrade):
                    return
                if run.pid is None and run.poll() is None and time.monotonic() > deadline:  # noqa: TID251
                    raise Failure("start-failed", "the system did not start pknd", f"see {log_path}")
                time.sleep(_POLL_SECONDS)
            if _await_daemon(app, on_upgrade):
                return
            if is_last_attempt or exit_status != EXIT_HOME_IN_USE:
                raise _start_failure(run.errors, exit_status, log_path)


def _await_daemon(app: App, on_upgrade: Callable[[str], None]) -> bool:
    """Wait while a daemon holds the home's lock without answering. Return whether a daemon answers."""
    while _fetch_status(app) is None:
        if find_daemon_pid(app.home) in (None, os.getpid()):
            return False
        on_upgrade(_read_upgrade_progress(app.home))
        time.sleep(_POLL_SECONDS)
    return True


def check_started_release(status: JsonObject) -> None:
    """Raise Failure if a service, or another command at the same moment, has started another release."""
    if status["version"] != RELEASE:
        raise Failure(
            "other-release",
            f"another installation has started pkn {status['version']}, and this command is {RELEASE}",
            f"use that installation, or let the service start this one: {typed('service install')}",
        )


def is_new_home(home: Path) -> bool:
    """Tell whether the home folder is unused: it has no identity, and no user name in its settings."""
    identity_files = ("keys/device.key", "keys/author.key", "keys/author.pub", "pkn.db")
    if any(presence.exists(home / name) for name in identity_files):
        # If one of the keys is lost, the daemon says so.
        return False
    import tomllib

    try:
        return not tomllib.loads((home / "config.toml").read_text("utf-8-sig")).get("name")
    except OSError, ValueError:
        # The daemon says what is wrong with the file.
        return True


def _fetch_status(app: App) -> JsonObject | None:
    try:
        return app.client.status_of_any_release()
    except Failure as failure:
        if failure.code not in _NOT_READY_CODES:
            raise
        return None


@contextmanager
def _launch(app: App, options: Sequence[str], recovery_words: str = "") -> Iterator[_LaunchedDaemon]:
    if not (options or recovery_words) and (service := installed_service(app.home)):
        with errors_file(app.home).open("ab+") as stderr_file:
            run = _ServiceLaunchedDaemon(stderr_file)
            if _start_service(app, service):
                yield run
                return
    with _launch_directly(app.home, options, recovery_words) as direct_run:
        yield direct_run


def _start_service(app: App, service: ServiceManager) -> bool:
    """Tell whether the manager has taken the order. Over SSH, for example, it may not know the user."""
    try:
        service.start()
    except (Failure, OSError) as error:
        reason = error.message if isinstance(error, Failure) else str(error)
        app.warn(f"{reason}; so pkn starts without its service, and nothing restarts it after a crash")
        return False
    return True


def _poll_upgrade_progress(home: Path) -> Iterator[str]:
    """Poll the daemon's progress in upgrading its home folder, and yield the progress each time.

    Stop when the progress has not changed for `START_TIMEOUT_SECONDS`.
    """
    progress, deadline = "", time.monotonic() + START_TIMEOUT_SECONDS  # noqa: TID251
    while True:
        yield progress
        time.sleep(_POLL_SECONDS)
        if (latest_progress := _read_upgrade_progress(home)) != progress:
            progress, deadline = latest_progress, time.monotonic() + START_TIMEOUT_SECONDS  # noqa: TID251
        elif time.monotonic() > deadline:  # noqa: TID251
            return


def _read_upgrade_progress(home: Path) -> str:
    """Read the daemon's progress in upgrading its home folder.

    Return an empty text if no upgrade is running.
    """
    try:
        return (home / UPGRADE_FILE).read_text("ascii", "replace")
    except OSError:
        return ""


class _DirectlyLaunchedDaemon:
    """Daemon that was launched as a detached process, which outlives this one."""

    def __init__(self, process: subprocess.Popen[bytes], errors: IO[bytes]) -> None:
        self.errors = errors
        self.pid: int | None = process.pid
        self._process = process

    def poll(self) -> int | None:
        return self._process.poll()


@contextmanager
def _launch_directly(home: Path, options: Sequence[str], recovery_words: str) -> Iterator[_LaunchedDaemon]:
    # A file, not a pipe: the daemon outlives this process, and must be able to write.
    with _open_error_file(home) as stderr_file, _open_recovery_words_pipe(recovery_words) as stdin:
        process = system.start_detached(
            [*daemon_command(home), *_escape_dash_in_name(options)],
            stdin=stdin,
            stdout=subprocess.DEVNULL,
            stderr=stderr_file,
        )
        yield _DirectlyLaunchedDaemon(process, stderr_file)
        # The daemon keeps running. Without this line Popen would warn about that.
        process.returncode = process.returncode or 0


def _open_error_file(home: Path) -> IO[bytes]:
    if has_temporary_folder():
        return tempfile.TemporaryFile()
    home.mkdir(mode=0o700, parents=True, exist_ok=True)
    return tempfile.TemporaryFile(dir=home)


def _escape_dash_in_name(options: Sequence[str]) -> list[str]:
    """Rewrite `--name -x` as `--name=-x`, because pknd would take `-x` for another option."""
    arguments = list(options)
    index = arguments.index("--name") if "--name" in arguments else None
    if index is not None and arguments[index + 1].startswith("-"):
        arguments[index : index + 2] = [f"--name={arguments[index + 1]}"]
    return arguments


class _ServiceLaunchedDaemon:
    """Daemon that the service manager launched.

    The daemon writes to its error file only if it fails, and then one line. So new output in that file means
    that the daemon has exited.
    """

    def __init__(self, errors: IO[bytes]) -> None:
        self.errors = errors
        self.pid: int | None = None
        self._initial_error_file_size = errors.seek(0, os.SEEK_END)

    def poll(self) -> int | None:
        return 1 if self.errors.seek(0, os.SEEK_END) > self._initial_error_file_size else None


@contextmanager
def _open_recovery_words_pipe(recovery_words: str) -> Iterator[int]:
    """Open a pipe that holds the recovery words, so that they are never in a file or an argument."""
    reader, writer = os.pipe()
    try:
        with os.fdopen(writer, "wb") as pipe:
            pipe.write(recovery_words.encode("utf-8", "replace")[:_MAX_RECOVERY_WORDS_BYTES])
        yield reader
    finally:
        os.close(reader)


def _start_failure(errors: IO[bytes], status: int, log_path: str) -> Failure:
    """Return the daemon's last message as a failure."""
    errors.seek(0, os.SEEK_END)
    errors.seek(max(errors.tell() - _ERROR_TAIL_BYTES, 0))
    lines = errors.read().decode("utf-8", "replace").strip().splitlines()
    if not lines and status == 0:
        return Failure("start-failed", "another command stopped pknd while it started", "start it again")
    if not lines:
        return Failure("start-failed", f"pknd ended with status {status} and no message", f"see {log_path}")
    message = lines[-1].removeprefix(_DAEMON_ERROR_PREFIX)
    if status == EXIT_WRONG_WORDS:
        return Failure("wrong-words", message)
    return DidNotStart(message)


def is_main_of_container(app: App) -> bool:
    """Tell whether stopping the daemon ends the container that this command runs in."""
    pid = find_daemon_pid(app.home)
    return pid is not None and system.is_main_of_container(pid)


def refuse_in_container(app: App, advice: str) -> None:
    """Refuse a command that would stop the daemon, and then be killed together with the container."""
    if is_main_of_container(app):
        raise Failure(
            "conflict", "pknd is this container's main program, and its end would kill this command", advice
        )


def stop_daemon(app: App) -> Stopping | None:
    """Stop the daemon, and wait until it has exited.

    Return the daemon's last reply, or None if no daemon was running.

    Raises:
        Failure: the daemon does not exit in time.
    """
    try:
        shutdown_reply = _ask_to_stop(app)
    except Starting:
        raise
    except NotRunning:
        return None
    pid = shutdown_reply.pid
    with StatusLine("pknd is stopping", enabled=not app.json):
        has_exited = wait_for_exit(pid)
    if not has_exited:
        raise Failure(
            "timed-out",
            f"pknd (process {pid}) is still running after {STOP_TIMEOUT_SECONDS:.0f} s",
            f"end it with: {mark_unbreakable(system.kill_command(pid))}",
        )
    return shutdown_reply


def _ask_to_stop(app: App) -> Stopping:
    """Ask the daemon to shut down. If it has lost its socket file, give it time to make a new one."""
    deadline = time.monotonic() + SOCKET_CHECK_SECONDS + 1  # noqa: TID251
    while presence.exists(app.home / TRACE_FILE_NAME) and time.monotonic() < deadline:  # noqa: TID251
        with suppress(Starting):
            return app.client.call(SHUT_DOWN)
        time.sleep(_POLL_SECONDS)
    return app.client.call(SHUT_DOWN)


def stop_daemon_when_ready(app: App) -> None:
    """Stop a daemon that may still be starting.

    If the daemon is upgrading its home folder, wait as long as the upgrade makes progress.

    Raises:
        Failure: the daemon hangs.
    """
    for _ in _poll_upgrade_progress(app.home):
        try:
            stop_daemon(app)
            return
        except Failure as failure:
            if not isinstance(failure, Starting) and failure.code not in ("busy", "cut-off"):
                raise
    raise Failure("timed-out", "pkn is busy, and did not stop", "try again later, or restart your computer")


def wait_for_exit(pid: int) -> bool:
    """Wait until a process has ended. Return False if it still runs after `STOP_TIMEOUT_SECONDS`."""
    deadline = time.monotonic() + STOP_TIMEOUT_SECONDS  # noqa: TID251
    while system.is_running(pid):
        if time.monotonic() > deadline:  # noqa: TID251
            return False
        time.sleep(_POLL_SECONDS)
    return True
