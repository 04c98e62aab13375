"""Bringing files and folders to the disk, so that they survive a power cut."""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import os
from pathlib import Path

# macOS: fsync(2) leaves the data in the drive's cache, and only this command empties it.
_FULL_SYNC: int | None = getattr(fcntl, "F_FULLFSYNC", None)
_STEM_BYTES = 200
"""A name has at most 255 bytes."""


def sync_file(descriptor: int) -> None:
    """Wait until an open file, or the names in an open folder, are on disk.

    Raises:
        OSError: they may not be.
    """
    if _FULL_SYNC is not None:
        # Some volumes (network, FAT) do not know the command; fsync is the best that they offer.
        with contextlib.suppress(OSError):
            fcntl.fcntl(descriptor, _FULL_SYNC)
            return
    os.fsync(descriptor)


def drop_cached(descriptor: int) -> None:
    """Forget what memory holds of a synced file, so that reading it reads the disk, where systems can."""
    if hasattr(os, "posix_fadvise"):
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def sync_path(path: Path) -> None:
    """Wait until a file, or the names in a folder, are on disk."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)


def set_aside(path: Path) -> Path:
    """Rename `notes.car` to `notes.earlier-1.car`, or the next free number; return the new path."""
    stem = os.fsencode(path.stem)[:_STEM_BYTES].decode("utf-8", "ignore")
    names = (path.with_name(f"{stem}.earlier-{number}{path.suffix}") for number in itertools.count(1))
    return path.rename(next(name for name in names if not os.path.lexists(name)))
