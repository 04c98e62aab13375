"""Hints that appear at most once a week."""

from __future__ import annotations

import time
from contextlib import suppress
from pathlib import Path

_WEEK_SECONDS = 7 * 86_400


def is_due(home: Path, name: str) -> bool:
    """Tell whether a hint has not appeared in this home for a week, and count it as shown now.

    An empty file in the home remembers the time. If the home is not writable, the hint appears each time.
    """
    stamp = home / f".told-{name}"
    with suppress(OSError):
        if 0 <= time.time() - stamp.stat().st_mtime < _WEEK_SECONDS:  # noqa: TID251
            return False
    with suppress(OSError):
        stamp.touch(mode=0o600)
    return True
