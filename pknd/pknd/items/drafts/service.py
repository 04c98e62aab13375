"""Service that saves, lists and deletes the user's unpublished texts (SPEC, Live, Private drafts)."""

import asyncio
import sqlite3
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.drafts import Draft, DraftList
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.live.batches import clock_of
from pkn_protocol.live.drafts import DraftContent, erase_as_in_saved, find_added_passages
from pkn_protocol.records.ids import Cid, cid_text, did_key
from pkn_protocol.records.model import ENDED_ERASED
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.items.drafts.listing import TREE_ID_PREFIX, describe_draft, describe_tree, unsaved_trees
from pknd.items.drafts.own_words import (
    find_base_content,
    leftover_draft_id,
    save_leftover_draft,
    save_words_as_note,
)
from pknd.items.drafts.rebasing import DraftRebaser, RebaseStatus, copied_from
from pknd.items.live.page import SUCCESSOR_WAIT_SECONDS, Page, read_page
from pknd.items.live.point import draft_point_of, read_live_state, with_live_state
from pknd.items.live.service import LiveEditing
from pknd.items.live.stored import load_drafts
from pknd.items.publishing.preconditions import retry_on_conflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.service import Items
from pknd.storage.environment import Environment
from pknd.storage.store import private_drafts as stored
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import delete_drafts, draft_rows, mark_batches_published
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.private_drafts import DraftBase, DraftCause, DraftFile, PrivateDraft
from pknd.storage.store.records.deleting.drops import is_level_proven
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.versions import shown_level
from pknd.storage.store.records.lookup import time_of

_GONE_PAGE_RETENTION_MS = 10 * 60_000
"""How long to remember the time at which a page was first found to be gone.

That time starts a short wait for the page's new copy, in case the page has moved. Once the time is forgotten,
the wait starts again.
"""


@value_class
class DraftForm:
    """A draft as the browser's editor submitted it."""

    draft: PrivateDraft
    versions: tuple[Cid, ...] = ()
    """The versions of the page that the editor says it is editing."""
    opened_stamp: str = ""
    """The draft's `stamp` (browser tab and number of its last save) when the editor opened the draft."""


@value_class
class RebasedDraft:
    """A draft after its changes were carried over to the current text of its page."""

    draft: PrivateDraft
    status: RebaseStatus = RebaseStatus.STANDS
    is_redundant: bool = False
    """Whether the draft has no changes left to publish."""
    original_base: DraftBase | None = None
    """The text and versions that the draft was based on before this rebase."""
    page: Page | None = None


class Drafts:
    """Service that saves the user's private drafts, and rebases them when their pages change."""

    def __init__(self, env: Environment, publisher: Publisher, items: Items, live: LiveEditing) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._live = live
        self.lock = asyncio.Lock()
        """Lock that is held from reading a draft until writing it back."""
        self.drafted_items: set[str] = set()
        """Ids of the items with unpublished changes. The set is in memory, since every page view needs it."""
        self._gone_time_by_page: dict[Cid, int] = {}

    async def build_base(self, item: Cid, versions: tuple[Cid, ...], content: DraftContent) -> DraftBase:
        """Build a new draft's base (its starting point) from the text and versions that an editor opens."""

        def read_level(db: sqlite3.Connection) -> int:
            if not all(time_of(db, cid) for cid in versions):
                return 0
            state = state_of(db, item)
            # A stand-in that has outlasted the drop lacks the erased words.
            return state.level if is_level_proven(db, state) else shown_level(db, state)

        return DraftBase(item, versions, await self._env.store.read(read_level), content)

    async def rebase_form(self, form: DraftForm) -> RebasedDraft:
        """Rebase a form's draft onto its page, without storing it."""
        return await self._env.store.read(partial(self._rebase_form, form=form))

    async def rebase_when_ready(self, form: DraftForm) -> RebasedDraft:
        """Rebase a form's draft. Wait briefly if the page's text or a moved page's copy is missing."""
        results: list[RebasedDraft] = []

        async def has_arrived() -> bool:
            results[:] = [await self.rebase_form(form)]
            return results[0].status is not RebaseStatus.WAITS

        await self._env.store.changes.wait_until(
            has_arrived, Topic.COMMITS, seconds=SUCCESSOR_WAIT_SECONDS + 1, gather=0.2
        )
        return results[0]

    def _rebase_form(self, db: sqlite3.Connection, form: DraftForm) -> RebasedDraft:
        draft = _add_legacy_clock(db, form.draft)
        is_cleaned = False
        if (saved := stored.private_draft(db, draft.id)) is not None:
            tab = draft.stamp.partition(".")[0]
            saving_tab = saved.stamp.partition(".")[0]
            if is_cleaned := saving_tab == DraftCause.CLEANED and saved.stamp != form.opened_stamp:
                present = erase_as_in_saved(
                    draft.base.content if draft.base else None, draft.content, saved.content
                )
                draft = replace(
                    draft, content=present, fields={**draft.fields, "live": ""}, stamp=saved.stamp
                )
            if is_cleaned or saving_tab == tab or saved.stamp == form.opened_stamp:
                draft = replace(draft, cause=saved.cause, late_versions=saved.late_versions)
            else:
                # Another tab has changed this draft since, so both texts are kept.
                draft = replace(draft, id=tab)
        rebased_draft = self.rebase(db, draft, form.versions)
        return (
            replace(rebased_draft, status=RebaseStatus.MERGED)
            if is_cleaned and rebased_draft.status is RebaseStatus.STANDS
            else rebased_draft
        )

    def rebase(
        self, db: sqlite3.Connection, draft: PrivateDraft, versions: tuple[Cid, ...] = ()
    ) -> RebasedDraft:
        if (base := draft.base) is None:
            status = RebaseStatus.STANDS
            if (origin := copied_from(draft)) is not None:
                origin_rebaser = DraftRebaser(db, self._env.store.files, origin.item, self._env.keys.author)
                draft, status = origin_rebaser.rebase_copy(draft, origin)
            return RebasedDraft(draft, status, is_redundant=not draft.content.full_text.strip())
        rebaser = DraftRebaser(db, self._env.store.files, base.item, self._env.keys.author)
        resolved_base = rebaser.find_base(draft, base, versions or base.versions)
        page = rebaser.page
        draft, status = rebaser.rebase(replace(draft, base=resolved_base), resolved_base)
        if status is RebaseStatus.ENDED and page.state.ended != ENDED_ERASED:
            # The page's successor may be on its way.
            gone_since = self._time_page_was_found_gone(base.item)
            status = (
                RebaseStatus.WAITS if self._env.now() < gone_since + SUCCESSOR_WAIT_SECONDS * 1000 else status
            )
        return RebasedDraft(draft, status, rebaser.is_redundant(draft), resolved_base, page)

    def _time_page_was_found_gone(self, item: Cid) -> int:
        now = self._env.now()
        # Several reading threads call this at once.
        for ended_item, gone_time in self._gone_time_by_page.copy().items():
            if gone_time + _GONE_PAGE_RETENTION_MS < now:
                self._gone_time_by_page.pop(ended_item, None)
        return self._gone_time_by_page.setdefault(item, now)

    async def save(
        self,
        form: DraftForm,
        file_names: Collection[str] = (),
        new_files: Mapping[DraftFile, bytes] | None = None,
    ) -> RebasedDraft:
        """Store a form's draft and its attached files.

        `file_names` names all the attached files. `new_files` has the contents of the files that are not
        stored yet.
        """

        def write(db: sqlite3.Connection) -> None:
            draft = rebased.draft
            previous_draft = stored.private_draft(db, rebased.draft.id)
            if previous_draft is None or not _is_superseded(draft.stamp, previous_draft.stamp):
                self.store_draft(db, rebased)
                stored.retain_draft_files(db, draft.id, file_names)
                for file, data in (new_files or {}).items():
                    stored.put_draft_file(db, draft.id, file.name, data, is_chosen=file.is_chosen)

        async with self.lock:
            rebased = await self.rebase_form(form)
            if rebased.status is not RebaseStatus.ENDED:
                await self._env.store.write(write)
            if rebased.is_redundant and not file_names:
                self._env.store.changes.notify(Topic.DRAFTS)
            elif rebased.draft.base is not None:
                self.drafted_items.add(cid_text(rebased.draft.base.item))
        return rebased

    def store_draft(self, db: sqlite3.Connection, rebased: RebasedDraft) -> None:
        stored.put_private_draft(db, rebased.draft)
        if rebased.status is RebaseStatus.MERGED:
            self._mark_steps_published(db, rebased)
            schedule_erasure(db)

    def _mark_steps_published(self, db: sqlite3.Connection, rebased: RebasedDraft) -> None:
        """Mark the user's live-editing changes that a draft contains as published.

        A step tree (the stored history of a live-editing session) can be deleted once it has no unpublished
        changes by the user.
        """
        if rebased.original_base is not None:
            mark_batches_published(
                db, rebased.original_base.item, draft_point_of(rebased.draft).own_clock(self._env.keys.author)
            )

    def _delete(self, db: sqlite3.Connection, rebased: RebasedDraft) -> None:
        self._mark_steps_published(db, rebased)
        stored.delete_private_draft(db, rebased.draft.id)
        if rebased.draft.cause is DraftCause.MIXED:
            schedule_erasure(db)

    async def delete(self, rebased: RebasedDraft) -> None:
        """Delete a draft that was published or discarded.

        If the draft was made from late versions (edits that missed an erasure), withdraw those versions too.
        """
        async with self.lock:
            await self.delete_while_locked(rebased)

    async def delete_while_locked(self, rebased: RebasedDraft) -> None:
        """Delete a draft as `delete` does. The caller must hold `lock`."""
        draft = rebased.draft
        if draft.late_versions and draft.base is not None:
            await retry_on_conflict(
                partial(self._items.erasing.withdraw_late_versions, draft.base.item, draft.late_versions)
            )
        await self._env.store.write(partial(self._delete, rebased=rebased))
        if draft.base is not None:
            await self.update_drafted_items(draft.base.item)

    async def update_drafted_items(self, item: Cid) -> None:
        has_drafts = await self._env.store.read(
            lambda db: bool(self._pending_drafts(db, item) or self._describe_unsaved_trees(db, item))
        )
        (self.drafted_items.add if has_drafts else self.drafted_items.discard)(cid_text(item))

    async def keep_own_words(self, rebased: RebasedDraft, item: Cid) -> Cid | None:
        """Delete a draft whose page is gone, and save the user's own words from it as a private note.

        Return the note's id, or None if there is no note.
        """
        draft = rebased.draft
        base = rebased.original_base
        start = await self._env.store.read(lambda db: find_base_content(db, draft, base) if base else None)
        passages: list[str] = []
        if start is not None and not rebased.is_redundant:
            passages = await asyncio.to_thread(find_added_passages, start, draft.content)

        def delete(db: sqlite3.Connection) -> None:
            save_leftover_draft(
                db, self._env, item, draft, is_mixed=start is None and not rebased.is_redundant
            )
            if base is not None and base.content is not None:
                self._mark_steps_published(db, rebased)
            stored.delete_private_draft(db, draft.id)

        self.drafted_items.discard(cid_text(item))
        return await save_words_as_note(self._env, self._publisher, item, passages, delete)

    async def find_leftover(self, draft: PrivateDraft) -> PrivateDraft | None:
        """Find the new draft in which `keep_own_words` saved the remains of `draft`.

        The remains are the attached files, and a text in which the user's words could not be told from the
        page's.
        """
        return await self._env.store.read(lambda db: stored.private_draft(db, leftover_draft_id(draft)))

    async def discard(self, name: str, form: DraftForm | None = None) -> Draft:
        """Discard a draft.

        If an editor has the draft open, `form` is the editor's state. It may include typing that was not
        saved.
        """
        store = self._env.store
        view = self._publisher.people

        def find(db: sqlite3.Connection) -> tuple[RebasedDraft | None, Draft]:
            draft = stored.private_draft(db, name)
            if found_draft := self._rebase_form(db, form) if form else draft and self.rebase(db, draft):
                return found_draft, describe_draft(db, found_draft.draft, found_draft.page, view)
            if tree := next(
                (candidate for candidate in self._describe_unsaved_trees(db, None) if candidate.id == name),
                None,
            ):
                return None, tree
            raise DomainError(ErrorCode.NO_SUCH_ITEM, f"no draft matches {name!r}")

        rebased, description = await store.read(find)
        if rebased is None:
            number = int(name.removeprefix(TREE_ID_PREFIX))
            for row in await store.read(draft_rows):
                if row.number == number:
                    await self._live.colleagues.record_discarded(row.item, row.own_clock)
            await store.write(lambda db: delete_drafts(db, [number]))
            self.drafted_items.discard(description.item or "")
            store.changes.notify(Topic.DRAFTS)
        elif form is None and self._live.has_open_edits(draft_point_of(rebased.draft).clock):
            raise DomainError(ErrorCode.CONFLICT, "this draft is open in an editor", "discard it there")
        else:
            if rebased.original_base is not None:
                own_clock = draft_point_of(rebased.draft).own_clock(self._env.keys.author)
                await self._live.colleagues.record_discarded(rebased.original_base.item, own_clock)
            await self.delete(rebased)
        return description

    async def list_all(self) -> DraftList:
        def read(db: sqlite3.Connection) -> list[Draft]:
            view = self._publisher.people
            texts = [
                describe_draft(db, rebased.draft, rebased.page, view)
                for rebased in self._pending_drafts(db, None)
            ]
            return sorted((*texts, *self._describe_unsaved_trees(db, None)), key=lambda draft: -draft.time)

        return DraftList(tuple(await self._env.store.read(read)))

    async def list_for_editor(self, item: Cid | None) -> list[tuple[PrivateDraft, Draft]]:
        """List the drafts that an item's editor can open, newest first.

        If `item` is None, list the drafts of new texts.
        """

        def read(db: sqlite3.Connection) -> list[tuple[PrivateDraft, Draft]]:
            pending = [
                rebased
                for rebased in self._pending_drafts(db, item)
                if (item is not None or rebased.draft.base is None) and "about" not in rebased.draft.fields
            ]
            view = self._publisher.people
            return [
                (
                    _prepare_for_resuming(db, rebased.draft),
                    describe_draft(db, rebased.draft, rebased.page, view),
                )
                for rebased in pending
            ]

        return await self._env.store.read(read)

    async def list_files(self, draft_id: str) -> Sequence[DraftFile]:
        return await self._env.store.read(lambda db: stored.draft_files(db, draft_id))

    async def read_file(self, draft_id: str, name: str) -> bytes | None:
        return await self._env.store.read(lambda db: stored.read_draft_file(db, draft_id, name))

    async def record_early_file(self, file: Cid, item: Cid) -> None:
        """Remember a file that was published during live editing of the page `item`.

        Such a file is published before the text that embeds it, so that colleagues in the editor can see the
        file.
        """
        await self._env.store.write(lambda db: stored.put_early_file(db, file, item))

    def _pending_drafts(self, db: sqlite3.Connection, item: Cid | None) -> list[RebasedDraft]:
        me = self._env.keys.author
        all_drafts = (self.rebase(db, draft) for draft in stored.private_drafts(db, item))
        return [
            rebased
            for rebased in all_drafts
            if not rebased.is_redundant or stored.draft_files(db, rebased.draft.id)
            # Such a draft waits in the trash with its item.
            if not (rebased.page and rebased.page.state.is_in_own_trash and rebased.page.state.owner == me)
        ]

    def _describe_unsaved_trees(self, db: sqlite3.Connection, item: Cid | None) -> list[Draft]:
        items = {row.item for row in draft_rows(db, item)}
        env = self._env
        pages = (read_page(db, env.store.files, page_id, env.keys.author) for page_id in items)
        return [
            describe_tree(row, page, self._publisher.people)
            for page in pages
            for row in unsaved_trees(db, page)
            if not self._live.has_open_edits(row.clock)
        ]


def _is_superseded(stamp: str, other: str) -> bool:
    """Tell whether `other` marks a later save than `stamp`, by the same browser tab.

    A stamp has the form `TAB.NUMBER`.
    """
    (tab, _, number), (other_tab, _, other_number) = stamp.partition("."), other.partition(".")
    return tab == other_tab and (len(number), number) < (len(other_number), other_number)


def _add_legacy_clock(db: sqlite3.Connection, draft: PrivateDraft) -> PrivateDraft:
    """Add a vector clock to a draft from an editor of release 0.4, which only counted its edit batches."""
    match note := read_live_state(draft):
        case {"key": str(key), "count": int(count)} if draft.base is not None and "clock" not in note:
            for tree in (
                stored_draft.tree
                for stored_draft in load_drafts(db, draft.base.item)
                if stored_draft.tree.key.hex() == key
            ):
                clock = {tab.hex(): seq for tab, seq in clock_of(tree.batches(tree.line[:count])).items()}
                authors = {tab.hex(): did_key(author) for tab, author in tree.authors.items()}
                draft = with_live_state(draft, clock=clock, authors=authors)
    return draft


def _prepare_for_resuming(db: sqlite3.Connection, draft: PrivateDraft) -> PrivateDraft:
    """Add what the editor needs to resume a draft, such as whether the draft's editing steps still exist."""
    included_live_edits = draft_point_of(draft)
    rows = draft_rows(db, draft.base.item) if draft.base else []
    if not included_live_edits.is_ahead:
        draft = with_live_state(draft, since=draft.content.text)
    return (
        draft
        if any(included_live_edits.clock.keys() & row.clock.keys() for row in rows)
        else with_live_state(draft, gone=True)
    )
