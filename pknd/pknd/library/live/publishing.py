"""Publication of shared drafts as page versions (SPEC, Live, Publishing)."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.live.batches import (
    clock_covers,
    clock_of,
    is_same_draft,
    merge_clocks,
    read_draft_clock,
    write_draft_field,
)
from pkn_protocol.live.rejoining import rejoin_texts
from pkn_protocol.pages.history import body_of, wording_of
from pkn_protocol.pages.state import TextMerge
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.limits import MAX_CO_WRITERS
from pkn_protocol.records.model import Record
from pkn_protocol.text.ancestry import Ancestry
from pkn_protocol.text.matching import TooDifferent
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.syntax.links import links_of
from pknd.library.contents.hidden_comments import with_earlier_comments
from pknd.library.editing.plan import SharedEdit
from pknd.library.editing.restating import restated
from pknd.library.live.page import Page
from pknd.library.live.stored import StoredDraft
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.versions.item_text import held_versions, read_wording, text_of, wording_for
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.drafts import Standing


def plan_version(
    db: sqlite3.Connection,
    files: BlockFiles,
    page: Page,
    draft: StoredDraft,
    head: bytes,
    request: EditRequest,
    me: AuthorId,
) -> tuple[EditRequest, SharedEdit] | Record:
    """Prepare the edit that publishes a shared draft. `head` is the id of the last change to include.

    If the same title, tags and text are already published, return that version's record instead.
    """
    tree = draft.tree
    batches = tree.batches(tree.branch(head))
    clock = clock_of(batches)
    held = held_versions(db, page.bases(tree, clock))
    if not held:
        raise DomainError(ErrorCode.NO_SUCH_ITEM, "the version that was edited has gone", "edit it again")
    made = [one for one in held if one.record.id not in tree.start.versions]
    # A version with a greater clock has the text of one with a lesser, even if it does not replace it.
    newest = Ancestry({one.record.id: one.record.replaces for one in held}).newest(
        [one.record.id for one in made]
    )
    bases = [one for one in made if one.record.id in newest] or held
    last = max(bases, key=lambda one: sum(read_draft_clock(page.made.get(one.record.id, b"")).values()))
    then = text_of(db, files, [last] if made else bases)
    if made and then and request.title == tree.start.title and not body_of(last.record).own_title:
        # Nobody has touched the draft's title, while that of the page may have followed the text.
        request = replace(request, title=then.title)
    if then is not None and len(then.versions) == 1 and len(bases) == 1:
        said = (
            request.text,
            request.title or then.title,
            then.tags if request.tags is None else clean_tags(request.tags),
        )
        if said == (then.own_text(db, files, me), then.title, then.tags):
            return last.record
    known = [read_draft_clock(page.made[one.record.id]) for one in made]
    typists = {one.author for one in batches if not any(map(one.is_in, known))}
    shown = [last] if made else bases
    shared = SharedEdit(
        tuple(one.record.id for one in bases),
        tuple(sorted(typists - {me}))[:MAX_CO_WRITERS],
        write_draft_field(tree.key, clock),
        is_by_others=draft.standing is not Standing.ALONE or bool(typists - {me}),
    )
    return replace(request, shown=tuple(cid_text(one.record.id) for one in shown), base=None), shared


def plan_join(
    db: sqlite3.Connection, files: BlockFiles, page: Page, own: Cid, me: AuthorId, *, is_new: bool
) -> UnsignedVersion | None:
    """Prepare a merge of the user's version `own` with a concurrent version from the same shared draft.

    An ordinary merge would duplicate the words that both contain. Return None if there is nothing to merge.
    If the other version has all edits of `own`, its author merges, unless `own` was just published
    (`is_new`).
    """
    state = page.state
    if own not in state.heads or own not in page.made or state.is_trashed:
        return None
    field, clock = page.made[own], read_draft_clock(page.made[own])
    for other in (cid for cid in state.heads if is_same_draft(page.made.get(cid, b""), field)):
        theirs = read_draft_clock(page.made[other])
        if theirs == clock or (clock_covers(theirs, clock) and not is_new):
            continue
        pair = held_versions(db, (own, other))
        wording = wording_for(db, pair)
        if len(wording.plan) != len(pair) or (text := _joined_text(db, files, page, wording)) is None:
            continue
        alone = wording_of(pair[0].record)._replace(title=wording.title, tags=wording.tags)
        if (draft := restated(db, files, state._replace(text_merge=alone), me, [other])) is not None:
            whole = with_earlier_comments(db, files, pair, text, me)
            data = whole.encode()
            return replace(
                draft,
                parsed=replace(draft.parsed, text=whole, data=data, size=len(data), links=links_of(text)),
                is_by_others=True,
            ).with_fields(joined=True, draft=write_draft_field(field, merge_clocks((clock, theirs))))
    return None


def _joined_text(db: sqlite3.Connection, files: BlockFiles, page: Page, wording: TextMerge) -> str | None:
    """Merge the texts of two versions published from one shared draft, without doubling their common edits.

    Return None if a text is missing, the texts differ too much, or the ordinary three-way merge is enough.
    """
    (older, _), (newer, below) = wording.plan
    clocks = [read_draft_clock(page.made[cid]) for cid in (older, newer)]
    one, other = (read_wording(db, files, TextMerge(((cid, ()),))) for cid in (older, newer))
    if one is None or other is None:
        return None
    if clock_covers(*clocks) or clock_covers(*clocks[::-1]):
        return (one if clock_covers(*clocks) else other).text
    common = {tab: min(seq, clocks[1].get(tab, 0)) for tab, seq in clocks[0].items()}
    base = read_wording(db, files, TextMerge(below))
    if base is None or clock_covers(
        merge_clocks(read_draft_clock(page.made.get(cid, b"")) for cid in base.ids), common
    ):
        return None
    try:
        return rejoin_texts(base.text, one.text, other.text)
    except TooDifferent:
        return None
