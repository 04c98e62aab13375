"""The user's own words in a draft that must go become a private note (SPEC, Pages, Kept words)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace

from pkn_protocol.live.batches import Batch, merge_clocks
from pkn_protocol.live.drafts import DraftContent
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import ENDED_MOVED, Record
from pknd.base import log
from pknd.library.deleting.kept_drafts import kept_typing
from pknd.library.deleting.typed import typed_text
from pknd.library.live.page import Page, remaining_text
from pknd.library.live.point import note_of
from pknd.library.live.stored import load_drafts
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.private_drafts import (
    Base,
    Cause,
    PrivateDraft,
    draft_files,
    move_draft_files,
    private_draft,
    put_private_draft,
)
from pknd.storage.store.records.audience_changes import later_items
from pknd.storage.store.records.kept_copies import first_copy, note_copy
from pknd.storage.store.records.lookup import decoded
from pknd.storage.store.records.states import state_of


async def keep_words(
    env: Environment,
    publisher: Publisher,
    item: Cid,
    passages: Sequence[str],
    delete: Callable[[sqlite3.Connection], None],
) -> Cid | None:
    """Write the note, and `delete` the draft in the same transaction. Return the note, if there is one."""
    note, copy, order = await env.store.read(lambda db: _plan(db, env, item, passages))
    eraser = env.keys.author if order is None else order.author
    has_moved = order is not None and order.extra.get("ended") == ENDED_MOVED
    made = await publisher.sign([note] if note is not None and copy is None else [])

    def finish(db: sqlite3.Connection) -> None:
        for one in made:
            note_copy(
                db, one.record.id, one.draft.fields.handle or b"", one.draft.parsed.title, eraser, has_moved
            )
        delete(db)
        erasure_needed(db)

    await publisher.commit(made, in_transaction=finish)
    log.event("draft.erased", item=cid_text(item))
    return made[0].record.id if made else copy


def _ending(db: sqlite3.Connection, env: Environment, item: Cid) -> tuple[Record | None, str | None, bool]:
    """Find the deleting record, the surviving title, and whether the user meant her draft to go."""
    query = "SELECT block FROM record WHERE item = ? AND kind IN (?, 'retraction') ORDER BY time DESC LIMIT 1"
    order = next((decoded(block) for (block,) in db.execute(query, (item, DROP)).fetchall()), None)
    states = [state_of(db, one) for one in (*later_items(db, item), item)]
    title = next((one.text_merge.title for one in states if one.heads and not one.ended), None)
    # An admin who erases a whole page here means its draft too.
    is_meant = title is None and order is not None and (order.kind, order.by) == (DROP, env.keys.device)
    return order, title, is_meant


def known_start(db: sqlite3.Connection, draft: PrivateDraft, base: Base) -> DraftContent | None:
    """Find the text that a draft began with. Release 0.4 kept it only in the tree of a shared draft."""
    if base.content is not None:
        return base.content
    for start in (one.tree.start for one in load_drafts(db, base.item)):
        if set(start.versions) == set(base.versions):
            return DraftContent(start.title, tuple(start.tags), start.text)
    # The typing up to this text is kept from its steps.
    since = note_of(draft).get("since")
    return replace(draft.present, text=since) if isinstance(since, str) else None


def rest_id(draft: PrivateDraft) -> str:
    return f"rest{draft.id[-60:]}"


def keep_rest(
    db: sqlite3.Connection, env: Environment, item: Cid, draft: PrivateDraft, *, is_mixed: bool
) -> None:
    """Make a new draft of all that the note cannot take: files, and a text that only its writer can sort.

    Unlike a note, a draft stays out of search, exports and the user's other machines.
    """
    *_, is_meant = _ending(db, env, item)
    if is_meant or not (is_mixed or draft_files(db, draft.id)):
        return
    name = rest_id(draft)
    present, cause = (
        (draft.present, Cause.MIXED) if is_mixed else (DraftContent("Files of a draft"), Cause.FILES)
    )
    if (old := private_draft(db, name)) is None or not old.stamp:
        rest = PrivateDraft(name, None, present, env.now(), cause, place="/write", fields={"to": PRIVATE})
        put_private_draft(db, rest)
    move_draft_files(db, draft.id, name)


def _plan(
    db: sqlite3.Connection, env: Environment, item: Cid, passages: Sequence[str]
) -> tuple[UnsignedVersion | None, Cid | None, Record | None]:
    order, title, is_meant = _ending(db, env, item)
    if is_meant or not passages:
        return None, None, order
    note = kept_typing(item, title, passages)
    return note, first_copy(db, note.fields.handle or b"", note.parsed.title), order


def typed_in_trees(db: sqlite3.Connection, env: Environment, page: Page, numbers: Sequence[int]) -> list[str]:
    """Read from the steps of stored trees the user's typing that no tab has saved as text."""
    me, item = env.keys.author, page.state.item
    remaining = "\n".join(remaining_text(db, env.store.files, one) for one in (*later_items(db, item), item))
    passages: list[str] = []
    for draft in (one for one in load_drafts(db, item) if one.number in numbers):
        published = merge_clocks((page.published, draft.published))

        def is_wanted(batch: Batch, published: dict[bytes, int] = published) -> bool:
            return batch.author == me and not batch.is_in(published)

        for tip in filter(None, (draft.tree.head, draft.tree.find_unmerged_tip())):
            passages += typed_text(draft.tree, tip, is_wanted, remaining)
    return list(dict.fromkeys(passages))
