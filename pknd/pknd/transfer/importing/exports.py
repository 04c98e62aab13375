"""Writing out of exports before they are imported, with progress."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Generator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

from pkn_protocol.control.work import ImportRequest, Progress
from pknd.base.threads import over
from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.formats import recognise
from pknd.formats.capture.exports.layouts import ExportFolders, unpacked_at
from pknd.formats.capture.exports.unpacked import entries_in
from pknd.formats.capture.exports.zips import is_visible
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.unreadable import unreadable
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.parsed_content import CaptureError
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.sources.source_files import audience_of_source, sources_below
from pknd.storage.store.sources.standalone import is_standalone
from pknd.storage.store.sources.uploads import file_names_in
from pknd.transfer.importing.converted_exports import ConvertedExports, Export
from pknd.transfer.importing.former_addresses import FormerAddresses
from pknd.transfer.importing.known_entries import settle_keys
from pknd.transfer.importing.same_archives import settle_archives

_STEP_SECONDS = 0.2
KEPT_SECONDS = 600.0
"""After a dry run its user reads the list, and mostly imports the same files."""
_STILL_SHARED = OmissionKind(
    "file in the export's folder",
    "files in the export's folder",
    "still shared from an earlier import",
    "delete those that are no files of your own, since they may hold private text",
)


class ExportConverter:
    """Exports that are written out for imports. Those of the last dry run are kept for a while.

    `check_room` raises DomainError if the volume has no room for so many bytes.
    """

    def __init__(self, env: Environment, check_room: Callable[[int], None]) -> None:
        self._env = env
        self._check_room = check_room
        self._kept: ConvertedExports | None = None

    async def write_out(
        self, paths: Sequence[Path], converted: ConvertedExports, request: ImportRequest
    ) -> AsyncGenerator[Progress, None]:
        """Write out those of some files and folders that are exports; others stay as they are.

        Raises:
            DomainError: an export is damaged or hostile, or the volume has no room for it.
        """
        converted.state = (
            *await asyncio.to_thread(_state_of, paths),
            request.audience,
            *request.former_addresses,
        )
        is_settled, loop = False, asyncio.get_running_loop()
        if self._kept is not None and self._kept.state == converted.state:
            is_settled = True
            converted.exports += self._kept.exports
            self._kept = None
            paths = ()
        addresses = await self._env.store.read(
            lambda db: FormerAddresses(db, request.former_addresses, request.audience)
        )
        for path in paths:
            try:
                if path in converted.unread or (found := await asyncio.to_thread(recognise, path)) is None:
                    continue
                unpacked = await asyncio.to_thread(unpacked_at, path)
            except OSError as error:
                converted.unread[path] = error
                continue
            earlier = await self._env.store.read(partial(_imported_from, folder=path)) if unpacked else {}
            if unpacked and unpacked.layout.pages and (earlier or await self._is_known(path, request)):
                # Its pages are known by their paths. Unfolding would import each a second time.
                continue
            name = f"import-{self._env.random_bytes(8).hex()}"
            folder = await asyncio.to_thread(self._env.store.files.make_temporary_folder, name)
            former = await asyncio.to_thread(addresses.of_export, found.place)
            out = ConversionOutput(
                folder,
                shown(path),
                self._check_room,
                former_addresses=former,
                is_taken=partial(_is_taken, request),
            )
            converted.exports.append(Export(path, found, out, unpacked is not None))
            for file, audience in earlier.items():
                if audience not in (None, PRIVATE):
                    out.omissions.add(_STILL_SHARED, shown(file.relative_to(path)))
            entries = found.convert(path, out)
            # The generator holds lxml's parsers and trees, which corrupt the heap if they change threads.
            thread = ThreadPoolExecutor(1, "pkn-export")
            try:
                is_done = False
                while not is_done:
                    is_done = await loop.run_in_executor(thread, _some, entries, self._env.monotonic)
                    yield Progress(out.notes, None, shown(path))
            except OSError as error:
                if error.filename and Path(error.filename).is_relative_to(path):
                    raise unreadable(path, error) from error
                problem = f"{shown(path)} cannot be unpacked: {error.strerror or error}"
                raise CaptureError("unreadable", problem, "check the file and the free disk space") from error
            finally:
                # This follows a step that still writes into the folder.
                closed = loop.run_in_executor(thread, entries.close)
                thread.shutdown(wait=False)
                await over(closed)
        converted.export_folders = ExportFolders((*map(Path, request.paths), *converted.folders))
        if converted.exports:
            await self._env.store.read(lambda db: settle_keys(db, converted.exports))
            if not is_settled:
                await self._env.store.read(lambda db: settle_archives(db, converted.exports))

    async def _is_known(self, folder: Path, request: ImportRequest) -> bool:
        """Tell whether a copy of Notion's folder came as plain files, which keep the ids in their names."""

        def is_known(db: sqlite3.Connection) -> bool:
            names = {Path(name).stem for name in file_names_in(db, request.audience)}
            return any(page.stem in names for page in folder.rglob(f"* {'[0-9a-f]' * 32}.*"))

        return await self._env.store.read(is_known)

    async def close(self, converted: ConvertedExports, *, is_kept: bool) -> None:
        """Delete what was written out, or keep it for the next import of the same files."""
        if not converted.exports:
            return
        old = converted
        # A change within a folder would not be seen.
        if is_kept and not converted.unread and not any(export.is_unpacked for export in converted.exports):
            old, self._kept = self._kept or ConvertedExports(), converted
            asyncio.get_running_loop().call_later(KEPT_SECONDS, self._forget, converted)
        # Whoever asked for the import may be gone by now.
        await over(asyncio.ensure_future(asyncio.to_thread(old.remove)))

    def _forget(self, converted: ConvertedExports) -> None:
        if self._kept is converted:
            self._kept = None
            asyncio.get_running_loop().run_in_executor(None, converted.remove)


def join_exports(paths: Sequence[Path]) -> list[Path]:
    """Replace the entries of an export by their folder, if all are named, as by `*` or a drop. Blocking."""
    named = set(paths)

    def is_whole(folder: Path) -> bool:
        try:
            entries = [folder / name for name in entries_in(str(folder)) if is_visible(name)]
            found = unpacked_at(folder) if len(entries) > 1 and named.issuperset(entries) else None
        except OSError:
            return False  # Each entry then waits, or stays private as a part of the export.
        return found is not None and found.layout.format is not None and not found.layout.pages

    folders = set(filter(is_whole, {path.parent for path in paths})) if len(named) > 1 else ()
    return [path.parent if path.parent in folders else path for path in paths]


def _is_taken(request: ImportRequest, path: Path) -> bool:
    return request.everything or any(map(path.is_relative_to, request.also))


def _imported_from(db: sqlite3.Connection, folder: Path) -> dict[Path, str | None]:
    """Find the files that an import took from a folder one by one, with their audiences."""
    sources = sources_below(db, folder)
    return {one.path: audience_of_source(db, one) for one in sources if not is_standalone(db, one.item)}


def _state_of(paths: Sequence[Path]) -> tuple[tuple[str, int, int], ...]:
    """Describe files so that a change is seen."""
    found = []
    for path in paths:
        state = (0, 0)
        with suppress(OSError):
            if path.is_file():
                state = ((about := path.stat()).st_size, about.st_mtime_ns)
        found.append((str(path), *state))
    return tuple(found)


def _some(entries: Generator[int, None, None], monotonic: Callable[[], float]) -> bool:
    """Write out entries for a moment; whether these were the last ones."""
    end = monotonic() + _STEP_SECONDS
    return all(monotonic() < end for _ in entries)
