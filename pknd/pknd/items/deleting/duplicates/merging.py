"""Merging of duplicate items: the spare copy ends, and the other one stays."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.devices import Duplicate, Duplicates, DuplicatesRequest
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.history import body_of
from pkn_protocol.records import limits
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base import log
from pknd.formats.capture.files.reading import format_path
from pknd.items.deleting.duplicates.finding import (
    INCOMPLETE,
    DuplicatePair,
    are_certain_duplicates,
    both_items_match_file,
    find_candidates,
    may_gain_readers,
    reasons_to_keep,
)
from pknd.items.deleting.duplicates.undoing import find_stranded_notices, undo_stranded_merges
from pknd.items.editing.copies import draft_moved_notice, load_content
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import WriteConflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.write_checks import retraction_draft
from pknd.items.repairs import Retry
from pknd.items.versions.item_text import load_versions
from pknd.items.versions.successors import find_replaced_ids
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.social.own_settings import has_met_other_device
from pknd.storage.store.sources.source_files import has_sources, put_sources


class DuplicateItems:
    """Service that finds duplicate items and ends the spare copies."""

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    async def is_due(self) -> bool:
        return await self._env.store.read(self._has_work)

    async def repair(self) -> Retry | None:
        """End the untouched copies of items from the user's other computers."""
        await undo_stranded_merges(self._env, self._publisher)
        return Retry() if await self._retract_certain_duplicates() else None

    def _has_work(self, db: sqlite3.Connection) -> bool:
        if not has_met_other_device(db):
            return False
        return has_sources(db) or bool(find_stranded_notices(db, self._env, self._publisher.people))

    async def _retract_certain_duplicates(self) -> bool:
        """Retract the copies that are duplicates beyond doubt. Return whether a later try may find more."""
        try:
            async for step in self.find_duplicates(DuplicatesRequest(retract=True), only_certain=True):
                if isinstance(step, Duplicates):
                    return any(duplicate.kept == INCOMPLETE for duplicate in step.duplicates)
        except WriteConflict:
            log.event("duplicates.changed_meanwhile")
        return True

    async def find_duplicates(
        self, request: DuplicatesRequest, *, only_certain: bool = False
    ) -> AsyncGenerator[Progress | Duplicates]:
        """List duplicate items. End this machine's spare copies if the request asks for that."""
        store = self._env.store
        candidates = await store.read(lambda db: list(find_candidates(db, self._env.keys.author)))
        if only_certain:
            candidates = await store.read(
                lambda db: [pair for pair in candidates if are_certain_duplicates(db, pair)]
            )
        confirmed = []
        paired_items: set[Cid] = set()
        for done_count, pair in enumerate(candidates):
            yield Progress(done_count, len(candidates), format_path(pair.source.path))
            items = {pair.source.item, pair.other.item_id}
            if paired_items.isdisjoint(items) and await asyncio.to_thread(both_items_match_file, pair):
                paired_items |= items
                confirmed.append(pair)
        reasons = await store.read(lambda db: reasons_to_keep(db, confirmed, self._publisher.people))
        to_retract = [
            pair for pair, reason in zip(confirmed, reasons, strict=True) if request.retract and not reason
        ]
        for done_count, pair in enumerate(to_retract):
            yield Progress(done_count, len(to_retract), format_path(pair.source.path))
            if pair.local.audience == PRIVATE:
                await self._retract(pair)
            else:
                await self._redirect(pair)
        yield Duplicates(
            tuple(
                Duplicate(
                    format_path(pair.source.path),
                    cid_text(pair.source.item),
                    cid_text(pair.other.item_id),
                    reason,
                )
                for pair, reason in zip(confirmed, reasons, strict=True)
            ),
            len(to_retract),
        )

    async def _retract(self, pair: DuplicatePair) -> None:
        relink_source = partial(
            put_sources, sources=[replace(pair.source, item=pair.other.item_id, record=pair.other.id)]
        )
        await self._publisher.commit(
            [
                retraction_draft(
                    pair.local.audience, pair.source.item, *pair.preconditions, in_transaction=relink_source
                )
            ]
        )

    async def _redirect(self, pair: DuplicatePair) -> None:
        """Move a shared copy into the other item. Its readers may have comments and links on their way."""
        drafts = await self._env.store.read(partial(self._draft_redirect, pair=pair))
        same_readers = partial(self._require_same_readers, items=(pair.source.item, pair.other.item_id))
        version, notice = await self._publisher.sign(drafts)
        is_file_current = version.record.replaces[0] == pair.other.id
        file_version = version.record if is_file_current else pair.other
        source = replace(pair.source, item=pair.other.item_id, record=file_version.id)
        await self._publisher.commit(
            [version, notice],
            *pair.preconditions,
            same_readers,
            in_transaction=partial(put_sources, sources=[source]),
        )

    def _require_same_readers(self, db: sqlite3.Connection, items: Sequence[Cid]) -> None:
        if any(may_gain_readers(db, item, self._publisher.people) for item in items):
            raise WriteConflict

    def _draft_redirect(self, db: sqlite3.Connection, pair: DuplicatePair) -> list[UnsignedVersion]:
        """Draft the version by which the other item claims the spare one, and the notice that ends that."""
        for check in pair.preconditions:
            check(db)
        spare = state_of(db, pair.source.item)
        kept = state_of(db, pair.other.item_id)
        [head] = load_versions(db, kept.heads)
        body = body_of(head.record)
        parsed = load_content(self._env.store, head, self._publisher.people)
        parsed = replace(parsed, excerpt=body.excerpt, lang=body.lang, is_title_given=None)
        replaced_ids = find_replaced_ids(db, kept.heads)
        draft = draft_next_version(kept, head.record, parsed, replaced_ids, has_new_text=False)
        draft = replace(draft, same_content_as=head.record, origin=ContentOrigin.REPEATED)
        earlier_items = tuple(dict.fromkeys((*spare.lineage, *kept.earlier_items)))
        return [
            draft.with_fields(was=earlier_items[: limits.EARLIER_ITEMS]),
            draft_moved_notice(db, load_versions(db, spare.heads), kept.item),
        ]
