"""Marks by which a kept-back file is known again: hashes of its path, identity and content."""

from __future__ import annotations

import os
import re
import stat
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pkn_system import system
from pknd.formats.capture.files.regular_files import open_regular
from pknd.library.sources.files import digest_of_content
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.kept_back import HASH_BYTES, Extent, KeptBackFile, Reason, hash_path

READ_BYTES = 1024 * 1024
"""A larger file is known by its size and its beginning."""
_NAMES_READERS = re.compile(rb"audience\W++(?!private)", re.IGNORECASE)
_FIELDS_BYTES = 8 * 1024
_BLANK = b" \t\r\n\0\xef\xbb\xbf\xff\xfe"


class Marks(NamedTuple):
    place: bytes
    identity: bytes | None
    state: bytes
    content: bytes
    names_readers: bool
    about: os.stat_result

    def kept(self, reason: str, audience: str = PRIVATE, extent: Extent = Extent.FILE) -> KeptBackFile:
        """Make the row that remembers this file."""
        return KeptBackFile(
            self.place,
            self.content,
            self.identity,
            self.state,
            reason,
            audience,
            extent,
            # The path of a published file has its item, which keeps its readers.
            holds_place=reason != Reason.NARROWER,
            names_readers=self.names_readers,
            written=max(min(self.about.st_mtime_ns, self.about.st_ctime_ns), 0),
        )

    def is_before(self, kept: KeptBackFile) -> bool:
        """Tell whether this file had its content first, as a note has before its backup."""
        return max(self.about.st_mtime_ns, self.about.st_ctime_ns) < kept.written


def marks_of(path: Path | str, *, reads: bool = True) -> Marks | None:
    """Take the marks of a file or folder; None if it has gone. Blocking."""
    try:
        about = os.lstat(path)
    except OSError:
        return None
    head = head_of(path) if reads and stat.S_ISREG(about.st_mode) else b""
    content = b""
    if head.strip(_BLANK):
        content = digest_of_content(head if about.st_size <= READ_BYTES else b"%d %b" % (about.st_size, head))
    # An unread file may state an audience. In UTF-16 the word has zeros between its letters.
    is_unread = about.st_size > 0 and not head
    names_readers = is_unread or _NAMES_READERS.search(head[:_FIELDS_BYTES].replace(b"\0", b"")) is not None
    place = hash_path(path)
    return Marks(place, identity_of(path, about), state_of(place, about), content, names_readers, about)


def head_of(path: Path | str) -> bytes:
    """Read the beginning of a file. One that cannot be read is still known by its path and identity."""
    try:
        with open_regular(path) as file:
            return file.read(min(os.fstat(file.fileno()).st_size, READ_BYTES))
    except OSError:
        return b""


def identity_of(path: Path | str, about: os.stat_result) -> bytes | None:
    """Hash what stays when a file is renamed. Inodes are reused, and devices get other numbers."""
    if not about.st_ino:
        return None
    birth = system.birth_time(path, about) or f"{about.st_size} {about.st_mtime_ns}"
    return blake2b(f"{about.st_ino} {birth}".encode(), digest_size=HASH_BYTES).digest()


def state_of(place: bytes, about: os.stat_result) -> bytes:
    state = b"%d %d %d %d %b" % (about.st_size, about.st_mtime_ns, about.st_ctime_ns, about.st_ino, place)
    return blake2b(state, digest_size=HASH_BYTES).digest()
