"""Guards against reading a pipe, a device or pkn's own database when the user names it as a file."""

import errno
import io
import os
import stat
from pathlib import Path
from typing import BinaryIO

from pkn_system import presence, system
from pknd.formats.capture.parsed_content import CaptureError

_DATABASE_FILE_NAMES = frozenset({"pkn.db", "pkn.db-wal", "pkn.db-shm"})


class NotRegularFile(OSError):
    """Error for a path that is a folder, a pipe or a device."""


def open_regular(path: Path | str) -> BinaryIO:
    """Open a regular file for reading, and refuse anything else. A plain `open` would block on a pipe.

    Raises:
        OSError: the file cannot be opened. The subclass `NotRegularFile` is for a folder, pipe or device.
    """
    descriptor = system.open_descriptor(path)
    mode = os.fstat(descriptor).st_mode
    if not stat.S_ISREG(mode):
        os.close(descriptor)
        raise NotRegularFile(
            errno.EINVAL, "Is a directory" if stat.S_ISDIR(mode) else "Not a regular file", path
        )
    # With a stated size Python does not ask whether the file is a terminal.
    return os.fdopen(descriptor, "rb", io.DEFAULT_BUFFER_SIZE)


def refuse_database(path: Path) -> None:
    """Raise CaptureError if a path is pkn's database, or a symbolic link to it. The file is not opened."""
    real_path = Path(os.path.realpath(path)) if os.path.islink(path) else path  # noqa: PTH114
    if real_path.name.lower() in _DATABASE_FILE_NAMES and presence.is_dir(real_path.with_name("keys")):
        raise CaptureError(
            "unreadable",
            f"{real_path.name} is the database of pkn",
            "make a backup or an export to get a copy of it",
        )
