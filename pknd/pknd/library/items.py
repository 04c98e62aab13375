"""Service behind the control API's item routes: publish, edit, retract, list, show and more."""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from collections.abc import AsyncGenerator, Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.bookmarks import BookmarkFilter, Bookmarks
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import (
    THROUGH_AUTHOR,
    EditRequest,
    FetchSummary,
    History,
    ItemDetail,
    Published,
    PublishRequest,
    Reference,
    Retracted,
    RetractOptions,
    TagCount,
    Tags,
)
from pkn_protocol.control.items import Comment as CommentShape
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.referrals import Passing
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.summaries import ItemList, ListFilter
from pkn_protocol.control.titles import MAX_TITLES, Titles, TitlesRequest
from pkn_protocol.control.work import Progress, RetractRequest, RetractSummary
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import cid_text, did_key, parse_cid
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.places import Placement
from pkn_protocol.records.recognised import recognition_kind_of
from pkn_protocol.search.believed import document_of, is_text
from pkn_protocol.text.merge import count_conflicts
from pknd.base.errors import DomainError
from pknd.base.memo import Memo, Slot
from pknd.base.services import PayloadContent
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.files.reading import shown as shown_path
from pknd.formats.capture.parsed_content import ANALYSED_TEXT_BYTES
from pknd.library.contents.payloads import keeps_place
from pknd.library.contents.previews import Media
from pknd.library.contents.reader import ContentReader
from pknd.library.contents.secret_check import check_secret
from pknd.library.deleting.erasing import Erasing
from pknd.library.deleting.old_versions import OldVersions
from pknd.library.deleting.retract import Retracting
from pknd.library.deleting.service import Deleting
from pknd.library.editing.attaching import Attaching, WithFiles
from pknd.library.editing.document_pages import DocumentPages
from pknd.library.editing.edit import edited, with_appended
from pknd.library.editing.file_merges import merge_with_edits
from pknd.library.editing.placing import place_draft
from pknd.library.editing.plan import EditPlan, SharedEdit, plan_edit
from pknd.library.editing.suggesting import suggest
from pknd.library.links.connections import Connections
from pknd.library.links.joined_files import is_recording, joined_files
from pknd.library.links.mentions import Mentions, has_mentions
from pknd.library.links.service import Linking
from pknd.library.links.warnings import file_warnings
from pknd.library.publishing.attachments import MARKUP
from pknd.library.publishing.drafts import notes_on
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.preconditions import replanning
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.publishing.revisions import draft_next
from pknd.library.publishing.typed_folders import checked_folder, given_folder
from pknd.library.publishing.web_pages import WebPage, WebPageFetcher
from pknd.library.reading.bookmarks import BookmarkList
from pknd.library.reading.detail import detail_of
from pknd.library.reading.periods import checked_period
from pknd.library.reading.read_marks import ReadMarks
from pknd.library.reading.recordings import Playable, playables, with_recordings
from pknd.library.reading.renderings import Renderings
from pknd.library.reading.summaries import Holders, summary_of
from pknd.library.reading.trash import list_trash
from pknd.library.references import exact_ref, find_item, find_record, is_old_id, ref_in_trash
from pknd.library.remarks.answer_notes import warn_of_carried_text
from pknd.library.remarks.comment_pages import page_with
from pknd.library.remarks.service import Remarks
from pknd.library.remarks.verdicts import unconfirmed
from pknd.library.remarks.views import comments_of, with_marks
from pknd.library.sign_offs.ledger import standing_of
from pknd.library.sources.files import file_of, note_on_edit
from pknd.library.sources.publish import Unchanged, prepare
from pknd.library.versions.author_view import own_payload, with_hidden
from pknd.library.versions.editors import check_may_edit, check_not_ended, may_correct, way_to_edit
from pknd.library.versions.history import history_of
from pknd.library.versions.item_text import ItemText, held_versions
from pknd.library.versions.shown_text import fetch_shown, fetch_versions, joined_payload, with_joined
from pknd.library.versions.successors import note_on_others, notes_on_past
from pknd.library.versions.suggestion_views import with_editors
from pknd.network.contents.fetcher import Fetcher
from pknd.social.trust.audiences import audience_label, find_audience, find_circle
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.references import find_author, find_person
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.item_names import titles_beginning
from pknd.storage.store.records.late_versions import is_concealed
from pknd.storage.store.records.lookup import Filter, StoredRecord, items_by_author, listed, tag_counts
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.version_list import VersionIds, distinct_versions
from pknd.storage.store.sources.source_files import move_source, put_sources
from pknd.storage.store.sources.standalone import note_standalone

RelatedTo = Callable[[sqlite3.Connection, StoredRecord, int], Sequence[StoredRecord]]
"""Function that finds items similar to a version, up to a given number."""
_MAX_RELATED_ITEMS = 3
_MEMO_CHARS = 8_000_000
"""Size of the cache of rendered texts and resolved links. It fits a few hundred typical pages."""
_PLACE = "it may still say where it was taken: pkn cannot clean this format"
_PASSERS_BY = "p"
_SEALED = "sealed"
"""Audience filter that matches all items that are not public."""
_FETCH_SECONDS = 30.0
"""Timeout for downloading an item's content when an edit leaves that content unchanged."""


class Items:
    """Service that publishes, edits, deletes, lists and shows items."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        publisher: Publisher,
        remarks: Remarks,
        fetcher: Fetcher,
        media: Media,
        web_pages: WebPageFetcher,
        *,
        holders: Callable[[], Holders],
        clock_warning: Callable[[], str | None] = lambda: None,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._remarks = remarks
        self._people = people
        self._holders = holders
        self._config = config
        self.contents = ContentReader(env, fetcher, online=lambda: holders().online)
        self.memo = Memo(_MEMO_CHARS)
        self.read_marks = ReadMarks(env.store)
        self.renderings = Renderings(env)
        self.links = Linking(env.store, people)
        self.mentions = Mentions(env, people)
        self.attaching = Attaching(env, publisher, self.contents)
        self.documents = DocumentPages(env, publisher, self.contents, self.attaching, media)
        self._media = media
        self._web_pages = web_pages
        self._appending = asyncio.Lock()
        self._bookmarks = BookmarkList(env.store.files)
        self.erasing = Erasing(env, publisher)
        self.retracting = Retracting(env, people, publisher)
        self.deleting = Deleting(env, publisher, self.erasing, self.retracting)
        self.old_versions = OldVersions(env, publisher, self.deleting)
        self._clock_warning = clock_warning

    def wire(
        self, *, related: RelatedTo, passing: Callable[[sqlite3.Connection, StoredRecord], Passing | None]
    ) -> None:
        """Take the parts of an item's details that the wing `finding` works out."""
        self._related, self._passing = related, passing

    async def publish(self, request: PublishRequest) -> Published:
        """Publish an item. A file or URL that was published before gets a new version if it has changed."""
        return await replanning(partial(self._publish, request))

    async def _publish(self, request: PublishRequest) -> Published:
        default, publisher = self._config.config.default_audience, self._publisher
        if request.audience is not None:
            request = replace(request, audience=find_audience(self._people.view, request.audience))
        if has_mentions(request):
            request = await self._env.store.read(partial(self.mentions.publishable, request=request))
        page = await self.documents.from_disk(request, default)
        if page.record is not None:
            return await self.told(page.record, page.notes, unchanged=page.is_unchanged)
        web_page = WebPage()
        if request.fetch and request.url is not None and request.kind in (None, Kind.BOOKMARK):
            web_page = await self._web_pages.fetch(request.url)
        ready = await asyncio.to_thread(
            prepare, self._env.store, publisher, request, web_page, default=default
        )
        if isinstance(ready, Unchanged):
            if ready.moved is not None:
                old, new = ready.moved
                await self._env.store.write(lambda db: move_source(db, old, new))
            if returned := ready.returned:
                await self._env.store.write(lambda db: put_sources(db, returned))
            await self._note_standalone(request, ready.record)
            return await self.told(ready.record, ready.notes, unchanged=True)
        planned, made = ready
        await publisher.commit([made])
        await self._note_standalone(request, made.record)
        place = await asyncio.to_thread(self.note_on_place, made.draft)
        # A conflict is among the notes on any new version.
        if made.draft.item is not None and made.draft.source is not None:
            said = await merge_with_edits(self._env, publisher, made.record.id)
            place += () if said is None or isinstance(said, Notice) else (said,)
        parsed = made.draft.parsed

        def notes(db: sqlite3.Connection) -> tuple[str, ...]:
            is_text_file = request.path is not None and parsed.text
            lacking = file_warnings(db, made.record, parsed) if is_text_file else ()
            return (*notes_on(parsed), *page.notes, *planned.notes, *place, *lacking)

        return await self.told(made.record, notes)

    async def _note_standalone(self, request: PublishRequest, record: Record) -> None:
        if request.path is not None and not request.path.lower().endswith(MARKUP):
            await self._env.store.write(lambda db: note_standalone(db, record.item_id))

    async def edit(
        self, ref: str, request: EditRequest, *, is_suggested: bool = False, shared: SharedEdit | None = None
    ) -> Published:
        """Publish an edit as the item's next version, or send it to the item's owner as a suggestion.

        It is sent if the request says so, or if only the owner's machine may publish edits to this page.
        """
        if request.append is not None:
            # Two lines that are added at once would conflict.
            async with self._appending:
                detail = await self.show(ref, fetch=True, timeout_s=_FETCH_SECONDS, hidden=True)
                return await self.edit(detail.id, with_appended(detail.for_editor(), request))
        change = WithFiles(request)
        if request.files_in and await self.attaching.shows_files(request):
            named = await self._env.store.read(lambda db: find_record(db, ref))
            change = await self.attaching.from_disk(named, request)
        # `is_suggested` marks a reader's suggestion that the user has accepted.
        if not is_suggested:
            change = await self.attaching.from_draft(ref, change)
        published = await self._edit(
            ref, replace(change.request, files_in=None), request.path, shared, is_suggested=is_suggested
        )
        await change.publish_files()
        return replace(published, warnings=(*change.notes, *published.warnings))

    async def _edit(
        self,
        ref: str,
        request: EditRequest,
        file: str | None,
        shared: SharedEdit | None,
        *,
        is_suggested: bool,
    ) -> Published:
        store, view = self._env.store, self._people.view

        def plan(
            db: sqlite3.Connection,
        ) -> tuple[StoredRecord, EditRequest, EditPlan | UnsignedRecord | ItemState]:
            named = find_record(db, ref)
            state = state_of(db, named.record.item_id)
            if isinstance(named.record.body, Comment):
                return named, request, state
            asked = request if is_suggested else self.mentions.publishable(db, request, named)
            if asked.suggest or way_to_edit(db, state, view) == THROUGH_AUTHOR:
                return named, asked, state
            is_head = named.record.id in (*state.heads, *state.readable_versions)
            if state.is_trashed and asked == EditRequest(restore=True) and is_head:
                check_not_ended(state)
                if state.circle is None and state.owner != view.me:
                    raise DomainError(ErrorCode.NOT_YOURS, "only its author can restore it")
                return named, asked, place_draft(db, state, Placement(trash=()))
            if asked.folder is not None and asked == EditRequest(folder=asked.folder):
                check_may_edit(state, view)
                return named, asked, place_draft(db, state, Placement(path=checked_folder(asked.folder)))
            return named, asked, plan_edit(db, store.files, named, state, asked, view, shared)

        named, asked, planned = await store.read(plan)
        if isinstance(planned, EditPlan):
            return await self._write_edit(planned, file, is_suggested=is_suggested)
        if isinstance(planned, UnsignedRecord):
            await self._publisher.commit([planned])
            return await self.told(named.record, ("it is out of the trash",) if asked.restore else ())
        if isinstance(named.record.body, Comment):
            return await self._remarks.edit(planned, named, asked)
        sent = await suggest(self._env, self._publisher, self.contents, planned, named, asked)
        return replace(sent, warnings=(*sent.warnings, *filter(None, [self._clock_warning()])))

    async def _write_edit(self, plan: EditPlan, file: str | None, *, is_suggested: bool) -> Published:
        held, item, request = plan.held, plan.item, plan.request
        if request.path is None and request.text is None and item.payload is not None and plan.text is None:
            await self.contents.need(held, _FETCH_SECONDS)
        audience = held.record.audience or PUBLIC
        await asyncio.to_thread(check_secret, request.path, request.text, audience)
        parsed = await asyncio.to_thread(
            edited, self._env.store, held, item, request, self._people.view, plan.text
        )
        is_same = parsed.data is None and parsed.path is None and item.payload is not None
        if is_same:
            parsed = replace(parsed, text=await self._media.text(held))
        has_new_text = not is_same and (request.path is not None or request.text is not None)
        draft = replace(
            draft_next(
                plan.state,
                held.record,
                replace(parsed, kind=plan.kind),
                plan.replaces,
                has_new_text=has_new_text,
            ),
            expires=None,  # An edit keeps a feed's entry for good.
            written_at=None if file is None else Path(file),
            is_by_others=is_suggested or (plan.shared is not None and plan.shared.is_by_others),
        ).with_fields(
            editors=self._env.keys.device.hex() if (request.kind, audience) == (Kind.PAGE, TRUSTED) else None,
            path=given_folder(request.folder),
            writers=plan.shared.writers if plan.shared else (),
            draft=plan.shared.draft if plan.shared else None,
        )
        if request.onward:
            draft = draft.with_fields(onward=True, relays=True)
        [made] = await self._publisher.publish([draft])

        def notes(db: sqlite3.Connection) -> tuple[str, ...]:
            on_file = note_on_edit(db, held.record.item_id, file, is_suggested=is_suggested)
            on_copies = warn_of_carried_text(db, self._people.view, made.record)
            return (*notes_on(parsed), *on_file, *on_copies, *notes_on_past(db, made.record))

        return await self.told(made.record, notes)

    async def comment(self, ref: str) -> CommentShape:
        view = self._people.view

        def work(db: sqlite3.Connection) -> CommentShape:
            held = find_record(db, ref)
            if is_old_id(db, ref):
                # Earlier commands ask this first. After "no comment" they would retract the new item.
                step = NextStep(Step.SHOW_ITEM, {"item": cid_text(held.record.item_id)})
                raise DomainError(ErrorCode.MOVED, f"{ref} has moved, and has a new reference", step)
            if not isinstance(held.record.body, Comment):
                raise DomainError(ErrorCode.CONFLICT, f"{ref} is no comment")
            [shown] = comments_of(db, [held], view, versions=VersionIds(db, held.record.item_id))
            return shown

        return await self._env.store.read(work)

    async def retract(
        self, ref: str, *, archive: bool = False, trash: bool = False, others: bool = False
    ) -> Retracted:
        return await self.deleting.one(ref, RetractOptions(archive, trash, others))

    def retract_all(self, request: RetractRequest) -> AsyncGenerator[Progress | RetractSummary, None]:
        return self.deleting.several(request)

    async def ref_in_trash(self, ref: str) -> str:
        return await self._env.store.read(lambda db: ref_in_trash(db, ref))

    async def listed(self, wanted: ListFilter, *, with_folders: bool = True) -> ItemList:
        """List items. Without `with_folders`, the trash lacks those that went there with a folder."""
        view, holders = self._people.view, self._holders()

        def work(db: sqlite3.Connection) -> ItemList:
            if wanted.trash:
                circle = None if wanted.audience is None else find_circle(view, wanted.audience).id
                return list_trash(
                    db,
                    circle,
                    view,
                    holders,
                    limit=wanted.limit,
                    before=_cursor(wanted.cursor),
                    with_folders=with_folders,
                )
            # Passers-by follow all others, so a cursor says in which part the list goes on.
            strangers = tuple(items_by_author(db).keys() - view.known)
            chosen = replace(_filter(db, wanted, view, self._env), strangers=strangers)
            read = partial(unconfirmed, view=view) if wanted.unconfirmed else listed
            before = _cursor(wanted.cursor and wanted.cursor.removeprefix(_PASSERS_BY))
            found: list[StoredRecord] = []
            if not (wanted.cursor or "").startswith(_PASSERS_BY):
                found, before = read(db, chosen, limit=wanted.limit + 1, before=before), None
            part = _PASSERS_BY if len(found) < wanted.limit else ""
            if strangers and (left := wanted.limit + 1 - len(found)):
                found += read(db, replace(chosen, passers_by=True), limit=left, before=before)
            batch = found[: wanted.limit]
            more = len(found) > wanted.limit
            return ItemList(
                tuple(summary_of(db, held, view, holders) for held in batch),
                f"{part}{batch[-1].record.time}.{batch[-1].rowid}" if more else None,
            )

        return await self._env.store.read(work)

    async def bookmarks(self, wanted: BookmarkFilter) -> Bookmarks:
        view, now = self._people.view, self._env.now()
        return await self._env.store.read(lambda db: self._bookmarks.listed(db, wanted, view, now))

    async def show(
        self,
        ref: str,
        *,
        fetch: bool,
        timeout_s: float,
        hidden: bool = False,
        related: bool = False,
        page: int = 1,
    ) -> ItemDetail:
        """Return an item's details for display. With `fetch`, ask peers for a missing text.

        `hidden` includes the user's `<!-- -->` comments. `related` adds similar items, by an extra search.
        Comments and backlinks are paginated: `page` 1 has the newest 50, and 0 has all comments.
        """
        began = self._env.monotonic()
        held, joined = await fetch_shown(self._env.store, self.contents, ref, timeout_s if fetch else 0)
        item = held.record.body
        # A video is fetched only when it is played, from the playback position.
        if (
            fetch
            and isinstance(item, Item)
            and item.payload is not None
            and (is_text(item.payload) or document_of(held.record))
        ):
            # The summary is shown even where the content would not fit.
            with contextlib.suppress(DomainError):
                await self.contents.bring(held, max(began + timeout_s - self._env.monotonic(), 0.0))
        if fetch and is_recording(held):
            for transcript in (await self._env.store.read(lambda db: joined_files(db, held)))[1:2]:
                left = max(began + timeout_s - self._env.monotonic(), 0.0)
                if (payload := body_of(transcript.record).payload) and payload.size <= ANALYSED_TEXT_BYTES:
                    with contextlib.suppress(DomainError):
                        await self.contents.bring_once(transcript, left)
        return await self._described(held, joined, hidden=hidden, related=related, page=page)

    async def show_versions(self, versions: Sequence[str], *, timeout_s: float) -> ItemDetail:
        """Return an item's details as of the given version ids. The texts of several versions are merged."""
        store = self._env.store
        ids = [parse_cid(one) for one in versions]
        held = await store.read(
            lambda db: [one for one in held_versions(db, ids) if not is_concealed(db, one)]
        )
        if not held or len(held) < len(versions):
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "this version is no longer on this computer")
        return await self._described(held[0], await fetch_versions(store, self.contents, held, timeout_s))

    async def _described(
        self,
        held: StoredRecord,
        joined: ItemText | None,
        *,
        hidden: bool = False,
        related: bool = False,
        page: int = 1,
    ) -> ItemDetail:
        view, holders, files, now = self._people.view, self._holders(), self._env.store.files, self._env.now()
        connections = Connections(self.memo, self._env.store.changes, view)

        def work(db: sqlite3.Connection) -> ItemDetail:
            detail = detail_of(db, files, held, view, holders, connections, page=page, now=now)
            detail = with_hidden(
                db,
                files,
                joined or held,
                with_joined(db, detail, joined),
                view.me,
                in_text=hidden,
                slot_of=self.memo.slot,
            )
            text = detail.text or ""
            counted: Slot[int] = self.memo.slot(("conflicts", text))
            conflicts = (
                counted.keep(count_conflicts(text), len(text)) if counted.value is None else counted.value
            )
            detail = with_editors(db, held, replace(detail, conflicts=conflicts), view)
            detail = with_marks(db, detail, joined.versions if joined else [held], view)
            detail = with_recordings(db, files, detail, held)
            path = file_of(db, held.record.item_id)
            return replace(
                detail,
                related=self._similar(db, held) if related else (),
                passing=self._passing(db, held),
                may_correct=bool(recognition_kind_of(held.record) or detail.recordings)
                and may_correct(state_of(db, held.record.item_id), view),
                sign_offs=standing_of(
                    db, files, view, held.record.item_id, joined.ids if joined else [held.record.id]
                ),
                source_file=None if path is None else shown_path(path),
            )

        detail, facts = await self._env.store.read(work), await self._media.facts(held)
        return replace(
            await self._media.with_document(detail, held),
            width=facts.width,
            height=facts.height,
            duration_ms=facts.duration_ms or body_of(held.record).duration,
            pages=facts.pages,
            cover=facts.cover,
            content_problem="" if detail.have_payload else self.contents.problem(held),
        )

    def _similar(self, db: sqlite3.Connection, held: StoredRecord) -> tuple[Reference, ...]:
        return tuple(
            Reference(cid_text(one.record.id), one.record.body.title, author=did_key(one.record.author))
            for one in self._related(db, held, _MAX_RELATED_ITEMS)
            if isinstance(one.record.body, Item)
        )

    async def page_with(self, ref: str, comment: str) -> int:
        """Return the page number of `comment` in an item's paginated comments, or 1 if it is not found."""

        def work(db: sqlite3.Connection) -> int:
            try:
                item, cid = find_item(db, ref).record.item_id, find_record(db, comment).record.id
            except DomainError:
                return 1
            return page_with(db, item, cid, now=self._env.now())

        return await self._env.store.read(work)

    async def has_old_versions(self, item: ItemDetail) -> bool:
        """Tell whether the user wrote any of an item's superseded versions."""
        if item.versions < 2 or not any(one.own for one in item.contributors):
            return False
        cid, me = parse_cid(item.item), self._people.view.me
        return await self._env.store.read(
            lambda db: any(one.record.author == me and not one.head for one in distinct_versions(db, cid))
        )

    async def playables(self, items: Sequence[str]) -> dict[str, Playable]:
        return await self._env.store.read(lambda db: playables(db, items))

    async def duration_ms(self, item: str) -> int | None:
        """Return the length of a recording. Earlier releases did not state it, so the file tells it too."""
        held = await self._env.store.read(lambda db: current_version(db, parse_cid(item)))
        if held is None:
            return None
        return body_of(held.record).duration or (await self._media.facts(held)).duration_ms

    async def small_picture(self, ref: str) -> bytes | None:
        held = await self._env.store.read(lambda db: find_item(db, ref))
        return await self._media.small_picture(held)

    async def payload(
        self,
        ref: str,
        *,
        timeout_s: float,
        first: int = 0,
        last: int | None = None,
        hidden: bool = False,
        saves: bool = False,
    ) -> PayloadContent:
        held, joined = await fetch_shown(self._env.store, self.contents, ref, timeout_s)
        if joined is None and not held.head:
            # An earlier text may stand in for one that has not arrived.
            ref = exact_ref(held.record)
        if joined is not None:
            return await joined_payload(self._env, joined, first, last, hidden=hidden, saves=saves)
        if hidden:
            return await own_payload(
                self._env.store, self.contents, ref, timeout_s=timeout_s, first=first, last=last
            )
        return await self.contents.payload(ref, timeout_s=timeout_s, first=first, last=last, saves=saves)

    def fetch(self, ref: str, *, timeout_s: float) -> AsyncGenerator[Progress | FetchSummary, None]:
        return self.contents.fetch(ref, timeout_s=timeout_s)

    async def history(self, ref: str, page: int = 0) -> History:
        view = self._people.view
        return await self._env.store.read(lambda db: history_of(db, find_item(db, ref), view, page))

    async def titles(self, request: TitlesRequest) -> Titles:
        def work(db: sqlite3.Connection) -> list[str]:
            return titles_beginning(db, request.beginning, trashed=request.trash, limit=MAX_TITLES)

        return Titles(tuple(await self._env.store.read(work)))

    async def tags(self, *, author: str | None, limit: int) -> Tags:
        view = self._people.view

        def work(db: sqlite3.Connection) -> Tags:
            who = None if author is None else find_person(db, view, author)
            return Tags(tuple(TagCount(tag, count) for tag, count in tag_counts(db, who, limit=limit)))

        return await self._env.store.read(work)

    def note_on_place(self, draft: UnsignedVersion) -> tuple[str, ...]:
        if draft.audience == PRIVATE or draft.traces or self._publisher.keep_metadata:
            return ()
        return (_PLACE,) if keeps_place(draft.parsed) else ()

    async def told(
        self,
        record: Record,
        said: tuple[str, ...] | Callable[[sqlite3.Connection], tuple[str, ...]],
        *,
        unchanged: bool = False,
    ) -> Published:
        """Build the API reply for a newly published record, with warnings for the user.

        `said` gives the caller's own warnings. `unchanged` means that no new version was needed.
        """
        item, audience = record.body, record.audience or PUBLIC
        connections = Connections(self.memo, self._env.store.changes, self._people.view)

        def work(db: sqlite3.Connection) -> tuple[str, ...]:
            found = said if isinstance(said, tuple) else said(db)
            found += () if unchanged else self.links.warnings(db, record, connections)
            found += () if record.item is None else note_on_others(db, self._env.store.files, record)
            return found if unchanged else found + self.mentions.warnings_on(db, record)

        notes = await self._env.store.read(work)
        if audience != PRIVATE and not unchanged and (warning := self._clock_warning()) is not None:
            notes = (*notes, warning)
        view = self._people.view
        return Published(
            id=cid_text(record.id),
            kind=record.kind,
            title=item.title if isinstance(item, Item) else "",
            time=record.time,
            size=item.payload.size if isinstance(item, Item) and item.payload is not None else 0,
            audience=audience_label(view, audience),
            item=cid_text(record.item_id),
            readers=None if audience == PUBLIC else len(view.readers(audience)),
            warnings=notes,
            unchanged=unchanged,
        )


def _filter(db: sqlite3.Connection, wanted: ListFilter, view: PeopleView, env: Environment) -> Filter:
    author = None if wanted.author is None else find_author(db, view, wanted.author, {})
    audience = wanted.audience
    if audience not in (None, _SEALED):
        audience = find_audience(view, audience)
    # Feed entries would crowd out the user's own items.
    return Filter(
        clean_tags(wanted.tags),
        author,
        wanted.kind,
        wanted.since,
        audience,
        env.now(),
        dated_from=checked_period(wanted.dated_from, env.now()),
        dated_until=checked_period(wanted.dated_until, env.now()),
        feeds=not wanted.mine,
        unanswered=wanted.unanswered,
        attachments=wanted.attachments,
        carried=wanted.attachments,
        owner=view.me if wanted.mine and author is None else None,
        once=True,
        folder=None if wanted.folder is None else checked_folder(wanted.folder).rstrip("/"),
        sections=tuple(one.id for one in view.sections_of(audience)) if audience and wanted.sections else (),
    )


def _cursor(text: str | None) -> tuple[int, int] | None:
    if text is None:
        return None
    time, _, row = text.partition(".")
    if not (all(part.isdecimal() and len(part) < 19 for part in (time, row))):
        raise DomainError(ErrorCode.BAD_REQUEST, "the cursor does not come from an earlier page")
    return int(time), int(row)
