"""Signs, encrypts and stores what the user writes, and tells peers about it."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.rules import ATTACHED, MOVED
from pkn_protocol.records.batches import BATCH
from pkn_protocol.records.bodies import NONCE_BYTES
from pkn_protocol.records.cbor import BadEncoding, Value
from pkn_protocol.records.circles import EpochKey, seal_record
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.fields import RecordError
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import Insertion, hidden_fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Body, Item, Record, Referral, Unknown
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.targets import NOWHERE
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import Captured, ItemKind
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
from pknd.library.publishing.next_version import time_after, version_time, with_lasting
from pknd.library.publishing.uploads import is_uploaded
from pknd.library.publishing.web_pages import with_web_page, with_web_page_of
from pknd.social.circles.membership import stored_membership, writing_key
from pknd.social.circles.read_only import check_may_sign
from pknd.social.circles.section_checks import check_not_waiting
from pknd.social.circles.team_writer import TeamWriter
from pknd.social.people.service import People
from pknd.social.trust.former_readers import ingest_own
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED, current_epoch, known_epoch
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import IN_ROW_BYTES, OwnFile, put_blocks, put_own_file, share_blocks
from pknd.storage.store.contents.copied_files import put_copy, write_copy
from pknd.storage.store.records.batch import Arrival, ingest_many
from pknd.storage.store.records.ingest import Outcome, Status, ingest
from pknd.storage.store.records.refusals import DEVICE_REMOVED
from pknd.storage.store.records.states import owner_of, state_of
from pknd.storage.store.records.versions import level_of
from pknd.storage.store.sources.source_files import Source, SourceFile, move_source, path_of, put_sources
from pknd.storage.store.sources.web_pages import put_web_page


@value_class
class Draft:
    """New item, or new version of an item, that is not signed yet."""

    captured: Captured
    audience: str
    item: Cid | None = None  # None for a new item
    replaces: tuple[Cid, ...] = ()
    links: tuple[Cid, ...] = ()
    source: SourceFile | None = None
    """The source file on disk that the draft was read from."""
    moved_from: Path | None = None
    """The previous path of the source file, if it has moved."""
    traces: bool = False  # keep the camera metadata of a picture or video
    same_as: Record | None = None
    """An existing version whose binary content the draft reuses."""
    derived_from: Cid | None = None
    """The version that the draft is an excerpt of."""
    expires: int | None = None
    """When the item expires and is deleted on all machines, in ms since 1970."""
    web_page_text: str = ""
    """The freshly fetched text of a bookmark's web page."""
    targets: Targets | None = None
    """The targets of the text's links, if an import has already resolved them. They are added to `links`."""
    handle: bytes | None = None
    """A temporary id, so that texts signed before this item can already link to it."""
    written_at: Path | None = None
    """The file that relative links start from, if that is not the item's source file."""
    is_attached: bool = False
    """Whether it is a new item, published only because a note embeds it."""
    annex: Cid | None = None  # the page whose earlier signatures or comments it holds
    path: str | None = None
    """The item's folder. If `path`, `rank`, `was` or `editors` is unset, the item keeps its current value."""
    rank: str | None = None
    was: tuple[Cid, ...] = ()  # the item's ids before its audience changes
    editors: str | None = None
    is_by_others: bool = False
    """Whether others wrote part of the text. If so, new links must not resolve to the user's local files."""
    is_notice: bool = False
    """Whether it is the "This has moved" version that ends an old item after an audience change."""
    is_join: bool = False
    """Whether the draft only stores the automatic merge of the versions that it replaces."""
    source_hash: bytes | None = None
    """The record's `source` field, which lets a colleague's import of the same file find this item."""
    writers: tuple[AuthorId, ...] = ()
    shared_draft: bytes | None = None
    """The record's `draft` field. Like `writers`, it is set only for a text typed in a shared draft."""
    hides_as_before: bool = False
    """Whether a passage that an earlier release hid from the item's readers stays hidden."""
    cleaned: int | None = None
    """The new level, if the version erases words. Any other version repeats the level of its bases."""
    ended: str | None = None
    batch: bytes | None = None  # shared by the first versions of one import
    onward: bool = False
    referral: Referral | None = None

    @property
    def extra(self) -> dict[str, Value]:
        """The record's fields outside its body."""
        fields: dict[str, Value] = {
            ATTACHED: self.is_attached,
            MOVED: self.is_notice,
            BATCH: self.batch or False,
        }
        return {name: value for name, value in fields.items() if value}

    def parted(self) -> tuple[Captured, Sequence[Insertion]]:
        """Split the content into the part for readers and the private comments in it, such as `<!-- -->`."""
        if self.audience == PRIVATE:
            return self.captured, ()
        return for_others(self.captured, as_before=self.hides_as_before)

    @property
    def content(self) -> Captured:
        """Return the content for readers, without private comments such as `<!-- -->`. Blocking."""
        return self.parted()[0]


@value_class
class Made:
    """Signed draft that is ready to be stored."""

    record: Record
    wire: Record  # what peers get: `record` itself, or its encrypted wrapper
    plan: PlannedPayload | None
    draft: Draft
    sketch: Sketch | None
    hidden: Sequence[Insertion] = ()


@value_class
class RecordDraft:
    """Unsigned record without text or file, such as an erasure. Its timestamp will be later than `after`."""

    kind: str
    audience: str | None
    item: Cid | None = None
    replaces: tuple[Cid, ...] = ()
    extra: dict[str, Value] | None = None
    expires: int | None = None
    after: int = 0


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

    async def publish(
        self, drafts: Sequence[Draft], *, along: Callable[[sqlite3.Connection], object] | None = None
    ) -> list[Made]:
        """Sign, store and announce drafts. Return when all are on disk.

        Raises:
            CaptureError: a file cannot be read.
            DomainError: a record would be invalid, or the disk is full.
        """
        epochs = {name: await self.epoch(name) for name in {d.audience for d in drafts} - {PUBLIC}}
        made = await asyncio.to_thread(self.make_all, drafts, epochs)
        await self.write(made, along=along)
        return made

    def check_room(self, made: Sequence[Made]) -> None:
        """Raise DomainError if the disk has no room for these records. Call it before `write`. Blocking."""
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

    def described(self, captured: Captured) -> Captured:
        """Add the metadata and text extracted from an audio, video or document file. Blocking."""
        return described(captured, self.media)

    def make_all(self, drafts: Sequence[Draft], epochs: Mapping[str, EpochKey]) -> list[Made]:
        """Turn drafts into signed records, without storing them. Blocking.

        Raises CaptureError or DomainError if a draft cannot be published.
        """
        drafts = [replace(draft, captured=self.described(draft.captured)) for draft in drafts]
        analysed = analyse_items([wording_of(draft.content, self.default_lang) for draft in drafts])
        # `epochs` has the encryption key of each non-public audience.
        made = [
            self.make(draft, one, epochs.get(draft.audience))
            for draft, one in zip(drafts, analysed, strict=True)
        ]
        self.check_room(made)
        return made

    def make(self, draft: Draft, analysed: Analysed, epoch: EpochKey | None) -> Made:
        """Turn a draft into a signed record. A non-public draft is also encrypted. Blocking.

        Raises CaptureError if the file cannot be read, and DomainError if the record would be invalid.
        """
        if self._would_reveal(draft):
            draft = replace(draft, hides_as_before=True)
            [analysed] = analyse_items([wording_of(draft.content, self.default_lang)])
        captured, hidden = draft.parted()
        traces = draft.traces or draft.audience == PRIVATE or self.keep_metadata
        plan = (
            plan_payload(
                _kept(captured), sealed=epoch is not None, random_bytes=self._env.random_bytes, traces=traces
            )
            if draft.same_as is None
            else same_payload(draft.same_as)
        )
        payload = None if plan is None else plan.payload
        body: Item = item_body(
            captured, analysed, payload=payload, links=draft.links, derived_from=draft.derived_from
        )
        body, time, text = self._completed(body, draft)
        if text is not None and text != draft.captured.text:
            return self.make(replace(draft, captured=_respelled(draft.captured, text)), analysed, epoch)
        body = with_mentions(body, captured, draft.audience, self.people)
        if body.mentions and draft.is_by_others and (item := draft.item) and name_in(draft.audience) is None:
            body = self._env.store.read_now(lambda db: with_known_mentions(db, body, item, self.people.me))
        audience = None if epoch is None else draft.audience
        record, wire = self._sign(
            captured.kind.value,
            body,
            audience,
            epoch,
            draft.item,
            draft.replaces,
            captured.dated,
            draft.expires,
            time=time,
            extra=draft.extra or None,
        )
        return Made(record, wire, plan, draft, analysed.sketch, hidden)

    def _would_reveal(self, draft: Draft) -> bool:
        """Tell whether readers would get a passage that an earlier release hid from them. Blocking."""
        items = draft.was if draft.item is None else (draft.item,)
        if not items or not (passages := former_comments(draft.captured)):
            return False
        return self._env.store.read_now(lambda db: was_hidden(db, passages, items, self.people.me))

    async def sign(self, drafts: Sequence[RecordDraft]) -> list[Arrival]:
        """Sign records without storing them, so the caller can pass them to `write` with other changes."""
        epochs = {
            name: await self.epoch(name) for name in {one.audience or PUBLIC for one in drafts} - {PUBLIC}
        }

        def signed(one: RecordDraft) -> Arrival:
            time, epoch = time_after(self._env.now(), [one.after]), epochs.get(one.audience or PUBLIC)
            record, wire = self._sign(
                one.kind,
                Unknown(),
                one.audience,
                epoch,
                one.item,
                one.replaces,
                None,
                one.expires,
                time=time,
                extra=one.extra,
            )
            return Arrival(wire, None if wire is record else record)

        return await asyncio.to_thread(lambda: list(map(signed, drafts)))

    async def write(
        self,
        made: Sequence[Made],
        *,
        records: Sequence[Arrival] = (),
        along: Callable[[sqlite3.Connection], object] | None = None,
    ) -> None:
        """Store signed drafts and then `records` in one transaction, and announce them to peers."""
        now, near, files = self._env.now(), self._people.view.near, self._env.store.files
        large = [
            (cid, block)
            for one in made
            if one.plan is not None
            for cid, block in one.plan.blocks
            if len(block) > IN_ROW_BYTES
        ]
        for cid, block in large:
            # Write and sync large blocks in a separate thread, so as not to block the shared writer.
            await asyncio.to_thread(files.write, cid, block)
        for one in made:
            if one.plan is not None and one.plan.is_copied and one.plan.reference is not None:
                await asyncio.to_thread(write_copy, files, _own_file(one.plan.reference))

        arrivals = [_arrival(one) for one in made]
        hidden = await self._sign_hidden([(one.record, one.hidden) for one in made if one.hidden])

        def work(db: sqlite3.Connection) -> list[Record]:
            for one in made:
                if one.draft.web_page_text:
                    # First, so that the index finds it.
                    put_web_page(db, one.record.item_id, one.draft.web_page_text)
            outcomes = ingest_many(db, arrivals, now=now, near=near)
            blocks: list[tuple[Cid, bytes, int]] = []
            for one, outcome in zip(made, outcomes, strict=True):
                _expect_added(outcome, one.record)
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
                keep_text(db, outcome.rowid, one.record, one.draft.captured)
            _put_hidden(db, hidden, now)
            for one in made:
                if one.draft.source is not None and one.draft.moved_from is not None:
                    move_source(db, one.draft.moved_from, one.draft.source.path)
            put_sources(db, [source for one in made if (source := _source(one)) is not None])
            travelling = []
            for other in records:
                outcome, copies = ingest_own(db, self._env, other.cited, other.record, near=near)
                _expect_added(outcome, other.cited)
                travelling += copies
            if along is not None:
                along(db)
            return travelling

        others = await self._env.store.write(work)
        self._announce([*(one.record for one in hidden), *(one.wire for one in made), *others])

    async def write_record(
        self,
        kind: str,
        body: Body,
        *,
        audience: str | None = None,
        item: Cid | None = None,
        replaces: tuple[Cid, ...] = (),
        along: Callable[[sqlite3.Connection], object] | None = None,
        hidden: Sequence[Insertion] = (),
        extra: dict[str, Value] | None = None,
    ) -> tuple[Record, Outcome]:
        """Publish a record that has no file content, such as a profile or a comment."""
        # A former member of a circle may still retract what they wrote there.
        has_left = kind == "retraction"
        epoch = (
            None if audience in (None, PUBLIC) else await self.epoch(audience or TRUSTED, has_left=has_left)
        )
        record, wire = await asyncio.to_thread(
            self._sign, kind, body, audience, epoch, item, replaces, None, extra=extra
        )
        # `hidden` has the private passages cut from the text. They are stored for the user alone.
        kept = await self._sign_hidden([(record, hidden)] if hidden else [])
        now, near = self._env.now(), self._people.view.near

        def work(db: sqlite3.Connection) -> tuple[Outcome, list[Record]]:
            outcome, travelling = ingest_own(db, self._env, record, wire, near=near)
            _put_hidden(db, kept, now)
            if along is not None:
                _expect_added(outcome, record)
                along(db)
            return outcome, travelling

        outcome, travelling = await self._env.store.write(work)
        _expect_added(outcome, record)
        self._announce([*(one.record for one in kept), *travelling])
        return record, outcome

    def announce_wire(self, records: Sequence[Record]) -> None:
        """Announce records that another service has stored."""
        self._announce(records)

    async def epoch(self, audience: str, *, has_left: bool = False) -> EpochKey:
        """Get the current encryption key for an audience. Create the key if it does not exist yet."""
        # With `has_left`, the last known key of a circle that the user has left will do.
        # Usually the key exists, and reading need not wait for what is being written.
        known = await self._env.store.read(lambda db: self.known_epoch(db, audience, has_left=has_left))
        if known is not None:
            return known
        if name_in(audience) is not None:
            made = await self._env.store.write(lambda db: self._new_circle_key(db, audience))
            await self._people.circles_changed(())
            return made
        members = self._people.view.readers(audience)
        epoch, grants = await self._env.store.write(
            lambda db: current_epoch(db, self._env, audience, members)
        )
        if grants and audience != PRIVATE:
            self._announce(grants)
        return epoch

    def known_epoch(
        self, db: sqlite3.Connection, audience: str, *, has_left: bool = False
    ) -> EpochKey | None:
        """Read an audience's current encryption key. Return None if it has yet to be created."""
        if name_in(audience) is not None:
            # Its epochs begin when its members change.
            return _circle_key(db, self._people.view, audience, has_left=has_left)
        return known_epoch(db, self._env.keys.author, audience)

    def _new_circle_key(self, db: sqlite3.Connection, audience: str) -> EpochKey:
        check_not_waiting(db, self._people.view, audience)
        return TeamWriter(db, self._env, audience).key()

    def _completed(self, body: Item, draft: Draft) -> tuple[Item, int, str | None]:
        """Fill in the fields of a new version that need a database read, such as its link targets.

        Return the body, the version's timestamp, and the text with updated links (None if the text stays).
        """
        hrefs, item, now = hrefs_of(draft.captured), draft.item, self._env.now()
        body = replace(
            with_web_page(body, draft.web_page_text) if draft.web_page_text else body,
            path=draft.path,
            rank=draft.rank,
            was=draft.was,
            editors=draft.editors,
            handle=draft.handle if item is None else None,
            source=draft.source_hash,
            joined=draft.is_join,
            writers=draft.writers,
            draft=draft.shared_draft,
            ended=draft.ended,
            onward=draft.onward,
            referral=draft.referral,
        )
        body = as_annex(body, draft.annex)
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
            new = replace(new, cleaned=draft.cleaned or level_of(db, state, draft.replaces) or None)
            if not draft.web_page_text and new.url is not None and draft.replaces:
                new = with_web_page_of(db, new, draft.replaces[0])
            new, text = linked(db, replace(new, handle=handle_of(db, item)))
            return new, time, text

        read = self._env.store.read_now
        if item is not None:
            return read(lambda db: later(db, item))
        first = self._opened(body, draft, "")
        if is_resolved and draft.targets:
            return with_targets(first, draft.targets, None), now, None
        return read(lambda db: linked(db, first))[0] if hrefs else first, now, None

    def _opened(self, body: Item, draft: Draft, kind_before: str) -> Item:
        """When an item becomes a page for trusted people to edit, let this device accept their edits."""
        opens = (draft.captured.kind, draft.audience) == (
            ItemKind.PAGE,
            TRUSTED,
        ) and kind_before != ItemKind.PAGE
        return replace(body, editors=body.editors or self._env.keys.device.hex()) if opens else body

    def _targets(
        self, db: sqlite3.Connection, body: Item, draft: Draft, hrefs: Sequence[str]
    ) -> tuple[Targets, str | None]:
        item, text = draft.item, None
        path = draft.written_at if draft.source is None else draft.source.path
        before = filter(None, (*draft.replaces, draft.derived_from))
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
        if draft.replaces and draft.captured.text and not draft.targets:
            files, whole = self._env.store.files, draft.captured.text
            stated, text = renew_links(db, files, whole, stated, origin, draft.replaces)
            # A file's text stays as it is, and so does a text of which only a part was read.
            if draft.source is not None or draft.captured.data != whole.encode():
                text = None
        targets = with_titles(
            db, hrefs, stated, origin, is_import=bool(draft.targets), is_by_others=draft.is_by_others
        )
        return targets, text

    async def _sign_hidden(self, texts: Sequence[tuple[Record, Sequence[Insertion]]]) -> list[Arrival]:
        """Sign the private comments cut from texts, as records that only the user's devices can decrypt."""
        if not texts:
            return []
        epoch = await self.epoch(PRIVATE)
        signed = (
            self._sign(HIDDEN, Unknown(), PRIVATE, epoch, one.item_id, (), None, one.expires, extra=fields)
            for one, insertions in texts
            for fields in hidden_fields(one.id, insertions)
        )
        return await asyncio.to_thread(lambda: [Arrival(wire, record) for record, wire in signed])

    def _sign(
        self,
        kind: str,
        body: Body,
        audience: str | None,
        epoch: EpochKey | None,
        item: Cid | None,
        replaces: tuple[Cid, ...],
        dated: int | None,
        expires: int | None = None,
        *,
        time: int | None = None,
        extra: dict[str, Value] | None = None,
    ) -> tuple[Record, Record]:
        check_may_sign(self._env.store, self.people, kind, audience, item)
        keys = self._env.keys
        try:
            record = sign_record(
                author=keys.author,
                key=keys.device_key,
                time=self._env.now() if time is None else time,
                kind=kind,
                body=body,
                audience=None if epoch is None else audience,
                item=item,
                replaces=replaces,
                dated=dated,
                expires=expires,
                extra=extra,
            )
            if epoch is None:
                return record, record
            nonce = self._env.random_bytes(NONCE_BYTES)
            return record, seal_record(record, epoch=epoch, key=keys.device_key, nonce=nonce)
        except (RecordError, BadEncoding) as error:
            raise DomainError(
                ErrorCode.NOT_CAPTURED, f"this cannot be published: {error}", "shorten or change it"
            ) from error


def _respelled(captured: Captured, text: str) -> Captured:
    data, links = text.encode(), links_of(without_comments(text, captured.media_type))
    return replace(captured, text=text, data=data, size=len(data), links=links)


def _circle_key(
    db: sqlite3.Connection, view: PeopleView, audience: str, *, has_left: bool
) -> EpochKey | None:
    """Get the encryption key of a circle (team). Raises DomainError if the user is not a member."""
    if audience in view.circles:
        return writing_key(db, view, audience)  # None until the circle has a key
    members = stored_membership(db, audience) if has_left else None
    epoch = None if members is None else members.last_key(db)
    if epoch is None:
        raise DomainError(
            ErrorCode.CONFLICT,
            f"you are not in the team {name_in(audience)!r}",
            NextStep(Step.LIST_CIRCLES),
        )
    return epoch


def _arrival(made: Made) -> Arrival:
    inner = None if made.wire is made.record else made.record
    return Arrival(made.wire, inner, made.sketch, complete=made.plan is not None)


def _put_hidden(db: sqlite3.Connection, hidden: Sequence[Arrival], now: int) -> None:
    for one in hidden:
        _expect_added(ingest(db, one.record, now=now, inner=one.inner), one.cited)


def _own_file(own: FileReference) -> OwnFile:
    return OwnFile(own.path, own.size, own.mtime_ns, own.key, own.chunks, own.pieces)


def _source(made: Made) -> Source | None:
    if made.draft.source is None:
        return None
    return Source(made.draft.source, made.record.item_id, made.record.id)


def _kept(captured: Captured) -> Captured:
    """Mark a browser upload for copying into the store, because its temporary file will be deleted."""
    return replace(captured, is_copied=True) if captured.path and is_uploaded(captured.path) else captured


def _bytes_needed(made: Made) -> int:
    # The record, its index entries and its pages in SQLite's log take about twice its bytes again.
    blocks = () if made.plan is None else made.plan.blocks
    copied = made.plan.reference if made.plan is not None and made.plan.is_copied else None
    size = 0 if copied is None else copied.size
    size += 3 * sum(len(text) for _, text in made.hidden)
    return (
        3 * len(made.wire.block)
        + sum(len(block) for _, block in blocks)
        + size
        + len(made.draft.web_page_text)
    )


def _expect_added(outcome: Outcome, record: Record) -> None:
    if outcome.status is Status.RETRACTED:
        raise DomainError(ErrorCode.RETRACTED, "it was deleted", "publish the text as a new page or note")
    if outcome.reason == DEVICE_REMOVED:
        raise DomainError(
            ErrorCode.CONFLICT,
            "this computer was removed from your devices",
            "stop pkn, and start it with --new-key",
        )
    if outcome.status not in (Status.ADDED, Status.KNOWN):
        raise DomainError(
            ErrorCode.CONFLICT,
            f"the store refused your {record.kind}: {outcome.reason or outcome.status}",
            "check this computer's clock",
        )
