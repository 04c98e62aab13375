"""Acceptance and refusal of suggested edits. Friends' edits to a wiki page are accepted automatically."""

from __future__ import annotations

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
from pkn_protocol.records.suggestions import ACCEPTED, DECLINED
from pkn_protocol.text.merge import MergedText, merge_tags, merge_texts, merge_values
from pkn_protocol.text.patches import patched
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.library.contents.hidden_comments import with_earlier_comments
from pknd.library.editing.item_service import ItemService
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import exact_ref, find_record
from pknd.library.versions.editors import accepting_device, governs
from pknd.library.versions.item_text import ItemText
from pknd.library.versions.shown_text import fetch_current, fetch_versions
from pknd.library.versions.suggestions import OPEN, Suggested, edits_by, suggestions_among, with_edits
from pknd.library.versions.texts import check_marks, compared
from pknd.network.sync.service import Sync
from pknd.social.circles.read_only import check_writer
from pknd.social.people.future_records import future_items
from pknd.social.trust.own_circles import TRUSTED
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.audience_changes import present_id
from pknd.storage.store.records.lookup import StoredRecord, versions
from pknd.storage.store.records.remarks import remarks_on
from pknd.storage.store.records.states import current_version, state_of

_FETCH_SECONDS = 10.0
_CATCH_UP_SECONDS = 30
_RETRY_SECONDS = 60.0
"""Retry interval for an edit whose files are missing. No event says when a friend has them."""
_GATHER_SECONDS = 0.05


class Accepting:
    """Service that accepts or declines the edits that readers suggest."""

    def __init__(self, env: Environment, publisher: Publisher, items: ItemService) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._deciding = asyncio.Lock()
        self._seen: dict[Cid, tuple[int, int]] = {}
        """For each page, the count and the last row id of its records at the last check."""

    async def accept(
        self, ref: str, request: MergeRequest, *, timeout_s: float, waits: bool = False
    ) -> Merged:
        """Publish a reader's suggested edit as the item's next version."""
        store = self._env.store
        async with self._deciding:
            one, head = await store.read(partial(self._undecided, ref=ref))
            item = head.record.item_id
            named = await store.read(lambda db: [find_record(db, other) for other in request.others])
            if any(held.record.item_id != item or not held.record.is_item for held in named):
                raise DomainError(ErrorCode.CONFLICT, "a suggestion is merged by itself", "name it alone")
            contents = self._items.contents
            now = await (
                fetch_versions(store, contents, named, timeout_s)
                if named
                else fetch_current(store, contents, item, timeout_s)
            )
            if now is None:
                raise DomainError(ErrorCode.UNREACHABLE, "it has no text on this computer")
            merged = (
                cid_text(one.record.id),
                *(exact_ref(held.record) for held in now.versions),
            )
            # To resolve conflicts, the caller passes the final text, and the merged versions in `others`.
            if (text := request.text) is None:
                then = await self._base(one, now, timeout_s)
                # `waits` marks automatic acceptance: a title conflict or a missing attachment stops it.
                if waits and merge_values(then.title, [now.title, one.patch.title or then.title])[1]:
                    raise DomainError(ErrorCode.CONFLICT, "the text has got another title meanwhile")
                found = await _applied(one, then, now)
                if found.conflicts:
                    return Merged(cid_text(item), merged, found.conflicts, found.text)
                text = found.text
            else:
                check_marks(text, [now.text])
            published = await self._publish(one, now, text, request.title, waits=waits)
            await self._reply(one, ACCEPTED, () if published.unchanged else (parse_cid(published.id),))
            return Merged(cid_text(item), merged, published=published, accepted=True)

    async def decline(self, ref: str) -> CommentShape:
        """Decline a reader's suggested edit."""
        async with self._deciding:
            one, _ = await self._env.store.read(partial(self._undecided, ref=ref))
            # All readers see this reply. The owner can still accept the suggestion later.
            if one.state == OPEN:
                await self._reply(one, DECLINED, ())
        return await self._items.comment(ref)

    async def run(self, sync: Sync) -> None:
        """Run the background loop that accepts friends' edits to the user's wiki pages."""
        store, topics = self._env.store, (Topic.REMARKS, Topic.OWN_ITEMS, Topic.PEOPLE)
        changed = store.changes.wakeup(*topics)
        changed_or_files = store.changes.wakeup(*topics, Topic.ITEMS, Topic.CONNECTIONS)
        while True:
            await store.pause.wait()
            # After a restore, the decision on an edit can come later than the edit.
            await sync.wait_until_caught_up(seconds=_CATCH_UP_SECONDS)
            seen, due = await store.read(self._due)
            for record in due:
                ref = cid_text(record.id)
                try:
                    # An edit that does not merge cleanly is left for the user to decide.
                    await self.accept(ref, MergeRequest(), timeout_s=_FETCH_SECONDS, waits=True)
                except DomainError as error:
                    if error.code == ErrorCode.UNREACHABLE:
                        seen.pop(record.item_id, None)
                    else:
                        log.event("edit.not_accepted", LogLevel.WARNING, comment=ref, error=error.code)
            self._seen = seen
            if any(record.item_id not in seen for record in due):
                await changed_or_files.wait(_RETRY_SECONDS, gather=_GATHER_SECONDS)
            else:
                await changed.wait(gather=_GATHER_SECONDS)

    def _due(self, db: sqlite3.Connection) -> tuple[dict[Cid, tuple[int, int]], list[Record]]:
        keys, friends = self._env.keys, self._publisher.people.readers(TRUSTED)
        rows = db.execute(
            "SELECT item, sum(time <= ?), max(rowid) FROM record WHERE item IN ("
            " SELECT item FROM record INDEXED BY record_sealed_remark"
            " WHERE kind IN ('comment', 'rating', 'tagging') AND +kind = 'comment' AND audience = ?"
            " AND author IN (SELECT author FROM person WHERE trust = 'trusted')"
            ") GROUP BY item HAVING max(kind = 'page')",
            (self._env.now() + MAX_AHEAD_MS, circle_of_one(keys.author)),
        )
        seen = {Cid(item): (count, last) for item, count, last in rows}
        # A version from the future is about to be signed again. An edit on it meanwhile would lose its base.
        future = future_items(db, self._env, self._env.now()) if seen else []
        due = [
            one.record
            for item in seen
            if seen[item] != self._seen.get(item)
            and item not in future
            and accepting_device(db, state_of(db, item)) == keys.device.hex()
            for one in suggestions_among(db, remarks_on(db, item, now=self._env.now()).comments)
            if one.patch.is_edit and one.state == OPEN and one.record.author in friends
        ]
        return seen, due

    def _undecided(self, db: sqlite3.Connection, ref: str) -> tuple[Suggested, StoredRecord]:
        """Look up a suggested edit that the user may still accept. Also return the item's current version."""
        held = find_record(db, ref)
        # After a change of readers the suggestion applies to the new item, by its diff.
        found, head = suggestions_among(db, [held]), current_version(db, present_id(db, held.record.item_id))
        if not found or head is None:
            step = NextStep(Step.SHOW_ITEM, {"item": cid_text(held.record.item_id)})
            raise DomainError(ErrorCode.CONFLICT, f"{ref!r} is no suggestion", step)
        # The decision is written on the suggestion's item, and the text on the present one.
        for state in (state_of(db, one.record.item_id) for one in (held, head)):
            check_writer(self._publisher.people, state.circle)
            if not governs(state, self._publisher.people):
                others = " or an admin" if state.circle else ""
                raise DomainError(
                    ErrorCode.NOT_YOURS, f"only the author of the text{others} decides on a suggestion"
                )
        if found[0].state == ACCEPTED:
            raise DomainError(ErrorCode.CONFLICT, "this suggestion is accepted already")
        return found[0], head

    async def _base(self, one: Suggested, now: ItemText, timeout_s: float) -> ItemText:
        """Read the text as it was when a reader suggested an edit to it."""
        store = self._env.store
        found = await store.read(partial(versions, item=one.record.item_id))
        bases = [held for held in found if held.record.id in one.base]
        sent = await store.read(partial(edits_by, item=one.record.item_id, author=one.record.author))
        earlier = [sent[cid] for cid in one.base if cid in sent]
        if len(bases) + len(earlier) == len(one.base) and (
            read := await fetch_versions(store, self._items.contents, bases, timeout_s)
        ):
            return await asyncio.to_thread(with_edits, read, earlier) or now
        return now

    async def _publish(
        self, one: Suggested, now: ItemText, text: str, title: str | None, *, waits: bool
    ) -> Published:
        store, me, patch = self._env.store, self._env.keys.author, one.patch
        title = title or patch.title or now.title
        tags = merge_tags(patch.tags_removed, [now.tags, patch.tags_added])
        if (text, title, tags) == (now.text, now.title, now.tags):
            return await self._items.told(now.versions[0].record, (), unchanged=True)
        whole = await store.read(lambda db: with_earlier_comments(db, store.files, now.versions, text, me))
        change = EditRequest(text=whole, title=title, tags=tags, shown=tuple(map(cid_text, now.ids)))
        sent = await self._items.attaching.from_friend(one, now, change, waits=waits)
        published = await self._items.edit(
            cid_text(now.versions[0].record.item_id), sent.request, is_suggested=True
        )
        await sent.publish_files()
        return replace(published, warnings=(*sent.notes, *published.warnings))

    async def _reply(self, one: Suggested, mark: str, version: tuple[Cid, ...]) -> None:
        """Publish "Accepted this change." or "Declined this change." as a reply to a suggested edit.

        The reply goes to the suggestion's readers, even if the item has other readers by now.
        """
        state = await self._env.store.read(partial(state_of, item=one.record.item_id))
        if version and state.circle is not None and state.circle not in self._publisher.people.circles:
            return  # The text is published, and the user has left the suggestion's circle.
        body = Comment(one.record.id, f"{mark.capitalize()} this change.", base=version, mark=mark)
        await self._publisher.commit(
            [UnsignedRecord("comment", state.audience, state.item, body=body, preconditions=())]
        )


async def _applied(one: Suggested, then: ItemText, now: ItemText) -> MergedText:
    """Merge a reader's suggested edit into the item's current text."""
    # The reader wrote the suggestion for the older text `then`.
    wanted = await asyncio.to_thread(patched, then.text, one.patch.diff)
    if wanted is None:
        raise DomainError(
            ErrorCode.CONFLICT,
            "the suggestion changes lines that the text no longer has",
            "edit the text yourself, and decline the suggestion",
        )
    return await compared(partial(merge_texts, then.text, now.text, wanted, ("now", "suggested")))
