"""The alert for the files of a mail program's store that an earlier release has shared with their folder."""

from __future__ import annotations

import asyncio
import os
import sqlite3
from contextlib import suppress
from functools import partial
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import count
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pknd.formats.capture.exports.layouts import ExportFolders
from pknd.formats.capture.exports.programs import MAIL_PROGRAM
from pknd.formats.capture.exports.unpacked import read_head
from pknd.formats.capture.files.reading import format_path
from pknd.items.publishing.mails import is_stored_mail
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.settings import SHARED_STORE_MAILS
from pknd.storage.store.sources.source_files import path_of
from pknd.storage.store.sources.standalone import is_standalone

_BATCH_SIZE = 200
_MAX_NAMED_MAILS = 3
_STORE_FILE_NAME = lazy_pattern(r"\d{9,}[._].*|\d+(?:\.partial)?\.emlx|.*\.msf")
"""The names that tell a store's file when its folder is unknown, as after an upload."""


class SharedMailsAlert:
    """Service that looks for such files once, and names them while they have readers."""

    def __init__(self, env: Environment) -> None:
        self._env = env
        self._found: list[tuple[str, str]] = []
        """Each item, with the folder of its store on this computer or ""."""

    async def run(self) -> None:
        store = self._env.store
        if (saved := await store.read(SHARED_STORE_MAILS.get)) is not None:
            self._found = saved
            return
        items = await store.read(self._list_shared_items)
        folders = ExportFolders()
        found: list[tuple[str, str]] = []
        for start in range(0, len(items), _BATCH_SIZE):
            scan = partial(self._scan, folders=folders, items=items[start : start + _BATCH_SIZE])
            found += await asyncio.to_thread(store.read_blocking, scan)
        await store.write(partial(SHARED_STORE_MAILS.put, value=found))
        self._found = found

    async def alerts(self) -> list[Alert]:
        return await self._env.store.read(self._build_alerts) if self._found else []

    def _list_shared_items(self, db: sqlite3.Connection) -> list[Cid]:
        query = (
            "SELECT DISTINCT item FROM record WHERE author = ? AND kind IN ('note', 'page', 'file')"
            " AND head AND audience IS NOT ?"
        )
        return [Cid(item) for (item,) in db.execute(query, (self._env.keys.author, PRIVATE))]

    def _scan(
        self, db: sqlite3.Connection, folders: ExportFolders, items: list[Cid]
    ) -> list[tuple[str, str]]:
        found = []
        for item in items:
            version = current_version(db, item)
            name = None if version is None else body_of(version.record).name
            if not name or is_standalone(db, item):
                continue
            path = path_of(db, item)
            folder = "" if path is None else _find_store(folders, path)
            has_store_name = _STORE_FILE_NAME.fullmatch(name) is not None
            if folder or (
                has_store_name
                and (name.endswith(".msf") or is_stored_mail(db, self._env.store.files, version))
            ):
                found.append((cid_text(item), folder))
        return found

    def _build_alerts(self, db: sqlite3.Connection) -> list[Alert]:
        states = [(state_of(db, parse_cid(item)), folder) for item, folder in self._found]
        shared = [(state, folder) for state, folder in states if state.heads and not state.ended]
        # A store may have thousands of mails, and `status` need not read those that were taken back again.
        self._found = [(cid_text(state.item), folder) for state, folder in shared]
        if not shared:
            return []
        titles = ", ".join(repr(state.text_merge.title) for state, _ in shared[:_MAX_NAMED_MAILS])
        more = " and more" if len(shared) > _MAX_NAMED_MAILS else ""
        text = f"an earlier pkn shared {count(len(shared), 'file')} of a mail program's store: {titles}{more}"
        state, folder = shared[0]
        advice = Notice("", NextStep(Step.MAKE_PRIVATE, {"item": cid_text(state.item)}))
        if folder and os.path.isdir(folder):  # noqa: PTH112 - this one never raises
            advice = Notice("", NextStep(Step.MAKE_FOLDER_PRIVATE, {"folder": folder}))
        return [AlertKind.SHARED_BY_MISTAKE.fault(text, advice)]


def _find_store(folders: ExportFolders, path: Path) -> str:
    """Return the folder of the store that a file belongs to, or "". Blocking."""
    # A folder that cannot be read leaves the test by names.
    with suppress(OSError):
        export = folders.find_export(str(path))
        if export is not None and export.program is MAIL_PROGRAM:
            return format_path(Path(export.folder)) + os.sep
        # Earlier releases did not know an mbox with these bare separators.
        if read_head(path).startswith((b"From \n", b"From \r\n")) and not path.suffix:
            return format_path(path.parent) + os.sep
    return ""
