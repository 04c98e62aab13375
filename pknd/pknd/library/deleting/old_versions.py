"""Deletes the old versions of the user's items."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.pages import Dropped, DropPlan
from pkn_protocol.control.references import split_version
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import name_hashes_of
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import MAX_FORMER_NAMES
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.targets import split_former_names
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ANALYSED_TEXT_BYTES
from pknd.formats.capture.syntax.comments import HTML, MARKDOWN, comment_spans
from pknd.library.deleting.losses import unsigned
from pknd.library.deleting.plans import Act, Erasure, rewritten
from pknd.library.deleting.service import Deleting
from pknd.library.publishing.preconditions import replanning
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import check_certain, find_item, find_record, is_old_id
from pknd.library.remarks.answer_notes import warn_of_lost_notes
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, StoredRecord, get_row, notices_before, versions
from pknd.storage.store.records.remarks import remarks_on
from pknd.storage.store.records.states import state_of

_MAX_ALERTS = 20
_READ_AT_ONCE = 500
_COPIES = "readers with an older pkn keep them until they update, and saved copies and backups stay"


def shared_comments_alert(item: Cid, title: str) -> Alert:
    step = NextStep(Step.DROP_VERSIONS, {"item": cid_text(item)})
    return Alert(
        "hidden-comments", f"{title!r} was shared with its hidden comments", Notice("take them back", step)
    )


class OldVersions:
    def __init__(self, env: Environment, publisher: Publisher, deleting: Deleting) -> None:
        self._env = env
        self._publisher = publisher
        self._deleting = deleting

    async def drop(self, ref: str) -> Dropped:
        """Delete the user's old versions of an item, on this machine and on the readers' machines.

        Raises DomainError if the user wrote no version, or if concurrent versions need merging first.
        """
        return await replanning(partial(self._drop, ref))

    async def _drop(self, ref: str) -> Dropped:
        store = self._env.store
        if split_version(ref)[1] is not None:
            raise DomainError(ErrorCode.BAD_REQUEST, f"{ref!r} is one version", "name it without the @")
        await store.read(partial(check_certain, typed=ref))
        if await store.read(partial(is_old_id, typed=ref)):
            # There is no undo, so an old id means the old item.
            notice = await store.read(partial(find_record, typed=ref, follow=False))
            old, signed = await self._drop_before(notice)
            await store.erase_traces()
            is_shared = bool(old) and notice.record.audience != PRIVATE
            quoted = await store.read(partial(self._quoted, items=[notice]))
            return Dropped(
                cid_text(notice.record.item_id),
                len(old),
                (_COPIES, *quoted, *signed) if is_shared else signed,
            )
        plan, head, others = await store.read(partial(self._plan, ref=ref))
        item, old, signed = cid_text(plan.state.item), plan.dropped, plan.warnings
        lost = await store.read(partial(self._lost_notes, plan=plan))
        files = (await self._deleting.erase(plan))[1] if old or plan.version is not None else []
        attached = [f"the attachment {one.title!r} {one.note}" for one in files]
        notices = await store.read(lambda db: notices_before(db, head.record.item_id))
        for notice in notices:
            more, warnings = await self._drop_before(notice)
            old, signed = old + more, signed + warnings
        await store.erase_traces()
        notes = [_COPIES] if old and head.record.audience != PRIVATE else []
        if names := sorted({self._publisher.people.name(one.record.author)[0] for one in others}):
            notes.append(f"the versions by {', '.join(names)} stay: each author drops their own")
        notes += await store.read(partial(self._quoted, items=[head, *notices]))
        return Dropped(item, len(old), (*dict.fromkeys(signed), *notes, *attached, *lost))

    async def lost_notes(self, ref: str) -> DropPlan:
        """Name the received and kept notes that dropping the old versions of a question would delete."""
        return await self._env.store.read(lambda db: DropPlan(self._lost_notes(db, self._plan(db, ref)[0])))

    def _lost_notes(self, db: sqlite3.Connection, plan: Erasure) -> tuple[str, ...]:
        return tuple(warn_of_lost_notes(db, self._publisher.people, plan.state.item, plan.dropped))

    def _quoted(self, db: sqlite3.Connection, items: list[StoredRecord]) -> list[str]:
        """Warn that suggestions and comments still quote lines of the deleted versions."""
        names = defaultdict[str, set[str]](set)
        for held in items:
            for one in remarks_on(db, held.record.item_id, now=self._env.now()).comments:
                if isinstance(body := one.record.body, Comment) and (body.patch is not None or body.quote):
                    what = (
                        "the changes sent by {} quote" if body.quote is None else "comments by {} may quote"
                    )
                    names[what].add(self._publisher.people.name(one.record.author)[0])
        return [
            f"{what.format(', '.join(sorted(who)))} old lines: each writer deletes their own"
            for what, who in names.items()
        ]

    async def _drop_before(self, notice: StoredRecord) -> tuple[tuple[Record, ...], tuple[str, ...]]:
        """Delete and return the user's versions that remain under an item's old id after an audience change.

        `notice` is the "This has moved" version that points to the new id. It is kept.
        Warnings about signatures are returned too.
        """
        item, me = notice.record.item_id, self._env.keys.author
        found, state = await self._env.store.read(lambda db: (versions(db, item), state_of(db, item)))
        mine = [one.record for one in reversed(found) if one.record.author == me and one != notice]
        own, warnings = await self._env.store.read(
            lambda db: unsigned(db, state, self._publisher.people, mine)
        )
        if own:
            await self._deleting.erasing.write(Erasure(state, Act.TAKEN_BACK, own, about=notice.record.id))
        return own, warnings

    async def alerts(self) -> list[Alert]:
        """Warn about items that an older pkn release shared with their hidden `<!-- -->` comments left in."""
        store, found = self._env.store, dict[Cid, str]()
        own = "SELECT rowid FROM record WHERE author = ? AND audience IS NOT ? AND kind IN "
        own += f"({ITEM_KIND_LIST})"
        rows = await store.read(
            lambda db: [row for (row,) in db.execute(own, (self._env.keys.author, PRIVATE))]
        )
        for at in range(0, len(rows), _READ_AT_ONCE):
            found |= await store.read(partial(self._with_comments, rows=rows[at : at + _READ_AT_ONCE]))
        alerts = [shared_comments_alert(item, title) for item, title in list(found.items())[:_MAX_ALERTS]]
        if more := len(found) - len(alerts):
            alerts.append(Alert("hidden-comments", f"{more} more texts were shared with hidden comments"))
        return alerts

    def _plan(self, db: sqlite3.Connection, ref: str) -> tuple[Erasure, StoredRecord, list[StoredRecord]]:
        """Plan to delete the user's old versions of the item `ref`.

        Return (the plan, the current version, the versions by other authors).
        """
        item, view = find_item(db, ref).record.item_id, self._publisher.people
        found, state = versions(db, item), state_of(db, item)
        others = [one for one in found if one.record.author != view.me]
        if len(others) == len(found):
            raise DomainError(
                ErrorCode.NOT_YOURS, "you wrote no version of it", "ask its author to drop them"
            )
        if len(state.heads) != 1:
            step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(item)})
            raise DomainError(ErrorCode.CONFLICT, f"it has {len(state.heads)} current versions", step)
        if state.readable_versions != state.heads:
            raise DomainError(ErrorCode.UNREACHABLE, "its newest text has not arrived", "try again later")
        head = next(one for one in found if one.record.id == state.main_head)
        body, is_own = body_of(head.record), head.record.author == view.me
        own = [one.record for one in reversed(found) if one.record.author == view.me]
        old, warnings = unsigned(db, state, view, [one for one in own if one.id != head.record.id])
        keeps_names = set(state.name_hashes[:MAX_FORMER_NAMES]) <= {
            *name_hashes_of(body),
            *split_former_names(body.formerly),
        }
        # Readers who do not see the author of the current version would be left without a text.
        if self._shares_comments(db, head) or (old and not keeps_names) if is_own else old:
            old, warnings = unsigned(db, state, view, own)
            version = rewritten(db, state, view, EditRequest())
            return Erasure(state, Act.TAKEN_BACK, old, version, warnings=warnings), head, others
        return Erasure(state, Act.TAKEN_BACK, old, about=head.record.id, warnings=warnings), head, others

    def _with_comments(self, db: sqlite3.Connection, rows: list[int]) -> dict[Cid, str]:
        return {
            held.record.item_id: held.record.body.title
            for row in rows
            if (held := get_row(db, row)) is not None
            and isinstance(held.record.body, Item)
            and self._shares_comments(db, held)
        }

    def _shares_comments(self, db: sqlite3.Connection, held: StoredRecord) -> bool:
        payload = held.record.body.payload if isinstance(held.record.body, Item) else None
        if payload is None or payload.type not in (MARKDOWN, HTML) or held.record.audience == PRIVATE:
            return False
        text = read_text(db, self._env.store.files, held, most=ANALYSED_TEXT_BYTES)
        return bool(comment_spans(text or "", payload.type))
