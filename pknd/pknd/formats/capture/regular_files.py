"""Opening a path that the user named, which may be anything but a file."""

from __future__ import annotations

import errno
import io
import os
import stat
from pathlib import Path
from typing import BinaryIO

from pkn_system import system


class NotRegular(OSError):
    """The path names a folder, a pipe or a device."""


def open_regular(path: Path | str) -> BinaryIO:
    """Open a regular file for reading. A plain `open` of a pipe would wait for ever.

    Raises:
        OSError: it cannot be opened, or is `NotRegular`.
    """
    descriptor = system.open_descriptor(path)
    mode = os.fstat(descriptor).st_mode
    if not stat.S_ISREG(mode):
        os.close(descriptor)
        raise NotRegular(errno.EINVAL, "Is a directory" if stat.S_ISDIR(mode) else "Not a regular file", path)
    # With a stated size Python does not ask whether the file is a terminal.
    return os.fdopen(descriptor, "rb", io.DEFAULT_BUFFER_SIZE)
