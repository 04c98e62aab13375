"""The publisher, which signs, encrypts and stores the user's records, and announces them to peers.

`Publisher.publish` takes a note through two steps:

1. `sign` turns an `UnsignedVersion` into a `SignedDraft`, in a thread. It analyses the text, cuts the content
   into blocks, completes the record's body (`version_body.py`), and signs it. It stores no record.
2. `commit` stores the record in one transaction (`storing.py`), in which `WriteChecks` checks and seals it
   (`write_checks.py`). It then announces the record to peers.

A record without content, such as a comment, skips the first step. `commit` takes it as an `UnsignedRecord`.

Whatever other people get passes `SharingCheck`: a version in the first step, and a remark in the second.
"""

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, replace
from weakref import WeakValueDictionary

from pkn_protocol.control.kinds import Kind
from pkn_protocol.mails import MAIL_FIELD, PAGE_OPENING, SENDER_LABEL
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.authorship import OTHERS_FIELD
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Body, Item, Record
from pkn_protocol.records.removed_parts import ConvertedFile, RemovedPart
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.html_documents import escape_inert_text
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.media.reader import MediaReader
from pknd.items.contents.hidden_comments import find_legacy_comments, was_hidden_by_user
from pknd.items.contents.inline_photos import (
    find_inline_originals,
    may_have_inline_files,
    relocate_inline_originals,
)
from pknd.items.contents.media_texts import add_media_metadata
from pknd.items.contents.payloads import PAYLOAD_KEY_BYTES, PlannedPayload, plan_payload, reuse_payload
from pknd.items.contents.removed_parts import converted_file_of, read_original, removed_parts_of
from pknd.items.contents.stored_findings import words_of_remark
from pknd.items.links.mentions import with_known_mentions, with_mentions
from pknd.items.publishing.analysis import TextAnalysis, analyse_items
from pknd.items.publishing.consent import check_readers_are_agreed
from pknd.items.publishing.drafts import analysis_input_of, item_body
from pknd.items.publishing.mails import find_sender, has_mail_words, sender_of_record
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import Precondition, retry_on_conflict
from pknd.items.publishing.section_names import check_new_folder
from pknd.items.publishing.sharing_check import SharingCheck, gives_new_words, has_own_words
from pknd.items.publishing.storing import Commit, StoredRecords, large_blocks_on_disk
from pknd.items.publishing.typed_folders import find_folder, is_new_folder, shown_tree
from pknd.items.publishing.version_body import BodyCompleter
from pknd.items.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.items.publishing.write_checks import (
    TransactionStep,
    UnsignedRecord,
    check_writable,
    original_drafts,
    removed_part_drafts,
    sign_draft,
)
from pknd.items.versions.writers import find_other_writers
from pknd.social.people.service import People
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import (
    MAX_IN_ROW_BYTES,
)
from pknd.storage.store.records.items.other_writers import OtherWriters
from pknd.storage.store.records.items.states import state_of


@dataclass
class _DeferredFile:
    """Holder of a deferred file. Unlike a `SignedDraft`, it can be the target of a weak reference."""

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
        self._announce_stored_records = announce  # called with records once they are on disk
        self.check_free_bytes = check_room  # called from threads; raises DomainError if the disk is too full
        self.media = media
        self.sharing = SharingCheck(env, media, lambda: people.view, lambda: self.keep_metadata)
        # Weak, so that the files of a refused text are forgotten.
        self._deferred_files = WeakValueDictionary[Cid, _DeferredFile]()

    @property
    def people(self) -> PeopleView:
        """The current view of people and circles."""
        return self._people.view

    def find_destination(
        self, db: sqlite3.Connection, audience: str | None, typed: str, owner: AuthorId | None = None
    ) -> str:
        """Return the path of a typed folder for an item of this audience, or raise as `check_folder` does."""
        path = find_folder(shown_tree(db, self.people, audience, self._env.now(), owner), typed)
        self.check_folder(db, audience, path)
        return path

    def is_new_folder(self, db: sqlite3.Connection, audience: str | None, path: str) -> bool:
        return is_new_folder(shown_tree(db, self.people, audience, self._env.now()), path)

    def check_folder(self, db: sqlite3.Connection, audience: str | None, path: str) -> None:
        """Raise DomainError if the user may not put an item of this audience into the folder `path`."""
        check_new_folder(db, self.people, audience, path, self._env.now())

    @property
    def default_lang(self) -> str:
        """The user's setting for the language of texts."""
        return self._config.config.lang

    @property
    def keep_metadata(self) -> bool:
        """Whether the user's settings let shared pictures and videos keep their camera metadata."""
        return self._config.config.keep_metadata

    async def publish(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Sign, store and announce drafts. Return when all are on disk.

        Raises:
            CaptureError: a file cannot be read.
            DomainError: a record would be invalid, `WriteChecks` refuses it, or the disk is full.
        """
        signed_drafts = await self.sign(drafts)
        await self.commit(signed_drafts)
        return signed_drafts

    # Signing

    async def sign(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Sign drafts in a thread, without storing them."""
        if not drafts:
            return []
        return await asyncio.to_thread(self.sign_all, drafts)

    def sign_all(self, drafts: Sequence[UnsignedVersion]) -> list[SignedDraft]:
        """Turn drafts into signed records, without storing them. Blocking.

        Raises CaptureError or DomainError if a draft cannot be published.
        """
        drafts = [replace(draft, parsed=self.with_media_details(draft.parsed)) for draft in drafts]
        analyses = self._analyse(drafts)
        signed_drafts = [
            self._sign_with_files(draft, analysis) for draft, analysis in zip(drafts, analyses, strict=True)
        ]
        self.check_room(signed_drafts)
        return signed_drafts

    def _sign_with_files(self, draft: UnsignedVersion, analysis: TextAnalysis) -> SignedDraft:
        if not draft.files:
            return self.sign_analysed(draft, analysis)
        files = self.sign_all(
            [
                UnsignedVersion(file, draft.audience, origin=draft.origin, is_attached=True)
                for file in draft.files.values()
            ]
        )
        targets = {href: file.record.item_id for href, file in zip(draft.files, files, strict=True)}
        return replace(self.sign_analysed(replace(draft, files={}, targets=targets), analysis), files=files)

    def sign_analysed(self, draft: UnsignedVersion, analysis: TextAnalysis) -> SignedDraft:
        """Turn a draft into a signed record. A non-public payload gets a key of its own. Blocking.

        Raises CaptureError if the file cannot be read, and DomainError if the record would be invalid.
        """
        check_writable(self.people, draft.audience)
        cleaning_draft = self._with_photo_cleaning(draft)
        reveals_hidden = self._would_reveal_hidden(draft)
        if reveals_hidden or cleaning_draft is not draft:
            draft = replace(cleaning_draft, uses_legacy_hiding=reveals_hidden or draft.uses_legacy_hiding)
            [analysis] = self._analyse([draft])
        draft = self._with_attached_mark(self._with_other_writers(draft))
        content, hidden_comments = draft.split_hidden()
        self.sharing.check_version(draft, content)
        plan = self._plan_payload(draft, content)
        payload = None if plan is None else plan.payload

        body = item_body(draft.fields, content, analysis, payload=payload)
        body, time, relinked_text = BodyCompleter(self._env, draft, self.people).complete(body)
        if relinked_text is not None and relinked_text != draft.parsed.text:
            # The payload was planned from the old text, so begin again.
            relinked_draft = replace(
                draft, parsed=_with_text(draft.parsed, relinked_text), same_content_as=None
            )
            return self.sign_analysed(relinked_draft, analysis)
        body = self._add_mentions(body, draft, content)

        unsigned_record = _unsigned_record(draft, content.kind, body)
        record = sign_draft(self._env, unsigned_record, time=time, dated=content.dated)
        original = self._find_original(draft)
        return SignedDraft(record, plan, draft, analysis.indexed_text, hidden_comments, original=original)

    def sign_file(self, draft: UnsignedVersion) -> SignedDraft:
        """Sign a draft, and move its large blocks to disk, since a commit may have many files. Blocking."""
        [signed] = self.sign_all([draft])
        if signed.plan is None:
            return signed
        large_blocks = {cid: block for cid, block in signed.plan.blocks if len(block) > MAX_IN_ROW_BYTES}
        small_blocks = tuple((cid, block) for cid, block in signed.plan.blocks if cid not in large_blocks)
        for cid, block in large_blocks.items():
            self._env.store.files.write(cid, block)
        content_without_data = replace(signed.draft.parsed, data=b"")
        return replace(
            signed,
            plan=replace(signed.plan, blocks=small_blocks),
            draft=replace(signed.draft, parsed=content_without_data),
            blocks_on_disk=[(cid, len(block)) for cid, block in large_blocks.items()],
        )

    def with_media_details(self, parsed: ParsedContent) -> ParsedContent:
        """Add the metadata and text extracted from an audio, video or document file. Blocking."""
        return add_media_metadata(parsed, self.media)

    def check_room(self, signed_drafts: Sequence[SignedDraft]) -> None:
        """Raise DomainError if the disk has no room for these records. Call it before `commit`. Blocking."""
        self.check_free_bytes(sum(_estimate_disk_bytes(signed) for signed in signed_drafts))

    def _analyse(self, drafts: Sequence[UnsignedVersion]) -> Sequence[TextAnalysis]:
        return analyse_items([analysis_input_of(draft.content, self.default_lang) for draft in drafts])

    def _with_photo_cleaning(self, draft: UnsignedVersion) -> UnsignedVersion:
        """Let the photos within a text be cleaned, unless all computers must arrive at the same text."""
        is_own_text = draft.is_typed or draft.origin is ContentOrigin.PLANNED
        if draft.cleans_photos or not is_own_text or self._keeps_metadata(draft):
            return draft
        return replace(draft, cleans_photos=True) if may_have_inline_files(draft.parsed) else draft

    def _keeps_metadata(self, draft: UnsignedVersion) -> bool:
        return draft.keep_metadata or draft.audience == PRIVATE or self.keep_metadata

    def _with_other_writers(self, draft: UnsignedVersion) -> UnsignedVersion:
        """Find the writers of the words that a draft takes in, whose source may be deleted. Blocking."""
        is_prepared = draft.origin is ContentOrigin.PREPARED
        is_new_text = draft.is_typed or draft.origin is ContentOrigin.PLANNED
        has_mail = is_new_text and (draft.parsed.is_from_mail or has_mail_words(draft.parsed.text or ""))
        if not (draft.copied_from or is_prepared or has_mail):
            return draft
        sources = (*draft.copied_from, *filter(None, [draft.item]))
        writers = self._env.store.read_blocking(lambda db: find_other_writers(db, sources, self.people.me))
        writers |= OtherWriters(has_assistant=is_prepared, has_unknown=has_mail)
        return replace(draft, other_writers=writers | (draft.other_writers or OtherWriters()))

    def _with_attached_mark(self, draft: UnsignedVersion) -> UnsignedVersion:
        """Repeat in a file's later version that it is attached, since the first may be gone. Blocking."""
        item = draft.item
        is_shared_file = draft.parsed.kind is Kind.FILE and draft.audience != PRIVATE
        if item is None or not is_shared_file or draft.is_move_notice:
            return draft
        is_attached = self._env.store.read_blocking(lambda db: state_of(db, item).is_attached)
        return replace(draft, is_attached=True) if is_attached else draft

    def _would_reveal_hidden(self, draft: UnsignedVersion) -> bool:
        """Tell whether readers would get a passage that an earlier release hid from them. Blocking."""
        items = draft.fields.was if draft.item is None else (draft.item,)
        if not items:
            return False
        passages = find_legacy_comments(draft.parsed)
        if not passages:
            return False
        return self._env.store.read_blocking(
            lambda db: was_hidden_by_user(db, passages, items, self.people.me)
        )

    def _plan_payload(self, draft: UnsignedVersion, content: ParsedContent) -> PlannedPayload | None:
        """Cut the content into blocks, or reuse the blocks of an existing version. Blocking."""
        removed = self._inherited_parts(draft, content)
        if draft.same_content_as is not None:
            return replace(reuse_payload(draft.same_content_as), removed=removed)
        key = None if draft.audience == PUBLIC else self._env.random_bytes(PAYLOAD_KEY_BYTES)
        # A content with removed parts is clean already, and must keep the bytes to which they fit.
        keeps_metadata = bool(removed) or self._keeps_metadata(draft)
        plan = plan_payload(content, key, keep_metadata=keeps_metadata, files=self._env.store.files)
        if draft.cleans_photos and not removed:
            shared_text, _ = replace(draft, cleans_photos=False).split_hidden()
            removed = find_inline_originals(shared_text)
        return replace(plan, removed=removed) if plan and removed else plan

    def _inherited_parts(self, draft: UnsignedVersion, content: ParsedContent) -> Sequence[RemovedPart]:
        """Return the removed parts of the version whose content a draft repeats. Blocking."""
        earlier = draft.same_content_as or draft.words_from
        if earlier is None or (payload := body_of(earlier).payload) is None:
            return ()
        parts = self._env.store.read_blocking(lambda db: removed_parts_of(db, earlier))
        if draft.same_content_as is None and content.size != payload.size:
            # A private copy has its hidden comments within its text, which moves the photos.
            return relocate_inline_originals(parts, content)
        return parts

    def _find_original(self, draft: UnsignedVersion) -> ConvertedFile | None:
        """Return the file from which a draft, or the item that it copies, was converted. Blocking."""
        if draft.original is not None:
            return draft.original
        if (earlier := draft.words_from) is not None:
            return self._env.store.read_blocking(lambda db: converted_file_of(db, earlier.item_id))
        path = draft.source.path if draft.source else draft.read_from
        # An entry of another program's export has no file of its own.
        return read_original(path) if draft.parsed.is_converted and path and path.is_file() else None

    def _add_mentions(self, body: Item, draft: UnsignedVersion, content: ParsedContent) -> Item:
        """Add the people whom the text mentions. Blocking."""
        if content.is_from_mail or draft.is_move_notice:
            return body  # The title may be a mail's subject, with an `@` before a name.
        title = "" if _is_subject_of_mail(draft, body.title) else body.title
        mentions = with_mentions(replace(body, title=title), content, draft.audience, self.people).mentions
        body = replace(body, mentions=mentions)
        item = draft.item
        if not body.mentions or not item:
            return body
        # Outside a team, a name that others wrote must not show them whom the user trusts.
        if draft.is_by_others and name_in(draft.audience) is None:
            return self._env.store.read_blocking(
                lambda db: with_known_mentions(db, body, item, self.people.me)
            )
        return body

    # Storing

    async def commit(
        self,
        records: Sequence[SignedDraft | UnsignedRecord],
        *preconditions: Precondition,
        in_transaction: TransactionStep | None = None,
        on_refused: Callable[[SignedDraft, DomainError], None] | None = None,
    ) -> StoredRecords:
        """Store records in one transaction, versions first, and announce them.

        Return each `UnsignedRecord` as a signed record, with its outcome.

        The transaction first checks `preconditions`, those of each record, and the user's role. A failed
        check raises DomainError and stores nothing. With `on_refused`, a version that fails its check is
        passed to that function instead, and the rest is stored. `in_transaction` runs last.
        """
        versions = [record for record in records if isinstance(record, SignedDraft)]
        drafts = [record for record in records if isinstance(record, UnsignedRecord)]
        if not preconditions:
            _require_edit_preconditions(versions)
        if gives_new_words([version.draft for version in versions], drafts):
            check_readers_are_agreed()
        for draft in filter(has_own_words, drafts):
            await asyncio.to_thread(self.sharing.check_remark, draft)
        drafts = list(map(_with_mail_writer, drafts))
        linked_ids = _linked_ids(versions) if self._deferred_files else ()
        versions += self._deferred_files_among(linked_ids)
        versions += [file for version in versions for file in version.files]

        commit = Commit(self._env, self._people, versions, drafts, preconditions, in_transaction, on_refused)
        async with large_blocks_on_disk(self._env.store.files, versions):
            checks, stored = await self._env.store.write(commit.run)

        for cid in linked_ids:
            self._deferred_files.pop(cid, None)
        if checks.has_changed_team:
            await self._people.on_circles_changed(())
        if checks.to_announce:
            self._announce_stored_records(checks.to_announce)
        return stored

    async def commit_plan(self, plan: Callable[[sqlite3.Connection], Sequence[UnsignedRecord]]) -> None:
        """Commit the records that `plan` drafts, and plan again after a write conflict."""

        async def attempt() -> None:
            drafts = await self._env.store.read(plan)
            if drafts:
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
        draft = UnsignedRecord(
            kind, PUBLIC, replaces=replaces, body=body, in_transaction=in_transaction, preconditions=()
        )
        await self.commit([draft])

    async def keep_removed_parts(self, version: Record, kept: Sequence[RemovedPart] | ConvertedFile) -> None:
        """Store what an existing version lacks of its file, unless it has it or this computer is removed."""

        def plan(db: sqlite3.Connection) -> list[UnsignedRecord]:
            if isinstance(kept, ConvertedFile):
                return [] if converted_file_of(db, version.item_id) else original_drafts(version, kept)
            return [] if removed_parts_of(db, version) else removed_part_drafts(version, kept)

        if not self._people.is_this_device_removed:
            await self.commit_plan(plan)

    def defer(self, file: SignedDraft, *preconditions: Precondition) -> Callable[[], Awaitable[None]]:
        """Hold a file back, so that it is stored in the commit of a version that links to it.

        Return a function that commits the file by itself if no such version has been stored. The file stays
        deferred only while the caller keeps that function.
        """
        deferred_file = _DeferredFile(file)
        self._deferred_files[file.record.id] = deferred_file

        async def commit_alone() -> None:
            # This use of `deferred` is its only strong reference.
            if self._deferred_files.pop(deferred_file.file.record.id, None):
                await self.commit([file], *preconditions)

        return commit_alone

    def announce_stored(self, records: Sequence[Record]) -> None:
        """Announce records that another service has stored."""
        self._announce_stored_records(records)

    def _deferred_files_among(self, ids: Collection[Cid]) -> list[SignedDraft]:
        return [deferred.file for cid in ids if (deferred := self._deferred_files.get(cid))]


def _unsigned_record(draft: UnsignedVersion, kind: Kind, body: Item) -> UnsignedRecord:
    extra = draft.extra
    if (sender := find_sender(draft)) is not None:
        extra[MAIL_FIELD] = list(sender)
    elif body.excerpt.startswith(SENDER_LABEL):
        extra[MAIL_FIELD] = False
    return UnsignedRecord(
        kind.value,
        draft.audience,
        item=draft.item,
        replaces=draft.replaces,
        extra=extra or None,
        expires=draft.expires,
        body=body,
        preconditions=(),
    )


def _with_mail_writer(draft: UnsignedRecord) -> UnsignedRecord:
    """Mark a remark that has the words of a mail."""
    if has_own_words(draft) and has_mail_words(words_of_remark(draft.body)):
        return replace(draft, extra={**(draft.extra or {}), OTHERS_FIELD: True})
    return draft


def _with_text(parsed: ParsedContent, text: str) -> ParsedContent:
    data = text.encode()
    links = links_of(without_comments(text, parsed.syntax))
    return replace(parsed, text=text, data=data, size=len(data), links=links)


def _estimate_disk_bytes(signed: SignedDraft) -> int:
    """Estimate the disk space that a version takes."""
    record_bytes = len(signed.record.block) + sum(len(text) for _, text in signed.hidden)
    # A record's index entries and its pages in SQLite's log take about twice its bytes again.
    size = 3 * record_bytes
    plan = signed.plan
    if plan is not None:
        size += sum(len(block) for _, block in plan.blocks)
        size += sum(len(part.data) for part in plan.removed)
    if signed.original is not None:
        size += len(signed.original.data)
    if signed.draft.web_page:
        size += len(signed.draft.web_page.text)
    return size


def _require_edit_preconditions(versions: Sequence[SignedDraft]) -> None:
    """Raise ValueError if a later version of an item has no preconditions, which is a caller's mistake."""
    for version in versions:
        if version.draft.item and not version.draft.preconditions:
            raise ValueError("a later version needs preconditions")


def _linked_ids(versions: Sequence[SignedDraft]) -> set[Cid]:
    return {cid for version in versions for cid in body_of(version.record).links}


def _is_subject_of_mail(draft: UnsignedVersion, title: str) -> bool:
    """Tell whether a draft has a title that the sender of a mail wrote."""
    text = draft.parsed.text or ""
    if "@" not in title or PAGE_OPENING not in text:
        return False
    earlier = draft.base or draft.words_from
    is_kept = (
        earlier is not None and body_of(earlier).title == title and sender_of_record(earlier) is not None
    )
    return is_kept or escape_inert_text(title) in text
