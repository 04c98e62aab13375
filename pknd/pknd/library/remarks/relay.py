"""Forwarding of comments and ratings on the user's non-public items to all their readers.

The readers do not know each other, so they send their comments to the author.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.bodies import NONCE_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.circles import seal_record
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Body, Record, Retraction, Unknown
from pkn_protocol.records.relayed import KIND, carried
from pknd.base import log
from pknd.social.trust.former_readers import ingest_own
from pknd.social.trust.own_circles import TRUSTED, current_epoch
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.ingest import Outcome
from pknd.storage.store.records.relayed import (
    Due,
    Outdated,
    due_remarks,
    is_passed_on,
    opened,
    outdated_relays,
    vouching_for,
)

_AT_ONCE = 16
"""Remarks relayed in one transaction, which takes some 10 ms."""
_GATHER_SECONDS = 0.05
"""Delay before relaying. Records come in bursts, and sending the user's own goes first."""


class RemarkRelay:
    """Forwarder of comments and ratings on the user's items to the items' other readers."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        announce: Callable[[Sequence[Record]], None],
    ) -> None:
        self._env = env
        self._announce = announce
        self._people = people

    async def run(self) -> None:
        """Keep forwarding readers' comments and ratings until the daemon stops."""
        changed = self._env.store.changes.wakeup(Topic.REMARKS, Topic.OWN_ITEMS, Topic.PEOPLE)
        while True:
            # Pending work is derived from the stored records, so a restart neither repeats nor loses any.
            while await self._env.store.read(self._is_due):
                await self._env.store.pause.wait()
                written = await self._env.store.write(self._write)
                if not written:
                    break
                self._announce(written)
            await changed.wait(gather=_GATHER_SECONDS)

    def _is_due(self, db: sqlite3.Connection) -> bool:
        me = self._env.keys.author
        return bool(due_remarks(db, me, most=1) or outdated_relays(db, me, most=1))

    def _write(self, db: sqlite3.Connection) -> list[Record]:
        """Prepare the next batch of comments and ratings to forward. Return the records to send to peers."""
        me = self._env.keys.author
        written: list[Record] = []
        for due in due_remarks(db, me, most=_AT_ONCE):
            written += self._pass_on(db, due)
        for outdated in outdated_relays(db, me, most=_AT_ONCE):
            retraction = outdated.retraction
            if retraction is not None and not is_passed_on(db, me, retraction.record.id):
                written += self._pass_on(db, retraction)
            written += self._take_back(db, outdated)
        return written

    def _pass_on(self, db: sqlite3.Connection, due: Due) -> list[Record]:
        record = self._signed(
            KIND,
            Unknown(),
            due.audience,
            due.item,
            expires=due.record.expires,
            extra=carried(due.record, vouching_for(db, due.record)),
        )
        if opened(record.block) is None:
            # Readers would keep it without effect, and the next look would write it again.
            log.event("remarks.not_passed_on", LogLevel.WARNING, remark=cid_text(due.record.id))
            return []
        return self._seal(db, record)[1]

    def _take_back(self, db: sqlite3.Connection, outdated: Outdated) -> list[Record]:
        record = self._signed("retraction", Retraction(), outdated.audience, outdated.id)
        outcome, written = self._seal(db, record)
        if not outcome.removed:
            raise RuntimeError(f"a passed-on remark was not removed: {outcome.status}")
        return written

    def _signed(
        self,
        kind: str,
        body: Body,
        audience: str,
        item: Cid,
        *,
        expires: int | None = None,
        extra: dict[str, Value] | None = None,
    ) -> Record:
        return sign_record(
            author=self._env.keys.author,
            key=self._env.keys.device_key,
            time=self._env.now(),
            kind=kind,
            body=body,
            audience=audience,
            item=item,
            expires=expires,
            extra=extra,
        )

    def _seal(self, db: sqlite3.Connection, record: Record) -> tuple[Outcome, list[Record]]:
        """Encrypt a record for its audience and store it. Return the outcome and the records to send."""
        env, view, audience = self._env, self._people.view, record.audience or TRUSTED
        epoch, grants = current_epoch(db, env, audience, view.readers(audience))
        nonce = env.random_bytes(NONCE_BYTES)
        sealed = seal_record(record, epoch=epoch, key=env.keys.device_key, nonce=nonce)
        outcome, travelling = ingest_own(db, env, record, sealed, near=view.near)
        return outcome, [*grants, *travelling]
