"""The publisher, which signs, encrypts and stores the user's records, and announces them to peers."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from weakref import WeakValueDictionary

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Body, Item, Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import NOWHERE
from pkn_protocol.search.bookmarks import has_page
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.media.reader import MediaReader
from pknd.library.contents.hidden_comments import (
    find_legacy_comments,
    was_hidden_by_user,
)
from pknd.library.contents.media_texts import add_media_metadata, store_document_text
from pknd.library.contents.payloads import FileReference, plan_payload, reuse_payload
from pknd.library.links.mentions import with_known_mentions, with_mentions
from pknd.library.links.reused_titles import retarget_reused_titles
from pknd.library.links.tables import (
    Targets,
    add_title_targets,
    choose_link_targets,
    handle_of,
    with_link_table,
)
from pknd.library.links.targets import hrefs_of
from pknd.library.links.titles import LinkOrigin
from pknd.library.publishing.analysis import TextAnalysis, analyse_items
from pknd.library.publishing.attachments import with_annex_link
from pknd.library.publishing.drafts import analysis_input_of, item_body
from pknd.library.publishing.gate import (
    Gate,
    TransactionStep,
    UnsignedRecord,
    check_stored,
    check_writable,
    sign_draft,
)
from pknd.library.publishing.next_version import version_time, with_inherited_fields
from pknd.library.publishing.preconditions import Precondition, WriteConflict, retry_on_conflict
from pknd.library.publishing.uploads import is_uploaded
from pknd.library.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.library.publishing.web_pages import copy_web_page_fields, with_web_page
from pknd.social.people.service import People
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import (
    MAX_IN_ROW_BYTES,
    OwnFile,
    attach_version_blocks,
    put_blocks,
    put_own_file,
    register_block_files,
)
from pknd.storage.store.contents.copied_files import register_copied_file, write_file_blocks
from pknd.storage.store.records.batch import IncomingRecord, ingest_many
from pknd.storage.store.records.ingest import IngestOutcome
from pknd.storage.store.records.recognised import stored_words
from pknd.storage.store.records.states import owner_of, state_of
from pknd.storage.store.records.versions import level_of
from pknd.storage.store.sources.kept_back import release_published
from pknd.storage.store.sources.source_files import Source, move_source, path_of, put_sources
from pknd.storage.store.sources.web_pages import plain_text, saved_page


@dataclass
class _DeferredFile:
    file: SignedDraft


class Publisher:
    """Service that signs the user's records, stores them and announces them to peers."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: People,
        media: MediaReader,
        *,
        announce: Callable[[Sequence[Record]], None],
        check_room: Callable[[int], None],
    ) -> None:
        self._env = env
        self._people = people
        self._config = config
        self._announce = announce  # called with records once they are on disk
        self.check_free_bytes = check_room  # called from threads; raises DomainError if the disk is too full
        self.media = media
        # Weak, so that the files of a refused text are forgotten.
        self._deferred_files = WeakValueDictionary[Cid, _DeferredFile]()

    async def publish(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Sign, store and announce drafts. Return when all are on disk.

        Raises:
            CaptureError: a file cannot be read.
            DomainError: a record would be invalid, the gate refuses it, or the disk is full.
        """
        signed_drafts = await self.sign(drafts)
        await self.commit(signed_drafts)
        return signed_drafts

    def check_room(self, signed_drafts: Sequence[SignedDraft]) -> None:
        """Raise DomainError if the disk has no room for these records. Call it before `commit`. Blocking."""
        self.check_free_bytes(sum(_bytes_needed(signed) for signed in signed_drafts))

    @property
    def people(self) -> PeopleView:
        return self._people.view

    @property
    def default_lang(self) -> str:
        return self._config.config.lang

    @property
    def keep_metadata(self) -> bool:
        return self._config.config.keep_metadata

    def with_media_details(self, parsed: ParsedContent) -> ParsedContent:
        """Add the metadata and text extracted from an audio, video or document file. Blocking."""
        return add_media_metadata(parsed, self.media)

    async def sign(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Sign drafts in a thread, without storing them."""
        return await asyncio.to_thread(self.sign_all, drafts) if drafts else []

    def sign_all(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Turn drafts into signed records, without storing them. Blocking.

        Raises CaptureError or DomainError if a draft cannot be published.
        """
        drafts = [replace(draft, parsed=self.with_media_details(draft.parsed)) for draft in drafts]
        analyses = analyse_items([analysis_input_of(draft.content, self.default_lang) for draft in drafts])
        signed_drafts = [
            self.sign_analysed(draft, analysis) for draft, analysis in zip(drafts, analyses, strict=True)
        ]
        self.check_room(signed_drafts)
        return signed_drafts

    def sign_file(self, draft: UnsignedVersion) -> SignedDraft:
        """Sign a draft, and move its large blocks to disk, since a commit may have many files. Blocking."""
        [signed] = self.sign_all([draft])
        if signed.plan is None:
            return signed
        large = {cid: block for cid, block in signed.plan.blocks if len(block) > MAX_IN_ROW_BYTES}
        for cid, block in large.items():
            self._env.store.files.write(cid, block)
        plan = replace(
            signed.plan,
            blocks=tuple(id_and_block for id_and_block in signed.plan.blocks if id_and_block[0] not in large),
        )
        draft = replace(signed.draft, parsed=replace(signed.draft.parsed, data=b""))
        return replace(
            signed, plan=plan, draft=draft, blocks_on_disk=[(cid, len(large[cid])) for cid in large]
        )

    def sign_analysed(self, draft: UnsignedVersion, analysis: TextAnalysis) -> SignedDraft:
        """Turn a draft into a signed record. A non-public payload gets a key of its own. Blocking.

        Raises CaptureError if the file cannot be read, and DomainError if the record would be invalid.
        """
        check_writable(self.people, draft.audience)
        if self._would_reveal_hidden(draft):
            draft = replace(draft, uses_legacy_hiding=True)
            [analysis] = analyse_items([analysis_input_of(draft.content, self.default_lang)])
        parsed, hidden = draft.split_hidden()
        keep_metadata = draft.keep_metadata or draft.audience == PRIVATE or self.keep_metadata
        plan = (
            plan_payload(
                _mark_upload_for_copy(parsed),
                sealed=draft.audience != PUBLIC,
                random_bytes=self._env.random_bytes,
                keep_metadata=keep_metadata,
            )
            if draft.same_content_as is None
            else reuse_payload(draft.same_content_as)
        )
        payload = None if plan is None else plan.payload
        body = item_body(draft.fields, parsed, analysis, payload=payload)
        body, time, text = self._complete_body(body, draft)
        if text is not None and text != draft.parsed.text:
            return self.sign_analysed(replace(draft, parsed=_with_text(draft.parsed, text)), analysis)
        body = with_mentions(body, parsed, draft.audience, self.people)
        if body.mentions and draft.is_by_others and (item := draft.item) and name_in(draft.audience) is None:
            body = self._env.store.read_blocking(
                lambda db: with_known_mentions(db, body, item, self.people.me)
            )
        kind = parsed.kind.value
        extra = draft.extra or None
        unsigned = UnsignedRecord(
            kind,
            draft.audience,
            draft.item,
            draft.replaces,
            extra,
            draft.expires,
            body=body,
            preconditions=(),
        )
        record = sign_draft(self._env, unsigned, time=time, dated=parsed.dated)
        return SignedDraft(record, plan, draft, analysis.indexed_text, hidden)

    def _would_reveal_hidden(self, draft: UnsignedVersion) -> bool:
        """Tell whether readers would get a passage that an earlier release hid from them. Blocking."""
        items = draft.fields.was if draft.item is None else (draft.item,)
        if not items or not (passages := find_legacy_comments(draft.parsed)):
            return False
        return self._env.store.read_blocking(
            lambda db: was_hidden_by_user(db, passages, items, self.people.me)
        )

    async def commit(
        self,
        records: Sequence[SignedDraft | UnsignedRecord],
        *preconditions: Precondition,
        in_transaction: TransactionStep | None = None,
        on_refused: Callable[[SignedDraft, DomainError], None] | None = None,
    ) -> list[tuple[Record, IngestOutcome]]:
        """Store records in one transaction, versions first, and announce them.

        Return each `UnsignedRecord` as a signed record, with its outcome.

        The transaction first checks `preconditions`, those of each record, and the user's role. A failed
        check raises DomainError and stores nothing. With `on_refused`, a version that fails its check is
        passed to that function instead, and the rest is stored.
        """
        env = self._env
        versions = [record for record in records if isinstance(record, SignedDraft)]
        if not preconditions and any(
            version.draft.item and not version.draft.preconditions for version in versions
        ):
            raise ValueError("a later version needs premises")
        linked = (
            {cid for version in versions for cid in body_of(version.record).links}
            if self._deferred_files
            else ()
        )
        versions += [deferred.file for cid in linked if (deferred := self._deferred_files.get(cid))]
        for plan in filter(None, (version.plan for version in versions)):
            # Write and sync large blocks in a separate thread, so as not to block the shared writer.
            for cid, block in plan.blocks:
                if len(block) > MAX_IN_ROW_BYTES:
                    await asyncio.to_thread(env.store.files.write, cid, block)
            if plan.needs_copy and plan.reference is not None:
                await asyncio.to_thread(write_file_blocks, env.store.files, _as_own_file(plan.reference))

        def work(db: sqlite3.Connection) -> tuple[Gate, list[tuple[Record, IngestOutcome]]]:
            gate = Gate(db, env, self.people)
            admitted = []
            stored = []
            for check in preconditions:
                check(db)
            for version in versions:
                try:
                    gate.admit(version.record, version.draft.preconditions)
                    admitted.append(version)
                except DomainError as error:
                    if on_refused is None:
                        raise
                    on_refused(version, error)
            others = [
                (draft, sign_draft(env, draft)) for draft in records if isinstance(draft, UnsignedRecord)
            ]
            for draft, record in others:
                gate.admit(record, draft.preconditions, needs_admin=draft.needs_admin)
            if admitted:
                self._store_versions(db, gate, admitted)
            for draft, record in others:
                outcome = gate.store(record, use_older_keys=draft.use_older_keys, readers_of=draft.readers_of)
                check_stored(outcome, record)
                gate.store_hidden(record, draft.hidden)
                stored.append((record, outcome))
            # Only now, since an erasure may just have cleaned them.
            for version in (version for version in admitted if version.draft.same_content_as is not None):
                gate.renew_words(version.record)
            for step in filter(None, (*(draft.in_transaction for draft, _ in others), in_transaction)):
                step(db)
            return gate, stored

        gate, stored = await env.store.write(work)
        for cid in linked:
            self._deferred_files.pop(cid, None)
        if gate.has_changed_team:
            await self._people.on_circles_changed(())
        if gate.to_announce:
            self._announce(gate.to_announce)
        return stored

    def defer(self, file: SignedDraft, *preconditions: Precondition) -> Callable[[], Awaitable[None]]:
        """Hold a file back, so that it is stored in the commit of a version that links to it.

        Return a function that commits the file by itself if no such version has been stored.
        """

        async def commit() -> None:
            if self._deferred_files.pop(deferred.file.record.id, None):
                await self.commit([file], *preconditions)

        self._deferred_files[file.record.id] = deferred = _DeferredFile(file)
        return commit

    async def commit_plan(self, plan: Callable[[sqlite3.Connection], Sequence[UnsignedRecord]]) -> None:
        """Commit the records that `plan` drafts, and plan again after a write conflict."""

        async def attempt() -> None:
            if drafts := await self._env.store.read(plan):
                await self.commit(drafts)

        await retry_on_conflict(attempt)

    async def write_public(
        self,
        kind: str,
        body: Body,
        *,
        replaces: tuple[Cid, ...] = (),
        in_transaction: TransactionStep | None = None,
    ) -> None:
        """Publish a profile or a vouch."""
        await self.commit(
            [
                UnsignedRecord(
                    kind,
                    PUBLIC,
                    replaces=replaces,
                    body=body,
                    in_transaction=in_transaction,
                    preconditions=(),
                )
            ]
        )

    def _store_versions(self, db: sqlite3.Connection, gate: Gate, versions: Sequence[SignedDraft]) -> None:
        files = self._env.store.files
        arrivals = []
        for version in versions:
            # Each version has its own copy, so that older ones can be erased.
            base = version.draft.base or version.record
            if has_page(version.record) and (page := version.draft.web_page or saved_page(db, base)):
                # First, so that the index finds it.
                gate.store_web_page(version.record, page)
            inner = None if version.record.audience is None else version.record
            arrivals.append(
                IncomingRecord(
                    gate.seal(version.record), inner, version.sketch, complete=version.plan is not None
                )
            )
        outcomes = ingest_many(db, arrivals, now=self._env.now(), near=self.people.trust_network)
        blocks: list[tuple[Cid, bytes, int]] = []
        for version, outcome in zip(versions, outcomes, strict=True):
            check_stored(outcome, version.record)
            if version.blocks_on_disk and len(
                register_block_files(db, files, version.blocks_on_disk, record=outcome.rowid)
            ) < len(version.blocks_on_disk):
                raise WriteConflict("the store has just deleted its unused files")
            if version.plan is not None:
                blocks += [(cid, block, outcome.rowid) for cid, block in version.plan.blocks]
                if version.plan.same_as is not None:
                    attach_version_blocks(db, version.plan.same_as, record=outcome.rowid)
                if (reference := version.plan.reference) is not None:
                    if version.plan.needs_copy:
                        register_copied_file(db, files, _as_own_file(reference), record=outcome.rowid)
                    else:
                        put_own_file(db, _as_own_file(reference), record=outcome.rowid)
        put_blocks(db, files, blocks)
        for version, outcome in zip(versions, outcomes, strict=True):
            gate.store_hidden(version.record, version.hidden)
            store_document_text(db, outcome.rowid, version.record, version.draft.parsed)
            if (original := version.draft.words_from) is not None:
                gate.store_words(version.record, stored_words(db, original).parts)
            if version.draft.source is not None and version.draft.moved_from is not None:
                move_source(db, version.draft.moved_from, version.draft.source.path)
        source_files = [(version.draft.source, version.draft.audience) for version in versions]
        release_published(db, [(file.path, file.digest, audience) for file, audience in source_files if file])
        put_sources(db, [source for version in versions if (source := _source_of(version)) is not None])

    def announce_stored(self, records: Sequence[Record]) -> None:
        """Announce records that another service has stored."""
        self._announce(records)

    def _complete_body(self, body: Item, draft: UnsignedVersion) -> tuple[Item, int, str | None]:
        """Fill in the fields of a new version that need a database read, such as its link targets.

        Return the body, the version's timestamp, and the text with updated links (None if the text stays).
        """
        hrefs = hrefs_of(draft.parsed)
        item = draft.item
        now = self._env.now()
        body = with_annex_link(with_web_page(body, plain_text(draft.web_page)) if draft.web_page else body)
        is_resolved = bool(draft.targets) and NOWHERE not in (draft.targets or {}).values()

        def add_links(db: sqlite3.Connection, body: Item) -> tuple[Item, str | None]:
            if is_resolved and draft.targets:
                return with_link_table(body, draft.targets, item), None
            if not hrefs:
                return body, None
            targets, text = self._resolve_links(db, body, draft, hrefs)
            return with_link_table(body, targets, item), text

        def complete_later_version(db: sqlite3.Connection, item: Cid) -> tuple[Item, int, str | None]:
            state = state_of(db, item)
            time = version_time(db, state, draft.replaces, now)
            new_body = with_inherited_fields(self._with_editors(body, draft, state.kind), state, time)
            new_body = replace(
                new_body, cleaned=draft.fields.cleaned or level_of(db, state, draft.replaces) or None
            )
            if not draft.web_page and new_body.url is not None and draft.base:
                new_body = copy_web_page_fields(new_body, body_of(draft.base))
            new_body, text = add_links(db, replace(new_body, handle=handle_of(db, item)))
            return new_body, time, text

        read = self._env.store.read_blocking
        if item is not None:
            return read(lambda db: complete_later_version(db, item))
        first_body = self._with_editors(body, draft, "")
        if is_resolved and draft.targets:
            return with_link_table(first_body, draft.targets, None), now, None
        return read(lambda db: add_links(db, first_body))[0] if hrefs else first_body, now, None

    def _with_editors(self, body: Item, draft: UnsignedVersion, kind_before: str) -> Item:
        """When an item becomes a page for trusted people to edit, let this device accept their edits."""
        becomes_editable = (draft.parsed.kind, draft.audience) == (
            ItemKind.PAGE,
            TRUSTED,
        ) and kind_before != ItemKind.PAGE
        return (
            replace(body, editors=body.editors or self._env.keys.device.hex()) if becomes_editable else body
        )

    def _resolve_links(
        self, db: sqlite3.Connection, body: Item, draft: UnsignedVersion, hrefs: Sequence[str]
    ) -> tuple[Targets, str | None]:
        item = draft.item
        text = None
        path = draft.link_base_path if draft.source is None else draft.source.path
        base_ids = filter(None, (*draft.replaces, draft.fields.derived_from))
        known_targets = draft.targets or choose_link_targets(
            db,
            hrefs,
            path or (path_of(db, item) if item and not draft.is_by_others else None),
            base_ids,
            is_from_file=path is not None,
        )
        origin = LinkOrigin(
            self._env.keys.author, draft.audience, body.path or TOP, owner_of(db, item) if item else None
        )
        if draft.replaces and draft.parsed.text and not draft.targets:
            files = self._env.store.files
            full_text = draft.parsed.text
            known_targets, text = retarget_reused_titles(
                db, files, full_text, known_targets, origin, draft.replaces
            )
            # A file's text stays as it is, and so does a text of which only a part was read.
            if draft.source is not None or draft.parsed.data != full_text.encode():
                text = None
        targets = add_title_targets(
            db, hrefs, known_targets, origin, is_import=bool(draft.targets), is_by_others=draft.is_by_others
        )
        return targets, text


def _with_text(parsed: ParsedContent, text: str) -> ParsedContent:
    data = text.encode()
    links = links_of(without_comments(text, parsed.media_type))
    return replace(parsed, text=text, data=data, size=len(data), links=links)


def _as_own_file(reference: FileReference) -> OwnFile:
    return OwnFile(
        reference.path, reference.size, reference.mtime_ns, reference.key, reference.chunks, reference.pieces
    )


def _source_of(signed: SignedDraft) -> Source | None:
    if signed.draft.source is None:
        return None
    return Source(signed.draft.source, signed.record.item_id, signed.record.id)


def _mark_upload_for_copy(parsed: ParsedContent) -> ParsedContent:
    """Mark a browser upload for copying into the store, because its temporary file will be deleted."""
    return replace(parsed, is_copied=True) if parsed.path and is_uploaded(parsed.path) else parsed


def _bytes_needed(signed: SignedDraft) -> int:
    # The record, its index entries and its pages in SQLite's log take about twice its bytes again.
    blocks = () if signed.plan is None else signed.plan.blocks
    copied = signed.plan.reference if signed.plan is not None and signed.plan.needs_copy else None
    size = 0 if copied is None else copied.size
    size += 3 * sum(len(text) for _, text in signed.hidden)
    return (
        3 * len(signed.record.block)
        + sum(len(block) for _, block in blocks)
        + size
        + (len(signed.draft.web_page.text) if signed.draft.web_page else 0)
    )
