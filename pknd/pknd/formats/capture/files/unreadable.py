"""Handling of files that cannot be read.

Some files, such as a `.gitignore`, restrict who may read other files. If such a file is missing, there is no
restriction. If it exists but cannot be read, the restrictions are unknown, so the import of the other files
is postponed.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pkn_system import presence, system
from pknd.base.descriptors import OutOfDescriptors
from pknd.base.failures import known_cause
from pknd.base.libraries.registry import LibraryError, loading_libraries
from pknd.formats.capture.files.clutter import cloud_placeholder_names
from pknd.formats.capture.files.regular_files import NotRegularFile
from pknd.formats.capture.parsed_content import CaptureError

UNREADABLE = "unreadable"


class suppress_missing:  # noqa: N801 - as `suppress`
    """Context manager that suppresses the error for a path that is missing or is not a regular file.

    Any other OSError is raised. If that error has no file name, it gets the given path.
    """

    def __init__(self, path: Path | str) -> None:
        self._path = path

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if not isinstance(error, OSError):
            return False
        error.filename = error.filename or self._path
        return error.errno in presence.MISSING_ERRNOS or isinstance(error, NotRegularFile)


def check_downloaded(path: Path | str) -> None:
    """Raise OSError if a file is missing from the disk and a cloud service's placeholder stands in for it."""
    name = os.path.split(path)[1]
    folder = str(path).removesuffix(name)
    if any(
        os.access(folder + placeholder, os.F_OK) for placeholder in cloud_placeholder_names(name)
    ) and not presence.entry_exists(path):
        raise read_error(path, "it is only in the cloud")


def is_other_users_file(error: OSError) -> bool:
    """Tell whether a read was denied because the file belongs to another account, such as a server's."""
    user = system.user_id()
    if isinstance(user, str):
        # Windows gives the same error for a locked file, and names other owners on sticks and shared drives.
        return False
    try:
        return error.errno == errno.EACCES and os.lstat(error.filename).st_uid != user
    except OSError:
        return False


def read_error(path: Path | str, reason: str) -> OSError:
    return OSError(errno.EIO, reason, path)


@contextmanager
def libraries_for(path: Path | str) -> Iterator[None]:
    """Raise OSError if a library for a file does not load, so that all guards for unreadable files apply."""
    try:
        with loading_libraries():
            yield
    except (LibraryError, OutOfDescriptors) as error:
        raise read_error(path, error.message) from error


def find_read_error(error: Exception, path: Path) -> OSError | None:
    """Return `error` if it is an OSError, or else the OSError that caused it, or else None.

    If the OSError has no file name, it gets `path`.
    """
    cause = error if isinstance(error, OSError) else error.__cause__
    if not isinstance(cause, OSError):
        return None
    cause.filename = cause.filename or path
    return cause


def unreadable_error(path: Path, error: OSError) -> CaptureError:
    """Build the error for a file `path` that cannot be imported because a read failed.

    `error` may be about `path` itself, or about another file that could restrict who may read `path`.
    """
    name, failed_name = (
        os.fsencode(file).decode(errors="replace") for file in (path, error.filename or path)
    )
    problem = f"{failed_name} cannot be read: {error.strerror}"
    if isinstance(cause := known_cause(error.__cause__ or error), LibraryError | OutOfDescriptors):
        return CaptureError(UNREADABLE, problem, cause.hint)
    if Path(failed_name) == Path(name):
        return CaptureError(UNREADABLE, problem, "check its permissions")
    return CaptureError(UNREADABLE, f"{name} waits, because {problem}", "that may restrict its readers")
