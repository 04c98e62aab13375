"""`python -m pknd.storage.backup`: the program behind `pkn backup`, `pkn restore` and nightly backups.

The program prints one JSON object per line: first progress events, then the result or the error. It reads
recovery words or a passphrase from standard input.
"""

import argparse
import json
import sqlite3
import sys
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import NextStep, Step
from pkn_system import presence, system
from pkn_system.home import home_folder
from pknd.base import (
    log,
    machine,  # noqa: TID251 - an entry point
)
from pknd.base.advice import with_advice
from pknd.base.errors import DomainError
from pknd.base.log import LogFormat
from pknd.storage.backup.create import make_backup
from pknd.storage.backup.envelope import SALT_BYTES, BackupDamaged, passphrase_key
from pknd.storage.backup.last_backup import note_failed_check, read_last_backup
from pknd.storage.backup.places import mount_point_of
from pknd.storage.backup.restore import restore
from pknd.storage.backup.rotation import add_backup
from pknd.storage.backup.words_state import read_words_facts
from pknd.storage.home import Home, open_home
from pknd.storage.keys.secrets import (
    read_author_id,
    remove_backup_passphrase,
    write_backup_passphrase,
)
from pknd.storage.keys.words import locked_backup_alerts
from pknd.storage.store.engine.lock import HomeLock
from pknd.storage.store.errors import DiskFull, translate_error

_PROGRESS_INTERVAL_S = 0.2
_MAX_SECRET_CHARS = 4096
_MIN_PASSPHRASE_CHARS = 8


def main() -> int:
    """Run the action that the arguments name. Return the exit status, which is 1 after an error."""
    arguments = _build_parser().parse_args()
    system.keep_new_files_private()
    # A trial and a restore have private notes in plain text, which they delete on their way out.
    system.exit_on_stop_signals()
    log.configure(LogLevel.ERROR, LogFormat.LOGFMT, file=None)
    folder = home_folder(arguments.home)
    try:
        _print_event("result", _run_action(Home(folder), arguments))
    except BrokenPipeError:
        return 1  # The command has ended, so nobody reads an error.
    except (DomainError, OSError, sqlite3.Error) as error:
        _print_event("error", _error_fields(error, folder))
        return 1
    return 0


def _run_action(home: Home, arguments: argparse.Namespace) -> dict[str, object]:
    match arguments.act:
        case "restore":
            return _restore(open_home(home.folder), arguments)
        case "check" | "extract":
            return _try_backup(home, arguments)
        case "add":
            # The daemon runs this while the user may be working.
            system.lower_priority(10)
            folder = Path(arguments.file)
            report = add_backup(
                home,
                folder,
                now=machine.now(),
                random_bytes=machine.random_bytes,
                progress=_ProgressPrinter(),
            )
            return asdict(report) | {"mount": str(mount_point_of(folder))}
        case "make":
            report = make_backup(
                home,
                Path(arguments.file),
                with_files=not arguments.without_files,
                now=machine.now(),
                random_bytes=machine.random_bytes,
                progress=_ProgressPrinter(),
                is_download=arguments.download,
            )
            return asdict(report) | _recovery_words_unseen_field(home)
        case _:
            return {"passphrase": _set_passphrase(home), **_recovery_words_unseen_field(home)}


def _try_backup(home: Home, arguments: argparse.Namespace) -> dict[str, object]:
    from pknd.storage.backup.trial import check_backup, extract_note

    secret = sys.stdin.read(_MAX_SECRET_CHARS)
    source = Path(arguments.file or _find_last_backup(home))
    if arguments.act == "extract":
        target = Path(arguments.into)
        return extract_note(home, source, arguments.note, target, secret=secret, progress=_ProgressPrinter())
    is_new_computer = not presence.exists(home.folder)
    if is_new_computer:
        open_home(home.folder)
    try:
        return asdict(check_backup(home, source, secret=secret, progress=_ProgressPrinter()))
    except BackupDamaged:
        note_failed_check(home.folder, source)
        raise
    finally:
        if is_new_computer:
            with suppress(OSError):
                home.folder.rmdir()


def _find_last_backup(home: Home) -> str:
    last_backup = read_last_backup(home.folder)
    if not last_backup.file:
        raise DomainError("bad-request", "pkn knows of no backup file", "name the file")
    if not presence.exists(last_backup.file):
        problem = f"the last backup, {last_backup.file}, is not there"
        raise DomainError("bad-request", problem, "connect its drive, or name another file")
    return last_backup.file


def _recovery_words_unseen_field(home: Home) -> dict[str, bool]:
    """Return the field `words_unseen` for the printed result.

    The field is true if the backups have no passphrase and the user has never seen the recovery words.
    """
    return {"words_unseen": bool(locked_backup_alerts(home.folder, home.keys, read_words_facts(home)))}


def _restore(home: Home, arguments: argparse.Namespace) -> dict[str, object]:
    secret = sys.stdin.read(_MAX_SECRET_CHARS)
    lock = HomeLock(home.folder)
    try:
        report = restore(
            home,
            Path(arguments.file),
            secret=secret,
            replace=arguments.replace,
            new_key=machine.random_bytes if arguments.new_key else None,
            now=machine.now(),
            progress=_ProgressPrinter(),
        )
    finally:
        lock.release()
    return asdict(report)


def _set_passphrase(home: Home) -> bool:
    """Read a new backup passphrase from standard input and set it. Empty input removes the passphrase.

    Return whether a passphrase is now set.
    """
    if read_author_id(home.keys) is None:
        raise DomainError(
            "nothing-to-back-up", f"there is no identity in {home.folder}", NextStep(Step.START)
        )
    passphrase = sys.stdin.read(_MAX_SECRET_CHARS).strip("\r\n")
    if not passphrase:
        remove_backup_passphrase(home.keys)
        return False
    if len(passphrase) < _MIN_PASSPHRASE_CHARS:
        raise DomainError(
            "bad-request",
            f"a passphrase has at least {_MIN_PASSPHRASE_CHARS} characters",
            "several words are best",
        )
    salt = machine.random_bytes(SALT_BYTES)
    write_backup_passphrase(home.keys, salt, passphrase_key(passphrase, salt).public)
    return True


class _ProgressPrinter:
    def __init__(self) -> None:
        self._next_print_time = 0.0

    def __call__(self, done: int, total: int, what: str) -> None:
        if machine.monotonic() >= self._next_print_time:
            self._next_print_time = machine.monotonic() + _PROGRESS_INTERVAL_S
            _print_event("progress", {"done": done, "total": total, "what": what})


def _error_fields(error: DomainError | OSError | sqlite3.Error, home: Path) -> dict[str, str]:
    # The drive of a backup has errors of its own, so a full disk here is the home's.
    if isinstance(translated := translate_error(error, home), DiskFull):
        error = translated
    if isinstance(error, DomainError):
        return {"code": error.code, "message": error.message, "hint": with_advice(error.hint)}
    if isinstance(error, sqlite3.Error):
        return {"code": "system", "message": f"the database cannot be read: {error}", "hint": "try again"}
    name = f"{error.filename}: " if error.filename is not None else ""
    return {"code": "system", "message": f"{name}{error.strerror}", "hint": "check its owner and free space"}


def _print_event(event: str, content: object) -> None:
    print(json.dumps({event: content}), flush=True)


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m pknd.storage.backup", allow_abbrev=False)
    parser.add_argument("act", choices=["make", "add", "restore", "check", "extract", "passphrase"])
    parser.add_argument("--home")
    parser.add_argument("--file")
    parser.add_argument("--without-files", action="store_true")
    parser.add_argument("--download", action="store_true")
    parser.add_argument("--note")
    parser.add_argument("--into")
    parser.add_argument("--replace", action="store_true")
    parser.add_argument("--new-key", action="store_true")
    return parser


if __name__ == "__main__":
    sys.exit(main())
