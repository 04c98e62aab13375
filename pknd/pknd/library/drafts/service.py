"""Service that keeps the user's unpublished texts, and ends them (SPEC, Live, Private drafts)."""

from __future__ import annotations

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
from pknd.library.drafts.listing import STEPS, described, described_tree, unsaved_trees
from pknd.library.drafts.own_words import keep_rest, keep_words, known_start, rest_id
from pknd.library.drafts.rebasing import Fate, Rebasing, origin_of
from pknd.library.items import Items
from pknd.library.live.page import ARRIVAL_SECONDS, Page, read_page
from pknd.library.live.point import note_of, point_of, with_note
from pknd.library.live.service import Live
from pknd.library.live.stored import load_drafts
from pknd.library.publishing.preconditions import replanning
from pknd.library.publishing.publisher import Publisher
from pknd.storage.environment import Environment
from pknd.storage.store import private_drafts as stored
from pknd.storage.store.changes import Topic
from pknd.storage.store.drafts import delete_drafts, draft_rows, note_published
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.private_drafts import Base, Cause, DraftFile, PrivateDraft
from pknd.storage.store.records.drops import is_level_proven
from pknd.storage.store.records.lookup import time_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.versions import shown_level

_ENDED_MS = 10 * 60_000
"""Time to remember when a page was first found gone. A tab that comes later waits once more."""


@value_class
class Form:
    """A draft as its editor sent it. It names `versions`, and opened the draft at stamp `seen`."""

    draft: PrivateDraft
    versions: tuple[Cid, ...] = ()
    seen: str = ""


@value_class
class Outcome:
    """A draft that was brought up to its page. `start` is the start of the text as it was sent."""

    draft: PrivateDraft
    fate: Fate = Fate.STANDS
    is_spent: bool = False
    start: Base | None = None
    page: Page | None = None


class Drafts:
    def __init__(self, env: Environment, publisher: Publisher, items: Items, live: Live) -> None:
        self._env, self._publisher, self._items, self._live = env, publisher, items, live
        self.turn = asyncio.Lock()
        """Held from reading a draft to writing it."""
        self.items: set[str] = set()
        """The items with unpublished changes. Each view of a page asks, so they are kept in memory."""
        self._ended_at: dict[Cid, int] = {}

    async def base_of(self, item: Cid, versions: tuple[Cid, ...], content: DraftContent) -> Base:
        """Describe the text that an editor opens."""

        def level(db: sqlite3.Connection) -> int:
            if not all(time_of(db, cid) for cid in versions):
                return 0
            state = state_of(db, item)
            # A stand-in that has outlasted the drop lacks the erased words.
            return state.level if is_level_proven(db, state) else shown_level(db, state)

        return Base(item, versions, await self._env.store.read(level), content)

    async def check(self, form: Form) -> Outcome:
        """Bring a form's draft up to its page, and store nothing."""
        return await self._env.store.read(partial(self._check, form=form))

    async def settled(self, form: Form) -> Outcome:
        """Check a form, and wait a little for a text or a successor that is on its way."""
        outcomes: list[Outcome] = []

        async def has_arrived() -> bool:
            outcomes[:] = [await self.check(form)]
            return outcomes[0].fate is not Fate.WAITS

        await self._env.store.changes.until(
            has_arrived, Topic.COMMITS, seconds=ARRIVAL_SECONDS + 1, gather=0.2
        )
        return outcomes[0]

    def _check(self, db: sqlite3.Connection, form: Form) -> Outcome:
        draft, is_cleaned = _with_clock(db, form.draft), False
        if (old := stored.private_draft(db, draft.id)) is not None:
            tab, writer = draft.stamp.partition(".")[0], old.stamp.partition(".")[0]
            if is_cleaned := writer == Cause.CLEANED and old.stamp != form.seen:
                present = erase_as_in_saved(
                    draft.base.content if draft.base else None, draft.present, old.present
                )
                draft = replace(draft, present=present, fields={**draft.fields, "live": ""}, stamp=old.stamp)
            if is_cleaned or writer == tab or old.stamp == form.seen:
                draft = replace(draft, cause=old.cause, late=old.late)
            else:
                # Another tab has gone on with this draft, so both texts are kept.
                draft = replace(draft, id=tab)
        outcome = self.outcome(db, draft, form.versions)
        return replace(outcome, fate=Fate.MERGED) if is_cleaned and outcome.fate is Fate.STANDS else outcome

    def outcome(self, db: sqlite3.Connection, draft: PrivateDraft, versions: tuple[Cid, ...] = ()) -> Outcome:
        if (base := draft.base) is None:
            fate = Fate.STANDS
            if (origin := origin_of(draft)) is not None:
                copied = Rebasing(db, self._env.store.files, origin.item, self._env.keys.author)
                draft, fate = copied.copy_brought_up(draft, origin)
            return Outcome(draft, fate, is_spent=not draft.present.full_text.strip())
        rebasing = Rebasing(db, self._env.store.files, base.item, self._env.keys.author)
        start, page = rebasing.started(draft, base, versions or base.versions), rebasing.page
        draft, fate = rebasing.brought_up(replace(draft, base=start), start)
        if fate is Fate.ENDED and page.state.ended != ENDED_ERASED:
            # The page's successor may be on its way.
            since = self._ended_since(base.item)
            fate = Fate.WAITS if self._env.now() < since + ARRIVAL_SECONDS * 1000 else fate
        return Outcome(draft, fate, rebasing.is_spent(draft), start, page)

    def _ended_since(self, item: Cid) -> int:
        now = self._env.now()
        # Several reading threads come here.
        for one, since in self._ended_at.copy().items():
            if since + _ENDED_MS < now:
                self._ended_at.pop(one, None)
        return self._ended_at.setdefault(item, now)

    async def save(
        self, form: Form, names: Collection[str] = (), files: Mapping[DraftFile, bytes] | None = None
    ) -> Outcome:
        """Store a form's draft with the files of these `names`. `files` has those that are new."""

        def write(db: sqlite3.Connection) -> None:
            draft, old = outcome.draft, stored.private_draft(db, outcome.draft.id)
            if old is None or not _is_before(draft.stamp, old.stamp):
                self.put(db, outcome)
                stored.keep_draft_files(db, draft.id, names)
                for file, data in (files or {}).items():
                    stored.put_draft_file(db, draft.id, file.name, data, is_chosen=file.is_chosen)

        async with self.turn:
            outcome = await self.check(form)
            if outcome.fate is not Fate.ENDED:
                await self._env.store.write(write)
            if outcome.is_spent and not names:
                self._env.store.changes.tell(Topic.DRAFTS)
            elif outcome.draft.base is not None:
                self.items.add(cid_text(outcome.draft.base.item))
        return outcome

    def put(self, db: sqlite3.Connection, outcome: Outcome) -> None:
        stored.put_private_draft(db, outcome.draft)
        if outcome.fate is Fate.MERGED:
            self._release(db, outcome)
            erasure_needed(db)

    def _release(self, db: sqlite3.Connection, outcome: Outcome) -> None:
        """Let the trees go that have no batch of the user beyond a draft's."""
        if outcome.start is not None:
            note_published(db, outcome.start.item, point_of(outcome.draft).own(self._env.keys.author))

    def _delete(self, db: sqlite3.Connection, outcome: Outcome) -> None:
        self._release(db, outcome)
        stored.delete_private_draft(db, outcome.draft.id)
        if outcome.draft.cause is Cause.MIXED:
            erasure_needed(db)

    async def end(self, outcome: Outcome) -> None:
        """Delete a draft that was published or discarded, and take back the late versions behind it."""
        async with self.turn:
            await self.remove(outcome)

    async def remove(self, outcome: Outcome) -> None:
        draft = outcome.draft
        if draft.late and draft.base is not None:
            await replanning(partial(self._items.erasing.take_back, draft.base.item, draft.late))
        await self._env.store.write(partial(self._delete, outcome=outcome))
        if draft.base is not None:
            await self.recount(draft.base.item)

    async def recount(self, item: Cid) -> None:
        has_any = await self._env.store.read(lambda db: bool(self._open(db, item) or self._trees(db, item)))
        (self.items.add if has_any else self.items.discard)(cid_text(item))

    async def keep_own_words(self, outcome: Outcome, item: Cid) -> Cid | None:
        """End a draft whose page is gone. Return the private note with the user's words, if she had any."""
        draft, base = outcome.draft, outcome.start
        start = await self._env.store.read(lambda db: known_start(db, draft, base) if base else None)
        passages: list[str] = []
        if start is not None and not outcome.is_spent:
            passages = await asyncio.to_thread(find_added_passages, start, draft.present)

        def delete(db: sqlite3.Connection) -> None:
            keep_rest(db, self._env, item, draft, is_mixed=start is None and not outcome.is_spent)
            if base is not None and base.content is not None:
                self._release(db, outcome)
            stored.delete_private_draft(db, draft.id)

        self.items.discard(cid_text(item))
        return await keep_words(self._env, self._publisher, item, passages, delete)

    async def rest_of(self, draft: PrivateDraft) -> PrivateDraft | None:
        """Find the new draft that `keep_own_words` has left of one."""
        return await self._env.store.read(lambda db: stored.private_draft(db, rest_id(draft)))

    async def discard(self, name: str, form: Form | None = None) -> Draft:
        """Discard a draft. `form` is its open editor, which may have more typing than was saved."""
        store, view = self._env.store, self._publisher.people

        def find(db: sqlite3.Connection) -> tuple[Outcome | None, Draft]:
            draft = stored.private_draft(db, name)
            if found := self._check(db, form) if form else draft and self.outcome(db, draft):
                return found, described(db, found.draft, found.page, view)
            if tree := next((one for one in self._trees(db, None) if one.id == name), None):
                return None, tree
            raise DomainError(ErrorCode.NO_SUCH_ITEM, f"no draft matches {name!r}")

        outcome, shape = await store.read(find)
        if outcome is None:
            number = int(name.removeprefix(STEPS))
            for row in await store.read(draft_rows):
                if row.number == number:
                    await self._live.colleagues.discard(row.item, row.own)
            await store.write(lambda db: delete_drafts(db, [number]))
            self.items.discard(shape.item or "")
            store.changes.tell(Topic.DRAFTS)
        elif form is None and self._live.shows(point_of(outcome.draft).clock):
            raise DomainError(ErrorCode.CONFLICT, "this draft is open in an editor", "discard it there")
        else:
            if outcome.start is not None:
                own = point_of(outcome.draft).own(self._env.keys.author)
                await self._live.colleagues.discard(outcome.start.item, own)
            await self.end(outcome)
        return shape

    async def listed(self) -> DraftList:
        def read(db: sqlite3.Connection) -> list[Draft]:
            view = self._publisher.people
            texts = [described(db, one.draft, one.page, view) for one in self._open(db, None)]
            return sorted((*texts, *self._trees(db, None)), key=lambda one: -one.time)

        return DraftList(tuple(await self._env.store.read(read)))

    async def of(self, item: Cid | None) -> list[tuple[PrivateDraft, Draft]]:
        """List the drafts that an item's editor can open, newest first. For None, those of new texts."""

        def read(db: sqlite3.Connection) -> list[tuple[PrivateDraft, Draft]]:
            found = [one for one in self._open(db, item) if item is not None or one.draft.base is None]
            view = self._publisher.people
            return [(_resumable(db, one.draft), described(db, one.draft, one.page, view)) for one in found]

        return await self._env.store.read(read)

    async def files(self, draft: str) -> Sequence[DraftFile]:
        return await self._env.store.read(lambda db: stored.draft_files(db, draft))

    async def file(self, draft: str, name: str) -> bytes | None:
        return await self._env.store.read(lambda db: stored.read_draft_file(db, draft, name))

    async def note_early_file(self, file: Cid, item: Cid) -> None:
        await self._env.store.write(lambda db: stored.put_early_file(db, file, item))

    def _open(self, db: sqlite3.Connection, item: Cid | None) -> list[Outcome]:
        found = (self.outcome(db, one) for one in stored.private_drafts(db, item))
        return [one for one in found if not one.is_spent or stored.draft_files(db, one.draft.id)]

    def _trees(self, db: sqlite3.Connection, item: Cid | None) -> list[Draft]:
        items, env = {row.item for row in draft_rows(db, item)}, self._env
        pages = (read_page(db, env.store.files, one, env.keys.author) for one in items)
        return [
            described_tree(row, page, self._publisher.people)
            for page in pages
            for row in unsaved_trees(db, page)
            if not self._live.shows(row.clock)
        ]


def _is_before(stamp: str, other: str) -> bool:
    """Tell whether a tab's save was overtaken by a later one."""
    (tab, _, number), (other_tab, _, later) = stamp.partition("."), other.partition(".")
    return tab == other_tab and (len(number), number) < (len(later), later)


def _with_clock(db: sqlite3.Connection, draft: PrivateDraft) -> PrivateDraft:
    """Complete the note of an editor of release 0.4, which only counted the batches."""
    match note := note_of(draft):
        case {"key": str(key), "count": int(count)} if draft.base is not None and "clock" not in note:
            for tree in (one.tree for one in load_drafts(db, draft.base.item) if one.tree.key.hex() == key):
                clock = {tab.hex(): seq for tab, seq in clock_of(tree.batches(tree.line[:count])).items()}
                authors = {tab.hex(): did_key(author) for tab, author in tree.authors.items()}
                draft = with_note(draft, clock=clock, authors=authors)
    return draft


def _resumable(db: sqlite3.Connection, draft: PrivateDraft) -> PrivateDraft:
    """Tell the editor whether the draft's steps are still there."""
    point, rows = point_of(draft), draft_rows(db, draft.base.item) if draft.base else []
    if not point.is_ahead:
        draft = with_note(draft, since=draft.present.text)
    return (
        draft if any(point.clock.keys() & row.clock.keys() for row in rows) else with_note(draft, gone=True)
    )
