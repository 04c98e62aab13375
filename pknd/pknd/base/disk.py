"""Files: opening, syncing and replacing them, with all such calls that differ between systems."""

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
_PATH_BYTES = 1024
"""macOS's MAXPATHLEN, which is what F_GETPATH fills."""

read_at = os.pread
write_at = os.pwrite


def open_descriptor(path: Path | str, flags: int = os.O_RDONLY, *, follow_link: bool = True) -> int:
    """Open a file. Reading does not wait for a pipe in its place, and a new file is for its owner alone."""
    flags |= (os.O_NONBLOCK if flags == os.O_RDONLY else 0) | (0 if follow_link else os.O_NOFOLLOW)
    return os.open(path, flags, 0o600)


def lock_file(descriptor: int) -> None:
    """Lock an open file until it is closed. Raises BlockingIOError if another process has locked it."""
    fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)


def path_on_disk(path: Path) -> Path:
    """Return a folder's path in the letter case that the disk has, where the system tells it (macOS)."""
    if (command := getattr(fcntl, "F_GETPATH", None)) is not None:
        with contextlib.suppress(OSError):
            descriptor = open_descriptor(path)
            try:
                found = fcntl.fcntl(descriptor, command, bytes(_PATH_BYTES))
            finally:
                os.close(descriptor)
            return Path(os.fsdecode(found.partition(b"\0")[0]))
    return path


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
    descriptor = open_descriptor(path)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)


def set_aside(path: Path) -> Path:
    """Rename `notes.car` to `notes.earlier-1.car`, or the next free number; return the new path."""
    stem = _shortened(path.stem)
    names = (path.with_name(f"{stem}.earlier-{number}{path.suffix}") for number in itertools.count(1))
    return path.rename(next(name for name in names if not os.path.lexists(name)))


class Replacement:
    """A new `file` that takes the place of `path` at `commit`, and is deleted if the block ends without one.

    Until then it is `.NAME.new`, or `part`. Writers that may meet must each give a `part` of their own.
    """

    def __init__(self, path: Path, *, part: Path | None = None, private: bool = False) -> None:
        self.path = path
        self._part = part or path.with_name(f".{_shortened(path.name)}.new")
        self._part.unlink(missing_ok=True)
        self.file = open(self._part, "x+b", opener=open_descriptor if private else None)  # noqa: SIM115

    def __enter__(self) -> Replacement:
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(OSError):  # a full disk refuses the buffer again
            self.file.close()
        self._part.unlink(missing_ok=True)

    def commit(self, *, sync: bool = True) -> None:
        """Give the file its name. With `sync`, both survive a power cut."""
        self.file.flush()
        if sync:
            sync_file(self.file.fileno())
        self.file.close()
        self._part.replace(self.path)
        if sync:
            sync_path(self.path.parent)


def replace_file(
    path: Path, data: bytes, *, part: Path | None = None, private: bool = False, sync: bool = True
) -> None:
    """Write a file whole or not at all; see `Replacement`."""
    with Replacement(path, part=part, private=private) as new:
        new.file.write(data)
        new.commit(sync=sync)


def _shortened(name: str) -> str:
    return os.fsencode(name)[:_STEM_BYTES].decode("utf-8", "ignore")
