"""Acceptance and refusal of suggested edits. Friends' edits to a wiki page are accepted automatically."""

import asyncio
import sqlite3
from dataclasses import replace
from functools import partial

from pkn_protocol.control.comments import Comment as CommentShape
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published
from pkn_protocol.control.pages import Merged, MergeRequest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.circles import circle_of_one
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.suggestions import ACCEPTED, DECISION_TEXTS, DECLINED
from pkn_protocol.text.merge import MergedText, merge_tags, merge_texts, merge_values
from pkn_protocol.text.patches import patched
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.contents.hidden_comments import with_earlier_comments
from pknd.items.editing.item_service import ItemService
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.references import exact_ref, find_record
from pknd.items.repairs import Retry
from pknd.items.versions.editors import accepting_device, controls_item
from pknd.items.versions.item_text import ItemText
from pknd.items.versions.shown_text import fetch_current_text, fetch_merged_text
from pknd.items.versions.suggestions import (
    OPEN,
    StoredSuggestion,
    apply_edits,
    edits_sent_by,
    suggestions_among,
)
from pknd.items.versions.texts import check_no_conflict_marks, compare_in_thread
from pknd.social.circles.members.read_only import check_writer
from pknd.social.people.future_records import future_dated_items
from pknd.social.trust.own_circles import TRUSTED
from pknd.storage.environment import Environment
from pknd.storage.store.records.discussion.remarks import remarks_on
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, stored_versions
from pknd.storage.store.room import lacks_room

_FETCH_TIMEOUT_SECONDS = 10.0


class SuggestionDecider:
    """Service that accepts or declines the edits that readers suggest."""

    def __init__(self, env: Environment, publisher: Publisher, items: ItemService) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._lock = asyncio.Lock()
        self._last_check_stats_by_page: dict[Cid, tuple[int, int]] = {}
        """For each page, (number of records, highest row id) at the last check.

        A page whose numbers are unchanged is not checked again.
        """

    async def accept(
        self, ref: str, request: MergeRequest, *, timeout_s: float, is_automatic: bool = False
    ) -> Merged:
        """Publish a reader's suggested edit as the item's next version.

        With `is_automatic`, raise DomainError if the titles conflict or an attachment is missing.
        """
        store = self._env.store
        async with self._lock:
            suggestion, head = await store.read(partial(self._find_acceptable_suggestion, ref=ref))
            item = head.record.item_id
            requested_versions = await store.read(
                lambda db: [find_record(db, other) for other in request.others]
            )
            if any(
                version.record.item_id != item or not version.record.is_item for version in requested_versions
            ):
                raise DomainError(ErrorCode.CONFLICT, "a suggestion is merged by itself", "name it alone")
            content_reader = self._items.contents
            current = await (
                fetch_merged_text(store, content_reader, requested_versions, timeout_s)
                if requested_versions
                else fetch_current_text(store, content_reader, item, timeout_s)
            )
            if current is None:
                raise DomainError(ErrorCode.UNREACHABLE, "it has no text on this computer")
            merged_refs = (
                cid_text(suggestion.record.id),
                *(exact_ref(version.record) for version in current.versions),
            )
            # To resolve conflicts, the caller passes the final text, and the merged versions in `others`.
            if (text := request.text) is None:
                base = await self._fetch_base_text(suggestion, current, timeout_s)
                # A title conflict is left for the user to decide.
                if (
                    is_automatic
                    and merge_values(base.title, [current.title, suggestion.patch.title or base.title])[1]
                ):
                    raise DomainError(ErrorCode.CONFLICT, "the text has got another title meanwhile")
                merge_result = await _apply_suggestion(suggestion, base, current)
                if merge_result.conflicts:
                    return Merged(cid_text(item), merged_refs, merge_result.conflicts, merge_result.text)
                text = merge_result.text
            else:
                check_no_conflict_marks(text, [current.text])
            publish_reply = await self._publish_version(
                suggestion, current, text, request.title, is_automatic=is_automatic
            )
            await self._publish_decision(
                suggestion, ACCEPTED, () if publish_reply.unchanged else (parse_cid(publish_reply.id),)
            )
            return Merged(cid_text(item), merged_refs, published=publish_reply, accepted=True)

    async def decline(self, ref: str) -> CommentShape:
        """Decline a reader's suggested edit."""
        async with self._lock:
            suggestion, _ = await self._env.store.read(partial(self._find_acceptable_suggestion, ref=ref))
            # All readers see this reply. The owner can still accept the suggestion later.
            if suggestion.state == OPEN:
                await self._publish_decision(suggestion, DECLINED, ())
        return await self._items.show_comment(ref)

    async def is_due(self) -> bool:
        return await self._env.store.read(self._read_page_stats) != self._last_check_stats_by_page

    async def repair(self) -> Retry | None:
        """Accept friends' edits to the user's wiki pages."""
        checked_pages, pending_edits = await self._env.store.read(self._find_pending_edits)
        needs_room = False
        awaits_text = False
        for record in pending_edits:
            ref = cid_text(record.id)
            try:
                # An edit that does not merge cleanly is left for the user to decide.
                await self.accept(ref, MergeRequest(), timeout_s=_FETCH_TIMEOUT_SECONDS, is_automatic=True)
            except DomainError as error:
                if lacks_room(error):
                    checked_pages.pop(record.item_id, None)
                    needs_room = True
                elif error.code == ErrorCode.UNREACHABLE:
                    checked_pages.pop(record.item_id, None)
                    awaits_text = True
                else:
                    log.event("edit.not_accepted", LogLevel.WARNING, comment=ref, error=error.code)
        self._last_check_stats_by_page = checked_pages
        # No event tells when a friend's computer can supply the attached files.
        return Retry(needs_room=needs_room) if needs_room or awaits_text else None

    def _read_page_stats(self, db: sqlite3.Connection) -> dict[Cid, tuple[int, int]]:
        rows = db.execute(
            "SELECT item, sum(time <= ?), max(rowid) FROM record WHERE item IN ("
            " SELECT item FROM record INDEXED BY record_sealed_remark"
            " WHERE kind IN ('comment', 'rating', 'tagging') AND +kind = 'comment' AND audience = ?"
            " AND author IN (SELECT author FROM person WHERE trust = 'trusted')"
            ") GROUP BY item HAVING max(kind = 'page')",
            (self._env.now() + MAX_AHEAD_MS, circle_of_one(self._env.keys.author)),
        )
        return {Cid(item): (count, last) for item, count, last in rows}

    def _find_pending_edits(self, db: sqlite3.Connection) -> tuple[dict[Cid, tuple[int, int]], list[Record]]:
        own_keys = self._env.keys
        friends = self._publisher.people.readers(TRUSTED)
        checked_pages = self._read_page_stats(db)
        # A version from the future is about to be signed again. An edit on it meanwhile would lose its base.
        future_dated_ids = future_dated_items(db, self._env, self._env.now()) if checked_pages else []
        pending_edits = [
            suggestion.record
            for item in checked_pages
            if checked_pages[item] != self._last_check_stats_by_page.get(item)
            and item not in future_dated_ids
            and accepting_device(db, state_of(db, item)) == own_keys.device.hex()
            for suggestion in suggestions_among(db, remarks_on(db, item, now=self._env.now()).comments)
            if suggestion.patch.is_edit and suggestion.state == OPEN and suggestion.record.author in friends
        ]
        return checked_pages, pending_edits

    def _find_acceptable_suggestion(
        self, db: sqlite3.Connection, ref: str
    ) -> tuple[StoredSuggestion, StoredRecord]:
        """Look up a suggested edit that the user may still accept. Also return the item's current version."""
        comment = find_record(db, ref)
        # After a change of readers the suggestion applies to the new item, by its diff.
        suggestions = suggestions_among(db, [comment])
        head = current_version(db, current_item_id(db, comment.record.item_id))
        if not suggestions or head is None:
            next_step = NextStep(Step.SHOW_ITEM, {"item": cid_text(comment.record.item_id)})
            raise DomainError(ErrorCode.CONFLICT, f"{ref!r} is no suggestion", next_step)
        # The decision is written on the suggestion's item, and the text on the present one.
        for state in (state_of(db, stored.record.item_id) for stored in (comment, head)):
            check_writer(self._publisher.people, state.circle)
            if not controls_item(state, self._publisher.people):
                others = " or an admin" if state.circle else ""
                raise DomainError(
                    ErrorCode.NOT_YOURS, f"only the author of the text{others} decides on a suggestion"
                )
        if suggestions[0].state == ACCEPTED:
            raise DomainError(ErrorCode.CONFLICT, "this suggestion is accepted already")
        return suggestions[0], head

    async def _fetch_base_text(
        self, suggestion: StoredSuggestion, current: ItemText, timeout_s: float
    ) -> ItemText:
        """Read the text as it was when a reader suggested an edit to it."""
        store = self._env.store
        item_versions = await store.read(partial(stored_versions, item=suggestion.record.item_id))
        bases = [version for version in item_versions if version.record.id in suggestion.base]
        sent_edits = await store.read(
            partial(edits_sent_by, item=suggestion.record.item_id, author=suggestion.record.author)
        )
        earlier_edits = [sent_edits[cid] for cid in suggestion.base if cid in sent_edits]
        if len(bases) + len(earlier_edits) == len(suggestion.base) and (
            base_text := await fetch_merged_text(store, self._items.contents, bases, timeout_s)
        ):
            return await asyncio.to_thread(apply_edits, base_text, earlier_edits) or current
        return current

    async def _publish_version(
        self,
        suggestion: StoredSuggestion,
        current: ItemText,
        text: str,
        title: str | None,
        *,
        is_automatic: bool,
    ) -> Published:
        store = self._env.store
        me = self._env.keys.author
        patch = suggestion.patch
        title = title or patch.title or current.title
        tags = merge_tags(patch.tags_removed, [current.tags, patch.tags_added])
        if (text, title, tags) == (current.text, current.title, current.tags):
            return await self._items.build_publish_reply(current.versions[0].record, (), unchanged=True)
        full_text = await store.read(
            lambda db: with_earlier_comments(db, store.files, current.versions, text, me)
        )
        change = EditRequest(text=full_text, title=title, tags=tags, shown=tuple(map(cid_text, current.ids)))
        origin = ContentOrigin.RELAYED if is_automatic else ContentOrigin.TYPED
        edit_with_files = await self._items.attaching.attach_from_friend(
            suggestion, current, change, is_automatic=is_automatic
        )
        publish_reply = await self._items.edit(
            cid_text(current.versions[0].record.item_id),
            edit_with_files.request,
            suggestion=suggestion.record.id,
            origin=origin,
        )
        await edit_with_files.publish_files()
        return replace(publish_reply, warnings=(*edit_with_files.warnings, *publish_reply.warnings))

    async def _publish_decision(
        self, suggestion: StoredSuggestion, mark: str, version: tuple[Cid, ...]
    ) -> None:
        """Publish "Accepted this change." or "Declined this change." as a reply to a suggested edit.

        The reply goes to the suggestion's readers, even if the item has other readers by now.
        """
        state = await self._env.store.read(partial(state_of, item=suggestion.record.item_id))
        if version and state.circle is not None and state.circle not in self._publisher.people.circles:
            return  # The text is published, and the user has left the suggestion's circle.
        body = Comment(suggestion.record.id, DECISION_TEXTS[mark], base=version, mark=mark)
        await self._publisher.commit(
            [UnsignedRecord("comment", state.audience, state.item, body=body, preconditions=())]
        )


async def _apply_suggestion(suggestion: StoredSuggestion, base: ItemText, current: ItemText) -> MergedText:
    """Merge a reader's suggested edit into the item's current text."""
    # The reader wrote the suggestion for the older text `base`.
    suggested_text = await asyncio.to_thread(patched, base.text, suggestion.patch.diff)
    if suggested_text is None:
        raise DomainError(
            ErrorCode.CONFLICT,
            "the suggestion changes lines that the text no longer has",
            "edit the text yourself, and decline the suggestion",
        )
    return await compare_in_thread(
        partial(merge_texts, base.text, current.text, suggested_text, ("now", "suggested"))
    )
