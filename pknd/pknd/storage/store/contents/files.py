"""Block files, named by CID and written atomically."""

import contextlib
import errno
import os
import shutil
import tempfile
import threading
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import IO

from pkn_protocol.control.status import Copying
from pkn_protocol.records.ids import BadId, Cid, cid_text, parse_cid
from pkn_system import presence, system
from pknd.base.disk import replace_file
from pknd.storage.store.contents.partials import PartialBlocks, PartialFile
from pknd.storage.store.errors import translate_error

_UNFINISHED_WRITES_FOLDER = "unfinished"
_PARTIAL_BLOCKS_FOLDER = "partial"
_FSYNC_THREAD_COUNT = 4
"""Number of threads that flush files to disk. Four were measured to be three times as fast as one."""

_MAX_CACHED_FILES = 64
"""Number of the newest received blocks that may stay in the system's page cache.

They take 64 MiB, which is a few seconds of a transfer.
"""


_UNREADABLE_ERRNOS = {errno.EIO, errno.EBADMSG, getattr(errno, "EUCLEAN", errno.EIO)}
"""Error numbers for bad sectors and file system damage."""


class BlockFiles:
    """The folder of block files.

    The files are spread over subfolders by the last two letters of their CID, since all CIDs begin alike.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.partials = PartialBlocks(folder / _PARTIAL_BLOCKS_FOLDER)
        self._lock = threading.Lock()
        self._sync_pool: ThreadPoolExecutor | None = None
        self._cids_in_page_cache: deque[Cid] = deque()
        self.damaged_cids: set[Cid] = set()
        """CIDs of the blocks that this process has found to be lost or damaged.

        Blocks inside the database are included. A CID stays in the set until its block is replaced.
        """
        self.copying: dict[Path, Copying] = {}
        """The progress of the large files that are being copied, by their temporary folders."""
        self._spared_cids: dict[object, frozenset[Cid]] = {}

    @property
    def folder_exists(self) -> bool:
        """Whether the folder exists. Its volume may be unmounted."""
        return self.folder.is_dir()

    def path(self, cid: Cid) -> Path:
        name = cid_text(cid)
        return self.folder / name[-2:] / name

    def exists(self, cid: Cid) -> bool:
        return presence.exists(self.path(cid))

    def write(self, cid: Cid, block: bytes) -> None:
        """Write a verified block durably. A damaged file of the same block is replaced.

        Any thread may call this before `put_block`, so that the database's writer thread need not wait for
        the disk. Raises DiskFull or OSError, and then leaves no partial file behind.
        """
        try:
            self._write(cid, block)
        except OSError as error:
            raise translate_error(error, self.folder) from error

    def _write(self, cid: Cid, block: bytes) -> None:
        path = self.path(cid)
        if presence.exists(path) and self.read(cid) == block:
            self.damaged_cids.discard(cid)
            return
        unfinished_folder = self.folder / _UNFINISHED_WRITES_FOLDER
        unfinished_folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not presence.exists(path.parent):
            path.parent.mkdir(mode=0o700, exist_ok=True)
            system.sync_path(self.folder)
        replace_file(path, block, part=unfinished_folder / f"{path.name}.{threading.get_ident()}")
        self.damaged_cids.discard(cid)

    def start_sync(self, block: PartialFile) -> Future[None]:
        """Start flushing a completely received block to disk, in a thread. The future may raise OSError."""
        return self.executor.submit(block.sync)

    def move_into_place(self, blocks: Sequence[tuple[Cid, PartialFile]]) -> None:
        """Durably rename the partial files of verified and flushed blocks to their final paths.

        A batch of blocks costs little more than a single block, since the file system commits the renames
        together. Files that `PartialBlocks.remove_all` has deleted are skipped. Raises OSError, for example
        on a full disk.
        """
        self.move_files({cid: block.path for cid, block in blocks})

    def move_files(self, paths: Mapping[Cid, Path]) -> None:
        """Do the work of `move_into_place` for any flushed files on the blocks' volume."""
        targets = {path: self.path(cid) for cid, path in paths.items()}
        folders = {target.parent for target in targets.values()}
        new_folders = [folder for folder in folders if not presence.exists(folder)]
        for folder in new_folders:
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        for path, target in targets.items():
            with contextlib.suppress(FileNotFoundError):
                system.rename(path, target)
        list(self.executor.map(system.sync_path, (*folders, *([self.folder] if new_folders else []))))
        self._evict_from_page_cache(paths)

    @contextlib.contextmanager
    def sparing(self, cids: Iterable[Cid]) -> Iterator[None]:
        """Keep blocks whose rows are about to be added from being deleted as stray files."""
        key = object()
        self._spared_cids[key] = frozenset(cids)
        try:
            yield
        finally:
            del self._spared_cids[key]

    def free_bytes(self) -> int:
        return shutil.disk_usage(self.folder if self.folder_exists else self.folder.parent).free

    @property
    def executor(self) -> ThreadPoolExecutor:
        """The threads that flush files to disk."""
        with self._lock:
            if self._sync_pool is None:
                self._sync_pool = ThreadPoolExecutor(_FSYNC_THREAD_COUNT, "pkn-sync")
            return self._sync_pool

    def _evict_from_page_cache(self, received: Iterable[Cid]) -> None:
        """Drop all but the newest received blocks from the system's page cache.

        This keeps a large download from pushing all other data out of that cache.
        """
        with self._lock:
            self._cids_in_page_cache.extend(received)
            old = [
                self._cids_in_page_cache.popleft()
                for _ in range(len(self._cids_in_page_cache) - _MAX_CACHED_FILES)
            ]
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
            if error.errno not in _UNREADABLE_ERRNOS:
                raise
            return None

    def remove(self, cid: Cid) -> None:
        self.remove_all((cid,))

    def remove_all(self, cids: Iterable[Cid]) -> None:
        """Delete block files durably, skipping missing ones."""
        folders = set()
        for cid in cids:
            path = self.path(cid)
            if presence.exists(path) and not any(
                cid in spared for spared in list(self._spared_cids.values())
            ):
                system.delete(path)
                folders.add(path.parent)
        for folder in folders:
            system.sync_path(folder)

    def stored_cids(self) -> Iterator[Cid]:
        """Yield the CIDs of the blocks that have a file, skipping files with other names."""
        for path in self.folder.glob("??/*"):
            with contextlib.suppress(BadId):
                yield parse_cid(path.name)

    def close(self) -> None:
        """Stop the sync threads."""
        if self._sync_pool is not None:
            self._sync_pool.shutdown()

    def remove_unfinished(self) -> None:
        """Delete leftovers of an interrupted run. Call this before any write."""
        for path in (self.folder / _UNFINISHED_WRITES_FOLDER).glob("*"):
            if presence.is_dir(path) and not presence.is_symlink(path):
                shutil.rmtree(path, ignore_errors=True)
            else:
                system.delete(path)

    def open_nameless_file(self) -> IO[bytes]:
        """Open an unbuffered file on the blocks' volume, which vanishes when it is closed."""
        folder = self.folder / _UNFINISHED_WRITES_FOLDER
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        return tempfile.TemporaryFile(dir=folder, buffering=0)

    def make_temporary_folder(self, name: str) -> Path:
        """Make a temporary folder on the blocks' volume. The next start deletes it."""
        folder = self.folder / _UNFINISHED_WRITES_FOLDER / name
        folder.mkdir(mode=0o700, parents=True)
        return system.long_path(folder)
