"""Hashes of a file's path, inode and content.

A stamp tells that a file is unchanged. The other hashes recognise a held-back file later: one that must not
be shared without the user's approval.
"""

import os
import re
import stat
import time
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pkn_system import system
from pknd.formats.capture.files.regular_files import open_regular
from pknd.items.sources.files import digest_of_content
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.held_back import HASH_BYTES, Extent, HeldBackFile, Reason, hash_path

STAMP_BYTES = 12
_FINE_TICK_NS = 100_000_000
"""More than the longest step of a file's time on a file system that stores fractions of seconds."""
_COARSE_TICK_NS = 3_000_000_000
"""The same for any other, such as FAT with its two seconds."""
MAX_HASHED_BYTES = 1024 * 1024
"""The most bytes of a file to hash. A larger file is recognised by its size and its beginning."""
_SHARED_AUDIENCE_PATTERN = re.compile(rb"audience\W++(?!private)", re.IGNORECASE)
_FRONT_MATTER_BYTES = 8 * 1024
_WHITESPACE_AND_BOM_BYTES = b" \t\r\n\0\xef\xbb\xbf\xff\xfe"


class FileHashes(NamedTuple):
    """Hashes that identify a file or folder."""

    path_hash: bytes
    identity: bytes | None
    """A hash of the inode and the birth time, which stays the same when the file is renamed."""
    state: bytes
    """A hash that changes with the file's path, size, times or inode."""
    content: bytes
    states_audience: bool
    """Whether the file's front matter may name an audience other than private."""
    file_stat: os.stat_result

    def to_held_back_row(
        self, reason: str, audience: str = PRIVATE, extent: Extent = Extent.FILE
    ) -> HeldBackFile:
        """Build the database row that remembers this file as held back."""
        return HeldBackFile(
            self.path_hash,
            self.content,
            self.identity,
            self.state,
            reason,
            audience,
            extent,
            # The path of a published file has its item, which keeps its readers.
            holds_place=reason != Reason.NARROWER,
            names_readers=self.states_audience,
            written=max(min(self.file_stat.st_mtime_ns, self.file_stat.st_ctime_ns), 0),
        )

    def is_older_than(self, row: HeldBackFile) -> bool:
        """Tell whether this file got its content earlier than the held-back file of `row` did.

        For example, a note is older than its backup copy.
        """
        return max(self.file_stat.st_mtime_ns, self.file_stat.st_ctime_ns) < row.written


def compute_stamp(path: str, file_stat: os.stat_result) -> bytes:
    """Hash a file's path and metadata, so that a change of the file can be detected.

    Mode and owner are included, since a change to them can make an unreadable file readable.
    """
    # Inode and ctime tell of a change that keeps size and time. On Windows ctime is when the file was made.
    times = f"{file_stat.st_mtime_ns} {file_stat.st_ctime_ns}"
    state = f"{file_stat.st_size} {times} {file_stat.st_ino} {file_stat.st_mode} {file_stat.st_uid} {path}"
    return blake2b(os.fsencode(state), digest_size=STAMP_BYTES).digest()


def read_lasting_stamp(path: str) -> bytes | None:
    """Return a file's stamp, or None if a change from now on might leave the stamp as it is. Blocking.

    That is so within the tick of the file's last change, and for a file without a plausible time.
    """
    now = time.time_ns()  # noqa: TID251 - the clock that stamps files
    try:
        file_stat = os.lstat(path)
    except OSError:
        return None  # Reading the file reports it.
    changed_at = max(file_stat.st_mtime_ns, file_stat.st_ctime_ns)
    tick = _FINE_TICK_NS if changed_at % 1_000_000_000 else _COARSE_TICK_NS
    is_lasting = stat.S_ISREG(file_stat.st_mode) and file_stat.st_mtime_ns > 0 and changed_at + tick < now
    return compute_stamp(path, file_stat) if is_lasting else None


def hash_file(path: Path | str, *, read_content: bool = True) -> FileHashes | None:
    """Compute the hashes of a file or folder. Return None if it is missing. Blocking."""
    try:
        file_stat = os.lstat(path)
    except OSError:
        return None
    head = read_file_head(path) if read_content and stat.S_ISREG(file_stat.st_mode) else b""
    content_digest = b""
    if head.strip(_WHITESPACE_AND_BOM_BYTES):
        content_digest = digest_of_content(
            head if file_stat.st_size <= MAX_HASHED_BYTES else b"%d %b" % (file_stat.st_size, head)
        )
    # An unread file may state an audience. In UTF-16 the word has zeros between its letters.
    is_unread = file_stat.st_size > 0 and not head
    states_audience = (
        is_unread
        or _SHARED_AUDIENCE_PATTERN.search(head[:_FRONT_MATTER_BYTES].replace(b"\0", b"")) is not None
    )
    path_hash = hash_path(path)
    return FileHashes(
        path_hash,
        hash_identity(path, file_stat),
        hash_state(path_hash, file_stat),
        content_digest,
        states_audience,
        file_stat,
    )


def read_file_head(path: Path | str) -> bytes:
    """Read the beginning of a file. Return empty bytes if it is unreadable.

    Such a file is still recognised by its path and identity.
    """
    try:
        with open_regular(path) as file:
            return file.read(min(os.fstat(file.fileno()).st_size, MAX_HASHED_BYTES))
    except OSError:
        return b""


def hash_identity(path: Path | str, file_stat: os.stat_result) -> bytes | None:
    """Hash a file's inode and birth time, which survive a renaming. Return None if the file has no inode.

    The inode alone is not enough, since inodes are reused. The device number is left out, since it can
    change.
    """
    if not file_stat.st_ino:
        return None
    creation_mark = system.birth_time(path, file_stat) or f"{file_stat.st_size} {file_stat.st_mtime_ns}"
    return blake2b(f"{file_stat.st_ino} {creation_mark}".encode(), digest_size=HASH_BYTES).digest()


def hash_state(path_hash: bytes, file_stat: os.stat_result) -> bytes:
    state = b"%d %d %d %d %b" % (
        file_stat.st_size,
        file_stat.st_mtime_ns,
        file_stat.st_ctime_ns,
        file_stat.st_ino,
        path_hash,
    )
    return blake2b(state, digest_size=HASH_BYTES).digest()
