"""Repair of the user's records that a wrong clock dated over a day ahead. Peers refuse such records.

A new edit alone would not repair an item. Peers would lack the version that the edit is based on, and a
future-dated move would win over all later moves. So this device signs each record again with the present
time, and deletes the original.
"""

import sqlite3
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from pkn_protocol.reconciliation.sums import REFUSED_AHEAD_MS
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import about_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import (
    ABOUT_KINDS,
    ITEM_KINDS,
    Comment,
    Item,
    Rating,
    Record,
    Retraction,
    Share,
    Tagging,
    Unknown,
)
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.recognised import is_recognised_part
from pkn_protocol.records.rosters import name_in
from pknd.storage.environment import Environment
from pknd.storage.own_records import OwnRecords, RecordRefused, sign_own
from pknd.storage.store.records.admission.former_members import DELETING_KINDS
from pknd.storage.store.records.admission.rejections import CORRECTED_KINDS
from pknd.storage.store.records.deleting.removal import remove_records
from pknd.storage.store.records.deleting.retract import undo_retraction
from pknd.storage.store.records.lookup import (
    CLOCK_CORRECTION_MS,
    COLUMNS,
    StoredRecord,
    get_record,
    stored_from_row,
)
from pknd.storage.store.social.circles import epoch_of

_REDATABLE_KINDS_SQL = ", ".join(
    f"'{kind}'" for kind in sorted(ITEM_KINDS.union(ABOUT_KINDS, DELETING_KINDS, [PLACE, HIDDEN]))
)
_OWN_RECORDS_SQL = f"author = :me AND +kind IN ({_REDATABLE_KINDS_SQL}) AND understood AND signer = :device"


class IneffectiveCopy(Exception):
    """Error raised when a redated copy of a record would have no effect.

    The transaction must be rolled back. If it were committed, each retry would leave further useless copies.
    """


def future_dated_items(db: sqlite3.Connection, env: Environment, now: int) -> list[Cid | None]:
    """List the items that have a future-dated record signed by this device.

    A record is future-dated if its time is so far after `now` that peers refuse it. An entry None stands for
    the records about folders, which belong to no item.
    """
    rows = db.execute(
        f"SELECT item FROM record INDEXED BY record_author WHERE {_OWN_RECORDS_SQL} AND time > :latest"  # noqa: S608
        " GROUP BY item ORDER BY min(rowid)",
        {"me": env.keys.author, "device": env.keys.device, "latest": now + REFUSED_AHEAD_MS},
    )
    return [item for (item,) in rows]


def replaced_future_rows(db: sqlite3.Connection, now: int) -> list[int]:
    """List the row ids of future-dated records, by any author, that their author has replaced.

    The store accepted these records because a clock was fast.
    """
    rows = db.execute(
        "SELECT DISTINCT record.rowid FROM author_total"  # noqa: S608
        " CROSS JOIN record INDEXED BY record_author USING (author)"
        " CROSS JOIN replaced ON old = record.id CROSS JOIN record AS copy ON copy.rowid = replaced.record"
        " WHERE record.time > ? AND copy.author = record.author AND copy.kind = record.kind"
        " AND copy.understood AND (copy.kind IN ('profile', 'vouch', 'recovery')"
        f"  OR copy.kind IN {CORRECTED_KINDS} AND copy.time < record.time - {CLOCK_CORRECTION_MS})",
        (now + REFUSED_AHEAD_MS,),
    )
    return [rowid for (rowid,) in rows]


def redate_item(db: sqlite3.Connection, env: Environment, item: Cid | None) -> list[Record]:
    """Replace an item's future-dated records with copies, oldest first. Return the records to send.

    Raises:
        IneffectiveCopy: a copy would have no effect.
        RecordError,
        BadEncoding: a copy would be too large.
    """
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record WHERE item IS :item AND {_OWN_RECORDS_SQL} ORDER BY rowid",  # noqa: S608
        {"me": env.keys.author, "device": env.keys.device, "item": item},
    )
    writer = CopyWriter(db, env)
    latest = env.now() + REFUSED_AHEAD_MS
    copy_ids: dict[Cid, Cid] = {}
    originals: list[StoredRecord] = []
    for stored in map(stored_from_row, rows.fetchall()):
        old = stored.record
        if old.by == env.keys.device and (old.time > latest or _needs_redated_copy_too(old, copy_ids)):
            copy_ids[old.id] = writer.write(_build_copy(old, copy_ids), stored).id
            if old.time > latest:
                originals.append(stored)
    for stored in originals:
        old = stored.record
        if old.is_item:
            # A drop also keeps the item's id valid, and reaches a peer whose clock was wrong too.
            about_field: dict[str, Value] = {"about": CidLink(copy_ids[old.id])}
            drop = replace(old, kind=DROP, body=Unknown(), item=old.item_id, replaces=(old.id,), dated=None)
            writer.write(replace(drop, extra=about_field), stored)
        elif old.kind in ABOUT_KINDS and not old.replaces:
            # Its edits and the copies on other machines go too, or the remark would stand twice.
            retraction = replace(old, kind="retraction", body=Retraction(), item=old.id, dated=None, extra={})
            writer.write(retraction, stored)
        elif get_record(db, old.id) is not None:
            remove_records(db, [stored.rowid])
            if isinstance(old.body, Retraction):
                undo_retraction(db, old)
    return writer.written


def _needs_redated_copy_too(record: Record, copied_ids: Collection[Cid]) -> bool:
    """Tell whether a correctly dated record needs a redated copy too.

    That is so if the copies of the records in `copied_ids` would undo this record's effect.
    """
    if record.kind == PLACE:
        return bool(copied_ids)
    if record.kind == HIDDEN:
        return about_of(record) in copied_ids
    if isinstance(record.body, Comment) and is_recognised_part(record):
        return record.body.about in copied_ids
    return record.kind not in DELETING_KINDS and any(cid in copied_ids for cid in record.replaces)


class CopyWriter:
    """Writer of redated copies of records.

    The copies get increasing times. Each copy is encrypted with the same keys as its original.
    """

    def __init__(self, db: sqlite3.Connection, env: Environment) -> None:
        self._db = db
        self._env = env
        self._time = env.now()
        self._own_records = OwnRecords(db, env)
        self.written = self._own_records.to_announce

    def write(self, template: Record, original: StoredRecord, time: int | None = None) -> Record:
        """Sign and store a copy of `original` that has the fields of `template`. Return the copy."""
        self._time += 1
        record = sign_own(
            self._env,
            template.kind,
            template.body,
            time=time or self._time,
            audience=template.audience,
            expires=template.expires,
            dated=template.dated,
            item=template.item,
            replaces=template.replaces,
            extra=dict(template.extra),
        )
        keys = [] if record.audience is None else self._sealing_keys(original)
        try:
            # The store refuses a record for a circle whose keys are all gone.
            self._own_records.store(record, keys[0] if keys else None)
        except RecordRefused as error:
            raise IneffectiveCopy from error
        for key in keys[1:]:
            self._own_records.reseal(record, key)
        if not self._db.execute("SELECT 1 FROM record WHERE id = ? AND understood", (record.id,)).fetchone():
            raise IneffectiveCopy
        return record

    def _sealing_keys(self, original: StoredRecord) -> list[EpochKey]:
        tags = self._db.execute(
            "SELECT scope FROM record WHERE inner = ? AND kind = 'sealed'", (original.rowid,)
        )
        return [epoch.key for (tag,) in tags.fetchall() if (epoch := epoch_of(self._db, tag))]


def _build_copy(old: Record, copy_ids: Mapping[Cid, Cid]) -> Record:
    """Build an unsigned copy of a record, as a template for `CopyWriter.write`.

    Where the record refers to an original in `copy_ids`, the copy refers to that original's copy instead.
    """

    def map_ids(ids: Sequence[Cid]) -> tuple[Cid, ...]:
        return tuple(copy_ids.get(cid, cid) for cid in ids)

    def map_links(value: Value) -> Value:
        if isinstance(value, list):
            return list(map(map_links, value))
        return CidLink(copy_ids.get(value.cid, value.cid)) if isinstance(value, CidLink) else value

    body = old.body
    new = replace(old, extra={name: map_links(field_value) for name, field_value in old.extra.items()})
    if isinstance(body, Item):
        if old.item is None and name_in(old.audience or "") is not None:
            body = replace(body, owner=old.author)
        return replace(new, body=body, item=old.item_id, replaces=(*map_ids(old.replaces), old.id)[:REPLACES])
    if old.kind == PLACE:
        return replace(new, replaces=(old.id,))
    if isinstance(body, Comment):
        body = replace(body, base=map_ids(body.base))
    if isinstance(body, Comment | Rating | Tagging | Share):
        body = replace(body, about=copy_ids.get(body.about, body.about))
        # A remark whose first version is repeated gets a new id, and the old one is retracted.
        if old.replaces and old.replaces[0] not in copy_ids:
            return replace(new, body=body, replaces=(*map_ids(old.replaces), old.id)[:REPLACES])
    return replace(new, body=body, replaces=map_ids(old.replaces))
