"""Planning of a merge: which versions it combines, and the title and tags of the result."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.pages import MergeRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.rosters import name_in
from pkn_protocol.text.ancestry import Ancestry, MergePlan
from pkn_protocol.text.ancestry import plan_merge as plan_in
from pkn_protocol.text.merge import merge_tags, merge_values
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.notes.titles import is_made_of, title_after
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.links import links_of
from pknd.library.publishing.preconditions import Precondition, goes_on
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.publishing.revisions import draft_next, origin_of
from pknd.library.references import exact_ref, find_item, find_record
from pknd.library.versions.editors import check_may_edit, check_not_late
from pknd.library.versions.item_text import held_versions, read_wording
from pknd.library.versions.successors import kind_after, replaced_with
from pknd.social.trust.audiences import widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import StoredRecord, time_of, versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import number_of, recent_history

_MARKDOWN = "text/markdown"


@value_class
class Merging:
    """The versions that one merge combines, and their common ancestors."""

    state: ItemState
    held: StoredRecord  # a version of the item that gets the result
    own: tuple[StoredRecord, ...]  # the versions of that item to merge
    others: tuple[StoredRecord, ...]  # the versions to merge from the item's excerpts, or from its original
    numbers: dict[Cid, int]  # the version numbers of `own`, as in `pkn history`
    plan: MergePlan[Cid]
    base: Item | None  # the nearest common ancestor of `own`
    preconditions: tuple[Precondition, ...]

    @property
    def versions(self) -> tuple[StoredRecord, ...]:
        return (*self.own, *self.others)

    def cut_from(self, held: StoredRecord) -> Cid | None:
        """Find the version that an excerpt was taken from."""
        item, other = self.held.record.body, held.record.body
        if not (isinstance(item, Item) and isinstance(other, Item)):
            return None
        # None if `held` is itself the original.
        return None if origin_of(item) == (held.record.item_id,) else other.derived_from

    @property
    def audience(self) -> str:
        return self.held.record.audience or PUBLIC


def plan_merge(db: sqlite3.Connection, ref: str, others: Sequence[str], view: PeopleView) -> Merging:
    """Plan to merge the versions or excerpts `others` into the item `ref`.

    If `others` is empty, merge all the item's current versions.
    """
    held = find_item(db, ref)
    item = held.record.item_id
    state = state_of(db, item)
    check_may_edit(state, view)
    named = {one.record.id: one for one in (find_item(db, other) for other in others)}
    if not others:
        named = {one.record.id: one for one in held_versions(db, state.readable_versions) or [held]}
    elif len(named) == 1 or all(one.record.item_id != item for one in named.values()):
        named = {held.record.id: held, **named}
    for version in named.values():
        check_not_late(state, version.record)
    foreign = [one for one in named.values() if one.record.item_id != item]
    history = recent_history(db, item)
    ancestry: Ancestry[Cid] = history
    if foreign or any(body_of(one.record).derived_from for one in named.values()):
        items = {item, *(one.record.item_id for one in foreign)}
        ancestry = Ancestry({one.record.id: _written_from(one) for cid in items for one in versions(db, cid)})
    for one in foreign:
        _check_related(held, one, ancestry)
        _check_readers(held, one, view.me)
    ids = [cid for cid, one in named.items() if one.record.item_id == item]
    merged = [one for cid, one in named.items() if cid in ancestry.newest([*ids, cid])]
    # A single one that is not current comes from a stranger: merging it means to take it over.
    if len(merged) == 1 and (not others or merged[0].record.id in state.readable_versions):
        raise DomainError(
            ErrorCode.CONFLICT,
            "there is nothing to merge: "
            + ("the current version has all of it" if others else "it has one current version"),
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(item)}),
        )
    own = tuple(one for one in merged if one.record.item_id == item)
    return Merging(
        state_of(db, item),
        held,
        own,
        tuple(one for one in merged if one.record.item_id != item),
        {one.record.id: number_of(db, one.record) for one in own},
        plan_in(ancestry, [one.record.id for one in merged], lambda cid: (time_of(db, cid) or 0, cid)),
        history.base_of([one.record.id for one in own]),
        tuple(goes_on(state_of(db, one.record.item_id), one.record.id) for one in merged),
    )


def discarded_by(
    db: sqlite3.Connection, files: BlockFiles, ref: str, request: MergeRequest, me: AuthorId
) -> tuple[Sequence[str], Sequence[str]]:
    """Detect a merge request that keeps the current text as it is, and so discards the conflicting versions.

    Return the references of (kept versions, discarded versions). Both are empty for any other merge.
    """
    if request.text is None or request.title is not None:
        return (), ()
    state = state_of(db, find_record(db, ref).record.item_id)
    now = read_wording(db, files, state.text_merge) if state.text_merge.unmerged else None
    named = {find_record(db, one).record.id for one in request.others} or set(state.readable_versions)
    if now is None or not named <= set(state.readable_versions):
        return (), ()
    if request.text not in (now.text, now.own_text(db, files, me)):
        return (), ()
    beside = held_versions(db, named.intersection(state.text_merge.unmerged))
    return [exact_ref(one.record) for one in now.versions], [exact_ref(one.record) for one in beside]


def merged_draft(
    db: sqlite3.Connection, merging: Merging, text: str, title: str | None, texts: Callable[[Cid], str | None]
) -> tuple[UnsignedVersion, tuple[str, ...]]:
    """Draft a new version with the merged `text`. Also return a warning if the versions' titles conflict.

    `title` overrides the merged title. `texts` looks up a version's text by its id.
    """
    own = sorted(merging.own, key=lambda one: (one.record.time, one.record.id))
    bodies = [one.record.body for one in own if isinstance(one.record.body, Item)]
    newest, record = bodies[-1], own[-1].record
    base = merging.base
    merged_title, disputed = merge_values(None if base is None else base.title, [one.title for one in bodies])
    notes: tuple[str, ...] = ()
    if all(
        not (body.own_title or body.url) and is_made_of(body.title, texts(version.record.id) or "")
        for version, body in zip(own, bodies, strict=True)
    ):
        merged_title, disputed = title_after(merged_title, text), False
    if disputed and title is None:
        titles = ", ".join(repr(one) for one in dict.fromkeys(body.title for body in bodies))
        notes = (f"its versions had different titles ({titles}); it has the newest one",)
    parsed = ParsedContent(
        kind=kind_after(merging.state, record),
        title=title or merged_title,
        is_title_given=bool(title) or any(body.own_title and body.title == merged_title for body in bodies),
        media_type=_MARKDOWN if newest.payload is None else newest.payload.type,
        text=text,
        data=text.encode("utf-8", "replace"),
        size=len(text.encode("utf-8", "replace")),
        name=newest.name,
        tags=merge_tags(() if base is None else base.tags, [one.tags for one in bodies]),
        lang=merge_values(None if base is None else base.lang, [one.lang for one in bodies])[0],
        dated=record.dated,
        url=newest.url,
        links=links_of(without_comments(text)),
    )
    draft = draft_next(merging.state, record, parsed, replaced_with(db, [one.record.id for one in own]))
    links = (*draft.fields.links, *(one.record.item_id for one in merging.others))
    draft = replace(draft, audience=merging.audience, preconditions=merging.preconditions)
    return draft.with_fields(links=tuple(dict.fromkeys(links))), notes


def _written_from(held: StoredRecord) -> tuple[Cid, ...]:
    body = held.record.body
    origin = body.derived_from if isinstance(body, Item) else None
    return held.record.replaces if origin is None else (*held.record.replaces, origin)


def _check_related(held: StoredRecord, other: StoredRecord, ancestry: Ancestry[Cid]) -> None:
    record, item = other.record, held.record.body
    if isinstance(record.body, Item) and isinstance(item, Item):
        shared = ancestry.common([held.record.id], [record.id])
        is_cutting = origin_of(record.body) == (held.record.item_id,)
        if shared or is_cutting or origin_of(item) == (record.item_id,):
            return
    raise DomainError(
        ErrorCode.CONFLICT,
        f"{getattr(record.body, 'title', record.kind)!r} is neither a version nor a copy of this text",
        "name a version of it, or a copy",
    )


def _check_readers(held: StoredRecord, other: StoredRecord, me: AuthorId) -> None:
    """Refuse a merge that would show a text to more people than its author chose."""
    audience = other.record.audience or PUBLIC
    target = held.record.audience or PUBLIC
    is_same_team = audience == target and name_in(target) is not None
    if audience == PUBLIC or target == PRIVATE or is_same_team:
        return
    if other.record.author != me or widens(audience, target):
        raise DomainError(
            ErrorCode.CONFLICT,
            f"{getattr(other.record.body, 'title', '')!r} is for fewer people than the original",
            "ask its author to publish it" if other.record.author != me else "publish it for them first",
        )
