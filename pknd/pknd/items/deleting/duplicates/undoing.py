"""Undoing of a merge whose kept item was deleted by somebody who did not know of the merge."""

import sqlite3
from functools import partial

from pkn_protocol.pages.erasures import plan_drops
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import ENDED_ERASED, Record
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.deleting.retract import may_delete_alone
from pknd.items.publishing.preconditions import WriteConflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.references import find_previous_version
from pknd.items.versions.item_text import load_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import (
    notices_signed_by,
    redirect_notice_of,
    replacement_or_trashed,
    restore_source_files,
    retractions_of,
)
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record


async def undo_stranded_merges(env: Environment, publisher: Publisher) -> None:
    for notice in await env.store.read(partial(find_stranded_notices, env=env, people=publisher.people)):
        try:
            draft = await env.store.read(partial(_draft_undoing, notice=notice, publisher=publisher))
            await publisher.commit([draft])
        except WriteConflict:
            log.event("duplicates.changed_meanwhile")
        except DomainError as error:
            log.failure("duplicates.not_restored", error)


def find_stranded_notices(db: sqlite3.Connection, env: Environment, people: PeopleView) -> list[StoredRecord]:
    # Only the computer that merged undoes the merge.
    notices = load_versions(db, notices_signed_by(db, env.keys.device))
    return [notice for notice in notices if _is_stranded(db, notice, people)]


def _draft_undoing(db: sqlite3.Connection, notice: StoredRecord, publisher: Publisher) -> UnsignedRecord:
    """Draft the drop that takes a notice back, so that the version before it is current again.

    A new version would reach the members who have joined without the history.
    """

    def require_stranded(db: sqlite3.Connection) -> None:
        if not _is_stranded(db, notice, publisher.people):
            raise WriteConflict

    record = notice.record
    spare_version = find_previous_version(db, notice).record
    [(dropped_ids, fields)] = plan_drops(state_of(db, record.item_id), [record], about=None)
    return UnsignedRecord(
        DROP,
        record.audience,
        record.item_id,
        dropped_ids,
        fields,
        use_older_keys=True,
        in_transaction=partial(restore_source_files, item=body_of(record).links[0], version=spare_version),
        preconditions=(require_stranded,),
    )


def _is_stranded(db: sqlite3.Connection, notice: StoredRecord, people: PeopleView) -> bool:
    """Tell whether a merge's notice leads to an item that another computer deleted, and its copy may return.

    A computer that knows of the merge deletes the spare copy too, unless others have written on it.
    """
    record = notice.record
    links = body_of(record).links
    if record.audience == PRIVATE or not links:
        return False
    spare = record.item_id
    kept = state_of(db, links[0])
    is_erased = kept.ended == ENDED_ERASED and kept.audience == record.audience
    return (
        (is_erased or _is_deleted_elsewhere(db, kept, record))
        and redirect_notice_of(db, spare) == record
        and not state_of(db, spare).is_hidden_from_readers
        # Such an item never expires, and a computer that has the file restores it.
        and not kept.waits_for_file
        and may_delete_alone(db, people, notice)
    )


def _is_deleted_elsewhere(db: sqlite3.Connection, kept: ItemState, notice: Record) -> bool:
    trashing = get_record(db, Cid(kept.trash.id)) if kept.is_hidden_from_readers else None
    is_deleted = any(
        (deletion.author, deletion.audience) == (notice.author, notice.audience) and deletion.by != notice.by
        for deletion in (*retractions_of(db, kept.item), *([trashing.record] if trashing else ()))
    )
    return is_deleted and replacement_or_trashed(db, kept.item) is None
