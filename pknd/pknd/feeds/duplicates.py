"""Merging of a feed entry's two items, after the user has worked on both (SPEC, Devices, Feeds).

The item with the greater id moves into the other, so devices that merge at the same time agree. The move is
undone if a device that knew nothing of it has deleted the other item.
"""

import sqlite3
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import replace
from functools import partial

from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import MOVED_FIELD, is_move_notice
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records import limits
from pkn_protocol.records.feed_entries import read_feed_entry
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Comment, Rating, Record, Tagging
from pkn_protocol.text.matching import TooDifferent
from pkn_protocol.text.merge import merge_tags, merge_texts, merge_values
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.editing.copies import draft_moved_notice, draft_restoration, load_content
from pknd.items.editing.edit import apply_edit
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import same_heads, same_remarks
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.versions.successors import find_replaced_ids
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.deleting.retract import retraction_against
from pknd.storage.store.records.discussion.remarks import first_version_id, remarks_by_author
from pknd.storage.store.records.items.audience_changes import replacement_or_trashed
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, stored_versions
from pknd.storage.store.sources.shared_feeds import duplicates_both_touched
from pknd.storage.store.sources.web_pages import saved_page
from pknd.storage.store.store import Store


async def merge_duplicates(
    store: Store, publisher: Publisher, wait_for_sync: Callable[[], Awaitable[None]]
) -> None:
    """Make one item of each entry that has two, with the edits and remarks of both."""
    for pair in await store.read(duplicates_both_touched):
        kept, duplicate = sorted(pair)
        try:
            if await store.read(partial(_can_merge, kept=kept, duplicate=duplicate)):
                # More of the other device's work may be on its way.
                await wait_for_sync()
                plan = partial(
                    _draft_merge, store=store, people=publisher.people, kept=kept, duplicate=duplicate
                )
                if drafts := await store.read(plan):
                    await publisher.publish(drafts)
            elif await store.read(partial(_find_stranded_notice, kept=kept, duplicate=duplicate)):
                # A device that knew of the merge has deleted `duplicate` too, and that may be on its way.
                await wait_for_sync()
                plan = partial(
                    _draft_return, store=store, people=publisher.people, kept=kept, duplicate=duplicate
                )
                if drafts := await store.read(plan):
                    await publisher.publish(drafts)
            # A third device may bring remarks long after the merge.
            await publisher.commit_plan(partial(_draft_moved_remarks, kept=kept, duplicate=duplicate))
        except DomainError as error:
            # The next turn tries again, and the feeds must not wait for that.
            log.event("feeds.not_merged", LogLevel.WARNING, error=error.line())


def _heads_of(db: sqlite3.Connection, state: ItemState) -> list[StoredRecord]:
    """List an item's current versions, newest first. An item in the trash has none."""
    versions = {version.record.id: version for version in stored_versions(db, state.item)}
    return [] if state.is_trashed else [versions[head] for head in state.heads]


def _can_merge(db: sqlite3.Connection, kept: Cid, duplicate: Cid) -> bool:
    """Tell whether both items are current, and their texts are on this machine."""
    return all(
        heads and all(is_complete(db, head.rowid) for head in heads)
        for heads in (_heads_of(db, state_of(db, item)) for item in (kept, duplicate))
    )


def _draft_merge(
    db: sqlite3.Connection, store: Store, people: PeopleView, kept: Cid, duplicate: Cid
) -> list[UnsignedVersion]:
    """Draft the version of `kept` that has the edits of both, and the notice that ends `duplicate`."""
    if not _can_merge(db, kept, duplicate):
        return []
    state, duplicate_state = state_of(db, kept), state_of(db, duplicate)
    heads, duplicate_heads = _heads_of(db, state), _heads_of(db, duplicate_state)
    head = heads[0].record
    parsed = load_content(store, heads[0], people)
    feed_entry = read_feed_entry(head) if _is_unedited(heads) else None
    if not _is_unedited(duplicate_heads):
        feed_entry = None
        # The earlier texts of another device's item may not be here.
        base = _content_from_feed(db, store, people, duplicate) or _content_from_feed(db, store, people, kept)
        edit = _merge_edits(base, parsed, load_content(store, duplicate_heads[0], people))
        parsed = replace(apply_edit(store, heads[0], body_of(head), edit, people), kind=parsed.kind)
    draft = draft_next_version(state, head, parsed, find_replaced_ids(db, set(state.heads)))
    draft = replace(
        draft.with_fields(
            was=tuple(dict.fromkeys((*duplicate_state.lineage, *state.earlier_items)))[
                : limits.EARLIER_ITEMS
            ],
            path=state.position.path or duplicate_state.position.path,
        ),
        origin=ContentOrigin.MERGED,
        expires=None,
        feed_entry=feed_entry,
        web_page=None if saved_page(db, head) else saved_page(db, duplicate_heads[0].record),
        preconditions=(same_heads(state),),
    )
    return [draft, replace(draft_moved_notice(db, duplicate_heads, kept), expires=None)]


def _find_stranded_notice(db: sqlite3.Connection, kept: Cid, duplicate: Cid) -> StoredRecord | None:
    """Return the notice that ended `duplicate`, if it leads nowhere because `kept` was deleted."""
    notice = current_version(db, duplicate)
    if notice is None or not is_move_notice(notice.record) or replacement_or_trashed(db, duplicate):
        return None
    return notice if retraction_against(db, kept, notice.record.author) else None


def _draft_return(
    db: sqlite3.Connection, store: Store, people: PeopleView, kept: Cid, duplicate: Cid
) -> list[UnsignedVersion]:
    """Draft the version that restores `duplicate` as it was before the merge. Its remarks remain."""
    if (notice := _find_stranded_notice(db, kept, duplicate)) is None:
        return []
    draft = draft_restoration(store, notice, people)
    feed_entry = read_feed_entry(draft.base) if draft.base else None
    preconditions = (same_heads(state_of(db, duplicate)),)
    return [replace(draft, expires=None, feed_entry=feed_entry, preconditions=preconditions)]


def _is_unedited(heads: list[StoredRecord]) -> bool:
    return all(read_feed_entry(head.record) for head in heads)


def _content_from_feed(
    db: sqlite3.Connection, store: Store, people: PeopleView, item: Cid
) -> ParsedContent | None:
    """Load an entry as its feed last gave it. Return None if that version is no longer stored."""
    versions = [
        version
        for version in stored_versions(db, item)
        if read_feed_entry(version.record) and is_complete(db, version.rowid)
    ]
    if not versions:
        return None
    latest = max(versions, key=lambda version: (version.record.time, version.record.id))
    return apply_edit(store, latest, body_of(latest.record), EditRequest(), people)


def _merge_edits(base: ParsedContent | None, kept: ParsedContent, duplicate: ParsedContent) -> EditRequest:
    """Merge two edits of `base`. Where they clash, the text shows both wordings."""
    texts = kept.text or "", duplicate.text or ""
    try:
        text = merge_texts(base.text if base else None, *texts).text
    except TooDifferent:
        text = "\n\n".join(texts)
    title, _ = merge_values(base.title if base else None, (kept.title, duplicate.title))
    tags = merge_tags(base.tags if base else (), (kept.tags, duplicate.tags))
    return EditRequest(text=text, title=title, tags=tags[: limits.TAGS])


def _draft_moved_remarks(db: sqlite3.Connection, kept: Cid, duplicate: Cid) -> list[UnsignedRecord]:
    """Draft the records that move the user's remarks from a merged `duplicate` to `kept`."""
    state = state_of(db, kept)
    if duplicate not in state.earlier_items or not (heads := _heads_of(db, state)):
        return []
    head = heads[0].record
    preconditions = (same_heads(state), same_remarks(db, kept), same_remarks(db, duplicate))
    draft = partial(UnsignedRecord, audience=PRIVATE, preconditions=preconditions)

    def remarks(item: Cid, kind: str) -> list[Record]:
        return [stored.record for stored in remarks_by_author(db, item, kind, head.author) if stored.shown]

    drafts = [
        draft(
            "comment", item=kept, replaces=_next_replaces(old), body=body, after=old.time, repeats_older=True
        )
        for old, body in _moved_comments(db, remarks(duplicate, "comment"), duplicate, head)
    ]
    for kind in ("rating", "tagging"):
        for old in remarks(duplicate, kind):
            if old.extra.get(MOVED_FIELD) is True:
                continue
            current = next(iter(remarks(kept, kind)), None)
            replaces = _next_replaces(current) if current else ()
            drafts.append(draft(kind, item=kept, replaces=replaces, body=_joined(old, current, head)))
            # It is marked and not deleted, since `duplicate` may return.
            marked = draft(kind, item=duplicate, replaces=_next_replaces(old), body=old.body)
            drafts.append(replace(marked, extra={MOVED_FIELD: True}, after=old.time, repeats_older=True))
    return drafts


def _next_replaces(remark: Record) -> tuple[Cid, ...]:
    """Return `replaces` for the next version of a remark.

    A moved comment is such a version. It keeps its date and replies, and shows once if two devices move it.
    """
    return tuple(dict.fromkeys((first_version_id(remark), remark.id)))


def _moved_comments(
    db: sqlite3.Connection, comments: list[Record], duplicate: Cid, head: Record
) -> Iterator[tuple[Record, Comment]]:
    """Pair each comment on `duplicate` with its body below `head`, oldest first."""
    versions = {duplicate, *(version.record.id for version in stored_versions(db, duplicate))}
    for comment in reversed(comments):
        if isinstance(body := comment.body, Comment):
            about = head.id if body.about in versions else body.about
            yield comment, replace(body, about=about, base=(head.id,) if body.base else ())


def _joined(old: Record, current: Record | None, head: Record) -> Rating | Tagging:
    """Return the later of two ratings, or the tags of two taggings, as a remark on `head`."""
    remarks = sorted(filter(None, (current, old)), key=lambda remark: (remark.time, remark.id))
    if isinstance(latest := remarks[-1].body, Rating):
        return Rating(head.id, latest.value)
    tags = merge_tags((), [remark.body.tags for remark in remarks if isinstance(remark.body, Tagging)])
    return Tagging(head.id, tags[: limits.TAGS])
