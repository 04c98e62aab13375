"""Planning of a merge: which versions it combines, and the title and tags of the result."""

import sqlite3
from collections.abc import Callable, Iterable, Sequence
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
from pknd.formats.capture.notes.titles import is_derived_title, update_derived_title
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.syntax.org import text_syntax
from pknd.items.publishing.preconditions import Precondition, not_ended_or_erased
from pknd.items.publishing.revisions import draft_next_version, excerpt_source_ids
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.references import exact_ref, find_item, find_record
from pknd.items.versions.editors import check_may_edit, check_not_late
from pknd.items.versions.item_text import load_versions, read_merged_text
from pknd.items.versions.missed_moves import MissedMove, find_missed_move
from pknd.items.versions.successors import check_written_for_present_team, find_replaced_ids, kind_after_edit
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import recent_history, version_number
from pknd.storage.store.records.lookup import StoredRecord, stored_versions, time_of

_MARKDOWN_MEDIA_TYPE = "text/markdown"


@value_class
class PlannedMerge:
    """The versions that one merge combines, and their common ancestors."""

    state: ItemState
    target: StoredRecord  # a version of the item that gets the result
    own_versions: tuple[StoredRecord, ...]  # the versions of that item to merge
    foreign_versions: tuple[
        StoredRecord, ...
    ]  # the versions to merge from the item's excerpts, or from its original
    numbers: dict[Cid, int]  # the version numbers of `own_versions`, as in `pkn history`
    plan: MergePlan[Cid]
    base: Item | None  # the nearest common ancestor of `own_versions`
    preconditions: tuple[Precondition, ...]
    missed_move: MissedMove | None = None  # if the foreign versions are edits of the item's old page

    @property
    def versions(self) -> tuple[StoredRecord, ...]:
        return (*self.own_versions, *self.foreign_versions)

    def cutting_source(self, cutting: StoredRecord) -> Cid | None:
        """Find the version that an excerpt was taken from."""
        item = self.target.record.body
        other = cutting.record.body
        if self.missed_move or not (isinstance(item, Item) and isinstance(other, Item)):
            return None
        # None if `cutting` is itself the original.
        return None if excerpt_source_ids(item) == (cutting.record.item_id,) else other.derived_from

    @property
    def audience(self) -> str:
        return self.target.record.audience or PUBLIC


def plan_merge(
    db: sqlite3.Connection, ref: str, other_refs: Sequence[str], view: PeopleView, *, has_marks: bool = False
) -> PlannedMerge:
    """Plan to merge the versions or excerpts `other_refs` into the item `ref`.

    If `other_refs` is empty, merge all the item's current versions. With `has_marks`, a single one will do,
    since it has a conflict to resolve.
    """
    target = find_item(db, ref)
    item = target.record.item_id
    state = state_of(db, item)
    check_may_edit(state, view)
    candidates = {version.record.id: version for version in (find_item(db, other) for other in other_refs)}
    if not other_refs:
        candidates = {
            version.record.id: version for version in load_versions(db, state.readable_versions) or [target]
        }
    elif len(candidates) == 1 or all(version.record.item_id != item for version in candidates.values()):
        candidates = {target.record.id: target, **candidates}
    missed_move = _find_own_missed_move(db, item, candidates.values(), view.me)
    if missed_move:
        current_versions = load_versions(db, state.text_merge.merged)
        candidates = {version.record.id: version for version in (*current_versions, *missed_move.edits)}
    for version in candidates.values():
        check_not_late(state, version.record)
        if version.record.audience == target.record.audience:
            check_written_for_present_team(db, version)
    other_item_versions = [version for version in candidates.values() if version.record.item_id != item]
    history = recent_history(db, item)
    ancestry: Ancestry[Cid] = history
    if other_item_versions or any(body_of(version.record).derived_from for version in candidates.values()):
        items = {item, *(version.record.item_id for version in other_item_versions)}
        parents = {
            version.record.id: _parents_of(version) for cid in items for version in stored_versions(db, cid)
        }
        ancestry = Ancestry(parents | ({item: missed_move.moved_versions} if missed_move else {}))
    # The mover decides on the readers of the whole page, as she did by the move.
    for other_item_version in () if missed_move else other_item_versions:
        _check_related(target, other_item_version, ancestry)
        _check_merge_leaks_no_text(target, other_item_version, view.me)
    own_ids = [cid for cid, version in candidates.items() if version.record.item_id == item]
    merged = [version for cid, version in candidates.items() if cid in ancestry.newest([*own_ids, cid])]
    # A single version that is not current comes from a stranger. Merging it means adopting it.
    is_whole = len(merged) == 1 and (not other_refs or merged[0].record.id in state.readable_versions)
    if is_whole and not (has_marks and len(candidates) == 1):
        raise DomainError(
            ErrorCode.CONFLICT,
            "there is nothing to merge: "
            + ("the current version has all of it" if other_refs else "it has one current version"),
            NextStep(Step.SHOW_HISTORY, {"item": cid_text(item)}),
        )
    own = tuple(version for version in merged if version.record.item_id == item)
    return PlannedMerge(
        state_of(db, item),
        target,
        own,
        tuple(version for version in merged if version.record.item_id != item),
        {version.record.id: version_number(db, version.record) for version in own},
        plan_in(
            ancestry, [version.record.id for version in merged], lambda cid: (time_of(db, cid) or 0, cid)
        ),
        history.base_of([version.record.id for version in own]),
        tuple(
            not_ended_or_erased(state_of(db, version.record.item_id), version.record.id) for version in merged
        ),
        missed_move,
    )


def _find_own_missed_move(
    db: sqlite3.Connection, item: Cid, versions: Iterable[StoredRecord], me: AuthorId
) -> MissedMove | None:
    """Find the user's move to `item`, if the other versions are edits of the old page that missed it."""
    others = [version.record for version in versions if version.record.item_id != item]
    if not others or (old := state_of(db, others[0].item_id)).owner != me:
        return None
    move = find_missed_move(db, old)
    if not (move and move.new_item == item and all(each.id in old.heads for each in others)):
        return None
    # An edit that has arrived since she looked gets no new readers.
    return move._replace(edits=[edit for edit in move.edits if edit.record in others])


def find_discarded_versions(
    db: sqlite3.Connection, files: BlockFiles, ref: str, request: MergeRequest, me: AuthorId
) -> tuple[Sequence[str], Sequence[str]]:
    """Find the conflicting versions that a merge request discards by leaving the current text unchanged.

    Return two lists of version ids: the kept versions, and the discarded versions. Both lists are empty for
    any other kind of merge request.
    """
    if request.text is None or request.title is not None:
        return (), ()
    state = state_of(db, find_record(db, ref).record.item_id)
    current_item_text = read_merged_text(db, files, state.text_merge) if state.text_merge.unmerged else None
    named_ids = {find_record(db, other_ref).record.id for other_ref in request.others} or set(
        state.readable_versions
    )
    if current_item_text is None or not named_ids <= set(state.readable_versions):
        return (), ()
    if request.text not in (current_item_text.text, current_item_text.with_hidden_comments(db, files, me)):
        return (), ()
    unmerged_versions = load_versions(db, named_ids.intersection(state.text_merge.unmerged))
    return [exact_ref(version.record) for version in current_item_text.versions], [
        exact_ref(version.record) for version in unmerged_versions
    ]


def draft_merge(
    db: sqlite3.Connection,
    planned_merge: PlannedMerge,
    text: str,
    title: str | None,
    get_text: Callable[[Cid], str | None],
) -> tuple[UnsignedVersion, tuple[str, ...]]:
    """Draft a new version with the merged `text`. Also return a warning if the versions' titles conflict.

    `title` overrides the merged title. `get_text` looks up a version's text by its id.
    """
    own = sorted(planned_merge.own_versions, key=lambda version: (version.record.time, version.record.id))
    bodies = [version.record.body for version in own if isinstance(version.record.body, Item)]
    newest_body = bodies[-1]
    record = own[-1].record
    base = planned_merge.base
    merged_title, has_title_conflict = merge_values(
        None if base is None else base.title, [body.title for body in bodies]
    )
    notes: tuple[str, ...] = ()
    if all(
        not (body.own_title or body.url) and is_derived_title(body.title, get_text(version.record.id) or "")
        for version, body in zip(own, bodies, strict=True)
    ):
        merged_title = update_derived_title(merged_title, text)
        has_title_conflict = False
    if has_title_conflict and title is None:
        titles = ", ".join(repr(old_title) for old_title in dict.fromkeys(body.title for body in bodies))
        notes = (f"its versions had different titles ({titles}); it has the newest one",)
    media_type = _MARKDOWN_MEDIA_TYPE if newest_body.payload is None else newest_body.payload.type
    parsed = ParsedContent(
        kind=kind_after_edit(planned_merge.state, record),
        title=title or merged_title,
        is_title_given=bool(title) or any(body.own_title and body.title == merged_title for body in bodies),
        media_type=media_type,
        text=text,
        data=text.encode("utf-8", "replace"),
        size=len(text.encode("utf-8", "replace")),
        name=newest_body.name,
        tags=merge_tags(() if base is None else base.tags, [body.tags for body in bodies]),
        lang=merge_values(None if base is None else base.lang, [body.lang for body in bodies])[0],
        dated=record.dated,
        url=newest_body.url,
        links=links_of(without_comments(text, text_syntax(media_type, newest_body.name))),
    )
    draft = draft_next_version(
        planned_merge.state, record, parsed, find_replaced_ids(db, [version.record.id for version in own])
    )
    links = (*draft.fields.links, *(version.record.item_id for version in planned_merge.foreign_versions))
    draft = replace(draft, audience=planned_merge.audience, preconditions=planned_merge.preconditions)
    # The item's history shows neither a copy's writers nor a stranger whose version is adopted.
    taken_in = (*planned_merge.foreign_versions, *(version for version in own if not version.shown))
    draft = replace(draft, copied_from=tuple(version.record.id for version in taken_in))
    return draft.with_fields(links=tuple(dict.fromkeys(links))), notes


def _parents_of(version: StoredRecord) -> tuple[Cid, ...]:
    body = version.record.body
    origin = body.derived_from if isinstance(body, Item) else None
    return version.record.replaces if origin is None else (*version.record.replaces, origin)


def _check_related(target: StoredRecord, other: StoredRecord, ancestry: Ancestry[Cid]) -> None:
    record = other.record
    item = target.record.body
    if isinstance(record.body, Item) and isinstance(item, Item):
        common_ancestors = ancestry.common([target.record.id], [record.id])
        is_cutting = excerpt_source_ids(record.body) == (target.record.item_id,)
        if common_ancestors or is_cutting or excerpt_source_ids(item) == (record.item_id,):
            return
    raise DomainError(
        ErrorCode.CONFLICT,
        f"{getattr(record.body, 'title', record.kind)!r} is neither a version nor a copy of this text",
        "name a version of it, or a copy",
    )


def _check_merge_leaks_no_text(target_version: StoredRecord, other: StoredRecord, me: AuthorId) -> None:
    """Refuse a merge that would show the text of `other` to people outside its author's chosen audience."""
    audience = other.record.audience or PUBLIC
    target = target_version.record.audience or PUBLIC
    is_same_team = audience == target and name_in(target) is not None
    if audience == PUBLIC or target == PRIVATE or is_same_team:
        return
    if other.record.author != me or widens_audience(audience, target):
        raise DomainError(
            ErrorCode.CONFLICT,
            f"{getattr(other.record.body, 'title', '')!r} is for fewer people than the original",
            "ask its author to publish it" if other.record.author != me else "publish it for them first",
        )
