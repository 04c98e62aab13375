"""Service behind the control API's routes that merge versions, compare versions and publish excerpts."""

import asyncio
import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.comments import Comment
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published, Version
from pkn_protocol.control.pages import Changes, CutRequest, Merged, MergeRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP
from pkn_protocol.text.ancestry import MergedVersions, run_merge
from pkn_protocol.text.conflicts import name_marks
from pkn_protocol.text.cuttings import has_lines, with_left_out
from pkn_protocol.text.differences import unified_diff
from pkn_protocol.text.merge import MergedText, count_conflicts
from pknd.base.errors import DomainError
from pknd.items.contents.hidden_comments import with_earlier_comments
from pknd.items.editing.accepting import SuggestionDecider
from pknd.items.editing.copies import draft_moved_notice
from pknd.items.editing.cut import capture_cutting, draft_cutting
from pknd.items.editing.item_service import ItemService
from pknd.items.editing.merge import PlannedMerge, draft_merge, find_discarded_versions, plan_merge
from pknd.items.editing.restating import draft_current_text
from pknd.items.publishing.drafts import content_warnings
from pknd.items.publishing.guessed_lines import may_overrule, read_as_prose
from pknd.items.publishing.mails import quote_mails
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import not_ended_or_erased
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.references import (
    exact_ref,
    find_item,
    find_previous_version,
    find_record,
    find_version,
    find_with_state,
)
from pknd.items.versions.editors import check_may_edit
from pknd.items.versions.history import describe_version
from pknd.items.versions.item_text import current_text, load_versions, versions_behind
from pknd.items.versions.texts import (
    MissingText,
    VersionTextLoader,
    check_no_conflict_marks,
    compare_in_thread,
    make_text_lookup,
)
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import version_number
from pknd.storage.store.records.lookup import StoredRecord


class EditingService:
    """Service that merges and compares versions, publishes excerpts, and accepts or declines suggestions."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        publisher: Publisher,
        items: ItemService,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._people = people
        self._config = config
        self.suggestions = SuggestionDecider(env, publisher, items)

    async def decline(self, ref: str) -> Comment:
        return await self.suggestions.decline(ref)

    async def merge(self, ref: str, request: MergeRequest, *, timeout_s: float) -> Merged:
        """Merge versions of an item, or accept a suggested edit. If the texts conflict, write nothing."""
        me = self._env.keys.author
        store = self._env.store
        request = await quote_mails(self._publisher.media, request)
        kept_refs, discarded_refs = await store.read(
            lambda db: find_discarded_versions(db, store.files, ref, request, me)
        )
        if discarded_refs:
            publish_reply = await self.discard(ref, discarded_refs)
            return Merged(publish_reply.item, (*kept_refs, *discarded_refs), published=publish_reply)
        records_by_ref = await store.read(
            lambda db: {named_ref: find_record(db, named_ref).record for named_ref in (ref, *request.others)}
        )
        comment_refs = [named_ref for named_ref, record in records_by_ref.items() if record.kind == "comment"]
        # A suggestion outlasts a change of readers.
        if len({records_by_ref[comment_ref].id for comment_ref in comment_refs}) == 1 and await store.read(
            lambda db: (
                current_item_id(db, records_by_ref[comment_refs[0]].item_id)
                == current_item_id(db, records_by_ref[ref].item_id)
            )
        ):
            without_comment_refs = replace(
                request,
                others=tuple(other_ref for other_ref in request.others if other_ref not in comment_refs),
            )
            return await self.suggestions.accept(comment_refs[0], without_comment_refs, timeout_s=timeout_s)
        planned_merge, texts, merged_refs = await self._prepare_merge(ref, request.others, timeout_s)
        item = cid_text(planned_merge.target.record.item_id)
        text = request.text
        if text is None:
            for foreign_version in planned_merge.foreign_versions:
                await _expand_excerpt_to_source(
                    texts, foreign_version, planned_merge.cutting_source(foreign_version)
                )
            result = await self._merge_texts(planned_merge, texts)
            if result.merged.conflicts:
                return Merged(item, merged_refs, result.merged.conflicts, result.merged.text, result.is_based)
            text = result.merged.text
        else:
            check_no_conflict_marks(
                text, [texts.loaded.get(version.record.id) or "" for version in planned_merge.versions]
            )
        published_text = text
        full_text = await store.read(
            lambda db: with_earlier_comments(db, store.files, planned_merge.own_versions, published_text, me)
        )
        draft, notes = await store.read(
            lambda db: draft_merge(db, planned_merge, full_text, request.title, texts.loaded.get)
        )
        if request.text is None and not request.title:
            draft = draft.with_origin(ContentOrigin.MERGED)
        drafts = [draft]
        if move := planned_merge.missed_move:
            drafts.append(await store.read(lambda db: draft_moved_notice(db, move.edits, move.new_item)))
        signed_draft, *_ = await self._publisher.publish(drafts)
        return Merged(
            item,
            merged_refs,
            published=await self._items.build_publish_reply(
                signed_draft.record, lambda _: (*content_warnings(draft.parsed), *notes)
            ),
        )

    async def discard(self, ref: str, others: Sequence[str]) -> Published:
        """Discard an item's conflicting versions `others`, by republishing its current text."""
        store = self._env.store
        view = self._people.view

        def plan(db: sqlite3.Connection) -> UnsignedVersion | tuple[StoredRecord, EditRequest]:
            state = state_of(db, find_item(db, ref).record.item_id)
            check_may_edit(state, view)
            discarded_ids = [find_item(db, other_ref).record.id for other_ref in others]
            if not set(discarded_ids) <= set(state.text_merge.unmerged):
                step = NextStep(Step.SHOW_HISTORY, {"item": cid_text(state.item)})
                raise DomainError(ErrorCode.CONFLICT, "there is no such version beside the current one", step)
            if (draft := draft_current_text(db, store.files, state, view.me, discarded_ids)) is not None:
                return draft
            if len(state.text_merge.merged) > 1:
                raise DomainError(
                    ErrorCode.TOO_LARGE, "its versions are too different", "restore one of them"
                )
            kept_version, *discarded_versions = load_versions(db, (*state.text_merge.merged, *discarded_ids))
            # An edit of several versions of a file starts from the newest. A restore discards all but one.
            is_newest = all(version.record.time < kept_version.record.time for version in discarded_versions)
            shown_version_ids = (
                tuple(cid_text(version.record.id) for version in (kept_version, *discarded_versions))
                if is_newest
                else ()
            )
            return kept_version, EditRequest(restore=True, shown=shown_version_ids)

        planned = await store.read(plan)
        if not isinstance(planned, UnsignedVersion):
            return await self._items.edit(exact_ref(planned[0].record), planned[1])
        [signed_draft] = await self._publisher.publish([planned])
        return await self._items.build_publish_reply(signed_draft.record, ())

    async def cut(self, ref: str, request: CutRequest) -> Published:
        """Publish an excerpt of an item as the user's own item, with a link to its origin."""
        store = self._env.store
        default_audience = self._config.config.default_audience
        request = await quote_mails(self._publisher.media, request)
        original, state = await store.read(lambda db: find_with_state(db, ref))
        if request.audience is not None:
            request = replace(request, audience=find_audience(self._people.view, request.audience))
        parsed = await asyncio.to_thread(capture_cutting, original, request)
        parsed = with_stated_audience(parsed, self._people.view, request.audience)
        if may_overrule():
            parsed = read_as_prose(parsed, self._people.view, request.audience)
        draft, notes = await asyncio.to_thread(
            draft_cutting,
            original,
            state,
            parsed,
            request,
            people=self._people.view,
            default_audience=default_audience,
        )
        draft = replace(draft, read_from=None if request.path is None else Path(request.path))
        [signed_draft] = await self._publisher.publish(
            [replace(draft, preconditions=(not_ended_or_erased(state, original.record.id),))]
        )
        return await self._items.build_publish_reply(
            signed_draft.record, lambda _: (*content_warnings(parsed), *notes)
        )

    async def compare_versions(
        self, ref: str, before: str | None, after: str | None, *, timeout_s: float, fetch: bool = True
    ) -> Changes:
        """Compare two versions of an item. By default, compare the current one with the one before."""

        def find(db: sqlite3.Connection) -> tuple[StoredRecord, StoredRecord, list[Version]]:
            head_version = find_item(db, ref)
            new = head_version if after is None else find_version(db, head_version, after)
            old = find_previous_version(db, new) if before is None else find_version(db, head_version, before)
            state = state_of(db, head_version.record.item_id)
            descriptions = [
                describe_version(db, version, version_number(db, version.record), state, self._people.view)
                for version in (old, new)
            ]
            return old, new, descriptions

        old, new, descriptions = await self._env.store.read(find)
        texts = VersionTextLoader(self._env, self._items.contents, timeout_s, fetch=fetch)
        old_text = await texts.load(old)
        new_text = await texts.load(new)
        names = tuple(f"version {description.number}" for description in descriptions)
        diff = await compare_in_thread(partial(unified_diff, old_text, new_text, (names[0], names[1])))
        tags = [
            version.record.body.tags if isinstance(version.record.body, Item) else ()
            for version in (old, new)
        ]
        paths = [
            version.record.body.path if isinstance(version.record.body, Item) else None
            for version in (old, new)
        ]
        return Changes(
            cid_text(old.record.item_id),
            descriptions[0],
            descriptions[1],
            diff,
            tuple(tag for tag in tags[1] if tag not in tags[0]),
            tuple(tag for tag in tags[0] if tag not in tags[1]),
            moved_to=paths[1] if (paths[0] or TOP) != paths[1] else None,
        )

    async def _prepare_merge(
        self, ref: str, others: tuple[str, ...], timeout_s: float
    ) -> tuple[PlannedMerge, VersionTextLoader, tuple[str, ...]]:
        """Plan to merge `others` into the item `ref`, and load the texts of the versions to merge.

        Return the plan, the loader that holds the texts, and the ids of the versions.
        """

        def plan(db: sqlite3.Connection) -> PlannedMerge:
            text = current_text(db, self._env.store.files, find_item(db, ref).record.item_id)
            return plan_merge(db, ref, others, self._people.view, has_marks=bool(text and text.conflicts))

        planned_merge = await self._env.store.read(plan)
        texts = VersionTextLoader(self._env, self._items.contents, timeout_s)
        for version in planned_merge.versions:
            await texts.load(version)
        _require_merge_adds_lines(planned_merge, texts)
        merged_refs = tuple(exact_ref(version.record) for version in planned_merge.versions)
        return planned_merge, texts, merged_refs

    async def _merge_texts(self, planned_merge: PlannedMerge, texts: VersionTextLoader) -> MergedVersions:
        [first, *others] = planned_merge.versions
        if not others and first.record.id in planned_merge.state.readable_versions:
            return await self._env.store.read(
                partial(self._name_conflicts, version=first, text=texts.loaded[first.record.id] or "")
            )

        def version_label(cid: Cid) -> str:
            version = next(candidate for candidate in planned_merge.versions if candidate.record.id == cid)
            return self._label(version, planned_merge.numbers.get(cid))

        merge_task = partial(run_merge, planned_merge.plan, make_text_lookup(texts.loaded), version_label)
        while True:
            try:
                return await compare_in_thread(merge_task)
            except MissingText as missing:
                await texts.try_load(missing.cid)

    def _name_conflicts(self, db: sqlite3.Connection, version: StoredRecord, text: str) -> MergedVersions:
        """Give the marks in a version's own text the names that a merge of its sources would have."""
        sources = load_versions(db, versions_behind(db, [version.record.id]))
        names = [self._label(source, version_number(db, source.record)) for source in reversed(sources)]
        older, newer = names if len(names) == 2 else ("one version", "the other")
        return MergedVersions(MergedText(name_marks(text, older, newer), count_conflicts(text)), True)

    def _label(self, version: StoredRecord, number: int | None) -> str:
        view = self._people.view
        author = "you" if version.record.author == view.me else view.label(version.record.author)
        printable_author = " ".join("".join(char for char in author if char.isprintable()).split())
        return f"{'cutting' if number is None else f'version {number}'} by {printable_author}"


def _require_merge_adds_lines(planned_merge: PlannedMerge, texts: VersionTextLoader) -> None:
    """Refuse a merge that would add no new line to the item."""
    if planned_merge.missed_move or not planned_merge.foreign_versions or len(planned_merge.own_versions) > 1:
        return
    own_text = texts.loaded[planned_merge.own_versions[0].record.id] or ""
    if all(
        has_lines(own_text, texts.loaded[version.record.id] or "")
        for version in planned_merge.foreign_versions
    ):
        raise DomainError(ErrorCode.CONFLICT, "there is nothing to merge: it has all of it already")


async def _expand_excerpt_to_source(
    texts: VersionTextLoader, cutting: StoredRecord, origin: Cid | None
) -> None:
    """Expand an edited excerpt to the whole text that it was cut from, keeping the excerpt's edits.

    `cutting` is the excerpt, and `origin` is the id of the version that the excerpt was cut from. The
    expanded text replaces the excerpt's entry in `texts`.
    """
    # Otherwise a merge would take the lines outside the excerpt as deleted.
    if origin is not None:
        await texts.try_load(origin)
        source_text = texts.loaded[origin]
        excerpt = texts.loaded[cutting.record.id]
        if source_text is not None and excerpt is not None:
            texts.loaded[cutting.record.id] = await compare_in_thread(
                partial(with_left_out, source_text, excerpt)
            )
