"""Service behind the control API's item routes: publish, edit, retract, list, show and more."""

import asyncio
import contextlib
import sqlite3
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.bookmarks import BookmarkFilter, Bookmarks
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.items import (
    THROUGH_AUTHOR,
    EditRequest,
    FetchSummary,
    History,
    ItemDetail,
    Property,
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
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step, joined
from pkn_protocol.control.summaries import ItemList, ListFilter
from pkn_protocol.control.titles import MAX_TITLES, Titles, TitlesRequest
from pkn_protocol.control.work import Progress, RetractRequest, RetractSummary
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text, did_key, parse_cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.places import Placement
from pkn_protocol.records.recognised import recognition_kind_of
from pkn_protocol.search.believed import document_of, is_text
from pkn_protocol.text.merge import count_conflicts
from pknd.base.errors import DomainError
from pknd.base.libraries.registry import LibraryError
from pknd.base.memo import Memo, Slot
from pknd.base.services import PayloadContent
from pknd.formats.capture.notes.properties import format_value, read_properties
from pknd.formats.capture.parsed_content import MAX_ANALYSED_BYTES
from pknd.items.contents.previews import Media
from pknd.items.contents.reader import ContentReader
from pknd.items.contents.saved_files import record_saved_versions
from pknd.items.deleting.erasing import ErasureService
from pknd.items.deleting.old_versions import OldVersions
from pknd.items.deleting.retract import Retractor
from pknd.items.deleting.service import DeletionService
from pknd.items.editing.attaching import AttachmentService, EditWithFiles, markdown_of
from pknd.items.editing.document_pages import DocumentConverter
from pknd.items.editing.edit import apply_edit, expand_append
from pknd.items.editing.file_merges import MERGED_MESSAGE, merge_with_edits
from pknd.items.editing.placing import draft_placement
from pknd.items.editing.plan import EditPlan, SharedEdit, plan_edit
from pknd.items.editing.retagging import end_earlier_tags, warn_of_dropped_tags, with_reused_content
from pknd.items.editing.suggesting import send_suggestion
from pknd.items.editing.text_bases import (
    TextBase,
    describe_merge,
    find_text_base,
    needs_base,
    remember_sent_text,
)
from pknd.items.links.companion_files import companion_files, is_recording
from pknd.items.links.link_cache import LinkCache
from pknd.items.links.mentions import Mentions, has_mentions
from pknd.items.links.service import LinkService
from pknd.items.links.warnings import file_warnings
from pknd.items.publishing.attachments import is_note_name
from pknd.items.publishing.consent import current_consent, publishing_consent
from pknd.items.publishing.drafts import content_warnings, warn_of_unshown
from pknd.items.publishing.inputs import is_mail
from pknd.items.publishing.mails import holds_mail_source, quote_mails
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import retry_on_conflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.trashed_parts import parts_to_restore
from pknd.items.publishing.typed_folders import checked_optional_folder
from pknd.items.publishing.web_pages import WebPage, WebPageFetcher
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.reading.bookmarks import BookmarkList
from pknd.items.reading.detail import detail_of
from pknd.items.reading.filters import resolve_filters
from pknd.items.reading.read_marks import ReadMarks
from pknd.items.reading.recordings import Playable, find_playables, with_recordings
from pknd.items.reading.renderings import RenderingCache
from pknd.items.reading.summaries import SourceDevices, summaries_of
from pknd.items.reading.trash import find_trash, list_trash
from pknd.items.references import (
    exact_ref,
    find_item,
    find_record,
    is_old_id,
    resolve_trashed_id,
    resolve_trashed_title,
)
from pknd.items.remarks.comment_pages import find_page_number
from pknd.items.remarks.note_warnings import warn_of_outdated_copies
from pknd.items.remarks.service import RemarkService
from pknd.items.remarks.telling import warn_of_far_edit
from pknd.items.remarks.unanswered import list_unanswered
from pknd.items.remarks.verdicts import find_texts_to_review
from pknd.items.remarks.views import describe_comments, with_remark_details
from pknd.items.sign_offs.ledger import read_sign_off_status
from pknd.items.sources.files import warn_of_source_file
from pknd.items.sources.marks import MarkKeeper
from pknd.items.sources.note_pictures import find_outdated_readers, find_pictures, is_picture_due
from pknd.items.sources.older_copies import list_shared_copies, warn_of_older_copies
from pknd.items.sources.publish import Amendment, UnchangedItem, is_piped_mail, prepare_publication
from pknd.items.versions.author_view import read_author_payload, with_hidden_comments
from pknd.items.versions.editors import check_may_edit, check_not_ended, editing_mode, may_correct
from pknd.items.versions.history import read_history
from pknd.items.versions.item_text import ItemText, load_versions, versions_behind
from pknd.items.versions.own_tags import has_own_tags, with_earlier_tags
from pknd.items.versions.shown_text import (
    fetch_for_display,
    fetch_merged_text,
    stream_merged_text,
    with_merged_text,
)
from pknd.items.versions.successors import find_replaced_ids, warn_of_concurrent_versions
from pknd.items.versions.suggestion_views import with_edit_rights
from pknd.network.contents.fetcher import Fetcher
from pknd.social.circles.members.offered_teams import check_team_offer, list_offered_teams
from pknd.social.people.petnames import warn_of_lost_key
from pknd.social.trust.audiences import audience_label, find_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.own_sets import notices_on_readers
from pknd.social.trust.references import find_person
from pknd.social.trust.ties import describe_blocked_readers
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.folders.typed_titles import with_folder_titles
from pknd.storage.store.records.items.item_names import titles_with_prefix
from pknd.storage.store.records.items.late_versions import is_concealed
from pknd.storage.store.records.items.properties import properties_of
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.items.version_list import VersionIds, distinct_versions
from pknd.storage.store.records.lookup import (
    ItemFilter,
    StoredRecord,
    get_record,
    item_counts_by_author,
    list_items,
)
from pknd.storage.store.records.tags import tag_counts
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.source_files import Source, move_source, put_sources
from pknd.storage.store.sources.standalone import mark_standalone

RelatedItemsFinder = Callable[[sqlite3.Connection, StoredRecord, int], Sequence[StoredRecord]]
"""Function that finds items similar to a version, up to a given number."""
_MAX_RELATED_ITEMS = 3
_MAX_PHOTO_ASPECT = 2.5
_MEMO_CHARS = 8_000_000
"""Size of the cache of rendered texts and resolved links. It fits a few hundred typical pages."""
_STRANGERS_CURSOR_PREFIX = "p"
"""Prefix of a pagination cursor that points among strangers' items. Lists show those items last."""
_NON_PUBLIC_FILTER = "sealed"
"""Audience filter that matches all items that are not public."""
_FETCH_SECONDS = 30.0
"""Timeout for downloading an item's content when an edit leaves that content unchanged."""


class Items:
    """Service that publishes, edits, deletes, lists and shows items."""

    marks: MarkKeeper
    """Set by the subsystem that imports files."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        publisher: Publisher,
        remarks: RemarkService,
        fetcher: Fetcher,
        media: Media,
        web_pages: WebPageFetcher,
        *,
        holders: Callable[[], SourceDevices],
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
        self.renderings = RenderingCache(env)
        self.links = LinkService(env.store, people)
        self.mentions = Mentions(env, people)
        self.attaching = AttachmentService(env, publisher, self.contents)
        self.documents = DocumentConverter(env, publisher, self.contents, self.attaching, media)
        self._media_service = media
        self._web_page_fetcher = web_pages
        self._append_lock = asyncio.Lock()
        self._bookmarks = BookmarkList(env.store.files)
        self.erasing = ErasureService(env, publisher)
        self.retracting = Retractor(env, people, publisher)
        self.deleting = DeletionService(env, publisher, self.erasing, self.retracting)
        self.old_versions = OldVersions(env, publisher, self.deleting)
        self._get_clock_warning = clock_warning

    def wire(
        self,
        *,
        related: RelatedItemsFinder,
        passing: Callable[[sqlite3.Connection, StoredRecord], Passing | None],
    ) -> None:
        """Inject two callbacks from the `finding` subsystem, which fill in parts of an item's details.

        `related` finds similar items. `passing` reports whether a question may be forwarded to other people,
        and to whom.
        """
        self._find_related = related
        self._read_passing = passing

    async def publish(self, request: PublishRequest, amend: Amendment | None = None) -> Published:
        """Publish an item. A file or URL that was published before gets a new version if it has changed."""
        if not is_piped_mail(request):
            request = await quote_mails(self._publisher.media, request)
        # `pkn ask` has no --yes.
        with publishing_consent(is_given=request.secret, has_option=request.kind is not Kind.QUESTION):
            published = await retry_on_conflict(partial(self._publish, request, amend))
        if request.path is None or request.copy:
            return published
        path = await asyncio.to_thread(canonical_path, Path(request.path))
        version = await self._env.store.read(partial(get_record, cid=parse_cid(published.id)))
        if version is None:
            return published
        pictures = {}
        if is_note_name(path.name):
            pictures = await asyncio.to_thread(self._find_pictures, version.record, path.parent)
        if pictures and not request.keeps_pictures:
            notes = await self._update_pictures(version.record, pictures, keep_metadata=request.keep_metadata)
            published = replace(published, warnings=(*published.warnings, *notes))
        return await asyncio.to_thread(self._add_file_details, published, request, version, path, pictures)

    def _find_pictures(self, note: Record, folder: Path) -> dict[Path, int]:
        store = self._env.store
        text = store.read_blocking(
            lambda db: read_text(db, store.files, note, max_bytes=MAX_SHOWN_TEXT_BYTES)
        )
        return find_pictures(folder, text or "")

    async def _update_pictures(
        self, note: Record, paths: Iterable[Path], *, keep_metadata: bool = False
    ) -> list[str]:
        """Give a note's readers the changes of the pictures that they have. Return notices for the user."""
        audience = note.audience or PUBLIC
        readers_by_path = await asyncio.to_thread(
            self._env.store.read_blocking,
            lambda db: {path: find_outdated_readers(db, note, path) for path in paths},
        )
        notices: list[str] = []
        for path, readers in readers_by_path.items():
            if readers is None or widens_audience(readers, audience, self._people.view):
                continue
            if readers != audience:
                notices.append(f'"{path.name}" has changed, but has more readers; publish it by itself')
                continue
            request = PublishRequest(str(path), audience=audience, keep_metadata=keep_metadata)
            try:
                picture = await retry_on_conflict(partial(self._publish, request, None, is_named=False))
            except DomainError as error:
                notices.append(joined(f'its readers keep the old "{path.name}"', error.line(), ": "))
            else:
                notices += (f'the changed "{path.name}" went along, for the same readers', *picture.warnings)
        return notices

    def _add_file_details(
        self,
        published: Published,
        request: PublishRequest,
        version: StoredRecord,
        path: Path,
        pictures: Mapping[Path, int],
    ) -> Published:
        """Add to a reply the file's older copies, and the pictures that its readers lack. Blocking."""
        store = self._env.store
        view = self._people.view

        def complete(db: sqlite3.Connection) -> Published:
            is_due = partial(is_picture_due, db, view, version.record.audience or PUBLIC)
            warnings = (
                () if published.unchanged else warn_of_older_copies(db, store.files, view, version, path)
            )
            is_new = published.id == published.item and not published.unchanged
            is_made_private = (is_new or request.audience) and version.record.audience == PRIVATE
            copies = list_shared_copies(db, view, version, path) if is_made_private else []
            return replace(
                published,
                warnings=(*published.warnings, *warnings),
                shared_copies=(*published.shared_copies, *(cid_text(copy.record.item_id) for copy in copies)),
                pictures=tuple(str(picture) for picture, time in pictures.items() if is_due(picture, time)),
                files_warning=next(filter(NoticeCode.FILES_LEFT_OUT.matches, published.warnings), ""),
            )

        return store.read_blocking(complete)

    async def _publish(
        self, request: PublishRequest, amend: Amendment | None, *, is_named: bool = True
    ) -> Published:
        default_audience = self._config.config.default_audience
        publisher = self._publisher
        if self._config.is_set("default_audience"):
            request = replace(request, offer_teams=False)
        if request.audience is not None:
            request = replace(request, audience=find_audience(self._people.view, request.audience))
        if has_mentions(request) and not is_piped_mail(request):
            request = await self._env.store.read(partial(self.mentions.replace_petnames, request=request))
        conversion = await self.documents.convert_disk_file(request, default_audience)
        if conversion.record is not None:
            reply = await self.build_publish_reply(
                conversion.record, conversion.notes, unchanged=conversion.is_unchanged
            )
            return await self._obey_mark(conversion.marked, reply)
        web_page = WebPage()
        if request.fetch and request.url is not None and request.kind in (None, Kind.BOOKMARK):
            web_page = await self._web_page_fetcher.fetch(request.url)
        prepare = partial(
            prepare_publication,
            self._env.store,
            publisher,
            request,
            web_page,
            default_audience=default_audience,
            amend=amend,
        )
        prepared = await asyncio.to_thread(prepare)
        if not isinstance(prepared, UnchangedItem) and (unmarked := prepared[0].unmarked):
            await self.marks.reinstate(unmarked)
            prepared = await asyncio.to_thread(prepare)
        if isinstance(prepared, UnchangedItem):
            if prepared.moved_paths is not None:
                old_path, new_path = prepared.moved_paths
                await self._env.store.write(lambda db: move_source(db, old_path, new_path))
            if prepared.properties:
                await publisher.commit(prepared.properties)
            if matched_sources := prepared.matched_sources:
                await self._env.store.write(lambda db: put_sources(db, matched_sources))
            if is_named:
                await self._mark_file_not_attachment(request, prepared.record)
            reply = await self.build_publish_reply(prepared.record, prepared.warnings, unchanged=True)
            return await self._obey_mark(prepared.marked, reply)
        publication_plan, signed_draft = prepared
        draft = signed_draft.draft
        if draft.item is None:
            check_team_offer(self._people.view, request, draft.audience, draft.parsed.audience)
        await publisher.commit([signed_draft])
        if is_named:
            await self._mark_file_not_attachment(request, signed_draft.record)
        extra_warnings: tuple[str, ...] = ()
        # A conflict is left out here, since the warnings on any new version report it.
        if signed_draft.draft.item is not None and signed_draft.draft.source is not None:
            merge_message = await merge_with_edits(self._env, publisher, signed_draft.record.id)
            extra_warnings = (
                () if merge_message is None or isinstance(merge_message, Notice) else (merge_message,)
            )
        parsed = signed_draft.draft.parsed

        def collect_warnings(db: sqlite3.Connection) -> tuple[str, ...]:
            is_text_file = request.path is not None and parsed.text
            missing_file_warnings = file_warnings(db, signed_draft.record, parsed) if is_text_file else ()
            return (
                *content_warnings(parsed),
                *warn_of_unshown(parsed, signed_draft.draft.audience),
                *conversion.notes,
                *publication_plan.warnings,
                *extra_warnings,
                *missing_file_warnings,
            )

        reply = await self.build_publish_reply(signed_draft.record, collect_warnings)
        return await self._obey_mark(publication_plan.marked, reply)

    async def _obey_mark(self, marked: Sequence[Source], reply: Published) -> Published:
        return await self.marks.withdraw(marked, reply) if marked else reply

    async def _mark_file_not_attachment(self, request: PublishRequest, record: Record) -> None:
        """Record that the user published a file by itself, so that it never counts as a mere attachment.

        Notes need no such record, because they are never attachments.
        """
        if request.path is not None and not is_note_name(request.path):
            await self._env.store.write(lambda db: mark_standalone(db, record.item_id))

    async def edit(
        self,
        ref: str,
        request: EditRequest,
        *,
        suggestion: Cid | None = None,
        shared_edit: SharedEdit | None = None,
        origin: ContentOrigin = ContentOrigin.TYPED,
    ) -> Published:
        """Publish an edit as the item's next version, or send the edit to the owner as a suggestion.

        The edit becomes a suggestion if the request asks for that, or if only the owner's machine may publish
        edits to this page. `suggestion` is the reader's comment that the user accepts by this edit.
        """
        if shared_edit is None and origin is not ContentOrigin.RELAYED:
            request = await self._quote_mails(ref, request)
        if request.append is None:
            return await self._edit_with_files(ref, request, suggestion, shared_edit, origin)
        # Two lines that are added at once would conflict.
        async with self._append_lock:
            detail = await self.show(ref, fetch=True, timeout_s=_FETCH_SECONDS, hidden=True)
            if detail.heads and detail.id not in detail.heads:
                detail = await self.show(detail.item, fetch=True, timeout_s=_FETCH_SECONDS, hidden=True)
            whole_text = expand_append(detail.for_editor(), request)
            return await self._edit_with_files(detail.id, whole_text, None, None, origin)

    async def _quote_mails(self, ref: str, request: EditRequest) -> EditRequest:
        """Take the text out of a mail, unless an earlier release has stored the item itself as its source."""
        store = self._env.store
        if is_mail(request.text or ""):
            target = (await store.read(lambda db: find_record(db, ref))).record
            if target.is_item and await asyncio.to_thread(holds_mail_source, store, target.item_id):
                return replace(request, files_in=None)
        quoted = await quote_mails(self._publisher.media, request)
        has_mail = (quoted.text, quoted.append) != (request.text, request.append)
        return replace(quoted, files_in=None) if has_mail else quoted

    async def _edit_with_files(
        self,
        ref: str,
        request: EditRequest,
        suggestion: Cid | None,
        shared_edit: SharedEdit | None,
        origin: ContentOrigin,
    ) -> Published:
        change = EditWithFiles(request)
        pictures = {}
        if request.files_in and await self.attaching.may_embed_files(request):
            folder = await asyncio.to_thread(canonical_path, Path(request.files_in))
            pictures = await asyncio.to_thread(find_pictures, folder, await markdown_of(request))
            target = await self._env.store.read(lambda db: find_record(db, ref))
            change = await self.attaching.attach_from_disk(target, request)
        if suggestion is None:
            change = await self.attaching.attach_from_draft(ref, change)
        publish_reply = await self._edit(
            ref,
            replace(change.request, files_in=None),
            request.path,
            shared_edit,
            origin,
            suggestion,
        )
        await change.publish_files()
        notes = list(change.warnings)
        if pictures and (
            edited := await self._env.store.read(partial(get_record, cid=parse_cid(publish_reply.id)))
        ):
            notes += await self._update_pictures(edited.record, pictures)
        return replace(publish_reply, warnings=(*notes, *publish_reply.warnings))

    async def _edit(
        self,
        ref: str,
        request: EditRequest,
        file: str | None,
        shared_edit: SharedEdit | None,
        origin: ContentOrigin,
        suggestion: Cid | None,
    ) -> Published:
        store = self._env.store
        view = self._people.view

        def plan(
            db: sqlite3.Connection,
        ) -> tuple[StoredRecord, EditRequest, EditPlan | list[UnsignedRecord] | ItemState]:
            only_restores = request == EditRequest(restore=True)
            target = find_record(db, resolve_trashed_id(db, ref) if only_restores else ref)
            state = state_of(db, target.record.item_id)
            if isinstance(target.record.body, Comment):
                return target, request, state
            final_request = request if suggestion else self.mentions.replace_petnames(db, request, target)
            if request.folder is not None:
                folder = self._publisher.find_destination(db, state.audience, request.folder, state.owner)
                final_request = replace(final_request, folder=folder)
            if final_request.suggest or editing_mode(db, state, view) == THROUGH_AUTHOR:
                return target, final_request, state
            is_head = target.record.id in (*state.heads, *state.readable_versions)
            if state.is_trashed and final_request == EditRequest(restore=True) and is_head:
                check_not_ended(state)
                if state.circle is None and state.owner != view.me:
                    raise DomainError(ErrorCode.NOT_YOURS, "only its author can restore it")
                if state.is_hidden_from_readers:
                    next_step = NextStep(Step.RESTORE_ITEM, {"item": cid_text(state.item)})
                    raise DomainError(ErrorCode.WIDENS, "its readers would get it again", next_step)
                states = (state, *parts_to_restore(db, state).same)
                return (
                    target,
                    final_request,
                    [draft_placement(db, old, Placement(trash=())) for old in states],
                )
            if final_request.folder is not None and final_request == EditRequest(folder=final_request.folder):
                check_may_edit(state, view)
                return (
                    target,
                    final_request,
                    [draft_placement(db, state, Placement(path=final_request.folder))],
                )
            return (
                target,
                final_request,
                plan_edit(db, store.files, target, state, final_request, view, shared_edit),
            )

        target, final_request, edit_plan_or_state = await store.read(plan)
        state = edit_plan_or_state.state if isinstance(edit_plan_or_state, EditPlan) else edit_plan_or_state
        is_unbased = shared_edit is None and target.record.is_item and needs_base(request)
        base = None
        if is_unbased and isinstance(state, ItemState):
            base = await store.read(
                lambda db: find_text_base(db, store.files, ref, target, state, request, view.me, file)
            )
        if base is not None and base.merged_text is not None:
            final_request = replace(final_request, path=None, text=base.merged_text)
            if isinstance(edit_plan_or_state, EditPlan):
                merged_request = replace(edit_plan_or_state.request, path=None, text=base.merged_text)
                edit_plan_or_state = replace(edit_plan_or_state, request=merged_request)
            # The file's next text has the same base again.
            base, is_unbased = None, False
        if isinstance(edit_plan_or_state, EditPlan):
            return await self._write_edit(
                edit_plan_or_state, file, origin, suggestion, base, is_unbased=is_unbased
            )
        if isinstance(edit_plan_or_state, list):
            await self._publisher.commit(edit_plan_or_state)
            return await self.build_publish_reply(
                target.record, ("it is out of the trash",) if final_request.restore else ()
            )
        if isinstance(target.record.body, Comment):
            return await self._remarks.edit(edit_plan_or_state, target, final_request)
        base_ids = edit_plan_or_state.text_merge.merged
        if base is not None and base.versions[0].record.item_id == target.record.item_id:
            base_ids = (*base.version_ids, *base.sent_edits)
            final_request = replace(final_request, shown=tuple(map(cid_text, base_ids)))
        reply = await send_suggestion(
            self._env, self._publisher, self.contents, edit_plan_or_state, target, final_request
        )
        if is_unbased and not request.suggest and len(base_ids) < REPLACES:
            await remember_sent_text(store, target.record.item_id, (*base_ids, parse_cid(reply.id)), file)
        return replace(reply, warnings=(*reply.warnings, *filter(None, [self._get_clock_warning()])))

    async def _write_edit(
        self,
        plan: EditPlan,
        file: str | None,
        origin: ContentOrigin,
        suggestion: Cid | None,
        base: TextBase | None,
        *,
        is_unbased: bool,
    ) -> Published:
        """Publish a planned edit. With `base`, it follows those versions and is merged with later ones."""
        store = self._env.store
        if base is not None:
            plan = replace(
                plan, replaces=await store.read(lambda db: find_replaced_ids(db, base.version_ids))
            )
        is_suggested = suggestion is not None
        base_version = plan.base_version
        item = plan.item
        request = plan.request
        if request.path is None and request.text is None and item.payload is not None and plan.text is None:
            await self.contents.require(base_version, _FETCH_SECONDS)
        audience = base_version.record.audience or PUBLIC
        parsed = await asyncio.to_thread(
            apply_edit, self._env.store, base_version, item, request, self._people.view, plan.text
        )
        is_same_content = parsed.data is None and parsed.path is None and item.payload is not None
        if is_same_content:
            parsed = replace(parsed, text=await self._media_service.text(base_version))
        has_new_text = not is_same_content and (request.path is not None or request.text is not None)
        draft = replace(
            draft_next_version(
                plan.state,
                base_version.record,
                replace(parsed, kind=plan.kind),
                plan.replaces,
                has_new_text=has_new_text,
            ),
            origin=origin,
            copied_from=(suggestion,) if suggestion else (),
            expires=None,  # An edit keeps a feed's entry for good.
            read_from=None if request.path is None else Path(request.path),
            link_base_path=None if file is None else Path(file),
            is_by_others=is_suggested or (plan.shared_edit is not None and plan.shared_edit.is_by_others),
        ).with_fields(
            editors=self._env.keys.device.hex() if (request.kind, audience) == (Kind.PAGE, TRUSTED) else None,
            path=checked_optional_folder(request.folder),
            writers=plan.shared_edit.writers if plan.shared_edit else (),
            draft=plan.shared_edit.draft_field if plan.shared_edit else None,
        )
        if request.onward:
            draft = draft.with_fields(onward=True, relays=True)
        draft = await asyncio.to_thread(with_reused_content, draft, plan)
        earlier_tags: tuple[str, ...] = ()
        endings: list[UnsignedRecord] = []
        # Other edits begin from a version's tags, and have not seen the earlier ones.
        if (
            request.tags is not None
            and origin is ContentOrigin.TYPED
            and not (suggestion or plan.shared_edit)
        ):
            me = self._people.view.me
            earlier_tags, endings = await self._env.store.read(
                partial(end_earlier_tags, item=plan.state.item, me=me)
            )
        [signed_draft] = await self._publisher.sign([draft])
        await self._publisher.commit([signed_draft, *endings])
        is_from_tag_field = request.tags is not None and bool(request.shown)
        tag_notes = (
            () if is_from_tag_field else warn_of_dropped_tags((*item.tags, *earlier_tags), parsed.tags)
        )
        version = signed_draft.record.id
        if is_unbased:
            # The user's text stays a version beside the merge, so that her next one can begin from it.
            await remember_sent_text(store, plan.state.item, (version,), file)
        merge_message = None if base is None else await merge_with_edits(self._env, self._publisher, version)

        def collect_warnings(db: sqlite3.Connection) -> tuple[str, ...]:
            file_notes = warn_of_source_file(db, signed_draft.record, file)
            # The warnings on any new version report a conflict.
            merge_notes = (
                () if merge_message is None or isinstance(merge_message, Notice) else (merge_message,)
            )
            if base is not None and merge_message == MERGED_MESSAGE:
                merge_notes = (describe_merge(db, plan.state.item, base, self._people.view),)
            return (
                *content_warnings(parsed),
                *merge_notes,
                *tag_notes,
                *(file_notes if draft.same_content_as is None else ()),
                *warn_of_far_edit(self._people.view, plan.state, signed_draft.record),
            )

        return await self.build_publish_reply(signed_draft.record, collect_warnings)

    async def show_comment(self, ref: str) -> CommentShape:
        """Return the comment that `ref` names.

        Raises DomainError if `ref` names no comment, or is the id that an item had before its audience
        changed.
        """
        view = self._people.view

        def read_comment(db: sqlite3.Connection) -> CommentShape:
            stored = find_record(db, ref)
            if is_old_id(db, ref):
                # Older `pkn` commands call this before they retract. If told "no comment", they would retract
                # the new item.
                next_step = NextStep(Step.SHOW_ITEM, {"item": cid_text(stored.record.item_id)})
                raise DomainError(ErrorCode.MOVED, f"{ref} has moved, and has a new reference", next_step)
            if not isinstance(stored.record.body, Comment):
                raise DomainError(ErrorCode.CONFLICT, f"{ref} is no comment")
            [comment] = describe_comments(db, [stored], view, versions=VersionIds(db, stored.record.item_id))
            return comment

        return await self._env.store.read(read_comment)

    async def retract(
        self, ref: str, *, archive: bool = False, trash: bool = False, others: bool = False
    ) -> Retracted:
        """Delete as `pkn erase` does, unless `archive` or `trash` is set; see `RetractOptions`."""
        return await self.deleting.delete_one(ref, RetractOptions(archive, trash, others))

    def retract_all(self, request: RetractRequest) -> AsyncGenerator[Progress | RetractSummary]:
        return self.deleting.delete_many(request)

    async def resolve_trashed_title(self, ref: str) -> str:
        return await self._env.store.read(lambda db: resolve_trashed_title(db, ref))

    async def list_items(self, list_filter: ListFilter, *, with_folders: bool = True) -> ItemList:
        """List one page of the items that match a filter.

        Without `with_folders`, a list of the trash omits the items that were trashed with their folder.
        """
        view = self._people.view
        source_devices = self._holders()

        def read_page(db: sqlite3.Connection) -> ItemList:
            if list_filter.trash:
                return list_trash(
                    db,
                    find_trash(view, list_filter.audience),
                    view,
                    source_devices,
                    limit=list_filter.limit,
                    before=_parse_cursor(list_filter.cursor),
                    with_folders=with_folders,
                )
            # Strangers' items follow all others, so a cursor says in which part the list continues.
            strangers = tuple(item_counts_by_author(db).keys() - view.known_people)
            store_filter = replace(_build_store_filter(db, list_filter, view, self._env), strangers=strangers)
            read: Callable[..., list[StoredRecord]] = list_items
            if list_filter.unanswered:
                read = partial(list_unanswered, view=view)
            elif list_filter.unconfirmed:
                read = partial(find_texts_to_review, view=view)
            before = _parse_cursor(
                list_filter.cursor and list_filter.cursor.removeprefix(_STRANGERS_CURSOR_PREFIX)
            )
            versions: list[StoredRecord] = []
            if not (list_filter.cursor or "").startswith(_STRANGERS_CURSOR_PREFIX):
                versions = read(db, store_filter, limit=list_filter.limit + 1, before=before)
                before = None
            cursor_prefix = _STRANGERS_CURSOR_PREFIX if len(versions) < list_filter.limit else ""
            if strangers and (remaining := list_filter.limit + 1 - len(versions)):
                versions += read(db, replace(store_filter, passers_by=True), limit=remaining, before=before)
            batch = versions[: list_filter.limit]
            has_more = len(versions) > list_filter.limit
            return ItemList(
                tuple(summaries_of(db, batch, view, source_devices)),
                f"{cursor_prefix}{batch[-1].record.time}.{batch[-1].rowid}" if has_more else None,
            )

        return await self._env.store.read(read_page)

    async def bookmarks(self, bookmark_filter: BookmarkFilter) -> Bookmarks:
        view = self._people.view
        now = self._env.now()
        return await self._env.store.read(
            lambda db: self._bookmarks.list_bookmarks(db, bookmark_filter, view, now)
        )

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
        """Return an item's details for display.

        With `fetch`, ask peers for a missing text. With `hidden`, include the user's private `<!-- -->`
        comments in the text. With `related`, add similar items, which costs an extra search.

        Comments and backlinks are paginated. `page` 1 has the newest 50. `page` 0 has all comments.
        """
        start_time = self._env.monotonic()
        version, merged_text = await fetch_for_display(
            self._env.store, self.contents, ref, timeout_s if fetch else 0
        )
        item = version.record.body
        # A video is fetched only when it is played, from the playback position.
        if (
            fetch
            and isinstance(item, Item)
            and item.payload is not None
            and (is_text(item.payload) or document_of(version.record))
        ):
            # The summary is shown even where the content would not fit.
            with contextlib.suppress(DomainError):
                await self.contents.download(
                    version, max(start_time + timeout_s - self._env.monotonic(), 0.0)
                )
        if fetch and is_recording(version):
            for transcript in (await self._env.store.read(lambda db: companion_files(db, version)))[1:2]:
                seconds_left = max(start_time + timeout_s - self._env.monotonic(), 0.0)
                if (payload := body_of(transcript.record).payload) and payload.size <= MAX_ANALYSED_BYTES:
                    with contextlib.suppress(DomainError):
                        await self.contents.download_optional(transcript, seconds_left)
        return await self._build_detail(version, merged_text, hidden=hidden, related=related, page=page)

    async def show_versions(self, versions: Sequence[str], *, timeout_s: float) -> ItemDetail:
        """Return an item's details as of the given version ids. The texts of several versions are merged."""
        store = self._env.store
        ids = [parse_cid(version_id) for version_id in versions]
        stored_versions = await store.read(
            lambda db: [version for version in load_versions(db, ids) if not is_concealed(db, version)]
        )
        if not stored_versions or len(stored_versions) < len(versions):
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "this version is no longer on this computer")
        return await self._build_detail(
            stored_versions[0], await fetch_merged_text(store, self.contents, stored_versions, timeout_s)
        )

    async def show_merged_versions(self, shown: Sequence[str]) -> list[ItemDetail]:
        """Return each version whose wording the text of the versions `shown` has, newest first."""
        versions = await self._env.store.read(
            lambda db: load_versions(db, versions_behind(db, [*map(parse_cid, shown)]))
        )
        return [await self._build_detail(version, None) for version in versions]

    async def _build_detail(
        self,
        version: StoredRecord,
        merged_text: ItemText | None,
        *,
        hidden: bool = False,
        related: bool = False,
        page: int = 1,
    ) -> ItemDetail:
        view = self._people.view
        source_devices = self._holders()
        files = self._env.store.files
        now = self._env.now()
        link_cache = LinkCache(self.memo, self._env.store.changes, view)

        def read_detail(db: sqlite3.Connection) -> ItemDetail:
            detail = detail_of(db, files, version, view, source_devices, link_cache, page=page, now=now)
            detail = with_hidden_comments(
                db,
                files,
                merged_text or version,
                with_merged_text(db, detail, merged_text),
                view.me,
                in_text=hidden,
                cache_slot=self.memo.slot,
            )
            text = detail.text or ""
            conflict_count_cache: Slot[int] = self.memo.slot(("conflicts", text))
            conflicts = (
                conflict_count_cache.store(count_conflicts(text), len(text))
                if conflict_count_cache.value is None
                else conflict_count_cache.value
            )
            detail = with_edit_rights(db, version, replace(detail, conflicts=conflicts), view)
            detail = with_remark_details(db, detail, merged_text.versions if merged_text else [version], view)
            detail = with_recordings(db, files, detail, version)
            if has_own_tags(db, version.record.item_id, view.me):
                detail = replace(
                    detail,
                    tags=with_earlier_tags(db, version.record.item_id, view.me, detail.tags),
                    tags_by=tuple(tag for tag in detail.tags_by if not tag.own),
                    has_own_tags=True,
                )
            return replace(
                detail,
                related=self._find_similar_items(db, version) if related else (),
                passing=self._read_passing(db, version),
                may_correct=bool(recognition_kind_of(version.record) or detail.recordings)
                and may_correct(state_of(db, version.record.item_id), view),
                sign_offs=read_sign_off_status(
                    db,
                    files,
                    view,
                    version.record.item_id,
                    merged_text.ids if merged_text else [version.record.id],
                ),
                properties=tuple(
                    Property(field.name, format_value(field.value))
                    for field in read_properties(properties_of(db, version.record.item_id))
                ),
            )

        # Before the read, since a download that ends during it would leave neither content nor reason.
        content_problem = self.contents.failure_reason(version)
        detail, media_facts = (
            await self._env.store.read(read_detail),
            await self._media_service.metadata(version),
        )
        return replace(
            await self._media_service.with_document_text(detail, version),
            width=media_facts.width,
            height=media_facts.height,
            duration_ms=media_facts.duration_ms or body_of(version.record).duration,
            pages=media_facts.pages,
            cover=media_facts.cover,
            content_problem="" if detail.have_payload else content_problem,
        )

    def _find_similar_items(self, db: sqlite3.Connection, version: StoredRecord) -> tuple[Reference, ...]:
        return tuple(
            Reference(
                cid_text(similar.record.item_id),
                similar.record.body.title,
                author=did_key(similar.record.author),
            )
            for similar in self._find_related(db, version, _MAX_RELATED_ITEMS)
            if isinstance(similar.record.body, Item)
        )

    async def find_comment_page(self, ref: str, comment: str) -> int:
        """Return the number of the comment page on which `comment` is listed, or 1 if it is not found."""

        def find_page(db: sqlite3.Connection) -> int:
            try:
                item = find_item(db, ref).record.item_id
                cid = find_record(db, comment).record.id
            except DomainError:
                return 1
            return find_page_number(db, item, cid, now=self._env.now())

        return await self._env.store.read(find_page)

    async def has_old_versions(self, item: ItemDetail) -> bool:
        """Tell whether the user wrote any of an item's superseded versions."""
        if item.versions < 2 or not any(contributor.own for contributor in item.contributors):
            return False
        cid = parse_cid(item.item)
        me = self._people.view.me
        return await self._env.store.read(
            lambda db: any(
                version.record.author == me and not version.head for version in distinct_versions(db, cid)
            )
        )

    async def playables(self, items: Sequence[str]) -> dict[str, Playable]:
        """Look up the duration of each given recording, and whether its content is stored here."""
        return await self._env.store.read(lambda db: find_playables(db, items))

    async def duration_ms(self, item: str) -> int | None:
        """Return the length of a recording, read from its file if the record does not state it.

        Earlier releases did not store the length in the record.
        """
        version = await self._env.store.read(lambda db: current_version(db, parse_cid(item)))
        if version is None:
            return None
        return body_of(version.record).duration or (await self._media_service.metadata(version)).duration_ms

    async def thumbnail(self, ref: str) -> bytes | None:
        version = await self._env.store.read(lambda db: find_item(db, ref))
        return await self._media_service.thumbnail(version)

    async def scale_photo(self, ref: str, max_side: int, *, timeout_s: float) -> bytes | None:
        """Return a smaller copy of a photo. Return None for a long picture, which would become illegible."""
        version, _ = await fetch_for_display(self._env.store, self.contents, ref, timeout_s)
        await self.contents.download(version, timeout_s)
        facts = await self._media_service.metadata(version)
        short_side, long_side = sorted((facts.width or 0, facts.height or 0))
        if not short_side or long_side > _MAX_PHOTO_ASPECT * short_side:
            return None
        with contextlib.suppress(LibraryError):  # An alert names it.
            return await self._media_service.scale_picture(version, max_side)
        return None

    async def payload(
        self,
        ref: str,
        *,
        timeout_s: float,
        first: int = 0,
        last: int | None = None,
        hidden: bool = False,
        saves: bool = False,
        is_download: bool = False,
    ) -> PayloadContent:
        """Open a byte range of an item's content. Concurrent versions of a text are merged.

        With `hidden`, include the user's private `<!-- -->` comments in the text. Set `saves` if the caller
        may save the bytes as a file, and `is_download` if the user may then send that file as an edit.
        """
        store = self._env.store
        version, merged_text = await fetch_for_display(store, self.contents, ref, timeout_s)
        if merged_text is None and not version.head:
            # An earlier text may stand in for one that has not arrived.
            ref = exact_ref(version.record)
        if merged_text is not None:
            content = await stream_merged_text(
                self._env, merged_text, first, last, hidden=hidden, saves=saves
            )
        elif hidden:
            content = await read_author_payload(
                store, self.contents, ref, timeout_s=timeout_s, first=first, last=last
            )
        else:
            content = await self.contents.payload(
                ref, timeout_s=timeout_s, first=first, last=last, saves=saves
            )
        if is_download and not first:
            ids = (version.record.id,) if merged_text is None else merged_text.ids
            await record_saved_versions(store, version.record.item_id, ids)
        return content

    def fetch(self, ref: str, *, timeout_s: float) -> AsyncGenerator[Progress | FetchSummary]:
        return self.contents.fetch(ref, timeout_s=timeout_s)

    async def history(self, ref: str, page: int = 0) -> History:
        view = self._people.view
        return await self._env.store.read(lambda db: read_history(db, find_item(db, ref), view, page))

    async def titles(self, request: TitlesRequest) -> Titles:
        def read_titles(db: sqlite3.Connection) -> list[str]:
            return titles_with_prefix(db, request.beginning, trashed=request.trash, limit=MAX_TITLES)

        return Titles(tuple(await self._env.store.read(read_titles)))

    async def tags(self, *, author: str | None, limit: int) -> Tags:
        view = self._people.view

        def count_tags(db: sqlite3.Connection) -> Tags:
            author_id = None if author is None else find_person(db, view, author)
            return Tags(tuple(TagCount(tag, count) for tag, count in tag_counts(db, author_id, limit=limit)))

        return await self._env.store.read(count_tags)

    async def build_publish_reply(
        self,
        record: Record,
        extra_warnings: tuple[str, ...] | Callable[[sqlite3.Connection], tuple[str, ...]],
        *,
        unchanged: bool = False,
    ) -> Published:
        """Build the API reply for a newly published record, with warnings for the user.

        `extra_warnings` gives the caller's own warnings. `unchanged` means that no new version was needed.
        """
        item = record.body
        audience = record.audience or PUBLIC
        link_cache = LinkCache(self.memo, self._env.store.changes, self._people.view)

        online = self._holders().online

        def collect_warnings(db: sqlite3.Connection) -> tuple[str, ...]:
            warnings = extra_warnings if isinstance(extra_warnings, tuple) else extra_warnings(db)
            warnings += () if unchanged else self.links.warnings(db, record, link_cache)
            warnings += (
                () if record.item is None else warn_of_concurrent_versions(db, self._env.store.files, record)
            )
            if record.item is not None and not unchanged:
                warnings += warn_of_outdated_copies(db, self._people.view, record)
            if not unchanged:
                warnings += warn_of_lost_key(db, self._people.view, record.audience, online)
                warnings += describe_blocked_readers(self._people.view, record.audience, record.author)
            if record.item is None and not unchanged:
                warnings += notices_on_readers(self._people.view, audience)
            return warnings if unchanged else warnings + self.mentions.check_published(db, record)

        warnings = await self._env.store.read(collect_warnings)
        is_new_item = isinstance(item, Item) and record.item is None
        way_back = NextStep(Step.RETRACT_ITEM, {"item": cid_text(record.id)}) if is_new_item else None
        warnings += tuple(Notice(text, way_back) for text in current_consent().take_warnings(warnings))
        if audience != PRIVATE and not unchanged and (warning := self._get_clock_warning()) is not None:
            warnings = (*warnings, warning)
        view = self._people.view
        is_new_for_trusted = audience == TRUSTED and record.item is None and not unchanged
        return Published(
            id=cid_text(record.id),
            kind=record.kind,
            title=item.title if isinstance(item, Item) else "",
            time=record.time,
            size=item.payload.size if isinstance(item, Item) and item.payload is not None else 0,
            audience=audience_label(view, audience),
            item=cid_text(record.item_id),
            readers=None if audience == PUBLIC else len(view.readers(audience)),
            warnings=warnings,
            unchanged=unchanged,
            offered_teams=list_offered_teams(view) if is_new_for_trusted else (),
            in_circle=audience in view.circles,
        )


def _build_store_filter(
    db: sqlite3.Connection, list_filter: ListFilter, view: PeopleView, env: Environment
) -> ItemFilter:
    filters = Filters.of(list_filter)
    is_non_public = filters.circle == _NON_PUBLIC_FILTER
    if is_non_public:
        filters = replace(filters, circle=None)
    item_filter = resolve_filters(db, view, filters, env.now(), {})
    item_filter = replace(
        item_filter,
        audience=_NON_PUBLIC_FILTER if is_non_public else item_filter.audience,
        # Feed entries would crowd out the user's own items.
        feeds=list_filter.entries and not list_filter.mine,
        attachments=list_filter.attachments,
        in_transit=list_filter.attachments,
        owner=view.me if list_filter.mine and filters.author is None else None,
        one_per_item=True,
        private_items=list_filter.private_items,
    )
    # Scripts and commands act on the list of a folder, so that goes by its path.
    return with_folder_titles(db, item_filter) if filters.folder is None else item_filter


def _parse_cursor(text: str | None) -> tuple[int, int] | None:
    if text is None:
        return None
    time, _, row = text.partition(".")
    if not (all(part.isdecimal() and len(part) < 19 for part in (time, row))):
        raise DomainError(ErrorCode.BAD_REQUEST, "the cursor does not come from an earlier page")
    return int(time), int(row)
