"""The only way in which the user's own records enter the store.

A record is signed by `sign_own`, and sealed and stored by `OwnRecords`. A refusal raises, so the transaction
is rolled back, and only stored records are announced. ruff forbids signing and sealing elsewhere.
"""

import sqlite3
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.bodies import NONCE_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.circles import EpochKey, seal_record  # noqa: TID251 - the one place that signs and seals
from pkn_protocol.records.codec import sign_record  # noqa: TID251 - the one place that signs and seals
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Body, Record
from pknd.base.errors import ComputerRemoved, DomainError
from pknd.storage.environment import Environment
from pknd.storage.store.records.admission.batch import IncomingRecord, ingest_many
from pknd.storage.store.records.admission.ingest import IngestOutcome, IngestStatus, ingest
from pknd.storage.store.records.admission.rejections import DEVICE_REMOVED
from pknd.storage.store.records.admission.removed_devices import removed_at
from pknd.storage.store.records.sync.past import is_taken_from_readers


class RecordRefused(DomainError):
    """Error for one of the user's records that the store does not take."""


def sign_own(
    env: Environment,
    kind: str,
    body: Body,
    *,
    time: int,
    audience: str | None = None,
    item: Cid | None = None,
    replaces: tuple[Cid, ...] = (),
    dated: int | None = None,
    expires: int | None = None,
    extra: dict[str, Value] | None = None,
) -> Record:
    """Sign a record as the user, with this device's key. This needs no transaction.

    Raises:
        RecordError, BadEncoding: the fields do not make a valid record.
    """
    return sign_record(
        author=env.keys.author,
        key=env.keys.device_key,
        time=time,
        kind=kind,
        body=body,
        audience=audience,
        item=item,
        replaces=replaces,
        dated=dated,
        expires=expires,
        extra=extra,
    )


def is_this_device_removed(db: sqlite3.Connection, env: Environment) -> bool:
    """Tell whether the store has the user's removal of this device, and so refuses what it signs."""
    return removed_at(db, env.keys.author, env.keys.device) is not None


class OwnRecords:
    """Writer of the user's signed records within one transaction.

    Its methods raise `ComputerRemoved` on a removed device, and `RecordRefused` for any other refusal.
    """

    def __init__(self, db: sqlite3.Connection, env: Environment, *, near: Collection[AuthorId] = ()) -> None:
        """`near` is passed on to `ingest`."""
        self._db = db
        self._env = env
        self._near = near
        self.to_announce: list[Record] = []
        """The stored records as peers get them. The caller announces them after the commit."""

    def store(self, record: Record, key: EpochKey | None = None) -> IngestOutcome:
        """Store a record, sealed with `key` if it has an audience."""
        sealed = self._seal(IncomingRecord(record), key)
        outcome = ingest(self._db, sealed.record, now=self._env.now(), inner=sealed.inner, near=self._near)
        self._accept(sealed, outcome)
        return outcome

    def store_many(self, records: Sequence[tuple[IncomingRecord, EpochKey | None]]) -> list[IngestOutcome]:
        """Store records with their keys like `store`, but with fewer statements."""
        batch = [self._seal(record, key) for record, key in records]
        outcomes = ingest_many(self._db, batch, now=self._env.now(), near=self._near)
        for sealed, outcome in zip(batch, outcomes, strict=True):
            self._accept(sealed, outcome)
        return outcomes

    def reseal(self, record: Record, key: EpochKey) -> None:
        """Give a record that was stored before to the holders of another key too.

        A record that the store no longer takes is skipped. It may have expired, or have been erased.
        """
        with suppress(RecordRefused):
            self.store(record, key)

    def _seal(self, plain: IncomingRecord, key: EpochKey | None) -> IncomingRecord:
        if key is None:
            return plain
        nonce = self._env.random_bytes(NONCE_BYTES)
        sealed = seal_record(plain.record, epoch=key, key=self._env.keys.device_key, nonce=nonce)
        return replace(plain, record=sealed, inner=plain.record)

    def _accept(self, sealed: IncomingRecord, outcome: IngestOutcome) -> None:
        """Queue a record's announcement if the store has added it or had it already, and else raise."""
        if outcome.status is IngestStatus.RETRACTED:
            raise RecordRefused(
                ErrorCode.RETRACTED, "it was deleted", "publish the text as a new page or note"
            )
        if outcome.reason == DEVICE_REMOVED:
            raise ComputerRemoved
        if outcome.status not in (IngestStatus.ADDED, IngestStatus.KNOWN):
            problem = f"the store refused your {sealed.cited_record.kind}: {outcome.reason or outcome.status}"
            raise RecordRefused(ErrorCode.CONFLICT, problem, "check this computer's clock")
        if not is_taken_from_readers(self._db, sealed.cited_record):
            self.to_announce.append(sealed.record)
