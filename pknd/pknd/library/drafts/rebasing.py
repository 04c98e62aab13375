"""A draft is brought up to its page: to versions made of it, an erasure, or a move (SPEC, Live)."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from enum import Enum, auto

from pkn_protocol.live.batches import clock_covers, is_same_draft, read_draft_clock
from pkn_protocol.live.drafts import DraftContent, find_added_passages, make_eraser, merge_draft
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.formats.capture.syntax.comments import comments_in, without_comments
from pknd.library.contents.hidden_comments import with_comments_of
from pknd.library.live.page import read_page, shows_text_before
from pknd.library.live.point import note_of, point_of, with_note
from pknd.library.versions.item_text import ItemText, current_text, held_versions, read_wording, text_of
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.private_drafts import Base, Cause, PrivateDraft, base_text, read_base
from pknd.storage.store.records.audience_changes import later_items
from pknd.storage.store.records.drops import drops_of
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.versions import shown_level

_MAX_MOVES = 16


class Fate(Enum):
    STANDS = auto()
    MERGED = auto()
    """Its start is gone. It now starts at the surviving text."""
    WAITS = auto()
    """The surviving text has not arrived."""
    ENDED = auto()
    """The page is gone, and the user can read no successor."""


class Rebasing:
    """One page, as its drafts need it, within one read of the store."""

    def __init__(self, db: sqlite3.Connection, files: BlockFiles, item: Cid, me: AuthorId) -> None:
        self._db, self._files, self._me = db, files, me
        self.page = read_page(db, files, item, me)

    def started(self, draft: PrivateDraft, base: Base, versions: tuple[Cid, ...]) -> Base:
        """Find the start of a form that names `versions`. `base` is the last one that its tab was told."""
        page, point = self.page, point_of(draft)
        is_current = set(versions) == set(page.state.text_merge.merged)
        if base.content is not None and self._is_outdated(base) and (point.clock or not is_current):
            return base
        # The start must have all that colleagues have published of the draft, in case that is erased.
        clocks = {
            cid: read_draft_clock(one) for cid, one in page.made.items() if is_same_draft(one, point.key)
        }
        made = [cid for cid, clock in clocks.items() if clock_covers(point.clock, clock)]
        if made and not note_of(draft).get("gone"):
            versions = (max(made, key=lambda cid: sum(clocks[cid].values())),)
        if (versions == base.versions and base.content is not None) or not (text := self._text(versions)):
            return base
        level = page.level if is_current or base.content is None else base.level
        return Base(base.item, versions, level, self._content(text))

    def brought_up(self, draft: PrivateDraft, base: Base) -> tuple[PrivateDraft, Fate]:
        page, state, level = self.page, self.page.state, self.page.level
        if (origin := origin_of(draft)) is not None and not held_versions(self._db, origin.versions):
            # It would bring back an earlier version that is erased by now. Only the typing is carried over.
            base = origin
            draft = replace(draft, base=base, place="edit", fields={**draft.fields, "origin": ""})
        if page.is_gone:
            if (new := self._successor()) is None:
                return draft, Fate.WAITS if page.is_arriving else Fate.ENDED
            state, cause = state_of(self._db, new), Cause.MOVED
            level = shown_level(self._db, state)
        elif state.level > level:
            # An edit of the stand-in would be late.
            return draft, Fate.WAITS
        elif self._is_outdated(base) or self._was_copied(draft, base):
            if page.is_arriving:
                return draft, Fate.WAITS
            stood_in = any(set(one.over) & set(base.versions) for one in self._word_drops())
            cause = Cause.ERASED if level > base.level or stood_in else Cause.DROPPED
        else:
            return self._after_publishing(draft, replace(base, level=level)), Fate.STANDS
        if (now := read_wording(self._db, self._files, state.text_merge)) is None:
            return draft, Fate.WAITS
        has_risen = max(page.state.max_level, level) > base.level or self._had_erased_words(base)
        if (since := point_of(draft).since) is not None:
            shared = self._merged(
                draft, base.content, replace(draft.present, text=since), now, has_risen=has_risen
            )
            draft = with_note(draft, since=shared.text)
        # The writer has yet to hear of new readers, or that her version was late.
        stays = cause is not Cause.MOVED and draft.cause in (Cause.MOVED, Cause.LATE)
        merged = replace(
            with_note(draft, gone=True),
            base=Base(state.item, now.ids, level, self._content(now)),
            present=self._merged(draft, base.content, draft.present, now, has_risen=has_risen),
            cause=draft.cause if stays else cause,
            late=() if cause is Cause.MOVED else draft.late,
        )
        return merged, Fate.MERGED

    def copy_brought_up(self, draft: PrivateDraft, origin: Base) -> tuple[PrivateDraft, Fate]:
        """Take out of a new text what it has copied from the page, and what is erased or restricted there."""
        state, present, start = self.page.state, draft.present, origin.content or DraftContent()
        is_affected = self.page.is_gone or state.max_level > min(origin.level, self.page.level)
        if is_affected and self.page.is_arriving:
            return draft, Fate.WAITS
        if self.page.is_gone:
            fields = {"origin": "", "to": ""}
            if (new := self._successor()) is None:
                present = DraftContent(text="\n\n".join(find_added_passages(start, present)))
            elif now := current_text(self._db, self._files, new):
                has_risen = self._had_erased_words(origin)
                present = present.cleaned(
                    make_eraser(start, present, self._content(now), has_new_erasure=has_risen)
                )
            elif (head := current_version(self._db, new)) and not is_complete(self._db, head.rowid):
                return draft, Fate.WAITS
        elif self.page.level > origin.level and (
            now := read_wording(self._db, self._files, state.text_merge)
        ):
            survivor = self._content(now)
            fields = {"origin": base_text(Base(state.item, now.ids, self.page.level, survivor))}
            present = present.cleaned(make_eraser(start, present, survivor, has_new_erasure=True))
        else:
            return draft, Fate.STANDS
        return replace(
            draft, present=present, cause=Cause.ORIGIN, fields={**draft.fields, **fields}
        ), Fate.MERGED

    def is_spent(self, draft: PrivateDraft) -> bool:
        """Tell whether a draft's text has nothing that the user could still publish."""
        start, point = draft.base.content if draft.base else None, point_of(draft)
        if start is not None and is_same(start, draft.present):
            return True
        comments = set(comments_in(draft.present.text)) - set(comments_in(start.text if start else ""))
        if not (point.is_ahead or comments) and clock_covers(self.page.published, point.own(self._me)):
            return True
        wording = self.page.state.text_merge
        if draft.base is None or draft.base.versions == wording.merged:
            return False
        now = read_wording(self._db, self._files, wording)
        return now is not None and is_same(self._content(now), draft.present)

    def _is_outdated(self, base: Base) -> bool:
        state = self.page.state
        if not self.page.is_gone and set(base.versions) == set(state.text_merge.merged):
            return False
        # The editor of a friend's page also starts from waiting edits, which go once they are taken in.
        is_missing = len(held_versions(self._db, base.versions)) < len(base.versions)
        is_missing &= base.content is None or state.circle is not None
        return is_missing or self.page.level > base.level or self.page.has_erased(base.versions)

    def _had_erased_words(self, base: Base) -> bool:
        """Ask the drops, since a page that has moved has no level."""
        return any(set(one.record.replaces) & set(base.versions) for one in self._word_drops())

    def _word_drops(self) -> list[Drop]:
        return [one for one in drops_of(self._db, self.page.state.item, by_admins=True) if one.cleaned]

    def _was_copied(self, draft: PrivateDraft, base: Base) -> bool:
        """Tell whether an admin copied a late edit's lines and erased it. That raises no level."""
        if base.content is None or len(held_versions(self._db, draft.late)) == len(draft.late):
            return False
        added = set(draft.present.text.splitlines()) - set(base.content.text.splitlines())
        now = read_wording(self._db, self._files, self.page.state.text_merge)
        return now is not None and not added.isdisjoint(self._content(now).text.splitlines())

    def _after_publishing(self, draft: PrivateDraft, base: Base) -> PrivateDraft:
        """Keep only the typing beside the batches, once versions have these. Or lines would double."""
        point, state = point_of(draft), self.page.state
        since = point.since if point.is_ahead else draft.present.text
        is_published = bool(point.clock) and clock_covers(self.page.published, point.clock)
        is_published = is_published and not shows_text_before(self._db, state, self.page.made)
        now = read_wording(self._db, self._files, state.text_merge) if is_published else None
        if now is None or since is None or base.content is None:
            return replace(draft, base=base)
        start = replace(base.content if point.is_ahead else draft.present, text=since)
        return replace(
            draft,
            base=Base(state.item, now.ids, self.page.level, self._content(now)),
            present=self._merged(draft, start, draft.present, now, has_risen=False),
            fields={**draft.fields, "live": ""},
        )

    def _successor(self) -> Cid | None:
        item = self.page.state.item
        for _ in range(_MAX_MOVES):
            if not (later := later_items(self._db, item)):
                break
            if not state_of(self._db, item := later[0]).ended:
                return item
        return None

    def _text(self, versions: Sequence[Cid]) -> ItemText | None:
        held = [one for one in held_versions(self._db, versions) if one.record.is_item]
        is_whole = [one.record.item_id for one in held] == [self.page.state.item] * len(versions)
        return text_of(self._db, self._files, held) if is_whole else None

    def _content(self, text: ItemText) -> DraftContent:
        own = text.own_text(self._db, self._files, self._me)
        return DraftContent(text.title, text.tags, own.replace("\r\n", "\n"))

    def _merged(
        self,
        draft: PrivateDraft,
        start: DraftContent | None,
        present: DraftContent,
        now: ItemText,
        *,
        has_risen: bool,
    ) -> DraftContent:
        """Merge the texts without their hidden comments, which could otherwise land in code and be read."""

        def bare(content: DraftContent) -> DraftContent:
            return replace(content, text=without_comments(content.text, now.media_type).replace("\r\n", "\n"))

        texts = start and bare(start), bare(present), bare(DraftContent(now.title, now.tags, now.text))
        late = [body_of(one.record) for one in held_versions(self._db, draft.late)]
        is_shared = point_of(draft).has_company or any(one.writers for one in late)
        merged = merge_draft(*texts, has_new_erasure=has_risen, is_shared=is_shared)
        clean = make_eraser(*texts, has_new_erasure=has_risen, is_shared=is_shared)
        return replace(merged, text=with_comments_of(clean(present.text), merged.text, now.media_type))


def origin_of(draft: PrivateDraft) -> Base | None:
    with suppress(ValueError, RecursionError):
        return read_base(draft.fields.get("origin", ""))
    return None


def is_same(one: DraftContent, other: DraftContent) -> bool:
    return (one.title, one.tags, one.text.rstrip()) == (other.title, other.tags, other.text.rstrip())
