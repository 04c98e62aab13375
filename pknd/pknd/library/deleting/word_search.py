"""Search for erased words in a team, its sections and the user's drafts, and the report of what stays."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncIterator, Sequence
from functools import partial
from hashlib import blake2b

from pkn_protocol.amounts import count, summarise_names
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.losses import ELSEWHERE, INSIDE_WORDS, NOT_CLEANED, WordHit, WordsLeft
from pkn_protocol.control.work import Progress, RetractedItem, RetractRequest
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.text.gaps import GAP
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.library.deleting.erasing_words import Finding, circle_items, find_words, hits_in, note_on_folders
from pknd.library.deleting.plans import Act, Erasure
from pknd.library.deleting.recent_words import RecentWords
from pknd.library.deleting.typed import all_text
from pknd.library.deleting.words import Words
from pknd.social.trust.audiences import audience_label, find_circle
from pknd.social.trust.view import PeopleView
from pknd.storage.store.drafts import draft_rows, read_tree
from pknd.storage.store.private_drafts import clean_private_draft, private_drafts
from pknd.storage.store.records.states import state_of
from pknd.storage.store.rows import parts
from pknd.storage.store.store import Store

_SEARCHED_AT_ONCE = 50
_MAX_LISTED_TITLES = 10
_MAX_HITS = 200
"""Limit on the lines that are shown of one page."""
_UNREAD = "pkn cannot search {files} completely, so check for the words yourself: "
_TEXT_ONLY = "pkn searched the typed text of {files}, so check any pictures and scanned pages yourself: "
_REASONS = {
    INSIDE_WORDS: "the letters stay inside longer words, in {titles}",
    ELSEWHERE: "the words stay in the {place}, in {titles}; erase them there too, or ask an admin of it",
    NOT_CLEANED: "the words are still in {titles}",
}


class WordSearch:
    """One search. With `is_check` the erasure is over, and all that it finds is left."""

    def __init__(
        self, store: Store, view: PeopleView, request: RetractRequest, *, is_check: bool = False
    ) -> None:
        self._store, self._view, self._is_check, self._is_plan = store, view, is_check, request.dry_run
        self._words = Words(request.words or "", inside=request.inside_words)
        circle = find_circle(view, request.circle or "")
        if view.me not in circle.admins:
            admins = view.listed(circle.admins) or "for one"
            raise DomainError(
                ErrorCode.NOT_YOURS,
                f"only an admin of {circle.name} can erase words",
                f"ask {admins}; if this is a password or a key, change it now",
            )
        team, sections = followed_team(circle) or circle.id, view.sections_of(circle.id)
        self._searched = list(dict.fromkeys((circle.id, team, *(one.id for one in view.sections_of(team)))))
        self._covered = {
            circle.id,
            *(one.id for one in sections if request.sections and view.me in one.admins),
        }
        self._agreed = None if request.shown is None else set(request.shown.split())
        self.digests = list[str]()
        """One for the hits of each page or draft that is to be cleaned."""
        self._problems = list[str]()
        self._unread: dict[str, dict[Cid, str]] = {_UNREAD: {}, _TEXT_ONLY: {}}
        self._left = list[tuple[str, WordsLeft]]()
        self.plans = list[tuple[str, Erasure, tuple[WordHit, ...]]]()
        """Each with its page's title and hits."""
        self.drafts = dict[str, RetractedItem]()

    async def run(self) -> AsyncIterator[Progress]:
        store = self._store
        items = await store.read(
            lambda db: [item for one in self._searched for item in circle_items(db, one)]
        )
        for number, some in enumerate(parts(items, _SEARCHED_AT_ONCE)):
            yield Progress(
                number * _SEARCHED_AT_ONCE, len(items), "searching again" if self._is_check else "searching"
            )
            await store.read(partial(self._search_items, items=some))
        await store.read(self._search_drafts)
        await store.read(self._search_trees)
        for circle in self._searched:
            self._problems += await store.read(partial(note_on_folders, circle=circle, words=self._words))

    def plan_again(self, db: sqlite3.Connection, item: Cid) -> Erasure | None:
        """Search an item that has changed. Return None if it has no hits left that the user agreed to."""
        self.plans = []
        self._search_items(db, [item])
        return self.plans[0][1] if self.plans else None

    def note_words(self, recent: RecentWords) -> None:
        recent.note(self._words, self._covered)

    def clean_drafts(self, db: sqlite3.Connection) -> None:
        for name in self.drafts:
            clean_private_draft(db, name, partial(self._words.cleaned, media_type=MARKDOWN))

    @property
    def left(self) -> tuple[WordsLeft, ...]:
        return tuple(one for _, one in self._left)

    @property
    def warnings(self) -> list[str]:
        groups = dict[tuple[str, str], dict[str, None]]()
        for circle, one in self._left:
            place = f"{'section' if followed_team(self._view.circles.get(circle)) else 'team'} {one.audience}"
            groups.setdefault((one.reason, place if one.reason == ELSEWHERE else ""), {})[repr(one.title)] = (
                None
            )
        unread = (
            warning.format(files=count(len(titles), "file")) + ", ".join(sorted(titles.values()))
            for warning, titles in self._unread.items()
            if titles
        )
        return [*self._problems, *unread] + [
            _REASONS[reason].format(place=place, titles=summarise_names(list(titles), _MAX_LISTED_TITLES))
            for (reason, place), titles in groups.items()
        ]

    def _search_items(self, db: sqlite3.Connection, items: Sequence[Cid]) -> None:
        for state in (state_of(db, item) for item in items):
            found = find_words(db, self._store.files, state, self._words, self._view)
            ref, title = cid_text(state.item), self._words.cleaned(state.text_merge.title)
            if (
                self._goes(ref, title, state.circle or "", found, can_go=found.plan is not None)
                and found.plan
            ):
                self.plans.append((title, found.plan, self._shown(found.hits)))
            if (found.is_unread or found.may_have_pictures) and state.circle in self._covered:
                self._unread[_UNREAD if found.is_unread else _TEXT_ONLY][state.item] = repr(title)
            if found.problem is not None and state.circle in self._covered:
                self._problems.append(f"{title!r} (pkn:{ref}): {found.problem}")

    def _search_drafts(self, db: sqlite3.Connection) -> None:
        named = {audience_label(self._view, one): one for one in self._searched}
        for draft in private_drafts(db):
            base = draft.base
            circle = state_of(db, base.item).circle if base else named.get(draft.fields.get("to", ""))
            if circle is None or circle not in self._searched:
                continue
            texts = (
                draft.present.full_text,
                draft.fields.get("message"),
                base.content.full_text if base and base.content else None,
            )
            found = hits_in(self._words, [("draft", text) for text in texts])
            ref, title = (
                cid_text(base.item) if base else "",
                f"{self._words.cleaned(draft.present.title) or 'Untitled'} (draft)",
            )
            if self._goes(ref, title, circle, found, can_go=True):
                note, label = (
                    f"your draft gets {GAP} in place of the words",
                    audience_label(self._view, circle),
                )
                self.drafts[draft.id] = RetractedItem(
                    ref, title, label, 0, act=Act.CLEANED.value, notes=(note,), hits=self._shown(found.hits)
                )

    def _search_trees(self, db: sqlite3.Connection) -> None:
        """Name the drafts of release 0.4 with the words. Only an editor can turn their steps into text."""
        cleaned = {one.id for one in self.drafts.values()}
        for row in (one for one in draft_rows(db) if one.drops is not None):
            state, ref = state_of(db, row.item), cid_text(row.item)
            if state.circle in self._searched and ref not in cleaned and (tree := read_tree(db, row.number)):
                found = hits_in(self._words, [("draft", text) for text in all_text(tree)])
                title = f"{self._words.cleaned(state.text_merge.title)} (draft)"
                self._goes(ref, title, state.circle or "", found, can_go=False)
                if found.hits:
                    self._problems.append(
                        f"{title!r} is from pkn 0.4: discard it, or open it and erase again"
                    )

    def _goes(self, ref: str, title: str, circle: str, found: Finding, *, can_go: bool) -> bool:
        """Tell whether the words are to be erased in a page, and note those that stay."""
        is_covered, left = (
            circle in self._covered,
            partial(WordsLeft, ref, title, audience_label(self._view, circle)),
        )
        if found.spared and is_covered:
            self._left.append((circle, left(INSIDE_WORDS, self._shown(found.spared, mask="…"))))
        goes = can_go and is_covered and bool(found.hits) and self._is_agreed(ref, title, found.hits)
        goes = goes and not self._is_check
        if found.hits and not goes:
            self._left.append(
                (circle, left(NOT_CLEANED if is_covered else ELSEWHERE, self._shown(found.hits, mask="…")))
            )
        return goes

    def _is_agreed(self, ref: str, title: str, hits: Sequence[WordHit]) -> bool:
        """Tell whether the user's yes covers a page's hits. An edit of its other lines does not matter."""
        lines = sorted({(one.before, one.words, one.after) for one in hits})
        self.digests.append(digest := blake2b(repr((ref, lines)).encode(), digest_size=8).hexdigest())
        if self._agreed is None or digest in self._agreed:
            return True
        self._problems.append(f"the hits in {title!r} have changed since you saw them; erase the words again")
        return False

    def _shown(self, hits: Sequence[WordHit], mask: str = GAP) -> tuple[WordHit, ...]:
        """Hide the words unless the user is about to decide. A script's output often ends in a log."""
        shown, clean = hits[:_MAX_HITS], self._words.masked
        if not self._is_plan:
            # A hit without words is a quote, which may hold a part of them.
            shown = [
                WordHit(one.place, clean(one.before) if one.words else "", mask, clean(one.after))
                for one in shown
            ]
        more = len(hits) - len(shown)
        return (*shown, *([WordHit("more", f"{more} further lines", "", "")] if more else ()))
