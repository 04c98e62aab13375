"""Files attached to a text: uploaded in the web interface, read from disk, or sent by a friend."""

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import unquote

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import MAX_COPIED_BYTES, EditRequest, PublishRequest
from pkn_protocol.control.steps import joined
from pkn_protocol.pages.rules import ATTACHED_FIELD
from pkn_protocol.records.circles import circle_of_one
from pkn_protocol.records.ids import cid_text, parse_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.services import Upload
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.syntax.comments import without_comments
from pknd.items.contents.reader import ContentReader
from pknd.items.editing.stranded_files import (
    find_stranded_files,
    link_to_copies,
    linked_ids_in,
    relink_drafts,
)
from pknd.items.links.file_copies import choose_copy
from pknd.items.links.targets import item_id_in_link, local_hrefs
from pknd.items.publishing.attachments import MARKUP_SUFFIXES
from pknd.items.publishing.consent import Consent, current_consent, with_consent
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import not_ended_or_erased
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.uploads import (
    embedded_names,
    linked_file_names,
    replace_names_with_ids,
    safe_file_name,
)
from pknd.items.publishing.web_pages import WebPage
from pknd.items.references import find_item, find_record, find_with_state
from pknd.items.remarks.seen_readers import check_readers_unchanged
from pknd.items.remarks.service import audience_of_remark
from pknd.items.sources.publish import Amendment, UnchangedItem, prepare_publication
from pknd.items.versions.item_text import ItemText, merge_version_texts, merged_text
from pknd.items.versions.shown_text import fetch_current_text
from pknd.items.versions.suggestions import StoredSuggestion
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.lookup import StoredRecord, get_record, stored_versions
from pknd.storage.store.sources.source_files import source_at

_FETCH_SECONDS = 30.0
_LATE_FILES_WAIT_MS = 30_000
"""How long to wait for files that are sent after their text, before treating a link as broken."""
_MAX_SUGGESTED_FILES_BYTES = 2 * MAX_COPIED_BYTES
"""Limit on the total size of the files attached to a friend's suggested edit."""


@value_class
class EditWithFiles:
    """Edit request together with the new attachments that its text links to."""

    request: EditRequest
    uploads: tuple[Upload, ...] = ()
    warnings: tuple[str, ...] = ()
    on_published: Callable[[], Awaitable[None]] | None = None

    async def publish_files(self) -> None:
        # A version's files are stored in its own commit. Files of a suggestion or a hidden comment are
        # published here.
        for upload in self.uploads:
            await upload.publish()
        if self.on_published:
            await self.on_published()


class AttachmentService:
    """Service that turns uploaded or linked files into attachments."""

    def __init__(self, env: Environment, publisher: Publisher, contents: ContentReader) -> None:
        self._store = env.store
        self._now = env.now
        self._publisher = publisher
        self._contents = contents

    async def prepare_upload(
        self,
        request: PublishRequest,
        item: str | None = None,
        *,
        origin: ContentOrigin = ContentOrigin.TYPED,
        amend: Amendment | None = None,
    ) -> Upload:
        """Prepare a file as a signed attachment, without storing it yet."""
        publisher = self._publisher
        view = self._publisher.people
        preconditions = (
            [not_ended_or_erased((await self._store.read(partial(find_with_state, ref=item)))[1])]
            if item
            else []
        )
        if request.audience is None and item is not None:
            # If another person's item has a secret list of readers, only that person gets the file.
            audience = await self._store.read(partial(self._upload_audience, item=item))
        else:
            audience = find_audience(view, request.audience or PRIVATE)
        request = replace(request, audience=audience, copy=True)
        prepared_publication = await asyncio.to_thread(
            prepare_publication,
            self._store,
            publisher,
            request,
            WebPage(),
            default_audience=PRIVATE,
            is_attached=True,
            origin=origin,
            amend=amend,
        )
        if isinstance(prepared_publication, UnchangedItem):
            raise TypeError("a copy always begins its own history")
        _, signed_draft = prepared_publication
        parsed = signed_draft.draft.parsed
        name = parsed.title if parsed.is_from_mail else parsed.name
        warnings = tuple(
            joined(f'"{name}"', warning, ": ") for warning in parsed.warnings if audience != PRIVATE
        )
        warnings += current_consent().take_warnings(warnings)
        return Upload(
            cid_text(signed_draft.record.id),
            _payload_size(signed_draft.record),
            publisher.defer(signed_draft, *preconditions),
            warnings,
        )

    def _upload_audience(self, db: sqlite3.Connection, item: str) -> str:
        version = find_item(db, item)
        view = self._publisher.people
        check_readers_unchanged(db, view, version.record.item_id, [item])
        return audience_of_remark(db, version, view)

    async def may_embed_files(self, request: EditRequest) -> bool:
        """Tell, without reading the store, whether an edited text might embed a file such as a picture."""
        return request.path is not None or bool(await asyncio.to_thread(embedded_names, request.text or ""))

    async def attach_from_disk(self, version: StoredRecord, request: EditRequest) -> EditWithFiles:
        """Attach the local files that an edit newly embeds, as with `![](plot.png)`.

        Relative paths start at the folder `request.files_in`.
        """
        folder = request.files_in
        body = version.record.body
        if not (folder and isinstance(body, Item) and body.payload and body.payload.type == "text/markdown"):
            return EditWithFiles(request)
        text = await markdown_of(request)
        if not (files := await asyncio.to_thread(lambda: dict(_find_embedded_files(text, Path(folder))))):
            return EditWithFiles(request)
        # A colleague could write the path of any file into a page. So only the user's new links count.
        await fetch_current_text(self._store, self._contents, version.record.item_id, _FETCH_SECONDS)
        old_names = await self._store.read(partial(self._linked_file_names, version=version))
        if old_names is None:
            return EditWithFiles(
                request, warnings=("no file is attached: the current text is too long or missing",)
            )
        ids_by_name = {}
        uploads = []
        notes = []
        for name, path in files.items():
            if name in old_names:
                continue
            if path is None:
                notes.append(f'"{name}" is not attached: there is no such file in {folder}')
            elif source := await self._store.read(partial(source_at, path=path)):
                audience = version.record.audience or PUBLIC
                choose = partial(
                    choose_copy, item=source.item, audience=audience, people=self._publisher.people
                )
                ids_by_name[name] = cid_text(await self._store.read(choose))
            elif existing_id := await self._find_same_attachment(version, path):
                ids_by_name[name] = existing_id
            else:
                upload = await self.prepare_upload(
                    PublishRequest(path=str(path)), cid_text(version.record.id)
                )
                ids_by_name[name] = upload.item
                uploads.append(upload)
                notes.append(f'"{name}" is attached, for the same readers')
                notes += upload.warnings
        if ids_by_name:
            request = replace(
                request, path=None, text=await asyncio.to_thread(replace_names_with_ids, text, ids_by_name)
            )
        return EditWithFiles(request, tuple(uploads), tuple(notes))

    async def attach_from_draft(self, ref: str, change: EditWithFiles) -> EditWithFiles:
        """Copy a draft's attachments for the page's new readers, if the page has moved to another audience.

        The user attached these files before learning of the move, so they do not have the page's audience.
        """
        request = change.request
        store = self._store
        if request.path is None and "pkn:" not in (request.text or ""):
            return change
        page = await store.read(lambda db: find_record(db, ref).record.item_id)
        if not (
            files := await store.read(partial(find_stranded_files, page=page, me=self._publisher.people.me))
        ):
            return change
        text = await markdown_of(request)
        linked_files = await asyncio.to_thread(lambda: linked_ids_in(without_comments(text, "text/markdown")))
        uploads = {
            file: await self._copy_attachment(cid_text(files[file].item), ref, ContentOrigin.TYPED)
            for file in files.keys() & linked_files
        }
        if not (copies := {file: parse_cid(upload.item) for file, upload in uploads.items()}):
            return change

        async def relink() -> None:
            await store.write(partial(relink_drafts, page=page, copies=copies))
            store.changes.notify(Topic.DRAFTS)

        request = replace(request, path=None, text=link_to_copies(text, copies))
        return EditWithFiles(request, (*change.uploads, *uploads.values()), change.warnings, relink)

    async def attach_from_friend(
        self, suggested: StoredSuggestion, before: ItemText, request: EditRequest, *, is_automatic: bool
    ) -> EditWithFiles:
        """Copy the files attached to a friend's suggested edit, so that all the item's readers get them.

        Raises DomainError if a file has not arrived, or if the files are too large together.
        """
        text = request.text or ""
        user_only_audience = circle_of_one(self._publisher.people.me)
        if (suggestion := suggested.record).audience != user_only_audience:
            return EditWithFiles(request)
        linked_names, embedded_file_names = await asyncio.to_thread(
            lambda: (linked_file_names(text), embedded_names(text))
        )
        stored_suggestion = await self._store.read(partial(get_record, cid=suggestion.id))
        may_files_still_arrive = (
            stored_suggestion is not None
            and abs(self._now() - stored_suggestion.received) < _LATE_FILES_WAIT_MS
        )
        files: dict[str, Record] = {}
        notes: tuple[str, ...] = ()
        for name in linked_names:
            if (
                name not in suggested.patch.diff
                or name in before.text
                or (cid := item_id_in_link(name)) is None
            ):
                continue
            if (stored := await self._store.read(partial(get_record, cid=cid))) is not None:
                file = stored.record
                if (file.author, file.audience) == (
                    suggestion.author,
                    user_only_audience,
                ) and ATTACHED_FIELD in file.extra:
                    files[name] = file
            elif name in embedded_file_names or (is_automatic and may_files_still_arrive):
                if is_automatic:
                    raise DomainError(ErrorCode.UNREACHABLE, "a file of this change has not arrived")
                notes = ("it shows a page or file that you do not have, so other readers may miss it too",)
        sizes = {file.id: _payload_size(file) for file in files.values()}
        # All copies are in memory until the text is written.
        if sum(sizes.values()) > _MAX_SUGGESTED_FILES_BYTES:
            raise DomainError(
                ErrorCode.TOO_LARGE,
                "the files of this change are too large together",
                "ask for fewer at once",
            )
        origin = ContentOrigin.RELAYED if is_automatic else ContentOrigin.TYPED
        page = cid_text(before.ids[0])
        uploads = {cid: await self._copy_attachment(cid_text(cid), page, origin) for cid in sizes}
        text = await asyncio.to_thread(
            replace_names_with_ids,
            text,
            {name: uploads[attachment.id].item for name, attachment in files.items()},
        )
        return EditWithFiles(replace(request, text=text), tuple(uploads.values()), notes)

    async def _copy_attachment(self, file: str, item: str, origin: ContentOrigin) -> Upload:
        content = await self._contents.payload(file, timeout_s=_FETCH_SECONDS)
        with TemporaryDirectory(prefix="pkn-upload-") as folder:
            path = Path(folder, safe_file_name(content.name or ""))
            await asyncio.to_thread(path.write_bytes, b"".join([chunk async for chunk in content.chunks]))
            return await self.prepare_upload(PublishRequest(path=str(path), widen=True), item, origin=origin)

    def _linked_file_names(self, db: sqlite3.Connection, version: StoredRecord) -> set[str] | None:
        """Collect the names of the files that any version of an item links to."""
        files = self._store.files
        if (current := merged_text(db, files, version) or merge_version_texts(db, files, [version])) is None:
            return None
        texts = chain(
            [current],
            (
                merge_version_texts(db, files, [old_version])
                for old_version in stored_versions(db, version.record.item_id)
            ),
        )
        return {
            name for item_text in texts if item_text is not None for name in linked_file_names(item_text.text)
        }

    async def _find_same_attachment(self, version: StoredRecord, path: Path) -> str | None:
        """Find the attachment that an earlier edit made from this file, if the file is unchanged."""
        ids_by_size = await self._store.read(partial(self._list_namesakes, version=version, path=path))
        if not ids_by_size:
            return None
        # This upload only tells the size without camera metadata. It is never stored, so it needs no yes.
        with with_consent(Consent(covers_all=True)):
            upload = await self.prepare_upload(PublishRequest(path=str(path)), cid_text(version.record.id))
        return ids_by_size.get(upload.size)

    def _list_namesakes(self, db: sqlite3.Connection, version: StoredRecord, path: Path) -> dict[int, str]:
        """Map sizes to the user's attachments that have a file's name, and are newer than its last change."""
        ids_by_size = {}
        status = path.stat()
        me = self._publisher.people.me
        changed_at = max(status.st_mtime, status.st_ctime) * 1000
        for file in (
            stored.record for cid in linked_ids(db, version.record) if (stored := get_record(db, cid))
        ):
            name = file.body.name if isinstance(file.body, Item) else None
            if (file.author, name) == (me, path.name) and changed_at < file.time:
                ids_by_size[_payload_size(file)] = cid_text(file.id)
        return ids_by_size


async def markdown_of(request: EditRequest) -> str:
    """Read the Markdown text of an edit request. Return "" for a file of another type."""
    if request.path is None:
        return request.text or ""
    parsed = await asyncio.to_thread(capture_file, Path(request.path))
    return (
        parsed.data.decode(errors="replace") if parsed.data and parsed.media_type == "text/markdown" else ""
    )


def _find_embedded_files(text: str, folder: Path) -> Iterator[tuple[str, Path | None]]:
    """Look on disk for each file that a text embeds, such as a picture."""
    for name in local_hrefs(embedded_names(without_comments(text))):
        # On Windows, checking a UNC path would connect to its host.
        is_remote = unquote(name).replace("\\", "/").startswith("//")
        if is_remote or name.lower().endswith(MARKUP_SUFFIXES) or not Path(name).suffix[1:].isalnum():
            continue
        found_path = None
        with suppress(OSError, ValueError, RuntimeError):
            paths = (folder / Path(spelling).expanduser() for spelling in (name, unquote(name)))
            found_path = next((path.resolve() for path in paths if path.is_file()), None)
        yield name, found_path


def _payload_size(file: Record) -> int:
    return file.body.payload.size if isinstance(file.body, Item) and file.body.payload else 0
