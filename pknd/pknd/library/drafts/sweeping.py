"""Background task that brings stored drafts up to their pages, and deletes what has ended."""

from __future__ import annotations

import sqlite3
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.live.batches import clock_covers
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.comments import comments_in
from pknd.library.drafts.listing import unsaved_trees
from pknd.library.drafts.own_words import keep_words, typed_in_trees
from pknd.library.drafts.rebasing import Fate
from pknd.library.drafts.service import Drafts, Outcome
from pknd.library.editing.stranded_files import stranded_files
from pknd.library.items import Items
from pknd.library.live.page import ARRIVAL_SECONDS, Page, read_page
from pknd.library.live.point import needed_trees, point_of
from pknd.library.live.service import Live
from pknd.library.publishing.attachments import Attachment
from pknd.library.publishing.preconditions import no_new_links, same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.versions.item_text import held_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store import private_drafts as stored
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import DraftRow, delete_drafts, draft_rows, note_published
from pknd.storage.store.private_drafts import PrivateDraft
from pknd.storage.store.records.links import linking_items

_GRACE_MS = 10 * 60_000
"""Time to keep a tree after its last tab. That tab may still reconnect, or submit its form."""
_SAVING_MS = 3000
"""Time for a tab to save its text after its last batch."""
_GATHER_SECONDS = 0.5


class Sweeping:
    def __init__(
        self, env: Environment, publisher: Publisher, items: Items, live: Live, drafts: Drafts
    ) -> None:
        self._env, self._publisher, self._items = env, publisher, items
        self._live, self._drafts = live, drafts
        self._waits: list[float] = []
        self._stuck: set[Cid] = set()
        """Files that could not be taken back. The next start tries again."""

    async def run(self) -> None:
        store = self._env.store
        begun = store.changes.wakeup(Topic.DRAFTS)
        changed = store.changes.wakeup(Topic.DRAFTS, Topic.STATES, Topic.REMOVALS, Topic.REMARKS)
        while True:
            self._waits = []
            for name in (names := await store.read(stored.draft_ids)):
                async with self._drafts.turn:
                    await self._sweep_text(name)
            for item in (items := await store.read(stored.drafted_items)):
                async with self._live.door, self._drafts.turn:
                    await self._sweep_trees(item)
                    await self._drafts.recount(item)
                await self._withdraw_stranded(item)
                await self._sweep_files(item)
            wakeup = changed if names or items else begun
            await wakeup.wait(min(self._waits, default=None), gather=_GATHER_SECONDS)

    async def _sweep_text(self, name: str) -> None:
        drafts, store = self._drafts, self._env.store

        def read(db: sqlite3.Connection) -> tuple[PrivateDraft, Outcome, bool, bool] | None:
            if (draft := stored.private_draft(db, name)) is None:
                return None
            return draft, drafts.outcome(db, draft), bool(stored.draft_files(db, name)), _is_passed(db, draft)

        if (found := await store.read(read)) is None:
            return
        draft, outcome, has_files, is_passed = found
        if outcome.fate is Fate.ENDED and draft.base is not None:
            await drafts.keep_own_words(outcome, draft.base.item)
        elif is_passed and not has_files:
            await store.write(lambda db: stored.delete_private_draft(db, name))
        elif outcome.fate is Fate.WAITS:
            self._waits.append(ARRIVAL_SECONDS)
        else:
            if outcome.draft != draft:
                await store.write(partial(self._put, read=draft, outcome=outcome))
            # "Erase words" must find a colleague's typing in an open editor.
            if outcome.is_spent and not has_files and not self._live.shows(point_of(draft).clock):
                await drafts.remove(outcome)

    def _put(self, db: sqlite3.Connection, read: PrivateDraft, outcome: Outcome) -> None:
        # "Erase words" may have come between.
        if stored.private_draft(db, read.id) == read:
            self._drafts.put(db, outcome)

    def _page(self, db: sqlite3.Connection, item: Cid) -> Page:
        return read_page(db, self._env.store.files, item, self._env.keys.author)

    async def _sweep_trees(self, item: Cid) -> None:
        store, now = self._env.store, self._env.now()

        def read(db: sqlite3.Connection) -> tuple[Page, list[DraftRow], list[DraftRow], bool]:
            page = self._page(db, item)
            bases = (one.base for one in stored.private_drafts(db, item) if one.base is not None)
            waits = any(page.has_erased(one.versions) for one in bases)
            return page, draft_rows(db, item), needed_trees(db, page), waits

        page, rows, needed, has_waiting_text = await store.read(read)
        published = page.published
        if any(row.published.get(tab, 0) < published.get(tab, 0) for row in rows for tab in row.clock):
            await store.write(partial(note_published, item=item, clock=published))
        for row in rows:
            is_erased = page.has_erased(row.versions, row.number)
            if not is_erased and (row in needed or self._live.is_open(item)):
                continue
            # An erased version may have had its batches.
            is_suspect = is_erased or (bool(page.erased) and not clock_covers(published, row.published))
            due = row.time + (_SAVING_MS if is_suspect else _GRACE_MS)
            delete = partial(delete_drafts, numbers=[row.number])
            if due > now or has_waiting_text:
                self._waits.append((due - now) / 1000 if due > now else ARRIVAL_SECONDS)
            elif not is_suspect:
                await store.write(delete)
            elif row not in needed:
                await keep_words(self._env, self._publisher, item, (), delete)
            elif not page.is_arriving:
                typed = await store.read(
                    partial(typed_in_trees, env=self._env, page=page, numbers=[row.number])
                )
                await keep_words(self._env, self._publisher, item, typed, delete)
            else:
                self._waits.append(ARRIVAL_SECONDS)

    async def _withdraw_stranded(self, item: Cid) -> None:
        """Make the files of a moved page's draft private. Its publication copies them for the new readers."""

        def read(db: sqlite3.Connection) -> list[Attachment]:
            files = {file.item: file for file in stranded_files(db, item, self._env.keys.author).values()}
            return [
                Attachment(
                    held,
                    body_of(held.record),
                    PRIVATE,
                    preconditions=(same_heads(file), no_new_links(db, cid)),
                )
                for cid, file in files.items()
                if file.audience != PRIVATE and cid not in self._stuck
                for held in held_versions(db, file.heads)
            ]

        for attachment in await self._env.store.read(read):
            file = attachment.held.record.item_id
            try:
                await self._items.retracting.withdraw(
                    attachment, partial(stored.forget_early_file, file=file)
                )
            except DomainError as error:
                log.failure("draft.file_stays", error)
                self._stuck.add(file)

    async def _sweep_files(self, item: Cid) -> None:
        """Take back the files that were shared in the editor, and that no version or draft shows."""

        def read(db: sqlite3.Connection) -> dict[Cid, bool]:
            if not (files := set(stored.early_files(db, item)) - self._stuck):
                return {}
            used = {file: True for file in files if linking_items(db, file)}
            if self._live.is_open(item) or unsaved_trees(db, self._page(db, item)):
                return used
            if any(row.time + _SAVING_MS > self._env.now() for row in draft_rows(db, item)):
                self._waits.append(_SAVING_MS / 1000)
                return used
            texts = "\n".join(one.present.text for one in stored.private_drafts(db))
            return {file: False for file in files if cid_text(file) not in texts} | used

        for file, is_used in (await self._env.store.read(read)).items():
            try:
                if not is_used:
                    await self._items.retract(cid_text(file))
            except DomainError as error:
                if error.code not in (ErrorCode.RETRACTED, ErrorCode.NO_SUCH_ITEM):
                    log.failure("draft.file_stays", error)
                    self._stuck.add(file)
                    continue
            await self._env.store.write(partial(stored.forget_early_file, file=file))


def _is_passed(db: sqlite3.Connection, draft: PrivateDraft) -> bool:
    """Tell whether another tab of the same shared draft has saved all of this one's text."""
    point, comments = point_of(draft), set(comments_in(draft.present.text))
    if draft.base is None or point.is_ahead or not point.clock or draft.late:
        return False
    others = (one for one in stored.private_drafts(db, draft.base.item) if one.id != draft.id)
    return any(
        clock_covers(point_of(one).clock, point.clock) and comments <= set(comments_in(one.present.text))
        for one in others
    )
