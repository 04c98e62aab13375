"""Whether a file exists, for code in which "cannot tell" must not mean "absent".

pathlib and `os.path` answer False for any error, such as a folder that cannot be entered.
"""

import errno
import os
import stat
from pathlib import Path

MISSING_ERRNOS = (errno.ENOENT, errno.ENOTDIR, errno.ENAMETOOLONG)
_IMPOSSIBLE_PATH_ERRNOS = (errno.ELOOP, errno.EINVAL)
"""A loop of links, or a name that Windows does not allow, leads to no file."""


def _mode_of(path: Path | str, *, follows_link: bool) -> int:
    """Return a file's type and permissions, or 0 if there is none. Any other failure raises OSError."""
    try:
        return os.stat(path, follow_symlinks=follows_link).st_mode  # noqa: PTH116 - it takes texts too
    except ValueError:
        return 0  # a name with a zero byte
    except OSError as error:
        if error.errno in MISSING_ERRNOS or error.errno in _IMPOSSIBLE_PATH_ERRNOS:
            return 0
        raise


def exists(path: Path | str) -> bool:
    return bool(_mode_of(path, follows_link=True))


def entry_exists(path: Path | str) -> bool:
    """Like `exists`, but a link that leads nowhere counts too."""
    return bool(_mode_of(path, follows_link=False))


def is_file(path: Path | str) -> bool:
    return stat.S_ISREG(_mode_of(path, follows_link=True))


def is_dir(path: Path | str) -> bool:
    return stat.S_ISDIR(_mode_of(path, follows_link=True))


def is_symlink(path: Path | str) -> bool:
    return stat.S_ISLNK(_mode_of(path, follows_link=False))


def is_surely_gone(path: Path | str) -> bool:
    """Tell whether the system says that a file is missing. For callers that report the error elsewhere."""
    try:
        return not entry_exists(path)
    except OSError:
        return False
