"""Writing out of exports before they are imported, with progress."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Generator, Sequence
from pathlib import Path

from pkn_protocol.control.work import ImportRequest, Progress
from pknd.base.threads import over
from pknd.formats.capture.captured import CaptureError
from pknd.formats.capture.exports.formats import recognise
from pknd.formats.capture.exports.unfolding import Unfolding
from pknd.formats.capture.exports.unpacked import Unpacked, has_others, unpacked_at
from pknd.formats.capture.files.reading import shown
from pknd.storage.environment import Environment
from pknd.transfer.importing.former_addresses import FormerAddresses
from pknd.transfer.importing.known_entries import settle_keys
from pknd.transfer.importing.same_archives import settle_archives
from pknd.transfer.importing.unfolded import Export, Unfolded

_STEP_SECONDS = 0.2
KEPT_SECONDS = 600.0
"""After a dry run its user reads the list, and mostly imports the same files."""


class Exports:
    """Exports that are written out for imports. Those of the last dry run are kept for a while.

    `check_room` raises DomainError if the volume has no room for so many bytes.
    """

    def __init__(self, env: Environment, check_room: Callable[[int], None]) -> None:
        self._env = env
        self._check_room = check_room
        self._kept: Unfolded | None = None

    async def write_out(
        self, paths: Sequence[Path], unfolded: Unfolded, request: ImportRequest
    ) -> AsyncGenerator[Progress, None]:
        """Write out those of some files and folders that are exports; others stay as they are.

        Raises:
            DomainError: an export is damaged or hostile, or the volume has no room for it.
        """
        unfolded.state = (
            *await asyncio.to_thread(_state_of, paths),
            request.audience,
            *request.former_addresses,
        )
        is_settled = False
        if self._kept is not None and self._kept.state == unfolded.state:
            is_settled = True
            unfolded.exports += self._kept.exports
            self._kept = None
            paths = ()
        addresses = await self._env.store.read(
            lambda db: FormerAddresses(db, request.former_addresses, request.audience)
        )
        for path in paths:
            found = await asyncio.to_thread(recognise, path)
            if found is None:
                continue
            name = f"import-{self._env.random_bytes(8).hex()}"
            folder = await asyncio.to_thread(self._env.store.files.new_folder, name)
            former = await asyncio.to_thread(addresses.of_export, found.place)
            out = Unfolding(folder, shown(path), self._check_room, former_addresses=former)
            unfolded.exports.append(Export(path, found, out, *await asyncio.to_thread(_lying_in, path)))
            entries = found.unfold(path, out)
            work: asyncio.Future[bool] | None = None
            try:
                is_done = False
                while not is_done:
                    work = asyncio.ensure_future(asyncio.to_thread(_some, entries, self._env.monotonic))
                    is_done = await asyncio.shield(work)
                    yield Progress(out.notes, None, shown(path))
            except OSError as error:
                problem = f"{shown(path)} cannot be unpacked: {error.strerror or error}"
                raise CaptureError("unreadable", problem, "check the file and the free disk space") from error
            finally:
                if work is not None:
                    # The thread writes into the folder until then.
                    await over(work)
                await over(asyncio.ensure_future(asyncio.to_thread(entries.close)))
        if unfolded.exports:
            await self._env.store.read(lambda db: settle_keys(db, unfolded.exports))
            if not is_settled:
                await self._env.store.read(lambda db: settle_archives(db, unfolded.exports))

    async def close(self, unfolded: Unfolded, *, is_kept: bool) -> None:
        """Delete what was written out, or keep it for the next import of the same files."""
        if not unfolded.exports:
            return
        old = unfolded
        # A change within a folder would not be seen.
        if is_kept and not any(one.unpacked for one in unfolded.exports):
            old, self._kept = self._kept or Unfolded(), unfolded
            asyncio.get_running_loop().call_later(KEPT_SECONDS, self._forget, unfolded)
        # Whoever asked for the import may be gone by now.
        await over(asyncio.ensure_future(asyncio.to_thread(old.remove)))

    def _forget(self, unfolded: Unfolded) -> None:
        if self._kept is unfolded:
            self._kept = None
            asyncio.get_running_loop().run_in_executor(None, unfolded.remove)


def _lying_in(path: Path) -> tuple[Unpacked | None, bool]:
    """Find the export in a folder, and tell whether the folder has other files too."""
    found = unpacked_at(path) if path.is_dir() else None
    return found, found is not None and has_others(found)


def _state_of(paths: Sequence[Path]) -> tuple[tuple[str, int, int], ...]:
    """Describe files so that a change is seen."""
    found = []
    for path in paths:
        if path.is_file():
            about = path.stat()
            found.append((str(path), about.st_size, about.st_mtime_ns))
        else:
            found.append((str(path), 0, 0))
    return tuple(found)


def _some(entries: Generator[int, None, None], monotonic: Callable[[], float]) -> bool:
    """Write out entries for a moment; whether these were the last ones."""
    end = monotonic() + _STEP_SECONDS
    return all(monotonic() < end for _ in entries)
