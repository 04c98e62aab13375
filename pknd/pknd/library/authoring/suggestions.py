"""Suggested changes of an item, with its owner's decisions."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.suggestions import ACCEPTED, DECLINED, Patch, patch_of
from pkn_protocol.text.patches import hunks_of
from pkn_protocol.values import value_class
from pknd.storage.store.records.lookup import Held, get, versions
from pknd.storage.store.records.owners import owner_of
from pknd.storage.store.records.remarks import own_remarks

OPEN = "open"


@value_class
class Suggested:
    """A comment that suggests a change of the versions `base`."""

    record: Record
    base: tuple[Cid, ...]
    patch: Patch
    decision: Record | None

    @property
    def state(self) -> str:
        return mark_of(self.decision) or OPEN


def suggestions_among(db: sqlite3.Connection, comments: Sequence[Held]) -> list[Suggested]:
    """Pick the suggestions from comments on one item."""
    found = [
        (one.record, one.record.body.base, patch)
        for one in comments
        if isinstance(one.record.body, Comment)
        and (patch := patch_of(one.record))
        and hunks_of(patch.diff) is not None
    ]
    decided = decisions_on(db, comments[0].record.item_id) if found else {}
    return [Suggested(record, base, patch, decided.get(record.id)) for record, base, patch in found]


def decisions_on(db: sqlite3.Connection, item: Cid) -> dict[Cid, Record]:
    """Find the owner's reply to each suggestion. An acceptance counts before a refusal."""
    owner = owner_of(db, item)
    replies = [] if owner is None else own_remarks(db, item, "comment", owner)
    return {
        one.record.body.about: one.record
        for mark in (DECLINED, ACCEPTED)
        for one in replies
        if isinstance(one.record.body, Comment) and one.record.body.mark == mark
    }


def accepted_by_version(db: sqlite3.Connection, item: Cid) -> dict[Cid, Record]:
    """Find the suggestion that each version came from."""
    return {
        version: held.record
        for cid, reply in decisions_on(db, item).items()
        if isinstance(reply.body, Comment) and (held := get(db, cid)) is not None
        for version in reply.body.base
    }


def mark_of(reply: Record | None) -> str | None:
    return reply.body.mark if reply is not None and isinstance(reply.body, Comment) else None


def keeps_edits(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether edits of an item outlast a change of its file, because other people write on it."""
    if any(one.shown and one.record.kind == "page" for one in versions(db, item)):
        return True
    return ACCEPTED in map(mark_of, decisions_on(db, item).values())
