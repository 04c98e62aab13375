"""Signs, encrypts and stores what the user writes, and tells peers about it."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Concatenate, ParamSpec
from weakref import WeakValueDictionary

from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.rules import ATTACHED_FIELD, MOVED_FIELD
from pkn_protocol.records.batches import BATCH_FIELD
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.feed_entries import ENTRY_FIELD, FeedEntryInfo
from pkn_protocol.records.hidden import Insertion
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Body, Item, Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.saved_pages import SavedPage
from pkn_protocol.records.targets import NOWHERE
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.media.reader import MediaReader
from pknd.library.contents.hidden_comments import for_others, former_comments, was_hidden
from pknd.library.contents.media_texts import described, keep_text
from pknd.library.contents.payloads import FileReference, PlannedPayload, plan_payload, same_payload
from pknd.library.links.mentions import with_known_mentions, with_mentions
from pknd.library.links.reused_titles import renew_links
from pknd.library.links.tables import Targets, handle_of, next_targets, with_targets, with_titles
from pknd.library.links.targets import hrefs_of
from pknd.library.links.titles import Origin
from pknd.library.publishing.analysis import Analysed, analyse_items
from pknd.library.publishing.attachments import as_annex
from pknd.library.publishing.drafts import item_body, wording_of
from pknd.library.publishing.gate import (
    Gate,
    TransactionStep,
    UnsignedRecord,
    check_writable,
    expect_added,
    sign_draft,
)
from pknd.library.publishing.next_version import version_time, with_lasting
from pknd.library.publishing.preconditions import Precondition, WriteConflict, replanning
from pknd.library.publishing.uploads import is_uploaded
from pknd.library.publishing.web_pages import with_web_page, with_web_page_of
from pknd.social.people.service import People
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import (
    IN_ROW_BYTES,
    OwnFile,
    put_blocks,
    put_files,
    put_own_file,
    share_blocks,
)
from pknd.storage.store.contents.copied_files import put_copy, write_copy
from pknd.storage.store.records.batch import Arrival, ingest_many
from pknd.storage.store.records.ingest import Outcome
from pknd.storage.store.records.recognised import stored_words
from pknd.storage.store.records.states import owner_of, state_of
from pknd.storage.store.records.versions import level_of
from pknd.storage.store.sources.kept_back import release_published
from pknd.storage.store.sources.source_files import Source, SourceFile, move_source, path_of, put_sources
from pknd.storage.store.sources.web_pages import plain_text, saved_page

_P = ParamSpec("_P")
_NO_FIELDS = Item("")


def _setter(
    _: Callable[Concatenate[str, _P], Item],
) -> Callable[Concatenate[UnsignedVersion, _P], UnsignedVersion]:
    """Make a method that sets fields. The type checker takes its keywords from `Item`."""
    return lambda draft, /, *_, **fields: replace(draft, fields=replace(draft.fields, **fields))


@value_class
class UnsignedVersion:
    """New item, or new version of an item, that is not signed yet."""

    parsed: ParsedContent
    audience: str
    item: Cid | None = None  # None for a new item
    replaces: tuple[Cid, ...] = ()
    fields: Item = _NO_FIELDS
    """The record's fields that its content does not give. The folder, rank, `was`, editors and level of an
    existing item stay as they are unless they are stated."""
    source: SourceFile | None = None
    """The source file on disk that the draft was read from."""
    moved_from: Path | None = None
    """The previous path of the source file, if it has moved."""
    traces: bool = False  # keep the camera metadata of a picture or video
    same_as: Record | None = None
    """An existing version whose binary content the draft reuses."""
    words_from: Record | None = None
    """The version of another item with this content, whose recognised words come along."""
    expires: int | None = None
    """When the item expires and is deleted on all machines, in ms since 1970."""
    base: Record | None = None
    """The version that the draft continues."""
    entry: FeedEntryInfo | None = None
    web_page: SavedPage | None = None
    """The freshly fetched text of a bookmark's web page."""
    targets: Targets | None = None
    """The targets of the text's links, if an import has already resolved them. They are added to `links`."""
    written_at: Path | None = None
    """The file that relative links start from, if that is not the item's source file."""
    is_attached: bool = False
    """Whether it is a new item, published only because a note embeds it."""
    is_by_others: bool = False
    """Whether others wrote part of the text. If so, new links must not resolve to the user's local files."""
    is_notice: bool = False
    """Whether it is the "This has moved" version that ends an old item after an audience change."""
    hides_as_before: bool = False
    """Whether a passage that an earlier release hid from the item's readers stays hidden."""
    batch: bytes | None = None  # shared by the first versions of one import
    preconditions: tuple[Precondition, ...] = ()

    with_fields = _setter(Item)

    @property
    def extra(self) -> dict[str, Value]:
        """The record's fields outside its body."""
        fields: dict[str, Value] = {
            ATTACHED_FIELD: self.is_attached,
            MOVED_FIELD: self.is_notice,
            BATCH_FIELD: self.batch or False,
            ENTRY_FIELD: self.entry is not None and self.entry.to_field(),
        }
        return {name: value for name, value in fields.items() if value}

    def parted(self) -> tuple[ParsedContent, Sequence[Insertion]]:
        """Split the content into the part for readers and the private comments in it, such as `<!-- -->`."""
        if self.audience == PRIVATE:
            return self.parsed, ()
        return for_others(self.parsed, as_before=self.hides_as_before)

    @property
    def content(self) -> ParsedContent:
        """Return the content for readers, without private comments such as `<!-- -->`. Blocking."""
        return self.parted()[0]


@value_class
class SignedDraft:
    """Signed draft that is ready to be stored."""

    record: Record
    plan: PlannedPayload | None
    draft: UnsignedVersion
    sketch: Sketch | None
    hidden: Sequence[Insertion] = ()
    on_disk: Sequence[tuple[Cid, int]] = ()  # the blocks that `plan` lacks, with their sizes


@dataclass
class _Deferred:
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
        self.check_bytes = check_room  # called from threads; raises DomainError if the disk is too full
        self.media = media
        # Weak, so that the files of a refused text are forgotten.
        self._waiting = WeakValueDictionary[Cid, _Deferred]()

    async def publish(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Sign, store and announce drafts. Return when all are on disk.

        Raises:
            CaptureError: a file cannot be read.
            DomainError: a record would be invalid, the gate refuses it, or the disk is full.
        """
        made = await self.sign(drafts)
        await self.commit(made)
        return made

    def check_room(self, made: Sequence[SignedDraft]) -> None:
        """Raise DomainError if the disk has no room for these records. Call it before `commit`. Blocking."""
        self.check_bytes(sum(_bytes_needed(one) for one in made))

    @property
    def people(self) -> PeopleView:
        return self._people.view

    @property
    def default_lang(self) -> str:
        return self._config.config.lang

    @property
    def keep_metadata(self) -> bool:
        return self._config.config.keep_metadata

    def described(self, parsed: ParsedContent) -> ParsedContent:
        """Add the metadata and text extracted from an audio, video or document file. Blocking."""
        return described(parsed, self.media)

    async def sign(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        return await asyncio.to_thread(self.make_all, drafts) if drafts else []

    def make_all(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Turn drafts into signed records, without storing them. Blocking.

        Raises CaptureError or DomainError if a draft cannot be published.
        """
        drafts = [replace(draft, parsed=self.described(draft.parsed)) for draft in drafts]
        analysed = analyse_items([wording_of(draft.content, self.default_lang) for draft in drafts])
        made = [self.make(draft, one) for draft, one in zip(drafts, analysed, strict=True)]
        self.check_room(made)
        return made

    def make_file(self, draft: UnsignedVersion) -> SignedDraft:
        """Sign a draft, and move its large blocks to disk, since a commit may have many files. Blocking."""
        [made] = self.make_all([draft])
        if made.plan is None:
            return made
        large = {cid: block for cid, block in made.plan.blocks if len(block) > IN_ROW_BYTES}
        for cid, block in large.items():
            self._env.store.files.write(cid, block)
        plan = replace(made.plan, blocks=tuple(one for one in made.plan.blocks if one[0] not in large))
        draft = replace(made.draft, parsed=replace(made.draft.parsed, data=b""))
        return replace(made, plan=plan, draft=draft, on_disk=[(cid, len(large[cid])) for cid in large])

    def make(self, draft: UnsignedVersion, analysed: Analysed) -> SignedDraft:
        """Turn a draft into a signed record. A non-public payload gets a key of its own. Blocking.

        Raises CaptureError if the file cannot be read, and DomainError if the record would be invalid.
        """
        check_writable(self.people, draft.audience)
        if self._would_reveal(draft):
            draft = replace(draft, hides_as_before=True)
            [analysed] = analyse_items([wording_of(draft.content, self.default_lang)])
        parsed, hidden = draft.parted()
        traces = draft.traces or draft.audience == PRIVATE or self.keep_metadata
        plan = (
            plan_payload(
                _kept(parsed),
                sealed=draft.audience != PUBLIC,
                random_bytes=self._env.random_bytes,
                traces=traces,
            )
            if draft.same_as is None
            else same_payload(draft.same_as)
        )
        payload = None if plan is None else plan.payload
        body = item_body(draft.fields, parsed, analysed, payload=payload)
        body, time, text = self._completed(body, draft)
        if text is not None and text != draft.parsed.text:
            return self.make(replace(draft, parsed=_respelled(draft.parsed, text)), analysed)
        body = with_mentions(body, parsed, draft.audience, self.people)
        if body.mentions and draft.is_by_others and (item := draft.item) and name_in(draft.audience) is None:
            body = self._env.store.read_now(lambda db: with_known_mentions(db, body, item, self.people.me))
        kind, extra = parsed.kind.value, draft.extra or None
        whole = UnsignedRecord(
            kind,
            draft.audience,
            draft.item,
            draft.replaces,
            extra,
            draft.expires,
            body=body,
            preconditions=(),
        )
        record = sign_draft(self._env, whole, time=time, dated=parsed.dated)
        return SignedDraft(record, plan, draft, analysed.sketch, hidden)

    def _would_reveal(self, draft: UnsignedVersion) -> bool:
        """Tell whether readers would get a passage that an earlier release hid from them. Blocking."""
        items = draft.fields.was if draft.item is None else (draft.item,)
        if not items or not (passages := former_comments(draft.parsed)):
            return False
        return self._env.store.read_now(lambda db: was_hidden(db, passages, items, self.people.me))

    async def commit(
        self,
        records: Sequence[SignedDraft | UnsignedRecord],
        *preconditions: Precondition,
        in_transaction: TransactionStep | None = None,
        refused: Callable[[SignedDraft, DomainError], None] | None = None,
    ) -> list[tuple[Record, Outcome]]:
        """Store versions and then the other records in one transaction, and announce them. Return the others.

        The transaction first checks `preconditions`, the premises of each record, and the user's role. A
        failed check raises DomainError and stores nothing. With `refused`, such a version alone is left out.
        """
        env, made = self._env, [one for one in records if isinstance(one, SignedDraft)]
        if not preconditions and any(one.draft.item and not one.draft.preconditions for one in made):
            raise ValueError("a later version needs premises")
        linked = {cid for one in made for cid in body_of(one.record).links} if self._waiting else ()
        made += [waiting.file for cid in linked if (waiting := self._waiting.get(cid))]
        for plan in filter(None, (one.plan for one in made)):
            # Write and sync large blocks in a separate thread, so as not to block the shared writer.
            for cid, block in plan.blocks:
                if len(block) > IN_ROW_BYTES:
                    await asyncio.to_thread(env.store.files.write, cid, block)
            if plan.is_copied and plan.reference is not None:
                await asyncio.to_thread(write_copy, env.store.files, _own_file(plan.reference))

        def work(db: sqlite3.Connection) -> tuple[Gate, list[tuple[Record, Outcome]]]:
            gate, admitted, stored = Gate(db, env, self.people), [], []
            for check in preconditions:
                check(db)
            for one in made:
                try:
                    gate.admit(one.record, one.draft.preconditions)
                    admitted.append(one)
                except DomainError as error:
                    if refused is None:
                        raise
                    refused(one, error)
            others = [(one, sign_draft(env, one)) for one in records if isinstance(one, UnsignedRecord)]
            for draft, record in others:
                gate.admit(record, draft.preconditions, needs_admin=draft.needs_admin)
            if admitted:
                self._store_versions(db, gate, admitted)
            for draft, record in others:
                outcome = gate.store(record, older_keys=draft.older_keys, readers_of=draft.readers_of)
                expect_added(outcome, record)
                gate.store_hidden(record, draft.hidden)
                stored.append((record, outcome))
            # Only now, since an erasure may just have cleaned them.
            for one in (one for one in admitted if one.draft.same_as is not None):
                gate.renew_words(one.record)
            for finish in filter(None, (*(draft.in_transaction for draft, _ in others), in_transaction)):
                finish(db)
            return gate, stored

        gate, stored = await env.store.write(work)
        for cid in linked:
            self._waiting.pop(cid, None)
        if gate.has_changed_team:
            await self._people.circles_changed(())
        if gate.travelling:
            self._announce(gate.travelling)
        return stored

    def defer(self, file: SignedDraft, *preconditions: Precondition) -> Callable[[], Awaitable[None]]:
        """Let a file join the commit of a version that links to it. The result commits it if none has."""

        async def commit() -> None:
            if self._waiting.pop(deferred.file.record.id, None):
                await self.commit([file], *preconditions)

        self._waiting[file.record.id] = deferred = _Deferred(file)
        return commit

    async def commit_plan(self, plan: Callable[[sqlite3.Connection], Sequence[UnsignedRecord]]) -> None:
        """Commit the records that `plan` drafts, and plan again if they are overtaken."""

        async def act() -> None:
            if drafts := await self._env.store.read(plan):
                await self.commit(drafts)

        await replanning(act)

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

    def _store_versions(self, db: sqlite3.Connection, gate: Gate, made: Sequence[SignedDraft]) -> None:
        files, arrivals = self._env.store.files, []
        for one in made:
            # Each version has its own copy, so that older ones can be erased.
            base = one.draft.base or one.record
            if has_page(one.record) and (page := one.draft.web_page or saved_page(db, base)):
                # First, so that the index finds it.
                gate.store_page(one.record, page)
            inner = None if one.record.audience is None else one.record
            arrivals.append(Arrival(gate.seal(one.record), inner, one.sketch, complete=one.plan is not None))
        outcomes = ingest_many(db, arrivals, now=self._env.now(), near=self.people.near)
        blocks: list[tuple[Cid, bytes, int]] = []
        for one, outcome in zip(made, outcomes, strict=True):
            expect_added(outcome, one.record)
            if one.on_disk and len(put_files(db, files, one.on_disk, record=outcome.rowid)) < len(
                one.on_disk
            ):
                raise WriteConflict("the store has just deleted its unused files")
            if one.plan is not None:
                blocks += [(cid, block, outcome.rowid) for cid, block in one.plan.blocks]
                if one.plan.same_as is not None:
                    share_blocks(db, one.plan.same_as, record=outcome.rowid)
                if (own := one.plan.reference) is not None:
                    if one.plan.is_copied:
                        put_copy(db, files, _own_file(own), record=outcome.rowid)
                    else:
                        put_own_file(db, _own_file(own), record=outcome.rowid)
        put_blocks(db, files, blocks)
        for one, outcome in zip(made, outcomes, strict=True):
            gate.store_hidden(one.record, one.hidden)
            keep_text(db, outcome.rowid, one.record, one.draft.parsed)
            if (original := one.draft.words_from) is not None:
                gate.store_words(one.record, stored_words(db, original).parts)
            if one.draft.source is not None and one.draft.moved_from is not None:
                move_source(db, one.draft.moved_from, one.draft.source.path)
        read = [(version.draft.source, version.draft.audience) for version in made]
        release_published(db, [(file.path, file.digest, audience) for file, audience in read if file])
        put_sources(db, [source for one in made if (source := _source(one)) is not None])

    def announce_wire(self, records: Sequence[Record]) -> None:
        """Announce records that another service has stored."""
        self._announce(records)

    def _completed(self, body: Item, draft: UnsignedVersion) -> tuple[Item, int, str | None]:
        """Fill in the fields of a new version that need a database read, such as its link targets.

        Return the body, the version's timestamp, and the text with updated links (None if the text stays).
        """
        hrefs, item, now = hrefs_of(draft.parsed), draft.item, self._env.now()
        body = as_annex(with_web_page(body, plain_text(draft.web_page)) if draft.web_page else body)
        is_resolved = bool(draft.targets) and NOWHERE not in (draft.targets or {}).values()

        def linked(db: sqlite3.Connection, body: Item) -> tuple[Item, str | None]:
            if is_resolved and draft.targets:
                return with_targets(body, draft.targets, item), None
            if not hrefs:
                return body, None
            targets, text = self._targets(db, body, draft, hrefs)
            return with_targets(body, targets, item), text

        def later(db: sqlite3.Connection, item: Cid) -> tuple[Item, int, str | None]:
            state = state_of(db, item)
            time = version_time(db, state, draft.replaces, now)
            new = with_lasting(self._opened(body, draft, state.kind), state, time)
            new = replace(new, cleaned=draft.fields.cleaned or level_of(db, state, draft.replaces) or None)
            if not draft.web_page and new.url is not None and draft.base:
                new = with_web_page_of(new, body_of(draft.base))
            new, text = linked(db, replace(new, handle=handle_of(db, item)))
            return new, time, text

        read = self._env.store.read_now
        if item is not None:
            return read(lambda db: later(db, item))
        first = self._opened(body, draft, "")
        if is_resolved and draft.targets:
            return with_targets(first, draft.targets, None), now, None
        return read(lambda db: linked(db, first))[0] if hrefs else first, now, None

    def _opened(self, body: Item, draft: UnsignedVersion, kind_before: str) -> Item:
        """When an item becomes a page for trusted people to edit, let this device accept their edits."""
        opens = (draft.parsed.kind, draft.audience) == (
            ItemKind.PAGE,
            TRUSTED,
        ) and kind_before != ItemKind.PAGE
        return replace(body, editors=body.editors or self._env.keys.device.hex()) if opens else body

    def _targets(
        self, db: sqlite3.Connection, body: Item, draft: UnsignedVersion, hrefs: Sequence[str]
    ) -> tuple[Targets, str | None]:
        item, text = draft.item, None
        path = draft.written_at if draft.source is None else draft.source.path
        before = filter(None, (*draft.replaces, draft.fields.derived_from))
        stated = draft.targets or next_targets(
            db,
            hrefs,
            path or (path_of(db, item) if item and not draft.is_by_others else None),
            before,
            is_read=path is not None,
        )
        origin = Origin(
            self._env.keys.author, draft.audience, body.path or TOP, owner_of(db, item) if item else None
        )
        if draft.replaces and draft.parsed.text and not draft.targets:
            files, whole = self._env.store.files, draft.parsed.text
            stated, text = renew_links(db, files, whole, stated, origin, draft.replaces)
            # A file's text stays as it is, and so does a text of which only a part was read.
            if draft.source is not None or draft.parsed.data != whole.encode():
                text = None
        targets = with_titles(
            db, hrefs, stated, origin, is_import=bool(draft.targets), is_by_others=draft.is_by_others
        )
        return targets, text


def _respelled(parsed: ParsedContent, text: str) -> ParsedContent:
    data, links = text.encode(), links_of(without_comments(text, parsed.media_type))
    return replace(parsed, text=text, data=data, size=len(data), links=links)


def _own_file(own: FileReference) -> OwnFile:
    return OwnFile(own.path, own.size, own.mtime_ns, own.key, own.chunks, own.pieces)


def _source(made: SignedDraft) -> Source | None:
    if made.draft.source is None:
        return None
    return Source(made.draft.source, made.record.item_id, made.record.id)


def _kept(parsed: ParsedContent) -> ParsedContent:
    """Mark a browser upload for copying into the store, because its temporary file will be deleted."""
    return replace(parsed, is_copied=True) if parsed.path and is_uploaded(parsed.path) else parsed


def _bytes_needed(made: SignedDraft) -> int:
    # The record, its index entries and its pages in SQLite's log take about twice its bytes again.
    blocks = () if made.plan is None else made.plan.blocks
    copied = made.plan.reference if made.plan is not None and made.plan.is_copied else None
    size = 0 if copied is None else copied.size
    size += 3 * sum(len(text) for _, text in made.hidden)
    return (
        3 * len(made.record.block)
        + sum(len(block) for _, block in blocks)
        + size
        + (len(made.draft.web_page.text) if made.draft.web_page else 0)
    )
