"""Background task that rebases stored drafts onto their pages, and deletes those no longer needed."""

import sqlite3
from collections.abc import Iterator
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.live.batches import clock_covers
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.comments import comments_in
from pknd.items.drafts.listing import unsaved_trees
from pknd.items.drafts.own_words import recover_unsaved_typing, save_words_as_note
from pknd.items.drafts.rebasing import RebaseStatus
from pknd.items.drafts.service import Drafts, RebasedDraft
from pknd.items.editing.stranded_files import find_stranded_files
from pknd.items.live.page import SUCCESSOR_WAIT_SECONDS, Page, read_page
from pknd.items.live.point import draft_point_of, trees_to_keep
from pknd.items.live.service import LiveEditing
from pknd.items.publishing.attachments import AttachmentPlan
from pknd.items.publishing.preconditions import no_new_links, same_heads
from pknd.items.publishing.publisher import Publisher
from pknd.items.service import Items
from pknd.items.versions.item_text import load_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store import private_drafts as stored
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import DraftRow, delete_drafts, draft_rows, mark_batches_published
from pknd.storage.store.private_drafts import PrivateDraft
from pknd.storage.store.records.items.links import linking_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.room import lacks_room

_CLOSED_DRAFT_RETENTION_MS = 10 * 60_000
"""How long to keep the editing steps of a shared draft that no browser tab has open any more.

The last tab may still reconnect, or submit its form.
"""
_TAB_SAVE_GRACE_MS = 3000
"""Time that a browser tab gets to save its text, after it sent its last batch of edits."""
_DEBOUNCE_SECONDS = 0.5


class DraftSweeper:
    """Background loop that rebases stored drafts, and deletes the drafts that are no longer needed.

    It also deletes their step trees (stored live-editing histories) and their unused files.
    """

    def __init__(
        self, env: Environment, publisher: Publisher, items: Items, live: LiveEditing, drafts: Drafts
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._live = live
        self._drafts = drafts
        self._retry_delays: list[float] = []
        self._failed_files: dict[Cid, bool] = {}
        """Files that could not be withdrawn. True means that one waits for room, else for the next start."""
        self._all_changes = env.store.changes.wakeup(
            Topic.DRAFTS, Topic.STATES, Topic.REMOVALS, Topic.REMARKS
        )

    async def run(self) -> None:
        store = self._env.store
        draft_changes = store.changes.wakeup(Topic.DRAFTS)
        while True:
            self._retry_delays = []
            for draft_id in (draft_ids := await store.read(stored.draft_ids)):
                async with self._drafts.lock:
                    await self._sweep_draft(draft_id)
            for item in (items := await store.read(stored.items_with_drafts)):
                async with self._live.rooms_lock, self._drafts.lock:
                    await self._sweep_edit_histories(item)
                    await self._drafts.update_drafted_items(item)
                await self._withdraw_stranded_files(item)
                await self._sweep_files(item)
            wakeup = self._all_changes if draft_ids or items else draft_changes
            await wakeup.wait(min(self._retry_delays, default=None), debounce=_DEBOUNCE_SECONDS)

    async def _sweep_draft(self, draft_id: str) -> None:
        drafts = self._drafts
        store = self._env.store

        def read(db: sqlite3.Connection) -> tuple[PrivateDraft, RebasedDraft, bool, bool] | None:
            if (draft := stored.private_draft(db, draft_id)) is None:
                return None
            return (
                draft,
                drafts.rebase(db, draft),
                bool(stored.draft_files(db, draft_id)),
                _is_saved_by_other_tab(db, draft),
            )

        if (draft_details := await store.read(read)) is None:
            return
        draft, rebased_draft, has_files, is_duplicate = draft_details
        if rebased_draft.status is RebaseStatus.ENDED and draft.base is not None:
            await drafts.keep_own_words(rebased_draft, draft.base.item)
        elif is_duplicate and not has_files:
            await store.write(lambda db: stored.delete_private_draft(db, draft_id))
        elif rebased_draft.status is RebaseStatus.WAITS:
            self._retry_delays.append(SUCCESSOR_WAIT_SECONDS)
        else:
            if rebased_draft.draft != draft:
                await store.write(partial(self._store_if_unchanged, original=draft, rebased=rebased_draft))
            # "Erase words" must find a colleague's typing in an open editor.
            if (
                rebased_draft.is_redundant
                and not has_files
                and not self._live.has_open_edits(draft_point_of(draft).clock)
            ):
                await drafts.delete_while_locked(rebased_draft)

    def _store_if_unchanged(
        self, db: sqlite3.Connection, original: PrivateDraft, rebased: RebasedDraft
    ) -> None:
        # "Erase words" may have changed the draft since it was read.
        if stored.private_draft(db, original.id) == original:
            self._drafts.store_draft(db, rebased)

    def _read_page(self, db: sqlite3.Connection, item: Cid) -> Page:
        return read_page(db, self._env.store.files, item, self._env.keys.author)

    async def _sweep_edit_histories(self, item: Cid) -> None:
        store = self._env.store
        now = self._env.now()

        def read(db: sqlite3.Connection) -> tuple[Page, list[DraftRow], list[DraftRow], bool]:
            page = self._read_page(db, item)
            bases = (draft.base for draft in stored.private_drafts(db, item) if draft.base is not None)
            is_any_base_erased = any(page.has_erased(base.versions) for base in bases)
            return page, draft_rows(db, item), trees_to_keep(db, page), is_any_base_erased

        page, rows, needed_rows, has_draft_on_erased_base = await store.read(read)
        published = page.published_clock
        if any(row.published_clock.get(tab, 0) < published.get(tab, 0) for row in rows for tab in row.clock):
            await store.write(partial(mark_batches_published, item=item, clock=published))
        for row in rows:
            is_erased = page.has_erased(row.versions, row.number)
            if not is_erased and (row in needed_rows or self._live.is_open(item)):
                continue
            # An erased version may have had its batches.
            may_have_erased_text = is_erased or (
                bool(page.erased) and not clock_covers(published, row.published_clock)
            )
            delete_at = row.time + (
                _TAB_SAVE_GRACE_MS if may_have_erased_text else _CLOSED_DRAFT_RETENTION_MS
            )
            delete_history = partial(delete_drafts, numbers=[row.number])
            if delete_at > now or has_draft_on_erased_base:
                self._retry_delays.append(
                    (delete_at - now) / 1000 if delete_at > now else SUCCESSOR_WAIT_SECONDS
                )
            elif not may_have_erased_text:
                await store.write(delete_history)
            elif row not in needed_rows:
                await save_words_as_note(self._env, self._publisher, item, (), delete_history)
            elif not page.awaits_text:
                passages = await store.read(
                    partial(recover_unsaved_typing, env=self._env, page=page, numbers=[row.number])
                )
                await save_words_as_note(self._env, self._publisher, item, passages, delete_history)
            else:
                self._retry_delays.append(SUCCESSOR_WAIT_SECONDS)

    async def _withdraw_stranded_files(self, item: Cid) -> None:
        """Make private the files that the user attached in a draft of a page that has since moved.

        When the draft is published, the files are copied for the page's new readers.
        """

        def read(db: sqlite3.Connection) -> list[AttachmentPlan]:
            stranded_files = [*find_stranded_files(db, item, self._env.keys.author).values()]
            if self._read_page(db, item).is_gone:
                stranded_files += _find_files_of_rescued_words(db, item)
            files = {file.item: file for file in stranded_files}
            return [
                AttachmentPlan(
                    version,
                    body_of(version.record),
                    PRIVATE,
                    preconditions=(same_heads(file), no_new_links(db, cid)),
                )
                for cid, file in files.items()
                if file.audience != PRIVATE and cid not in self._failed_files
                for version in load_versions(db, file.heads)
            ]

        for attachment in await self._env.store.read(read):
            file = attachment.stored.record.item_id
            try:
                await self._items.retracting.withdraw_attachment(
                    attachment, partial(stored.forget_early_file, file=file)
                )
            except DomainError as error:
                self._postpone_file(file, error)

    def _postpone_file(self, file: Cid, error: DomainError) -> None:
        log.failure("draft.file_stays", error)
        self._failed_files[file] = lacks_room(error)
        if lacks_room(error):
            self._env.store.room.call_when_freed(self._retry_files)

    def _retry_files(self) -> None:
        self._failed_files = {
            file: False for file, awaits_room in self._failed_files.items() if not awaits_room
        }
        self._all_changes.set()

    async def _sweep_files(self, item: Cid) -> None:
        """Retract the files that were shared during live editing, but that no version or draft embeds."""

        def read(db: sqlite3.Connection) -> dict[Cid, bool]:
            if not (files := set(stored.early_files(db, item)) - self._failed_files.keys()):
                return {}
            is_used_by_file = {file: True for file in files if linking_items(db, file)}
            if self._live.is_open(item) or unsaved_trees(db, self._read_page(db, item)):
                return is_used_by_file
            if any(row.time + _TAB_SAVE_GRACE_MS > self._env.now() for row in draft_rows(db, item)):
                self._retry_delays.append(_TAB_SAVE_GRACE_MS / 1000)
                return is_used_by_file
            texts = "\n".join(draft.content.text for draft in stored.private_drafts(db))
            return {file: False for file in files if cid_text(file) not in texts} | is_used_by_file

        for file, is_used in (await self._env.store.read(read)).items():
            try:
                if not is_used:
                    await self._items.retract(cid_text(file))
            except DomainError as error:
                if error.code not in (ErrorCode.RETRACTED, ErrorCode.NO_SUCH_ITEM):
                    self._postpone_file(file, error)
                    continue
            await self._env.store.write(partial(stored.forget_early_file, file=file))


def _find_files_of_rescued_words(db: sqlite3.Connection, page: Cid) -> Iterator[ItemState]:
    """Yield the files that were shared during live editing, and that only the user's private texts show."""
    texts = "\n".join(draft.content.text for draft in stored.private_drafts(db))
    for file in stored.early_files(db, page):
        audiences = {state_of(db, item).audience for item in linking_items(db, file)}
        if cid_text(file) in texts:
            audiences.add(PRIVATE)
        if audiences == {PRIVATE}:
            yield state_of(db, file)


def _is_saved_by_other_tab(db: sqlite3.Connection, draft: PrivateDraft) -> bool:
    """Tell whether `draft` is a duplicate, because another browser tab has saved all of its text.

    Both tabs must have been editing the same shared draft.
    """
    point = draft_point_of(draft)
    comments = set(comments_in(draft.content.text))
    if draft.base is None or point.is_ahead or not point.clock or draft.late_versions:
        return False
    other_drafts = (
        candidate for candidate in stored.private_drafts(db, draft.base.item) if candidate.id != draft.id
    )
    return any(
        clock_covers(draft_point_of(other).clock, point.clock)
        and comments <= set(comments_in(other.content.text))
        for other in other_drafts
    )
