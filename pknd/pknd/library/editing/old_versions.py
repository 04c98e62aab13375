"""Deletes the old versions of the user's items."""

from __future__ import annotations

import sqlite3
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.pages import Dropped
from pkn_protocol.control.references import split_version
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.cbor import CidLink
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import in_drops
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Comment, Item, Unknown
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import ANALYSED_TEXT_BYTES
from pknd.formats.capture.syntax.comments import HTML, MARKDOWN, comment_spans
from pknd.library.editing.item_service import ItemService
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import (
    check_certain,
    find_item,
    find_record,
    is_old_id,
    version_numbers,
)
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, Held, get_row, notices_before, versions
from pknd.storage.store.records.remarks import remarks_on

_MOST_NAMED = 20
_READ_AT_ONCE = 500
_COPIES = "readers with an older pkn keep them until they update, and saved copies and backups stay"


class OldVersions:
    def __init__(self, env: Environment, publisher: Publisher, items: ItemService) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items

    async def drop(self, ref: str) -> Dropped:
        """Delete the user's old versions of an item, on this machine and on the readers' machines.

        Raises DomainError if the user wrote no version, or if concurrent versions need merging first.
        """
        store, me = self._env.store, self._env.keys.author
        if split_version(ref)[1] is not None:
            raise DomainError(ErrorCode.BAD_REQUEST, f"{ref!r} is one version", "name the item without the @")
        await store.read(partial(check_certain, typed=ref))
        if await store.read(partial(is_old_id, typed=ref)):
            # There is no undo, so an old id means the old item.
            notice = await store.read(partial(find_record, typed=ref, follow=False))
            old = await self._drop_before(notice)
            await store.erase_traces()
            is_shared = bool(old) and notice.record.audience != PRIVATE
            quoted = await store.read(partial(self._quoted, items=[notice]))
            return Dropped(cid_text(notice.record.item_id), len(old), (_COPIES, *quoted) if is_shared else ())
        head, old, others = await store.read(partial(self._plan, ref=ref))
        item = cid_text(head.record.item_id)
        is_own = head.record.author == me
        # Readers who do not see the author of the current version would be left without a text.
        if await store.read(partial(self._shares_comments, held=head)) if is_own else old:
            await self._items.edit(item, EditRequest(base=cid_text(head.record.id)))
            head, old, others = await store.read(partial(self._plan, ref=item))
        await self._write_drops(head, old)
        notices = await store.read(lambda db: notices_before(db, head.record.item_id))
        for notice in notices:
            old += await self._drop_before(notice)
        await store.erase_traces()
        notes = [_COPIES] if old and head.record.audience != PRIVATE else []
        if names := sorted({self._publisher.people.name(one.record.author)[0] for one in others}):
            notes.append(f"the versions by {', '.join(names)} stay: each author drops their own")
        notes += await store.read(partial(self._quoted, items=[head, *notices]))
        return Dropped(item, len(old), tuple(notes))

    def _quoted(self, db: sqlite3.Connection, items: list[Held]) -> list[str]:
        """Warn that other people's suggestions still quote lines of the deleted versions."""
        names = {
            self._publisher.people.name(one.record.author)[0]
            for held in items
            for one in remarks_on(db, held.record.item_id, now=self._env.now()).comments
            if isinstance(one.record.body, Comment) and one.record.body.patch is not None
        }
        who = ", ".join(sorted(names))
        return [f"the changes sent by {who} quote old lines: each writer retracts their own"] if who else []

    async def _drop_before(self, notice: Held) -> list[Cid]:
        """Delete the user's old versions of a moved item. The "This has moved" notice stays."""
        found = await self._env.store.read(partial(versions, item=notice.record.item_id))
        me = self._env.keys.author
        own = [one.record.id for one in reversed(found) if one.record.author == me and one != notice]
        await self._write_drops(notice, own)
        return own

    async def _write_drops(self, head: Held, old: list[Cid]) -> None:
        for named in in_drops(old):
            await self._publisher.write_record(
                DROP,
                Unknown(),
                audience=head.record.audience,
                item=head.record.item_id,
                replaces=named,
                extra={"about": CidLink(head.record.id)},
            )

    async def alerts(self) -> list[Alert]:
        """Warn about items whose author-only comments an earlier pkn release sent to readers."""
        store, found = self._env.store, dict[Cid, str]()
        own = "SELECT rowid FROM record WHERE author = ? AND audience IS NOT ? AND kind IN "
        own += f"({ITEM_KIND_LIST})"
        rows = await store.read(
            lambda db: [row for (row,) in db.execute(own, (self._env.keys.author, PRIVATE))]
        )
        for at in range(0, len(rows), _READ_AT_ONCE):
            found |= await store.read(partial(self._with_comments, rows=rows[at : at + _READ_AT_ONCE]))
        alerts = [
            Alert(
                "hidden-comments",
                f"{title!r} was shared with its hidden comments",
                Notice("take them back", NextStep(Step.DROP_VERSIONS, {"item": cid_text(item)})),
            )
            for item, title in list(found.items())[:_MOST_NAMED]
        ]
        if more := len(found) - len(alerts):
            alerts.append(Alert("hidden-comments", f"{more} more items were shared with hidden comments"))
        return alerts

    def _plan(self, db: sqlite3.Connection, ref: str) -> tuple[Held, list[Cid], list[Held]]:
        """Group an item's versions: the current one, the user's old ones, and other people's."""
        item, me = find_item(db, ref).record.item_id, self._env.keys.author
        found = versions(db, item)
        others = [one for one in found if one.record.author != me]
        if len(others) == len(found):
            raise DomainError(
                ErrorCode.NOT_YOURS, "you wrote no version of this item", "ask its author to drop them"
            )
        heads = [one for one in found if one.head]
        if len(heads) != 1:
            step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(item)})
            raise DomainError(ErrorCode.CONFLICT, f"it has {len(heads)} current versions", step)
        old = [one.record.id for one in found if one.record.author == me and not one.head]
        return heads[0], sorted(old, key=version_numbers(found, item).__getitem__), others

    def _with_comments(self, db: sqlite3.Connection, rows: list[int]) -> dict[Cid, str]:
        return {
            held.record.item_id: held.record.body.title
            for row in rows
            if (held := get_row(db, row)) is not None
            and isinstance(held.record.body, Item)
            and self._shares_comments(db, held)
        }

    def _shares_comments(self, db: sqlite3.Connection, held: Held) -> bool:
        payload = held.record.body.payload if isinstance(held.record.body, Item) else None
        if payload is None or payload.type not in (MARKDOWN, HTML) or held.record.audience == PRIVATE:
            return False
        text = read_text(db, self._env.store.files, held, most=ANALYSED_TEXT_BYTES)
        return bool(comment_spans(text or "", payload.type))
