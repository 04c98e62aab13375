"""The transcripts that are deleted with their recordings, since they have the same words."""

import sqlite3
from collections.abc import Collection, Iterator

from pkn_protocol.control.work import DeletionMode
from pkn_protocol.records.ids import Cid
from pknd.items.links.companion_files import companion_files, is_recording, trashed_transcripts
from pknd.items.versions.editors import is_admin, is_own
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.source_files import paths_of


def find_transcripts(db: sqlite3.Connection, deleted: Collection[Cid]) -> Iterator[tuple[StoredRecord, Cid]]:
    """Yield the further transcripts that a deletion leaves without a recording, each with that recording."""
    for item in deleted:
        version = current_version(db, item)
        if version is None or not is_recording(version):
            continue
        state = state_of(db, item)
        trashed = (current_version(db, file.item) for file in trashed_transcripts(db, state))
        for file in filter(None, trashed) if state.is_trashed else companion_files(db, version)[1:]:
            recordings = companion_files(db, file)[1:]
            if file.record.item_id not in deleted and all(
                each.record.item_id in deleted for each in recordings
            ):
                yield file, item


def reason_to_stay(db: sqlite3.Connection, item: Cid, view: PeopleView, mode: DeletionMode) -> str | None:
    """Return why a transcript is not deleted with its recording, or None."""
    state = state_of(db, item)
    deletes_others_work = is_admin(state, view) and mode in (DeletionMode.TRASH, DeletionMode.ERASE)
    if not (is_own(state, view.me) or deletes_others_work):
        return "it is not yours"
    if state.is_trashed:
        return None
    if state.is_attached:
        return "a note shows it"
    paths = paths_of(db, [item]).get(item, ())
    if any(path.is_relative_to(folder.path) for folder in followed_folders(db) for path in paths):
        return "its file is in a followed folder"
    return None
