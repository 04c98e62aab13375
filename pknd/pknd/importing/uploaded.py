"""Temporary folders for files that a browser uploads, and the destination of a drag-and-dropped folder."""

import asyncio
import shutil
import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from operator import attrgetter
from pathlib import Path

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.records.paths import UNFIT, path_problem, typed_path
from pknd.formats.capture.exports.formats import detect_export_format
from pknd.formats.media.pages.converter import page_name
from pknd.importing.structure.folder_planning import forget_import_root
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.typed_folders import find_folder, shown_tree
from pknd.items.publishing.uploads import UPLOAD_ID_BYTES, UPLOAD_PREFIX
from pknd.items.sources.circle_items import find_ended_files, match_files
from pknd.items.sources.converted_files import may_convert
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.storage.environment import Environment
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.uploads import forget_uploaded


class UploadFolders:
    """Manager of the temporary folders that hold uploaded files until they are imported."""

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    def new_folder(self) -> Path:
        """Create a temporary folder for an upload. Blocking.

        Publishing a file from this folder copies the file, since the daemon deletes the folder when it next
        starts.
        """
        name = UPLOAD_PREFIX + self._env.random_bytes(UPLOAD_ID_BYTES).hex()
        return canonical_path(self._env.store.files.make_temporary_folder(name))

    def check_room(self, size: int) -> None:
        self._publisher.check_free_bytes(size)

    async def remove(self, folder: Path, imported: Sequence[Path] = ()) -> None:
        """Delete an upload's folder, and all paths in it that the import has stored in the database."""

        def forget(db: sqlite3.Connection) -> None:
            forget_uploaded(db, folder)
            for path in imported:
                forget_import_root(db, path)

        await asyncio.to_thread(shutil.rmtree, folder, ignore_errors=True)
        if imported:
            with suppress(DiskFull):
                await self._env.store.write(forget)

    async def choose_destination(self, folder: Path, circle: str | None, target: str) -> tuple[str, str]:
        """Choose the destination and audience of an uploaded folder that was dropped on `target`.

        The upload becomes a subfolder of `target`. If the upload is a copy of `target`, it goes into `target`
        itself. Outside of teams it is private, unless most of its texts are shared from an earlier upload.
        """
        subfolder = typed_path(f"{target}/{UNFIT.sub('-', folder.name)}")
        if subfolder.split("/")[-1] == target.split("/")[-1]:
            subfolder = target
        elif not path_problem(subfolder):
            team = circle and find_audience(self._publisher.people, circle)
            subfolder = await self._env.store.read(
                lambda db: find_folder(
                    shown_tree(db, self._publisher.people, team, self._env.now()), subfolder
                )
            )
        texts = await asyncio.to_thread(_list_page_files, folder)

        def count_matches(db: sqlite3.Connection, audience: str, destination: str) -> int:
            audience_id = find_audience(self._publisher.people, audience)
            known = set[int]()
            # An earlier upload may have converted a file, or not.
            for name_of in (page_name, attrgetter("name")):
                files = {
                    index: (typed_path("/".join((destination, *path.parts[:-1]))), name_of(path))
                    for index, path in enumerate(texts)
                    if may_convert(path) or name_of is not page_name
                }
                known.update(find_ended_files(db, audience_id, files), match_files(db, audience_id, files))
            return len(known)

        def find_earlier_upload(db: sqlite3.Connection) -> tuple[str, int, int]:
            for audience in (circle,) if circle else (TRUSTED, PUBLIC, PRIVATE):
                in_target = count_matches(db, audience, target)
                in_subfolder = count_matches(db, audience, subfolder)
                if max(in_target, in_subfolder) > len(texts) / 2:
                    break
            return audience, in_target, in_subfolder

        audience, target_matches, subfolder_matches = await self._env.store.read(find_earlier_upload)
        if not subfolder_matches and await asyncio.to_thread(detect_export_format, folder) is not None:
            return target, audience
        is_copy = target_matches > max(subfolder_matches, 1, len(texts) / 2)
        return target if is_copy else subfolder, audience


def _list_page_files(folder: Path) -> list[Path]:
    """List the files that may become pages, by their paths within the folder."""
    relative_paths = (path.relative_to(folder) for path in folder.rglob("*"))
    return [
        path
        for path in relative_paths
        if (may_convert(path) or path.suffix.lower() in NOTE_SUFFIXES)
        and not any(part.startswith(".") for part in path.parts)
    ]
