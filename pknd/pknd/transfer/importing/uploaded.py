"""Temporary folders for files that a browser sends, and the place that a dropped folder gets in its tree."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.records.paths import TOP, UNFIT, typed_path
from pknd.formats.capture.exports.formats import recognise
from pknd.formats.media.pages.converter import page_name
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.uploads import UPLOAD_ID_BYTES, UPLOAD_PREFIX
from pknd.library.sources.canonical_paths import canonical_path
from pknd.library.sources.circle_items import find_ended_files, match_files
from pknd.library.sources.converted_files import may_convert
from pknd.social.trust.audiences import find_audience
from pknd.storage.environment import Environment
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.sources.uploads import forget_uploaded
from pknd.transfer.importing.placing import forget_import_top


class UploadFolders:
    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    def new_folder(self) -> Path:
        """Make a folder whose files are copied when they are published; blocking. A start deletes it."""
        name = UPLOAD_PREFIX + self._env.random_bytes(UPLOAD_ID_BYTES).hex()
        return canonical_path(self._env.store.files.make_temporary_folder(name))

    def check_room(self, size: int) -> None:
        self._publisher.check_free_bytes(size)

    async def remove(self, folder: Path, imported: Sequence[Path] = ()) -> None:
        """Delete a folder, and all that its import has noted of its paths."""

        def forget(db: sqlite3.Connection) -> None:
            forget_uploaded(db, folder)
            for path in imported:
                forget_import_top(db, path)

        await asyncio.to_thread(shutil.rmtree, folder, ignore_errors=True)
        if imported:
            with suppress(DiskFull):
                await self._env.store.write(forget)

    async def landing(self, folder: Path, audience: str, target: str) -> str:
        """Choose the place of a folder that was dropped on `target`: below it, unless it is a copy of it."""
        below = typed_path(f"{target}/{UNFIT.sub('-', folder.name)}")
        if below.split("/")[-1] == target.split("/")[-1]:
            return target
        texts, readers = (
            await asyncio.to_thread(_texts_in, folder),
            find_audience(self._publisher.people, audience),
        )

        def matches(db: sqlite3.Connection, into: str) -> int:
            files = {at: (typed_path(f"{into}/{path}") or TOP, name) for at, (path, name) in enumerate(texts)}
            return len(find_ended_files(db, readers, files).union(match_files(db, readers, files)))

        here, there = await self._env.store.read(lambda db: (matches(db, target), matches(db, below)))
        if not there and await asyncio.to_thread(recognise, folder) is not None:
            return target
        return target if here > max(there, 1, len(texts) / 2) else below


def _texts_in(folder: Path) -> list[tuple[str, str]]:
    """List the files that become pages, each with its subfolder and its item's name."""
    found = (path.relative_to(folder) for path in folder.rglob("*"))
    return [
        ("/".join(one.parts[:-1]), page_name(one) if may_convert(one) else one.name)
        for one in found
        if (may_convert(one) or one.suffix.lower() in NOTE_SUFFIXES)
        and not any(part.startswith(".") for part in one.parts)
    ]
