"""A mailbox in a folder that is shared over the network, or carried by a sync client."""

from __future__ import annotations

import asyncio
import errno
import os
import stat
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from pkn_system import system
from pknd.base.disk import Replacement
from pknd.network.mailbox.places import place
from pknd.network.mailbox.places.place import MARKER, MARKER_TEXT, MAX_LISTED_FILES, ROOT, Failure, PlaceError

T = TypeVar("T")

PATIENCE_SECONDS = 120
"""A sync client may download a file only when it is read, and a lost network drive may never answer."""
_MAX_THREADS = 16
_PART_BEGIN, _PART_END = ".~pkn-", ".tmp"
"""Sync clients skip such names."""
_ABANDONED_MS = 24 * 3600 * 1000
"""Age of a half-written file whose writer must have crashed."""


class Folder:
    def __init__(self, path: Path, now: Callable[[], int], random_bytes: Callable[[int], bytes]) -> None:
        self._address = str(path)
        self._root = system.long_path(path) / ROOT
        self._now = now
        self._random_bytes = random_bytes
        self._threads = asyncio.Semaphore(_MAX_THREADS)

    async def create(self) -> None:
        await self._run(lambda: _make_folder(self._root))
        await self.write(MARKER, MARKER_TEXT)

    async def list(self) -> dict[str, int]:
        return await self._run(self._list)

    async def read(self, name: str, most: int) -> bytes | None:
        return await self._run(lambda: _read(self._path(name), most))

    async def write(self, name: str, data: bytes) -> None:
        await self._run(lambda: self._write(self._path(name), data))

    async def delete(self, name: str) -> None:
        await self._run(lambda: system.delete(self._path(name)))

    async def close(self) -> None:
        """Nothing stays open."""

    def _path(self, name: str) -> Path:
        """Find a file. Others write in the folder, so a link there must not lead pkn out of it."""
        if self._root.is_symlink():
            raise PlaceError(Failure.DENIED, f'"{self._root}" is a link', "put a real folder in its place")
        return self._root / name

    def _list(self) -> dict[str, int]:
        sizes: dict[str, int] = {}
        with os.scandir(self._path("")) as entries:
            for entry in entries:
                # Another machine is deleting it, or it is another user's leftover.
                with suppress(FileNotFoundError, PermissionError):
                    facts = entry.stat(follow_symlinks=False)
                    if not stat.S_ISREG(facts.st_mode):
                        continue
                    if not entry.name.startswith(_PART_BEGIN):
                        sizes[entry.name] = facts.st_size
                    elif facts.st_mtime * 1000 < self._now() - _ABANDONED_MS:
                        system.delete(Path(entry))
                if len(sizes) > MAX_LISTED_FILES:
                    raise place.overfull(self._address)
        return sizes

    def _write(self, path: Path, data: bytes) -> None:
        part = path.with_name(f"{_PART_BEGIN}{self._random_bytes(8).hex()}{_PART_END}")
        with Replacement(path, part=part) as new:
            system.share_like_folder(part)
            new.file.write(data)
            # Many network drives cannot sync. A file that a power cut takes is posted again.
            new.commit(sync=False)

    async def _run(self, work: Callable[[], T]) -> T:
        """Run work in a thread of its own: a pool's thread that hangs would keep the daemon from ending."""
        result: Future[T] = Future()

        def run() -> None:
            try:
                result.set_result(work())
            except Exception as error:
                result.set_exception(error)

        def release(ended: asyncio.Future[T]) -> None:
            ended.exception()  # The caller may have stopped waiting, and has reported that.
            self._threads.release()

        try:
            async with asyncio.timeout(PATIENCE_SECONDS):
                await self._threads.acquire()
                ended = asyncio.wrap_future(result)
                ended.add_done_callback(release)
                threading.Thread(target=run, name="mailbox folder", daemon=True).start()
                await asyncio.wait((ended,))
            return ended.result()
        except (FileNotFoundError, NotADirectoryError) as error:
            raise place.gone(self._address) from error
        except OSError as error:
            if error.errno in (errno.ENOSPC, errno.EDQUOT):
                raise place.full(self._address) from error
            if isinstance(error, PermissionError) or error.errno == errno.EROFS:
                raise place.denied(self._address) from error
            reason = error.strerror or "it does not answer"
            raise PlaceError(Failure.UNREACHABLE, f'"{self._address}" cannot be used: {reason}') from error


def _make_folder(path: Path) -> None:
    with suppress(FileExistsError):
        path.mkdir()
        system.share_like_folder(path)


def _read(path: Path, most: int) -> bytes | None:
    try:
        facts = path.lstat()
        if not stat.S_ISREG(facts.st_mode) or facts.st_size > most:
            return None
        with os.fdopen(system.open_descriptor(path, follow_link=False), "rb") as file:
            return file.read(facts.st_size)
    except (FileNotFoundError, NotADirectoryError):
        return None
