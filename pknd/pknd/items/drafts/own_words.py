"""Saving of the user's words as a private note when a draft must be deleted (SPEC, Pages, Rescued words)."""

import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace

from pkn_protocol.live.batches import Batch, merge_clocks
from pkn_protocol.live.drafts import DraftContent
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import ENDED_MOVED, Record
from pkn_protocol.records.referrals import is_automatic
from pknd.base import log
from pknd.items.deleting.rescued_drafts import draft_typing_copy
from pknd.items.deleting.retract import FROM_TRASH_FIELD
from pknd.items.deleting.typed_text import recover_typed_text
from pknd.items.live.page import Page, remaining_text
from pknd.items.live.point import read_live_state
from pknd.items.live.stored import load_drafts
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.private_drafts import (
    DraftBase,
    DraftCause,
    PrivateDraft,
    draft_files,
    move_draft_files,
    private_draft,
    put_private_draft,
)
from pknd.storage.store.records.deleting.rescued_copies import RescuedCopy, canonical_copy, register_copy
from pknd.storage.store.records.items.audience_changes import successor_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import decode_stored


async def save_words_as_note(
    env: Environment,
    publisher: Publisher,
    item: Cid,
    passages: Sequence[str],
    delete_draft: Callable[[sqlite3.Connection], None],
) -> Cid | None:
    """Save `passages` as a private note, and call `delete_draft` in the same transaction.

    Return the note's id, or None if there is no note.
    """
    note, existing_note, deletion = await env.store.read(lambda db: _plan_note(db, env, item, passages))
    deleting_author = env.keys.author if deletion is None else deletion.author
    has_page_moved = deletion is not None and deletion.extra.get("ended") == ENDED_MOVED
    signed_notes = await publisher.sign([note] if note is not None and existing_note is None else [])

    def finish(db: sqlite3.Connection) -> None:
        for signed_note in signed_notes:
            handle = signed_note.draft.fields.handle or b""
            details = RescuedCopy(handle, signed_note.draft.parsed.title, deleting_author, has_page_moved)
            register_copy(db, signed_note.record.id, details)
        delete_draft(db)
        schedule_erasure(db)

    await publisher.commit(signed_notes, in_transaction=finish)
    log.event("draft.erased", item=cid_text(item))
    return signed_notes[0].record.id if signed_notes else existing_note


def _find_deletion(
    db: sqlite3.Connection, env: Environment, item: Cid
) -> tuple[Record | None, str | None, bool]:
    """Look up how a page was deleted. Return (deleting record, remaining title, is intended).

    The title is that of the page or of its copy after a move, and is None if both are gone. The last value is
    true if the user erased the whole page, and so wants its draft deleted too.
    """
    query = (
        "SELECT block FROM record WHERE item = ? AND kind IN (?, 'retraction') AND NOT is_bridge"
        " ORDER BY time DESC LIMIT 1"
    )
    deletion = next((decode_stored(block) for (block,) in db.execute(query, (item, DROP)).fetchall()), None)
    states = [state_of(db, candidate) for candidate in (*successor_items(db, item), item)]
    title = next((state.text_merge.title for state in states if state.heads and not state.ended), None)
    return deletion, title, title is None and deletion is not None and _is_intended(deletion, env)


def _is_intended(deletion: Record, env: Environment) -> bool:
    """Tell whether a deletion covers its item's draft. On another device the user may not have seen that."""
    if deletion.author == env.keys.author and deletion.extra.get(FROM_TRASH_FIELD) is True:
        return True
    return deletion.by == env.keys.device and not is_automatic(deletion)


def find_base_content(db: sqlite3.Connection, draft: PrivateDraft, base: DraftBase) -> DraftContent | None:
    """Find the text that a draft started from.

    Release 0.4 stored that text only with the editing steps of the shared draft, so look there too.
    """
    if base.content is not None:
        return base.content
    for initial_content in (stored_draft.tree.start for stored_draft in load_drafts(db, base.item)):
        if set(initial_content.versions) == set(base.versions):
            return DraftContent(initial_content.title, tuple(initial_content.tags), initial_content.text)
    # What was typed before this text is recovered from the draft's steps.
    last_shared_text = read_live_state(draft).get("since")
    return replace(draft.content, text=last_shared_text) if isinstance(last_shared_text, str) else None


def leftover_draft_id(draft: PrivateDraft) -> str:
    return f"rest{draft.id[-60:]}"


def save_leftover_draft(
    db: sqlite3.Connection, env: Environment, item: Cid, draft: PrivateDraft, *, is_mixed: bool
) -> None:
    """Save what remains of a deleted page's draft as a new draft.

    The user's own words normally go into a private note. The new draft takes what that note cannot: the
    attached files, and with `is_mixed` the whole text.

    `is_mixed` means that pkn cannot tell the user's words from the page's words. Only the user can separate
    them. A draft suits such a text, because unlike a note it is not searched, exported or synced to the
    user's other machines.
    """
    *_, is_intended = _find_deletion(db, env, item)
    if is_intended or not (is_mixed or draft_files(db, draft.id)):
        return
    leftover_id = leftover_draft_id(draft)
    present, cause = (
        (draft.content, DraftCause.MIXED)
        if is_mixed
        else (DraftContent("Files of a draft"), DraftCause.FILES)
    )
    if (existing_draft := private_draft(db, leftover_id)) is None or not existing_draft.stamp:
        leftover = PrivateDraft(
            leftover_id, None, present, env.now(), cause, place="/write", fields={"to": PRIVATE}
        )
        put_private_draft(db, leftover)
    move_draft_files(db, draft.id, leftover_id)


def _plan_note(
    db: sqlite3.Connection, env: Environment, item: Cid, passages: Sequence[str]
) -> tuple[UnsignedVersion | None, Cid | None, Record | None]:
    deletion, title, is_intended = _find_deletion(db, env, item)
    if is_intended or not passages:
        return None, None, deletion
    note = draft_typing_copy(item, title, passages)
    return note, canonical_copy(db, note.fields.handle or b"", note.parsed.title), deletion


def recover_unsaved_typing(
    db: sqlite3.Connection, env: Environment, page: Page, numbers: Sequence[int]
) -> list[str]:
    """Recover the text that the user typed in the live editor, and that no browser tab has saved.

    The text is rebuilt from the stored editing steps of the shared drafts whose row numbers are in `numbers`.
    """
    me = env.keys.author
    item = page.state.item
    surviving_text = "\n".join(
        remaining_text(db, env.store.files, item_id) for item_id in (*successor_items(db, item), item)
    )
    passages: list[str] = []
    for draft in (candidate for candidate in load_drafts(db, item) if candidate.number in numbers):
        published = merge_clocks((page.published_clock, draft.published))

        def is_own_unpublished(batch: Batch, published: dict[bytes, int] = published) -> bool:
            return batch.author == me and not batch.is_in(published)

        for branch_tip in filter(None, (draft.tree.head, draft.tree.find_unmerged_tip())):
            passages += recover_typed_text(draft.tree, branch_tip, is_own_unpublished, surviving_text)
    return list(dict.fromkeys(passages))
