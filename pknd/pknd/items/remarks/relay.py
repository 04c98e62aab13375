"""Forwarding of readers' comments and ratings on the user's non-public items to the other readers.

The readers of such an item do not know each other. So each reader sends comments to the author, who forwards
them.
"""

import sqlite3
from collections.abc import Callable, Sequence

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.relayed import KIND, carried
from pknd.base import log
from pknd.items.publishing.ancestry_records import AncestryWriter, may_write_ancestry_records
from pknd.items.publishing.write_checks import UnsignedRecord, WriteChecks, retraction_draft, sign_draft
from pknd.items.repairs import NEXT_BATCH, Retry
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.records.admission.relayed import (
    PendingRelay,
    is_relayed_by_user,
    open_relay_cached,
    outdated_relays,
    remarks_to_relay,
    supporting_records,
)
from pknd.storage.store.records.sync.marks import forget_own_deletion

_BATCH_SIZE = 16
"""Number of comments and ratings forwarded in one transaction. Such a transaction takes about 10 ms."""


class RemarkRelay:
    """Forwarder of comments and ratings on the user's items to the items' other readers."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        announce: Callable[[Sequence[Record]], None],
    ) -> None:
        self._env = env
        self._announce_records = announce
        self._people = people

    async def is_due(self) -> bool:
        return await self._env.store.read(self._has_pending_work)

    async def repair(self) -> Retry | None:
        records = await self._env.store.write(self._write_batch)
        self._announce_records(records)
        return NEXT_BATCH if records and await self.is_due() else None

    def _has_pending_work(self, db: sqlite3.Connection) -> bool:
        me = self._env.keys.author
        return bool(remarks_to_relay(db, me, limit=1) or outdated_relays(db, me, limit=1))

    def _write_batch(self, db: sqlite3.Connection) -> list[Record]:
        """Prepare the next batch of comments and ratings to forward. Return the records to send to peers."""
        me = self._env.keys.author
        checks = WriteChecks(db, self._env, self._people.view)
        if may_write_ancestry_records(db, self._env):
            # A comment that arrives after an edit may repeat a replaced line.
            for item in {pending.item for pending in remarks_to_relay(db, me, limit=_BATCH_SIZE)}:
                AncestryWriter(db, self._env, checks).write_for_comments(item)
        for pending_relay in remarks_to_relay(db, me, limit=_BATCH_SIZE):
            self._store_forwarded_remark(db, checks, pending_relay)
        for outdated_relay in outdated_relays(db, me, limit=_BATCH_SIZE):
            retraction = outdated_relay.retraction
            if retraction is not None and not is_relayed_by_user(db, me, retraction.record.id):
                self._store_forwarded_remark(db, checks, retraction)
            record = sign_draft(self._env, retraction_draft(outdated_relay.audience, outdated_relay.id))
            if not (outcome := checks.store(record, use_older_keys=True)).removed_count:
                raise RuntimeError(f"a passed-on remark was not removed: {outcome.status}")
            forget_own_deletion(db, record.id)
        return checks.to_announce

    def _store_forwarded_remark(
        self, db: sqlite3.Connection, checks: WriteChecks, pending: PendingRelay
    ) -> None:
        extra_fields = carried(pending.record, supporting_records(db, pending.record))
        # No preconditions are needed, since the record is planned inside its own transaction.
        draft = UnsignedRecord(
            KIND, pending.audience, pending.item, (), extra_fields, pending.record.expires, preconditions=()
        )
        record = sign_draft(self._env, draft)
        if open_relay_cached(record.block) is None:
            # Readers would store an invalid record without effect, and the next check would write it again.
            log.event("remarks.not_passed_on", LogLevel.WARNING, remark=cid_text(pending.record.id))
        else:
            checks.store(record)
