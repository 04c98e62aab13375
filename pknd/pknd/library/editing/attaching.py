"""Files attached to a text: uploaded in the web interface, read from disk, or sent by a friend."""

from __future__ import annotations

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
from pkn_protocol.pages.rules import ATTACHED_FIELD
from pkn_protocol.records.circles import circle_of_one
from pkn_protocol.records.ids import cid_text, parse_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.services import Upload
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.contents.reader import ContentReader
from pknd.library.editing.stranded_files import ids_in, relink_drafts, stranded_files, with_copies
from pknd.library.links.targets import local_hrefs, named_item
from pknd.library.publishing.attachments import MARKUP
from pknd.library.publishing.preconditions import goes_on
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.uploads import embedded_names, name_on_disk, names_in, with_ids
from pknd.library.publishing.web_pages import WebPage
from pknd.library.references import find_item, find_record, find_with_state
from pknd.library.remarks.seen_readers import check_readers
from pknd.library.remarks.service import audience_of_remark
from pknd.library.sources.publish import Unchanged, prepare
from pknd.library.versions.item_text import ItemText, merged_text, text_of
from pknd.library.versions.shown_text import fetch_current
from pknd.library.versions.suggestions import Suggested
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import StoredRecord, get, versions
from pknd.storage.store.sources.source_files import source_at

_FETCH_SECONDS = 30.0
_FILES_FOLLOW_MS = 30_000
"""How long to wait for files that are sent after their text, before treating a link as broken."""
_FRIENDS_BYTES = 2 * MAX_COPIED_BYTES


@value_class
class WithFiles:
    """Edit request together with the new attachments that its text links to."""

    request: EditRequest
    uploads: tuple[Upload, ...] = ()
    notes: tuple[str, ...] = ()
    on_published: Callable[[], Awaitable[None]] | None = None

    async def publish_files(self) -> None:
        # A version takes its files into its commit. Those of a suggestion or a hidden comment follow here.
        for upload in self.uploads:
            await upload.publish()
        if self.on_published:
            await self.on_published()


class Attaching:
    """Service that turns uploaded or linked files into attachments."""

    def __init__(self, env: Environment, publisher: Publisher, contents: ContentReader) -> None:
        self._store = env.store
        self._now = env.now
        self._publisher = publisher
        self._contents = contents

    async def upload(self, request: PublishRequest, item: str | None = None) -> Upload:
        """Prepare a file as a signed attachment, without storing it yet."""
        publisher, view = self._publisher, self._publisher.people
        page = [goes_on((await self._store.read(partial(find_with_state, typed=item)))[1])] if item else []
        if request.audience is None and item is not None:
            # If another person's item has a secret list of readers, only that person gets the file.
            audience = await self._store.read(partial(self._audience, item=item))
        else:
            audience = find_audience(view, request.audience or PRIVATE)
        request = replace(request, audience=audience, copy=True)
        ready = await asyncio.to_thread(
            prepare, self._store, publisher, request, WebPage(), default=PRIVATE, is_attached=True
        )
        if isinstance(ready, Unchanged):
            raise TypeError("a copy always begins its own history")
        _, made = ready
        parsed = made.draft.parsed
        warnings = tuple(f'"{parsed.name}": {said}' for said in parsed.warnings if audience != PRIVATE)
        return Upload(cid_text(made.record.id), _size(made.record), publisher.defer(made, *page), warnings)

    def _audience(self, db: sqlite3.Connection, item: str) -> str:
        held, view = find_item(db, item), self._publisher.people
        check_readers(db, view, held.record.item_id, [item])
        return audience_of_remark(db, held, view)

    async def shows_files(self, request: EditRequest) -> bool:
        """Tell, without reading the store, whether an edited text might embed a file such as a picture."""
        return request.path is not None or bool(await asyncio.to_thread(embedded_names, request.text or ""))

    async def from_disk(self, held: StoredRecord, request: EditRequest) -> WithFiles:
        """Attach the local files that an edit newly embeds, as with `![](plot.png)`.

        Relative paths start at the folder `request.files_in`.
        """
        folder, body = request.files_in, held.record.body
        if not (folder and isinstance(body, Item) and body.payload and body.payload.type == "text/markdown"):
            return WithFiles(request)
        text = await _markdown_of(request)
        if not (files := await asyncio.to_thread(lambda: dict(_files_shown(text, Path(folder))))):
            return WithFiles(request)
        # A colleague could write the path of any file into a page. So only the user's new links count.
        await fetch_current(self._store, self._contents, held.record.item_id, _FETCH_SECONDS)
        old = await self._store.read(partial(self._names_before, held=held))
        if old is None:
            return WithFiles(request, notes=("no file is attached: the current text is too long or missing",))
        items, uploads, notes = {}, [], []
        for name, path in files.items():
            if name in old:
                continue
            if path is None:
                notes.append(f'"{name}" is not attached: there is no such file in {folder}')
            elif source := await self._store.read(partial(source_at, path=path)):
                items[name] = cid_text(source.item)
            else:
                upload = await self.upload(PublishRequest(path=str(path)), cid_text(held.record.id))
                same = await self._store.read(partial(self._same, held=held, path=path, size=upload.size))
                items[name] = same or upload.item
                if same is None:
                    uploads.append(upload)
                    notes.append(f'"{name}" is attached, for the same readers')
                    notes += upload.warnings
        if items:
            request = replace(request, path=None, text=await asyncio.to_thread(with_ids, text, items))
        return WithFiles(request, tuple(uploads), tuple(notes))

    async def from_draft(self, ref: str, change: WithFiles) -> WithFiles:
        """Give a moved page's readers the files that the user attached before she heard of the move."""
        request, store = change.request, self._store
        if request.path is None and "pkn:" not in (request.text or ""):
            return change
        page = await store.read(lambda db: find_record(db, ref).record.item_id)
        if not (files := await store.read(partial(stranded_files, page=page, me=self._publisher.people.me))):
            return change
        text = await _markdown_of(request)
        shown = await asyncio.to_thread(lambda: ids_in(without_comments(text, "text/markdown")))
        uploads = {file: await self._copy(cid_text(files[file].item), ref) for file in files.keys() & shown}
        if not (copies := {file: parse_cid(upload.item) for file, upload in uploads.items()}):
            return change

        async def relink() -> None:
            await store.write(partial(relink_drafts, page=page, copies=copies))
            store.changes.tell(Topic.DRAFTS)

        request = replace(request, path=None, text=with_copies(text, copies))
        return WithFiles(request, (*change.uploads, *uploads.values()), change.notes, relink)

    async def from_friend(
        self, suggested: Suggested, before: ItemText, request: EditRequest, *, waits: bool
    ) -> WithFiles:
        """Copy the files attached to a friend's suggested edit, so that all the item's readers get them.

        Raises DomainError if a file has not arrived, or if the files are too large together.
        """
        text, only_me = request.text or "", circle_of_one(self._publisher.people.me)
        if (suggestion := suggested.record).audience != only_me:
            return WithFiles(request)
        named, shown = await asyncio.to_thread(lambda: (names_in(text), embedded_names(text)))
        came = await self._store.read(partial(get, cid=suggestion.id))
        is_fresh = came is not None and abs(self._now() - came.received) < _FILES_FOLLOW_MS
        files: dict[str, Record] = {}
        notes: tuple[str, ...] = ()
        for name in named:
            if name not in suggested.patch.diff or name in before.text or (cid := named_item(name)) is None:
                continue
            if (held := await self._store.read(partial(get, cid=cid))) is not None:
                file = held.record
                if (file.author, file.audience) == (
                    suggestion.author,
                    only_me,
                ) and ATTACHED_FIELD in file.extra:
                    files[name] = file
            elif name in shown or (waits and is_fresh):
                if waits:
                    raise DomainError(ErrorCode.UNREACHABLE, "a file of this change has not arrived")
                notes = ("it shows a page or file that you do not have, so other readers may miss it too",)
        sizes = {file.id: _size(file) for file in files.values()}
        # All copies are in memory until the text is written.
        if sum(sizes.values()) > _FRIENDS_BYTES:
            raise DomainError(
                ErrorCode.TOO_LARGE,
                "the files of this change are too large together",
                "ask for fewer at once",
            )
        uploads = {cid: await self._copy(cid_text(cid), cid_text(before.ids[0])) for cid in sizes}
        text = await asyncio.to_thread(
            with_ids, text, {name: uploads[one.id].item for name, one in files.items()}
        )
        return WithFiles(replace(request, text=text), tuple(uploads.values()), notes)

    async def _copy(self, file: str, item: str) -> Upload:
        content = await self._contents.payload(file, timeout_s=_FETCH_SECONDS)
        with TemporaryDirectory(prefix="pkn-upload-") as folder:
            path = Path(folder, name_on_disk(content.name or ""))
            await asyncio.to_thread(path.write_bytes, b"".join([chunk async for chunk in content.chunks]))
            return await self.upload(PublishRequest(path=str(path), widen=True), item)

    def _names_before(self, db: sqlite3.Connection, held: StoredRecord) -> set[str] | None:
        """Collect the names of the files that any version of an item links to."""
        files = self._store.files
        if (now := merged_text(db, files, held) or text_of(db, files, [held])) is None:
            return None
        texts = chain([now], (text_of(db, files, [one]) for one in versions(db, held.record.item_id)))
        return {name for one in texts if one is not None for name in names_in(one.text)}

    def _same(self, db: sqlite3.Connection, held: StoredRecord, path: Path, size: int) -> str | None:
        """Find the attachment that an earlier edit made from this file, if the file is unchanged."""
        status, me = path.stat(), self._publisher.people.me
        changed = max(status.st_mtime, status.st_ctime) * 1000
        for file in (one.record for cid in linked_ids(db, held.record) if (one := get(db, cid))):
            name = file.body.name if isinstance(file.body, Item) else None
            if (file.author, name, _size(file)) == (me, path.name, size) and changed < file.time:
                return cid_text(file.id)
        return None


async def _markdown_of(request: EditRequest) -> str:
    """Read the text of an edit. A file of another type has none."""
    if request.path is None:
        return request.text or ""
    read = await asyncio.to_thread(capture_file, Path(request.path))
    return read.data.decode(errors="replace") if read.data and read.media_type == "text/markdown" else ""


def _files_shown(text: str, folder: Path) -> Iterator[tuple[str, Path | None]]:
    """Look on disk for each file that a text embeds, such as a picture."""
    for name in local_hrefs(embedded_names(without_comments(text))):
        # On Windows, a look at \\host\share would call that host.
        is_remote = unquote(name).replace("\\", "/").startswith("//")
        if is_remote or name.lower().endswith(MARKUP) or not Path(name).suffix[1:].isalnum():
            continue
        found = None
        with suppress(OSError, ValueError, RuntimeError):
            paths = (folder / Path(one).expanduser() for one in (name, unquote(name)))
            found = next((path.resolve() for path in paths if path.is_file()), None)
        yield name, found


def _size(file: Record) -> int:
    return file.body.payload.size if isinstance(file.body, Item) and file.body.payload else 0
