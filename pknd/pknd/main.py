"""The command line of pknd: from its arguments to a running daemon, and to an orderly shutdown."""

import argparse
import asyncio
import contextlib
import gc
import json
import os
import signal
import sys
import threading
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pkn_protocol.invitations.invitation import Invitation
from pkn_system import presence, system
from pkn_system.home import (
    FAILURE_FILE_NAME,
    MOVE_HOME_HINT,
    STOP_WITH_VARIABLE,
    TRACE_FILE_NAME,
    home_folder,
    network_drive_warning,
)
from pknd.base import (
    log,
    machine,  # noqa: TID251 - an entry point
)
from pknd.base.advice import with_advice
from pknd.base.crashes import trace_crashes
from pknd.base.errors import DomainError
from pknd.base.failures import known_cause, summarise_error
from pknd.base.log import LogFormat
from pknd.base.version import VERSION
from pknd.storage.backup.placement import finish_restore, has_staged_home
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import SETTINGS
from pknd.storage.config.variables import read_variables
from pknd.storage.home import Home, open_home, provide_temporary_folder
from pknd.storage.store.engine.lock import HomeLock
from pknd.storage.store.errors import HomeInUse

# A healthy daemon ends far sooner. Acknowledged writes are on disk in any case, so a part that hangs may be
# cancelled, and a thread that hangs may be left behind.
CANCEL_AFTER_SECONDS = 2.0
FORCED_EXIT_DELAY_SECONDS = 5.0
_PROCESS_POLL_SECONDS = 1.0
_OPEN_FILE_LIMIT = 4096
"""The limit on open files that the daemon asks the system for.

Each download keeps a few dozen files open, and the default limit on macOS is only 256.
"""
# EX_TEMPFAIL of sysexits.h: if two daemons start at the same moment, the loser's caller can wait for the
# other.
EXIT_HOME_IN_USE = 75
# EX_DATAERR: the recovery words are not right, and nothing was changed.
EXIT_WRONG_WORDS = 65
_MAX_INPUT_CHARS = 4096
_NEVER = 1_000_000
"""A threshold of the garbage collector that the imports do not reach."""
_FILE_SYSTEM_FAILURES = ("socket-unusable", "store-unreadable", "home-unusable", "system")
"""Codes of the errors that may mean that pkn's data folder is on a network drive.

Many network drives do not support sockets, locks or file owners.
"""

RunDaemon = Callable[[ConfigFile, Home, asyncio.Event], Awaitable[None]]
"""Type of the daemon's main function.

The function runs until the event is set, by the caller or by the daemon itself. It closes everything before
it returns.
"""


def main(arguments: Sequence[str] | None = None, run: RunDaemon | None = None) -> int:
    """Run pknd in the foreground until SIGTERM, SIGINT or `pkn down`, and return the exit status."""
    options = argument_parser().parse_args(arguments)
    if options.background:
        system.outlive_terminal()
    system.keep_new_files_private()
    system.prepare_streams()
    system.prepare_daemon(_OPEN_FILE_LIMIT)
    try:
        # Before there is a home: wrong words change nothing.
        seed = _read_recovery_seed() if options.recover or options.new_key else None
        invitation = _read_invitation() if options.join else None
        home = open_home(home_folder(options.home))
        lock = HomeLock(home.folder)
        try:
            system.delete(home.folder / FAILURE_FILE_NAME)
            finish_restore(home.folder)
            if seed is not None:
                _recover_keys(home, seed, new_key=options.new_key)
            provide_temporary_folder(home)
            start_settings = read_variables(os.environ) | _settings_from_options(options)
            config = ConfigFile(home.config, start_settings)
            log.configure(
                config.config.log_level,
                LogFormat(options.log_format),
                file=home.log if options.background else None,
            )
            # In the foreground the log is stderr, where a refusal stands alone.
            log.event(
                "daemon.starting",
                LogLevel.INFO if options.background else LogLevel.DEBUG,
                version=VERSION,
                home=home.folder,
                pid=os.getpid(),
            )
            if warning := network_drive_warning(home.folder):
                log.event("home.network_drive", LogLevel.WARNING, problem=warning, hint=MOVE_HOME_HINT)
            if invitation is not None:
                _join_device(home, invitation, start_settings)
                config = ConfigFile(home.config, start_settings)
            with trace_crashes(home.folder / TRACE_FILE_NAME, is_expected=_find_user_error):
                _serve(run or load_daemon(), config, home, _settings_from_options(options))
            log.event("daemon.stopped")
        except Exception as error:
            # For doctor, since nobody sees what a service prints. A refused recovery or join changes nothing.
            if seed is None and invitation is None:
                with contextlib.suppress(OSError):
                    line = with_advice((_explain_error(error, home.folder) or summarise_error(error)).line())
                    (home.folder / FAILURE_FILE_NAME).write_text(line, "utf-8", "replace")
            raise
        finally:
            lock.release()
    except KeyboardInterrupt:
        return 1
    except Exception as error:
        return _report_failure(error, home_folder(options.home), background=options.background)
    return 0


def _serve(run: RunDaemon, config: ConfigFile, home: Home, settings: dict[str, str]) -> None:
    """Run the daemon, and restart it each time the user has restored a home (data folder) in the browser.

    The restart happens inside this process, which keeps its lock on the home. A service manager therefore
    does not notice the restart.
    """
    while True:
        _save_start_settings(home, settings)
        exit_timer = _exit_timer()
        is_signalled = _run_on_loop(_run_until_stopped(run, config, home, exit_timer))
        if is_signalled or not has_staged_home(home.folder):
            return
        exit_timer.cancel()
        # Windows moves no file that an unreachable object still holds open.
        gc.collect()
        finish_restore(home.folder)
        # The name on the command line was that of the earlier identity.
        settings = _without_name(settings) | {"web": "true"}
        config = ConfigFile(home.config, _without_name(read_variables(os.environ)) | settings)


def _without_name(settings: dict[str, str]) -> dict[str, str]:
    return {key: text for key, text in settings.items() if key != "name"}


def _run_on_loop(work: Coroutine[object, None, object]) -> object:
    with asyncio.Runner(loop_factory=system.new_event_loop) as runner:
        return runner.run(work)


def _read_recovery_seed() -> bytes:
    """Read the author's secret from 24 words on standard input. Raises WrongWords."""
    from pknd.storage.keys.words import seed_from_words

    return seed_from_words(sys.stdin.read(_MAX_INPUT_CHARS))


def _recover_keys(home: Home, seed: bytes, *, new_key: bool) -> None:
    from pknd.storage.keys.secrets import recover_keys
    from pknd.storage.store.engine.database import read_database_owner

    has_database = presence.exists(home.database)
    owner = read_database_owner(home.database) if has_database else None
    recover_keys(
        home.keys, seed, random_bytes=machine.random_bytes, in_use=has_database, owner=owner, new_key=new_key
    )


def _read_invitation() -> Invitation:
    from pknd.network.devices.joining import read_device_invitation

    return read_device_invitation(sys.stdin.read(_MAX_INPUT_CHARS), now=machine.now())


def _join_device(home: Home, invitation: Invitation, settings: dict[str, str]) -> None:
    from pknd.network.devices.joining import DeviceJoin

    joining = DeviceJoin(home, invitation, machine.now(), machine.monotonic, machine.random_bytes, settings)
    _run_on_loop(joining.run())


def load_daemon() -> RunDaemon:
    """Import the daemon's modules, and return its main function."""
    # numpy would start a spinning thread for each core, for linear algebra that is too small to need them.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    # Each dataclass with slots leaves a discarded class behind, 2 MB in all. Collecting only the young
    # objects frees them in a third of the time that a full collection takes.
    gc.set_threshold(3_000, _NEVER, _NEVER)
    _load_aiohttp()
    # Here and not above: --help and wrong usage need none of what the daemon loads.
    from pknd.daemon import run

    # The loaded objects stay for good. After many allocations the collector would scan them all, and block
    # everything else for 40 ms.
    gc.freeze()
    # Records arrive in thousands and form no cycles. Looking for cycles after every 700 objects took a tenth
    # of an import's CPU time.
    gc.set_threshold(10_000, 20, 20)
    return run


def _load_aiohttp() -> None:
    """Import aiohttp, and keep it from loading the system's CA certificates during the import.

    aiohttp would load the certificates twice. As a result, aiohttp's default TLS context has no CA
    certificates. Each HTTP client of the daemon passes a TLS context of its own.
    """
    previous_cert_file = os.environ.get("SSL_CERT_FILE")
    os.environ["SSL_CERT_FILE"] = os.devnull
    try:
        import aiohttp  # noqa: F401
    finally:
        del os.environ["SSL_CERT_FILE"]
        if previous_cert_file is not None:
            os.environ["SSL_CERT_FILE"] = previous_cert_file


def argument_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="pknd",
        description="The daemon of a personal knowledge network. It runs in the foreground; "
        "`pkn up` starts it in the background.",
        epilog="A variable such as PKN_CONFIG_HELPER=true gives any setting for this run. "
        "Example: pknd --name Anna --background &",
        allow_abbrev=False,
    )
    parser.add_argument("--home", metavar="DIR", help="where everything is kept (default: $PKN_HOME)")
    parser.add_argument(
        "--name", help="the name that others see; it does not rename a user who has several computers"
    )
    setup_options = parser.add_mutually_exclusive_group()
    setup_options.add_argument(
        "--join",
        action="store_true",
        help="read an invitation of your other computer from standard input first",
    )
    setup_options.add_argument(
        "--recover", action="store_true", help="read your 24 recovery words from standard input first"
    )
    parser.add_argument("--new-key", action="store_true", help="as --recover, and replace the device key")
    parser.add_argument("--listen", metavar="HOST:PORT", help=f"default {SETTINGS['listen'].default}")
    parser.add_argument(
        "--no-mdns",
        action="store_true",
        help="neither announce this daemon on the local network nor look for others",
    )
    parser.add_argument("--web", action="store_true", help="serve the web interface")
    parser.add_argument("--log-level", choices=[level.value for level in LogLevel], help="default info")
    parser.add_argument(
        "--log-format",
        choices=[log_format.value for log_format in LogFormat],
        default="logfmt",
        help="default logfmt",
    )
    parser.add_argument(
        "--background", action="store_true", help="log into the home's pknd.log, and outlive the terminal"
    )
    parser.add_argument("--version", action="version", version=f"pknd {VERSION}")
    return parser


def _settings_from_options(options: argparse.Namespace) -> dict[str, str]:
    """Collect the settings that the command line gives for this run."""
    texts = {"name": options.name, "listen": options.listen, "log_level": options.log_level}
    if options.web:
        texts["web"] = "true"
    if options.no_mdns:
        texts["mdns"] = "false"
    return {key: text for key, text in texts.items() if text is not None}


def _save_start_settings(home: Home, settings: dict[str, str]) -> None:
    """Save this run's settings, so that `pkn repair` can start the next run in the same way."""
    with contextlib.suppress(OSError):  # no reason not to start, as on a full volume
        home.last_start.write_text(json.dumps(settings), "utf-8")


async def _run_until_stopped(
    run: RunDaemon, config: ConfigFile, home: Home, exit_timer: threading.Timer
) -> bool:
    """Run the daemon, and return whether a signal arrived.

    The first signal asks the daemon to stop, and the second cancels it.
    """
    stop = asyncio.Event()
    signal_received = asyncio.Event()
    daemon = asyncio.ensure_future(run(config, home, stop))
    loop = asyncio.get_running_loop()

    def on_signal(number: signal.Signals) -> None:
        log.event("daemon.signal", signal=number.name)
        if stop.is_set():
            daemon.cancel()
        stop.set()
        signal_received.set()

    system.on_stop_signals(loop, on_signal)
    stop_requested = asyncio.ensure_future(stop.wait())
    watchdog = asyncio.ensure_future(_stop_with_process(os.environ.get(STOP_WITH_VARIABLE, ""), stop))
    try:
        await asyncio.wait((daemon, stop_requested), return_when=asyncio.FIRST_COMPLETED)
        if not daemon.done():
            exit_timer.start()
            _, pending = await asyncio.wait((daemon,), timeout=CANCEL_AFTER_SECONDS)
            if pending:
                log.event("daemon.stop_late", LogLevel.WARNING, after_s=CANCEL_AFTER_SECONDS)
                daemon.cancel()
        try:
            await daemon
        except asyncio.CancelledError:
            if not stop.is_set():
                raise
    finally:
        stop_requested.cancel()
        watchdog.cancel()
    return signal_received.is_set()


async def _stop_with_process(pid: str, stop: asyncio.Event) -> None:
    """Stop the daemon once a process is gone. That process may be killed, and so cannot stop it itself."""
    if not pid.isdecimal():
        return
    while await asyncio.to_thread(system.is_running, int(pid)):  # noqa: ASYNC110 - no event tells it
        await asyncio.sleep(_PROCESS_POLL_SECONDS)
    log.event("daemon.orphaned", pid=pid)
    stop.set()


def _exit_timer() -> threading.Timer:
    """Make the timer that ends the process when closing hangs, so that `pkn down` need not wait."""

    def force_exit() -> None:
        log.event("daemon.stop_forced", LogLevel.ERROR, after_s=FORCED_EXIT_DELAY_SECONDS)
        os._exit(1)

    timer = threading.Timer(FORCED_EXIT_DELAY_SECONDS, force_exit)
    timer.daemon = True
    return timer


def _report_failure(error: Exception, folder: Path, *, background: bool) -> int:
    """Print one line that says what went wrong and what to do. Return the exit status.

    With `background`, the failure is also logged, because the log then goes to a file instead of stderr.
    """
    failure = _explain_error(error, folder)
    if failure is None:
        failure = DomainError(
            "internal", f"unexpected error: {type(error).__name__}: {error}", "--log-level debug shows where"
        )
        log.debug_traceback(error)
    if background:
        log.event(
            "daemon.failed", LogLevel.ERROR, code=failure.code, error=failure.message, hint=failure.hint
        )
    print(f"pknd: {log.escape_unprintable(with_advice(failure.line()))}", file=sys.stderr)
    if failure.code == "wrong-words":
        return EXIT_WRONG_WORDS
    return EXIT_HOME_IN_USE if isinstance(failure, HomeInUse) else 1


def _explain_error(error: Exception, folder: Path) -> DomainError | None:
    """Find the user-facing error inside `error`, or return None if there is none.

    If the likely cause is that `folder` is on a network drive, the returned error says so.
    """
    failure = _find_user_error(error)
    if failure is None or failure.code not in _FILE_SYSTEM_FAILURES:
        return failure
    if warning := network_drive_warning(folder):
        return DomainError(failure.code, f"{failure.message}; {warning}", MOVE_HOME_HINT)
    return failure


def _find_user_error(error: BaseException) -> DomainError | None:
    """Find the first user-facing error, also inside exception groups. Return None if there is none."""
    if cause := known_cause(error):
        return cause
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            user_error = _find_user_error(inner)
            if user_error is not None:
                return user_error
    if isinstance(error, OSError) and error.filename is not None:
        return DomainError("system", f"{error.filename}: {error.strerror}", "check its owner and free space")
    return None
