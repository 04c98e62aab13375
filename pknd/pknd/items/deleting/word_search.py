"""Search of a team, its sections and the user's drafts for the words that an admin wants to erase.

The search also reports the occurrences that will not be erased.
"""

import sqlite3
from collections.abc import AsyncIterator, Sequence
from functools import partial
from hashlib import blake2b
from itertools import batched

from pkn_protocol.amounts import count, summarise_names
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.losses import ELSEWHERE, INSIDE_WORDS, NOT_CLEANED, WordHit, WordsLeft
from pkn_protocol.control.work import Progress, RetractedItem, RetractRequest
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.text.gaps import GAP
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.items.deleting.erasing_folders import FolderErasure, warn_of_folder_names
from pknd.items.deleting.erasing_words import (
    WordSearchResult,
    circle_items,
    plan_word_erasure,
    search_texts,
)
from pknd.items.deleting.plans import DeletionOutcome, Erasure
from pknd.items.deleting.private_parts import plan_private_erasure, read_private_parts
from pknd.items.deleting.recent_words import RecentlyErasedWords
from pknd.items.deleting.rescued_history import circles_of_histories
from pknd.items.deleting.typed_text import list_draft_texts
from pknd.items.deleting.words import WordMatcher
from pknd.items.editing.filing import FolderChanges
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.social.circles.control.work_report import count_waiting_changes
from pknd.social.trust.audiences import audience_label, find_circle
from pknd.social.trust.view import PeopleView
from pknd.storage.store.drafts import draft_rows, read_step_tree
from pknd.storage.store.private_drafts import erase_words_in_draft, private_drafts
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.store import Store

_BATCH_SIZE = 50
_MAX_LISTED_TITLES = 10
_MAX_HITS = 200
"""Maximum number of matching lines that are shown for one page."""
_UNSEARCHABLE_WARNING = "pkn cannot search {files} completely, so check for the words yourself: "
_PICTURES_NOT_SEARCHED_WARNING = (
    "pkn searched the typed text of {files}, so check any pictures and scanned pages yourself: "
)
_UNERASED_WARNING_BY_REASON = {
    INSIDE_WORDS: "the letters stay inside longer words, in {titles}",
    ELSEWHERE: "the words stay in the {place}, in {titles}; erase them there too, or ask an admin of it",
    NOT_CLEANED: "the words are still in {titles}",
}


class WordSearch:
    """One search for the words that an admin wants to erase. It plans an erasure for each page with hits.

    With `is_verification`, the search checks a finished erasure, and reports each hit as a leftover.
    """

    def __init__(
        self, store: Store, view: PeopleView, request: RetractRequest, *, is_verification: bool = False
    ) -> None:
        self._store = store
        self._view = view
        self._is_recheck_after_erasure = is_verification
        self._is_dry_run = request.dry_run
        self._words = WordMatcher(request.words or "", inside=request.inside_words)
        circle = find_circle(view, request.circle or "")
        if view.me not in circle.admins:
            admins = view.join_names(circle.admins) or "for one"
            raise DomainError(
                ErrorCode.NOT_YOURS,
                f"only an admin of {circle.name} can erase words",
                f"ask {admins}; if this is a password or a key, change it now",
            )
        team = followed_team(circle) or circle.id
        sections = view.sections_of(circle.id)
        self._searched_circles = list(
            dict.fromkeys((circle.id, team, *(section.id for section in view.sections_of(team))))
        )
        self._target_circles = {
            circle.id,
            *(section.id for section in sections if request.sections and view.me in section.admins),
        }
        self._confirmed_hit_digests = None if request.shown is None else set(request.shown.split())
        self.digests = list[str]()
        """For each page or draft that is to be cleaned, a hash of its hits.

        The client sends the hashes back with the user's confirmation, so that changed hits are noticed.
        """
        self._problems = list[str]()
        self._unsearchable_files: dict[str, dict[Cid, str]] = {
            _UNSEARCHABLE_WARNING: {},
            _PICTURES_NOT_SEARCHED_WARNING: {},
        }
        self._unerased_hits = list[tuple[str, WordsLeft]]()
        self.plans = list[tuple[str, Erasure, tuple[WordHit, ...]]]()
        """The planned erasures, each as (page title, plan, hits)."""
        self._drafts = dict[str, RetractedItem]()
        self._private_parts = dict[Cid, RetractedItem]()
        self._circle_by_history = dict[Cid, str]()
        self.folders = list[RetractedItem]()
        """The folders that are to be renamed or retitled, as `folder_changes` plans it."""
        self.folder_changes = FolderChanges()

    async def run(self) -> AsyncIterator[Progress]:
        store = self._store
        items = await store.read(
            lambda db: [item for circle in self._searched_circles for item in circle_items(db, circle)]
        )
        self._circle_by_history = await store.read(lambda db: circles_of_histories(db, store.files))
        items += (
            note for note, circle in self._circle_by_history.items() if circle in self._searched_circles
        )
        for number, batch in enumerate(batched(items, _BATCH_SIZE)):
            yield Progress(
                number * _BATCH_SIZE,
                len(items),
                "searching again" if self._is_recheck_after_erasure else "searching",
            )
            await store.read(partial(self._search_items, items=batch))
        await store.read(self._search_drafts)
        await store.read(self._search_legacy_drafts)
        for circle in self._searched_circles:
            await store.read(partial(self._search_folders, circle=circle))
        await store.read(self._warn_of_waiting_changes)

    def replan(self, db: sqlite3.Connection, item: Cid) -> Erasure | None:
        """Search a changed item again and return its new plan.

        Return None if the item has no hits left, or if its hits are no longer those that the user confirmed.
        """
        self.plans = []
        self._search_items(db, [item])
        return self.plans[0][1] if self.plans else None

    def remember_words(self, recent: RecentlyErasedWords) -> None:
        recent.add(self._words, self._target_circles)

    def clean_drafts(self, db: sqlite3.Connection) -> None:
        for name in self._drafts:
            erase_words_in_draft(db, name, partial(self._words.erase_from, media_type=MARKDOWN))

    def plan_private_parts(self, db: sqlite3.Connection) -> list[UnsignedRecord]:
        return [
            draft for item in self._private_parts for draft in plan_private_erasure(db, item, self._words)
        ]

    @property
    def private_texts(self) -> list[RetractedItem]:
        """The user's drafts, properties and hidden comments that are to be cleaned."""
        return [*self._drafts.values(), *self._private_parts.values()]

    @property
    def leftovers(self) -> tuple[WordsLeft, ...]:
        return tuple(leftover for _, leftover in self._unerased_hits)

    @property
    def warnings(self) -> list[str]:
        groups = dict[tuple[str, str], dict[str, None]]()
        for circle, leftover in self._unerased_hits:
            circle_label = (
                f"{'section' if followed_team(self._view.circles.get(circle)) else 'team'} "
                f"{leftover.audience}"
            )
            groups.setdefault((leftover.reason, circle_label if leftover.reason == ELSEWHERE else ""), {})[
                repr(leftover.title)
            ] = None
        file_warnings = (
            warning.format(files=count(len(titles), "file")) + ", ".join(sorted(titles.values()))
            for warning, titles in self._unsearchable_files.items()
            if titles
        )
        return [*self._problems, *file_warnings] + [
            _UNERASED_WARNING_BY_REASON[reason].format(
                place=circle_label, titles=summarise_names(list(titles), _MAX_LISTED_TITLES)
            )
            for (reason, circle_label), titles in groups.items()
        ]

    def _search_items(self, db: sqlite3.Connection, items: Sequence[Cid]) -> None:
        for state in (state_of(db, item) for item in items):
            finding = plan_word_erasure(db, self._store.files, state, self._words, self._view)
            ref = cid_text(state.item)
            title = self._words.erase_from(state.text_merge.title)
            circle = state.circle or self._circle_by_history.get(state.item, "")
            own_hits = search_texts(self._words, read_private_parts(db, state.item))
            if own_text := self._decide_private_erasure(ref, f"{title} (private parts)", circle, own_hits):
                self._private_parts[state.item] = own_text
            can_erase = finding.plan is not None
            if self._decide_erasure(ref, title, circle, finding, can_erase=can_erase) and finding.plan:
                self.plans.append((title, finding.plan, self._hits_for_display(finding.hits)))
            if (finding.is_partly_searched or finding.may_have_pictures) and circle in self._target_circles:
                self._unsearchable_files[
                    _UNSEARCHABLE_WARNING if finding.is_partly_searched else _PICTURES_NOT_SEARCHED_WARNING
                ][state.item] = repr(title)
            if finding.problem is not None and circle in self._target_circles:
                self._problems.append(f"{title!r} (pkn:{ref}): {finding.problem}")

    def _search_folders(self, db: sqlite3.Connection, circle: str) -> None:
        erasure = FolderErasure(db, circle, self._words)
        paths = set[str]()
        for path, finding in erasure.search().items():
            title = f"{self._words.erase_from(path[1:])} (folder)"
            if self._decide_erasure("", title, circle, finding, can_erase=True):
                paths.add(path)
                self.folders.append(self._describe_cleaning("", title, circle, finding, "for all members"))
        erasure.plan(self.folder_changes, paths)
        self._problems += warn_of_folder_names(db, circle, self._words)

    def _warn_of_waiting_changes(self, db: sqlite3.Connection) -> None:
        waiting = sum(count_waiting_changes(db, self._view, circle) for circle in self._target_circles)
        if waiting:
            self._problems.append(
                f"the words may stay in {count(waiting, 'late change')} by former members or readers; "
                "if you accept late changes, erase the words again"
            )

    def _search_drafts(self, db: sqlite3.Connection) -> None:
        circles_by_label = {
            audience_label(self._view, circle_id): circle_id for circle_id in self._searched_circles
        }
        for draft in private_drafts(db):
            base = draft.base
            circle = (
                state_of(db, base.item).circle if base else circles_by_label.get(draft.fields.get("to", ""))
            )
            if circle is None or circle not in self._searched_circles:
                continue
            texts = (
                draft.content.full_text,
                draft.fields.get("message"),
                base.content.full_text if base and base.content else None,
            )
            search_result = search_texts(self._words, [("draft", text) for text in texts])
            ref = cid_text(base.item) if base else ""
            title = f"{self._words.erase_from(draft.content.title) or 'Untitled'} (draft)"
            if own_text := self._decide_private_erasure(ref, title, circle, search_result):
                self._drafts[draft.id] = own_text

    def _decide_private_erasure(
        self, ref: str, title: str, circle: str, finding: WordSearchResult
    ) -> RetractedItem | None:
        """Describe the erasure in a text that only the user has. Return None if it is not to be cleaned."""
        if not self._decide_erasure(ref, title, circle, finding, can_erase=True):
            return None
        return self._describe_cleaning(ref, title, circle, finding, "on your computers only")

    def _describe_cleaning(
        self, ref: str, title: str, circle: str, finding: WordSearchResult, extent: str
    ) -> RetractedItem:
        return RetractedItem(
            ref,
            title,
            audience_label(self._view, circle),
            0,
            act=DeletionOutcome.CLEANED.value,
            notes=(f"gets {GAP} in place of the words, {extent}",),
            hits=self._hits_for_display(finding.hits),
        )

    def _search_legacy_drafts(self, db: sqlite3.Connection) -> None:
        """Report the drafts from release 0.4 that contain the words.

        Those drafts cannot be cleaned here. They are stored as editing steps, which only the browser's editor
        can turn into text.
        """
        cleaned_refs = {draft.id for draft in self._drafts.values()}
        for row in (candidate for candidate in draft_rows(db) if candidate.survived_drops is not None):
            state = state_of(db, row.item)
            ref = cid_text(row.item)
            if (
                state.circle in self._searched_circles
                and ref not in cleaned_refs
                and (tree := read_step_tree(db, row.number))
            ):
                finding = search_texts(self._words, [("draft", text) for text in list_draft_texts(tree)])
                title = f"{self._words.erase_from(state.text_merge.title)} (draft)"
                self._decide_erasure(ref, title, state.circle or "", finding, can_erase=False)
                if finding.hits:
                    self._problems.append(
                        f"{title!r} is from pkn 0.4: discard it, or open it and erase again"
                    )

    def _decide_erasure(
        self, ref: str, title: str, circle: str, finding: WordSearchResult, *, can_erase: bool
    ) -> bool:
        """Tell whether to erase the words in a page. Record any hits that will not be erased as leftovers."""
        is_target = circle in self._target_circles
        make_leftover = partial(WordsLeft, ref, title, audience_label(self._view, circle))
        if finding.spared_hits and is_target:
            self._unerased_hits.append(
                (circle, make_leftover(INSIDE_WORDS, self._hits_for_display(finding.spared_hits, mask="…")))
            )
        will_erase = (
            can_erase
            and is_target
            and bool(finding.hits)
            and self._are_hits_confirmed(ref, title, finding.hits)
        )
        will_erase = will_erase and not self._is_recheck_after_erasure
        if finding.hits and not will_erase:
            self._unerased_hits.append(
                (
                    circle,
                    make_leftover(
                        NOT_CLEANED if is_target else ELSEWHERE,
                        self._hits_for_display(finding.hits, mask="…"),
                    ),
                )
            )
        return will_erase

    def _are_hits_confirmed(self, ref: str, title: str, hits: Sequence[WordHit]) -> bool:
        """Tell whether a page's hits are the same that the user confirmed.

        Edits to lines without a hit do not matter.
        """
        lines = sorted({(hit.before, hit.words, hit.after) for hit in hits})
        self.digests.append(digest := blake2b(repr((ref, lines)).encode(), digest_size=8).hexdigest())
        if self._confirmed_hit_digests is None or digest in self._confirmed_hit_digests:
            return True
        self._problems.append(f"the hits in {title!r} have changed since you saw them; erase the words again")
        return False

    def _hits_for_display(self, hits: Sequence[WordHit], mask: str = GAP) -> tuple[WordHit, ...]:
        """Shorten a list of hits for display, and mask the searched words unless this is a dry run.

        In a dry run the user must see the words in order to decide. The output of a real run often ends up in
        a script's log.
        """
        listed_hits = hits[:_MAX_HITS]
        mask_words = self._words.mask_in
        if not self._is_dry_run:
            # A hit without words is a quote, which may hold a part of them.
            listed_hits = [
                WordHit(hit.place, mask_words(hit.before) if hit.words else "", mask, mask_words(hit.after))
                for hit in listed_hits
            ]
        omitted_count = len(hits) - len(listed_hits)
        return (
            *listed_hits,
            *([WordHit("more", f"{omitted_count} further lines", "", "")] if omitted_count else ()),
        )
