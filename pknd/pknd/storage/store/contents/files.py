"""Block files, named by CID and written atomically."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import threading
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from pkn_protocol.records.ids import BadId, Cid, cid_text, parse_cid
from pkn_system import system
from pknd.base.disk import replace_file
from pknd.storage.store.contents.partials import PartialFile, Partials

_UNFINISHED = "unfinished"
_PARTIAL = "partial"
_SYNCS_AT_ONCE = 4
"""Four parallel syncs measured three times as fast as serial ones."""

_WARM_FILES = 64
"""Newest blocks left in the page cache. These 64 MiB are some seconds of transfer."""


_UNREADABLE = {errno.EIO, errno.EBADMSG, getattr(errno, "EUCLEAN", errno.EIO)}
"""Error numbers for bad sectors and file system damage."""


class BlockFiles:
    """The folder of block files, sharded by the last two letters since CIDs share a prefix."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.partials = Partials(folder / _PARTIAL)
        self._lock = threading.Lock()
        self._syncing: ThreadPoolExecutor | None = None
        self._warm: deque[Cid] = deque()
        self.spoiled: set[Cid] = set()
        """Blocks found lost or damaged in this run, in files or the database, until they are replaced."""

    @property
    def are_there(self) -> bool:
        """Whether the folder exists. Its volume may be unmounted."""
        return self._folder.is_dir()

    def path(self, cid: Cid) -> Path:
        name = cid_text(cid)
        return self._folder / name[-2:] / name

    def exists(self, cid: Cid) -> bool:
        return self.path(cid).exists()

    def write(self, cid: Cid, block: bytes) -> None:
        """Write a verified block durably, replacing a damaged one.

        Any thread may call this before `put_block`, to spare the writer's thread the wait. Raises OSError, as
        on a full disk, and leaves nothing behind.
        """
        path = self.path(cid)
        if path.exists() and self.read(cid) == block:
            self.spoiled.discard(cid)
            return
        unfinished = self._folder / _UNFINISHED
        unfinished.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not path.parent.exists():
            path.parent.mkdir(mode=0o700, exist_ok=True)
            system.sync_path(self._folder)
        replace_file(path, block, part=unfinished / f"{path.name}.{threading.get_ident()}")
        self.spoiled.discard(cid)

    def sync(self, block: PartialFile) -> Future[None]:
        """Start syncing a complete block. The future may raise OSError."""
        return self._threads.submit(block.sync)

    def adopt(self, blocks: Sequence[tuple[Cid, PartialFile]]) -> None:
        """Durably rename verified and synced blocks into place.

        A batch costs little more than one, since the file system commits it together. Files that
        `Partials.remove_all` deleted are skipped. Raises OSError, as on a full disk.
        """
        folders = {self.path(cid).parent for cid, _ in blocks}
        new = [folder for folder in folders if not folder.exists()]
        for folder in new:
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        for cid, block in blocks:
            with contextlib.suppress(FileNotFoundError):
                system.rename(block.path, self.path(cid))
        list(self._threads.map(system.sync_path, (*folders, *([self._folder] if new else []))))
        self._forget(cid for cid, _ in blocks)

    @property
    def _threads(self) -> ThreadPoolExecutor:
        with self._lock:
            if self._syncing is None:
                self._syncing = ThreadPoolExecutor(_SYNCS_AT_ONCE, "pkn-sync")
            return self._syncing

    def _forget(self, came: Iterable[Cid]) -> None:
        """Drop all but the newest blocks from the page cache, so that a large download cannot flush it."""
        with self._lock:
            self._warm.extend(came)
            old = [self._warm.popleft() for _ in range(len(self._warm) - _WARM_FILES)]
        for cid in old:
            with contextlib.suppress(OSError):
                descriptor = system.open_descriptor(self.path(cid))
                try:
                    system.drop_cached(descriptor)
                finally:
                    os.close(descriptor)

    def read(self, cid: Cid) -> bytes | None:
        """Read a block's file, or return None if it is missing or unreadable."""
        try:
            return self.path(cid).read_bytes()
        except FileNotFoundError:
            return None
        except OSError as error:
            if error.errno not in _UNREADABLE:
                raise
            return None

    def remove(self, cid: Cid) -> None:
        self.remove_all((cid,))

    def remove_all(self, cids: Iterable[Cid]) -> None:
        """Delete block files durably, skipping missing ones."""
        folders = set()
        for cid in cids:
            path = self.path(cid)
            if path.exists():
                system.delete(path)
                folders.add(path.parent)
        for folder in folders:
            system.sync_path(folder)

    def held(self) -> Iterator[Cid]:
        """Yield the blocks that have a file, skipping other names."""
        for path in self._folder.glob("??/*"):
            with contextlib.suppress(BadId):
                yield parse_cid(path.name)

    def close(self) -> None:
        """Stop the sync threads."""
        if self._syncing is not None:
            self._syncing.shutdown()

    def remove_unfinished(self) -> None:
        """Delete leftovers of an interrupted run. Call this before any write."""
        for path in (self._folder / _UNFINISHED).glob("*"):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path, ignore_errors=True)
            else:
                system.delete(path)

    def new_folder(self, name: str) -> Path:
        """Make a temporary folder on the blocks' volume. The next start deletes it."""
        folder = self._folder / _UNFINISHED / name
        folder.mkdir(mode=0o700, parents=True)
        return system.long_path(folder)
