"""Storage of signed records: large blocks go to disk first, and one transaction stores all the rest.

`large_blocks_on_disk` is the first step and `Commit` the second. `store_versions` is the part of a commit
that stores versions, with their contents and source files.
"""

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.properties import joined_text
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.notes.properties import merge_properties
from pknd.items.contents.media_texts import store_document_text
from pknd.items.contents.stored_findings import remember_findings
from pknd.items.publishing.ancestry_records import AncestryWriter
from pknd.items.publishing.preconditions import Precondition, WriteConflict
from pknd.items.publishing.version_drafts import SignedDraft
from pknd.items.publishing.write_checks import (
    TransactionStep,
    UnsignedRecord,
    WriteChecks,
    sign_draft,
)
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import (
    MAX_IN_ROW_BYTES,
    attach_version_blocks,
    put_blocks,
    register_block_files,
)
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.admission.batch import IncomingRecord
from pknd.storage.store.records.admission.ingest import IngestOutcome
from pknd.storage.store.records.discussion.recognised import stored_words
from pknd.storage.store.records.items.other_writers import put_other_writers
from pknd.storage.store.records.items.properties import property_records
from pknd.storage.store.records.sync.past import may_become_past
from pknd.storage.store.sources.held_back import release_published
from pknd.storage.store.sources.source_files import Source, move_source, put_sources, source_at
from pknd.storage.store.sources.web_pages import saved_page

StoredRecords = list[tuple[Record, IngestOutcome]]
"""The records that a commit has signed and stored, each with its outcome."""


@asynccontextmanager
async def large_blocks_on_disk(files: BlockFiles, versions: Sequence[SignedDraft]) -> AsyncIterator[None]:
    """Write and sync the versions' large blocks in a thread, so that they do not block the shared writer."""
    plans = [version.plan for version in versions if version.plan is not None]
    with files.sparing(cid for plan in plans if plan.copy for cid in plan.copy.sizes):
        for plan in plans:
            for cid, block in plan.blocks:
                if len(block) > MAX_IN_ROW_BYTES:
                    await asyncio.to_thread(files.write, cid, block)
            if plan.copy is not None:
                await asyncio.to_thread(plan.copy.move_into_place)
        yield


@value_class
class Commit:
    """Work of one transaction. `Publisher.commit` describes the fields."""

    env: Environment
    people: CurrentView
    versions: Sequence[SignedDraft]
    drafts: Sequence[UnsignedRecord]
    preconditions: Sequence[Precondition]
    in_transaction: TransactionStep | None
    on_refused: Callable[[SignedDraft, DomainError], None] | None

    def run(self, db: sqlite3.Connection) -> tuple[WriteChecks, StoredRecords]:
        """Check all records, then store them.

        Return the `WriteChecks`, which know what to announce, and the records that were made of `drafts`.
        """
        checks = WriteChecks(db, self.env, self.people.view)
        for check in self.preconditions:
            check(db)
        versions = self._admit_versions(checks)
        records = self._sign_and_admit_drafts(checks)

        if versions:
            store_versions(db, self.env, checks, versions)
        stored = self._store_drafts(checks, records)
        ancestry_writer = AncestryWriter(db, self.env, checks)
        # Recognised words are renewed only now, since an erasure may just have cleaned them.
        for version in versions:
            is_edit_outside_teams = version.record.item and may_become_past(version.record)
            if version.draft.same_content_as is not None or is_edit_outside_teams:
                checks.renew_words(version.record)
            ancestry_writer.after_edit(version.record)
        self._run_transaction_callbacks(db)
        return checks, stored

    def _admit_versions(self, checks: WriteChecks) -> list[SignedDraft]:
        admitted_versions = []
        for version in self.versions:
            try:
                checks.admit(version.record, version.draft.preconditions)
            except DomainError as error:
                if self.on_refused is None:
                    raise
                self.on_refused(version, error)
            else:
                admitted_versions.append(version)
        return admitted_versions

    def _sign_and_admit_drafts(self, checks: WriteChecks) -> list[Record]:
        records = [sign_draft(self.env, draft) for draft in self.drafts]
        for draft, record in zip(self.drafts, records, strict=True):
            checks.admit(record, draft.preconditions, needs_admin=draft.needs_admin)
        return records

    def _store_drafts(self, checks: WriteChecks, records: Sequence[Record]) -> StoredRecords:
        stored = []
        for draft, record in zip(self.drafts, records, strict=True):
            outcome = checks.store(record, use_older_keys=draft.use_older_keys, readers_of=draft.readers_of)
            checks.store_hidden(record, draft.hidden)
            stored.append((record, outcome))
        return stored

    def _run_transaction_callbacks(self, db: sqlite3.Connection) -> None:
        for draft in self.drafts:
            if draft.in_transaction is not None:
                draft.in_transaction(db)
        if self.in_transaction is not None:
            self.in_transaction(db)


def store_versions(
    db: sqlite3.Connection, env: Environment, checks: WriteChecks, versions: Sequence[SignedDraft]
) -> None:
    """Seal and store versions that `WriteChecks` has admitted."""
    files = env.store.files
    for version in versions:
        # The web page comes first, so that the index finds it.
        _store_web_page(db, checks, version)
    outcomes = checks.store_versions([_as_incoming(version) for version in versions])

    blocks: list[tuple[Cid, bytes, int]] = []
    for version, outcome in zip(versions, outcomes, strict=True):
        _register_blocks_on_disk(db, files, version, outcome.rowid)
        if version.plan is not None:
            blocks += [(cid, block, outcome.rowid) for cid, block in version.plan.blocks]
            checks.store_removed_parts(version.record, version.plan.removed)
            if version.plan.same_as is not None:
                attach_version_blocks(db, version.plan.same_as, record=outcome.rowid)
    put_blocks(db, files, blocks)

    for version, outcome in zip(versions, outcomes, strict=True):
        _store_texts_beside_payload(db, checks, version, outcome.rowid)
        _store_properties(db, checks, version)
        draft = version.draft
        if draft.other_writers:
            put_other_writers(db, outcome.rowid, draft.other_writers)
        if draft.audience != PRIVATE and (draft.source or draft.read_from):
            remember_findings(db, version.record.item_id, draft.parsed, is_new=draft.item is None)
        if draft.source is not None and draft.moved_from is not None:
            move_source(db, draft.moved_from, draft.source.path)
    _store_sources(db, versions)


def _store_web_page(db: sqlite3.Connection, checks: WriteChecks, version: SignedDraft) -> None:
    """Give a bookmark's version its own copy of the web page, so that older versions can be erased."""
    if not has_page(version.record):
        return
    base = version.draft.base or version.record
    page = version.draft.web_page or saved_page(db, base)
    if page:
        checks.store_web_page(version.record, page)


def _store_properties(db: sqlite3.Connection, checks: WriteChecks, version: SignedDraft) -> None:
    """Give a version its own copy of the item's properties, so that older versions can be erased."""
    draft = version.draft
    if draft.fields.ended or draft.is_move_notice:
        return
    earlier_item = draft.item or (draft.words_from and draft.words_from.item_id)
    earlier_records = property_records(db, earlier_item) if earlier_item else []
    earlier = joined_text(earlier_records)
    text = draft.parsed.properties
    # An editor shows none, and neither has a team's export. So only a changed source file says all of them.
    if draft.source is None or draft.parsed.exported_id:
        text = merge_properties(earlier, text)
    elif earlier_records and (known := source_at(db, draft.moved_from or draft.source.path)):
        text = earlier if known.file.front_matter == draft.source.front_matter else text
    if text or earlier:
        checks.store_properties(version.record, text, earlier_records)


def _as_incoming(version: SignedDraft) -> IncomingRecord:
    return IncomingRecord(version.record, text=version.sketch, complete=version.plan is not None)


def _register_blocks_on_disk(
    db: sqlite3.Connection, files: BlockFiles, version: SignedDraft, rowid: int
) -> None:
    """Register the blocks that were written during the signing. Raise WriteConflict if one is gone."""
    copy = version.plan.copy if version.plan else None
    blocks = [*version.blocks_on_disk, *(copy.sizes.items() if copy else ())]
    if blocks and len(register_block_files(db, files, blocks, record=rowid)) < len(blocks):
        raise WriteConflict("the store has just deleted its unused files")


def _store_texts_beside_payload(
    db: sqlite3.Connection, checks: WriteChecks, version: SignedDraft, rowid: int
) -> None:
    """Store the texts beside a version's payload: private comments, a document's text, recognised words."""
    draft = version.draft
    checks.store_hidden(version.record, version.hidden)
    if version.original is not None:
        checks.store_original(version.record, version.original)
    store_document_text(db, rowid, version.record, draft.parsed)
    if draft.words_from is not None:
        checks.store_words(version.record, stored_words(db, draft.words_from).parts)


def _store_sources(db: sqlite3.Connection, versions: Sequence[SignedDraft]) -> None:
    """Record which file on disk each version was published from."""
    published_files = []
    sources = []
    for version in versions:
        file = version.draft.source
        if file is not None:
            published_files.append((file.path, file.digest, version.draft.audience))
            sources.append(Source(file, version.record.item_id, version.record.id))
    release_published(db, published_files)
    put_sources(db, sources)
