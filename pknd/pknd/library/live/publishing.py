"""Versions that are made of shared drafts (SPEC, Live, Publishing)."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.live.batches import clock_in, clock_of, covers, draft_field, is_from
from pkn_protocol.live.tree import Tree
from pkn_protocol.pages.history import body_of, wording_of
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.limits import WRITERS
from pkn_protocol.records.model import Record
from pkn_protocol.text.ancestry import Ancestry
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.tags import clean_tags
from pknd.library.editing.plan import SharedEdit
from pknd.library.editing.restating import restated
from pknd.library.live.page import Page
from pknd.library.publishing.publisher import Draft
from pknd.library.versions.item_text import held_versions, text_of
from pknd.storage.store.contents.files import BlockFiles


def plan_version(
    db: sqlite3.Connection,
    files: BlockFiles,
    page: Page,
    tree: Tree,
    head: bytes,
    request: EditRequest,
    me: AuthorId,
) -> tuple[EditRequest, SharedEdit] | Record:
    """Plan the version of a draft's text at `head`, or return a version that has all of it already."""
    batches = tree.batches(tree.branch(head))
    clock = clock_of(batches)
    held = held_versions(db, page.bases(tree, clock))
    if not held:
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM, "the version that was edited has gone", "edit the item again"
        )
    made = [one for one in held if one.record.id not in tree.start.versions]
    # A version with a greater clock has the text of one with a lesser, even if it does not replace it.
    newest = Ancestry({one.record.id: one.record.replaces for one in held}).newest(
        [one.record.id for one in made]
    )
    bases = [one for one in made if one.record.id in newest] or held
    last = max(bases, key=lambda one: sum(clock_in(page.made.get(one.record.id, b"")).values()))
    then = text_of(db, files, [last] if made else bases)
    if then is not None and len(then.versions) == 1 and len(bases) == 1:
        said = (
            request.text,
            request.title or then.title,
            then.tags if request.tags is None else clean_tags(request.tags),
        )
        if said == (then.own_text(db, files, me), then.title, then.tags):
            return last.record
    known = [clock_in(page.made[one.record.id]) for one in made]
    typists = dict.fromkeys(one.author for one in batches if not any(map(one.is_in, known)))
    shown = [last] if made else bases
    shared = SharedEdit(
        tuple(one.record.id for one in bases),
        tuple(one for one in typists if one != me)[:WRITERS],
        draft_field(tree.key, clock),
    )
    return replace(request, shown=tuple(cid_text(one.record.id) for one in shown), base=None), shared


def plan_join(
    db: sqlite3.Connection, files: BlockFiles, page: Page, me: AuthorId, own: Collection[Cid] | None
) -> Draft | None:
    """Draft a version that replaces concurrent ones of a draft, if one has all batches of the others.

    An ordinary merge would show a sentence beside its first half. `own` limits the choice of that one.
    """
    state = page.state
    fields = {cid: page.made[cid] for cid in state.heads if cid in page.made}
    for head in held_versions(db, [cid for cid in fields if own is None or cid in own]):
        field = fields[head.record.id]
        clocks = {cid: clock_in(one) for cid, one in fields.items() if is_from(one, field)}
        clock = clocks[head.record.id]
        lesser = [cid for cid, one in clocks.items() if one != clock and covers(clock, one)]
        if lesser and not state.is_trashed:
            draft = restated(db, files, state._replace(wording=wording_of(head.record)), me, lesser)
            return draft and replace(draft, is_join=True, shared_draft=body_of(head.record).draft)
    return None
