"""Conversion of a document into a wiki page, from disk (`pkn publish --kind page`) or from a stored file."""

import asyncio
import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import quote

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.file_formats import WORD_PROCESSOR_SUFFIXES, note_suffixes
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.targets import NOWHERE
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.services import Upload
from pknd.formats.capture.files.reading import capture_file, utf8_file_name
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.media.facts import Facts, covered_picture_warnings
from pknd.formats.media.pages.converter import (
    MAX_FILE_BYTES,
    STAYS_SOURCE_REASON,
    ConvertedPage,
    PageConverter,
    detect_syntax,
    page_name,
    stays_source,
)
from pknd.formats.pandoc import NoPandoc
from pknd.items.contents.previews import Media
from pknd.items.contents.reader import ContentReader
from pknd.items.editing.attaching import AttachmentService
from pknd.items.editing.file_merges import merge_with_edits
from pknd.items.links.resolved import Links, links_in
from pknd.items.links.targets import aliases_of, hrefs_of
from pknd.items.links.titles import TitleResolver, link_origin_of
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import same_heads
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.items.publishing.uploads import safe_file_name
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.references import find_item, find_with_state
from pknd.items.sources.converted_files import (
    find_renamed_pages,
    is_converted,
    source_path_of_attachment,
)
from pknd.items.sources.file_versions import stable_source_hash, with_source_hash
from pknd.items.sources.files import snapshot_file
from pknd.items.sources.publish import (
    PublishInput,
    UnchangedItem,
    apply_request_fields,
    plan_publication,
)
from pknd.items.versions.editors import controls_item
from pknd.items.versions.successors import find_replaced_ids
from pknd.social.circles.members.offered_teams import check_team_offer
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.other_writers import OtherWriters
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, backlinks, get_record
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.source_files import Source, sources_of

CONVERTIBLE_SUFFIXES = (*WORD_PROCESSOR_SUFFIXES, *note_suffixes("html"))
"""Suffixes of the stored files that can become a page."""
_FETCH_SECONDS = 30.0
_STAYS_BESIDE_PAGE = "the file stays beside the page, since only its owner or an admin can replace it"


@value_class
class ConversionResult:
    """Result of converting a file into a page."""

    record: Record | None = None
    """The page's version. None if nothing was converted, so the caller publishes the file as it is."""
    notes: tuple[str, ...] = ()
    """Warnings for the user."""
    is_unchanged: bool = False
    marked: Sequence[Source] = ()  # as in `PlannedWrite`


class DocumentConverter:
    """Service that previews documents and converts them into pages.

    A document's pictures and its original file become attachments of the page.
    """

    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        contents: ContentReader,
        attaching: AttachmentService,
        media: Media,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._contents = contents
        self._attachment_service = attaching
        self._media = media

    async def layout(self, ref: str) -> Facts | None:
        """Render the document `ref` for its preview."""
        return await self._media.render_document(await self._env.store.read(lambda db: find_item(db, ref)))

    async def links(self, ref: str, text: str) -> Links:
        """Find the items to which the links in a notebook lead. `text` is the notebook as Markdown."""
        linked, targets = await self._env.store.read(lambda db: links_in(db, find_item(db, ref).record, text))
        return Links(linked, targets)

    async def picture(self, ref: str, number: str) -> tuple[str, bytes] | None:
        return await self._media.document_picture(
            await self._env.store.read(lambda db: find_item(db, ref)), number
        )

    async def convert_disk_file(self, request: PublishRequest, default_audience: str) -> ConversionResult:
        """Convert the file at `request.path` into a page, and publish it.

        Do nothing unless the request asks for a page, or an earlier publish converted the same file.
        """
        store = self._env.store
        publisher = self._publisher
        people = self._publisher.people
        if request.path is None or request.text is not None or request.url is not None:
            return ConversionResult()
        path = await asyncio.to_thread(canonical_path, Path(request.path))
        if request.kind is Kind.PAGE and stays_source(path):
            return ConversionResult(notes=(f"it stays source text, because {STAYS_SOURCE_REASON}",))
        was_converted_before = await store.read(
            lambda db: is_converted(db, path) or path in find_renamed_pages(db, [path])
        )
        try:
            page = (
                await asyncio.to_thread(self._convert_file, path)
                if was_converted_before or request.kind is Kind.PAGE
                else None
            )
        except NoPandoc as error:
            if was_converted_before:
                raise
            return ConversionResult(
                notes=(f"it stays source text, because {error.required_version} is not installed",)
            )
        if page is None:
            return ConversionResult()
        file_content = with_stated_audience(page.parsed, people, request.audience)
        publish_input = PublishInput(
            apply_request_fields(file_content, request),
            snapshot_file(path, file_content, aliases_of(file_content)),
            file_content,
        )
        publication_plan = await asyncio.to_thread(
            store.read_blocking,  # Such a thread has the request's consent.
            lambda db: plan_publication(db, store.files, publisher, publish_input, request, default_audience),
        )
        if isinstance(publication_plan, UnchangedItem):
            return ConversionResult(
                publication_plan.record,
                publication_plan.warnings,
                is_unchanged=True,
                marked=publication_plan.marked,
            )
        planned = publication_plan.draft
        if (folder := request.folder) is not None:
            folder = await store.read(
                partial(publisher.find_destination, audience=planned.audience, typed=folder)
            )
        draft = with_source_hash(planned.with_fields(path=folder or planned.fields.path))
        # A document may be anybody's, also as a page.
        draft = replace(draft, read_from=Path(request.path), other_writers=OtherWriters(has_unknown=True))
        draft = replace(draft, may_widen=bool(request.widen))
        if draft.item is None:
            check_team_offer(people, request, draft.audience, file_content.audience)
        warnings = covered_picture_warnings(page.losses.covered_pictures)
        if warnings and not request.secret and draft.audience != PRIVATE:
            # The yes to this question covers everything, so the other findings are named first.
            await asyncio.to_thread(lambda: publisher.sharing.check_version(draft, draft.content))
            problem = f"{utf8_file_name(path)}: {warnings[0]}"
            raise DomainError(ErrorCode.CONFIDENTIAL, problem, NextStep(Step.PUBLISH_ANYWAY))
        uploaded_pictures = await store.read(partial(_find_uploaded_pictures, draft=draft, page=page))
        record, notes = await self._publish(draft, page, path, uploaded_pictures)
        merge_message = await merge_with_edits(self._env, publisher, record.id) if draft.item else None
        return ConversionResult(
            record,
            (
                *publication_plan.warnings,
                *notes,
                *([] if not merge_message or isinstance(merge_message, Notice) else [merge_message]),
            ),
            marked=publication_plan.marked,
        )

    def _may_convert(self, audience: str | None, *, is_own: bool) -> bool:
        """Tell whether the user may convert a file that is shared with `audience` into a page.

        In a circle, any writer may. Elsewhere only the file's author may (`is_own`).
        """
        people = self._publisher.people
        return not has_reader_role(people, audience) if audience in people.circles else is_own

    async def convert_stored_file(self, ref: str, link_targets: Mapping[str, str]) -> ConversionResult:
        """Convert the stored file `ref` into a page, and publish the page for the file's readers.

        The page is the file's next version, so that links and comments stay with it. An attachment, or a
        file that the user may not replace, gets a separate page.

        If the file was converted before, return the existing page instead. `link_targets` maps each link in
        the file to the id of the item that the link points to.
        """
        store = self._env.store
        people = self._publisher.people
        file, state = await store.read(lambda db: find_with_state(db, ref))
        if state.kind == Kind.PAGE and (
            current := await store.read(partial(current_version, item=state.item))
        ):
            return ConversionResult(current.record, is_unchanged=True)
        record = file.record
        item = body_of(file.record)
        name = safe_file_name(item.name or "")
        if (
            not name.lower().endswith(CONVERTIBLE_SUFFIXES)
            or item.payload is None
            or item.payload.size > MAX_FILE_BYTES
        ):
            raise DomainError(ErrorCode.CONFLICT, "this file cannot become a page")
        if not self._may_convert(record.audience, is_own=record.author == people.me):
            raise DomainError(ErrorCode.NOT_YOURS, "you cannot write for the readers of this file")
        if (existing_page := await store.read(partial(_find_converted_page, file=file))) is not None:
            return ConversionResult(
                existing_page, ("this page was made from the file before",), is_unchanged=True
            )
        content = await self._contents.payload(cid_text(record.id), timeout_s=_FETCH_SECONDS)
        with TemporaryDirectory(prefix="pkn-upload-") as folder:
            path = Path(folder, name)
            await asyncio.to_thread(path.write_bytes, b"".join([chunk async for chunk in content.chunks]))
            if (page := await asyncio.to_thread(self._convert_file, path)) is None:
                raise DomainError(ErrorCode.CONFLICT, "this file cannot become a page")
            return await self._publish_stored_page(file, state, page, path, link_targets)

    async def _publish_stored_page(
        self,
        file: StoredRecord,
        state: ItemState,
        page: ConvertedPage,
        path: Path,
        link_targets: Mapping[str, str],
    ) -> ConversionResult:
        store = self._env.store
        record = file.record
        item = body_of(record)
        title = page.parsed.title if item.title == item.name else item.title
        parsed = replace(page.parsed, kind=Kind.PAGE, title=title, tags=item.tags)
        known_items = await store.read(partial(_resolve_links, file=record, hrefs=hrefs_of(parsed)))
        known_items |= {href: parse_cid(item_id) for href, item_id in link_targets.items()}
        warnings: tuple[str, ...] = ()
        if controls_item(state, self._publisher.people) and not state.is_attached:
            draft = await store.read(lambda db: _draft_as_page(db, state, record, page, parsed))
        else:
            draft = UnsignedVersion(parsed, record.audience or PUBLIC)
            known_items[quote(page.original or "")] = record.item_id
            warnings = () if state.is_attached else (_STAYS_BESIDE_PAGE,)
        draft = replace(
            draft.with_fields(path=state.path),
            origin=ContentOrigin.REPEATED,
            copied_from=(record.id,),
            preconditions=(*draft.preconditions, same_heads(state)),
        )
        new_record, notes = await self._publish(draft, page, path, known_items)
        return ConversionResult(new_record, (*notes, *warnings))

    def _convert_file(self, path: Path) -> ConvertedPage | None:
        syntax = detect_syntax(path)
        return (
            None
            if syntax is None
            else PageConverter(self._publisher.media).convert(path, syntax, capture_file(path))
        )

    async def _publish(
        self, draft: UnsignedVersion, page: ConvertedPage, original: Path, known_items: Mapping[str, Cid]
    ) -> tuple[Record, tuple[str, ...]]:
        """Publish a page with its pictures and original file attached. Return its record and any warnings.

        `known_items` maps file names to existing items. The page links to these instead of uploading them
        again.
        """
        uploads: dict[str, Upload] = {}
        notes = list(page.losses.warnings())
        with TemporaryDirectory(prefix="pkn-upload-") as folder:
            files = {name: Path(folder, name) for name in page.pictures}
            for name, path in (files | ({page.original: original} if page.original else {})).items():
                if quote(name) in known_items:
                    continue
                if name in files:
                    await asyncio.to_thread(path.write_bytes, page.pictures[name])
                request = PublishRequest(
                    path=str(path), audience=draft.audience, widen=True, folder=draft.fields.path
                )
                try:
                    # The check of the page covers the file that it was made from.
                    uploads[quote(name)] = await self._attachment_service.prepare_upload(
                        request,
                        origin=ContentOrigin.PLANNED,
                        amend=None if name in files else partial(_with_source, draft),
                    )
                except DomainError as error:
                    if error.code != ErrorCode.TOO_LARGE:
                        raise
                    notes.append(f'"{path.name}" is not attached, because it is too large')
        items = {**known_items, **{href: parse_cid(attachment.item) for href, attachment in uploads.items()}}
        targets = {href: items.get(href, NOWHERE) for href in hrefs_of(draft.parsed)}
        [signed_draft] = await self._publisher.publish([replace(draft, targets=targets if items else None)])
        for upload in uploads.values():
            await upload.publish()
        notes += (warning for upload in uploads.values() for warning in upload.warnings)
        return signed_draft.record, tuple(dict.fromkeys(notes))


def _draft_as_page(
    db: sqlite3.Connection, state: ItemState, file: Record, page: ConvertedPage, parsed: ParsedContent
) -> UnsignedVersion:
    """Draft the version that turns a file into a page, so that later imports of the file update it."""
    draft = draft_next_version(state, file, parsed, find_replaced_ids(db, state.heads))
    for source in sources_of(db, state.item)[:1]:
        draft = replace(draft, source=snapshot_file(source.path, page.parsed, aliases_of(page.parsed)))
    return draft.with_fields(source=stable_source_hash(db, state, file, parsed.name))


def _with_source(page: UnsignedVersion, original: UnsignedVersion) -> UnsignedVersion:
    """Give a page's original the source that an import gives it, by which its renamed file is recognised."""
    if page.source is None:
        return original
    path = source_path_of_attachment(page.source.path, page.source.path.name)
    return replace(original, source=snapshot_file(path, replace(original.parsed, is_temporary=True)))


def _resolve_links(db: sqlite3.Connection, file: Record, hrefs: Sequence[str]) -> dict[str, Cid]:
    """Find the items for the same readers to which a document's links lead from its folder."""
    origin = link_origin_of(db, file)
    # The links were written for the folder that the file came in, and it may have been moved since.
    first_version = get_record(db, file.item_id)
    first_folder = body_of(file if first_version is None else first_version.record).path
    resolvers = [TitleResolver(db, replace(origin, folder=first_folder or TOP)), TitleResolver(db, origin)]
    targets = {}
    for href in hrefs:
        matches = filter(None, (resolver.find(href.replace("\\", "/")) for resolver in resolvers))
        match = next((match for match in matches if match.audience == origin.audience), None)
        if match and (target := current_version(db, match.item)):
            # A link to a converted document means its page, and not the attached original.
            page = _find_converted_page(db, target) if state_of(db, match.item).is_attached else None
            targets[href] = match.item if page is None else page.item_id
    return targets


def _find_uploaded_pictures(
    db: sqlite3.Connection, draft: UnsignedVersion, page: ConvertedPage
) -> dict[str, Cid]:
    """Find the pictures of `page` that were already uploaded with a version that `draft` replaces.

    Return a map from file name to item id. Comparing names is enough, because pictures with equal names have
    equal content.
    """
    earlier_versions = (
        stored.record for version_id in draft.replaces if (stored := get_record(db, version_id))
    )
    linked_records = (
        stored.record
        for version in earlier_versions
        for cid in linked_ids(db, version)
        if (stored := get_record(db, cid))
    )
    return {
        quote(name): picture.item_id
        for picture in linked_records
        if (name := body_of(picture).name or "") in page.pictures
    }


def _find_converted_page(db: sqlite3.Connection, file: StoredRecord) -> Record | None:
    name = page_name(Path(safe_file_name(body_of(file.record).name or "")))
    pages = (backlink.record for backlink in backlinks(db, file.record.item_id, limit=100))
    return next(
        (page for page in pages if body_of(page).name == name and page.audience == file.record.audience), None
    )
