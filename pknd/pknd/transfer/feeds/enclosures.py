"""Recordings, films and transcripts of entries, downloaded on request as private items."""

from __future__ import annotations

import asyncio
import re
import sqlite3
from collections.abc import AsyncGenerator
from dataclasses import replace
from pathlib import PurePosixPath

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import Download, DownloadRequest
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.text.encodings import decode_html
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.places import Place, place_of_host
from pknd.base.sizes import rounded_size
from pknd.formats.capture.files.media_types import PLAIN_BYTES
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.parsed_content import ANALYSED_TEXT_BYTES, ItemKind, ParsedContent
from pknd.formats.capture.syntax.transcripts import read_transcript
from pknd.formats.http_client.client import HttpClient, Limits
from pknd.formats.http_client.failures import FetchError
from pknd.formats.http_client.urls import web_address
from pknd.library.links.companion_files import downloads_of, is_transcript
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.references import find_item
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.sources.feeds import (
    StoredEnclosure,
    digest_of,
    enclosures_of,
    feed_by_number,
    feed_of,
    transcript_addresses,
)
from pknd.transfer.feeds.partial_files import PartialFile

_LIMITS = Limits(most_bytes=4 * 1024**3, seconds=3600)
"""Enough for some hours of film."""
_TRANSCRIPT_LIMITS = Limits(most_bytes=ANALYSED_TEXT_BYTES)
_MAX_TRIES = 4
"""Connections for one request. A further one follows only if the last has brought more of the file."""
_PROGRESS_SECONDS = 0.25
_SUFFIX_CHARS = 6
_PLAYED = re.compile(r"(?:audio|video)/[a-z0-9.+-]{1,40}")


@value_class
class _Wanted:
    """The enclosure and transcripts of an entry, the network of its feed, and the earlier downloads."""

    entry: Record
    title: str
    enclosure: StoredEnclosure | None  # None if only the transcript is wanted
    transcripts: list[str]
    found_in: Place
    feed_url: str | None
    earlier: Record | None
    earlier_transcript: Record | None


class Enclosures:
    """Downloads of enclosures, one at a time."""

    def __init__(self, env: Environment, publisher: Publisher, client: HttpClient) -> None:
        self._env = env
        self._publisher = publisher
        self._client = client
        self._folder = env.home / "download"
        self._turn = asyncio.Lock()
        self._file: PartialFile | None = None

    async def download(self, request: DownloadRequest) -> AsyncGenerator[Progress | Download, None]:
        """Download an enclosure and its transcript, unless they are here.

        Their items link to the entry, and expire with it.

        Raises:
            DomainError: the entry has no such enclosure, the site does not give it, or there is no room.
        """
        async with self._turn:
            wanted = await self._env.store.read(lambda db: _wanted(db, request, self._client.intranet()))
            self._file, work = None, asyncio.ensure_future(self._download(wanted))
            try:
                while not work.done():
                    yield self._progress(wanted)
                    await asyncio.wait([work], timeout=_PROGRESS_SECONDS)
                done = work.result()
            finally:
                work.cancel()
                await asyncio.gather(work, return_exceptions=True)
        yield done

    def _progress(self, wanted: _Wanted) -> Progress:
        file, stated = self._file, wanted.enclosure.size if wanted.enclosure else 0
        received = file.received if file else 0
        return Progress(received, max(file.version.size if file and file.version else stated, received))

    async def _download(self, wanted: _Wanted) -> Download:
        warnings = []
        if wanted.enclosure is None:
            record = wanted.earlier_transcript or await self._fetch_transcript(wanted)
        else:
            record = wanted.earlier or await self._fetch(wanted, wanted.enclosure)
            try:
                if wanted.transcripts and not wanted.earlier_transcript:
                    await self._fetch_transcript(wanted)
            except DomainError as error:
                warnings.append(f"its transcript is missing: {error.message}")
        payload = body_of(record).payload
        return Download(
            cid_text(record.item_id), wanted.title, payload.size if payload else 0, tuple(warnings)
        )

    async def _fetch(self, wanted: _Wanted, enclosure: StoredEnclosure) -> Record:
        url = web_address(enclosure.url)
        suffix = "".join(filter(str.isalnum, PurePosixPath(url.path).suffix))[:_SUFFIX_CHARS]
        path = self._folder / digest_of(enclosure.url).hex() / f"enclosure.{suffix or 'bin'}"
        self._file = file = await asyncio.to_thread(PartialFile, path, self._publisher.check_free_bytes)
        try:
            try:
                media_type = await self._receive(enclosure.url, wanted, file)
            finally:
                await asyncio.to_thread(file.close)
            parsed = (
                await asyncio.to_thread(capture_file, path)
                if file.received and media_type != "text/html"
                else None
            )
            if parsed and parsed.media_type == PLAIN_BYTES:
                stated = filter(_PLAYED.fullmatch, (media_type, enclosure.media_type))
                parsed = replace(parsed, media_type=next(stated, PLAIN_BYTES))
            if parsed is None or _is_mistaken(parsed.media_type, enclosure):
                problem = f"{url.host} did not send the recording"
                raise DomainError(ErrorCode.NOT_CAPTURED, problem, "open its link in a browser")
            parsed = replace(parsed, is_copied=True)
            return await self._publish(wanted, parsed, wanted.title, _file_name(enclosure))
        finally:
            if file.version is None or not 0 < file.received < file.version.size:
                await asyncio.to_thread(file.discard)

    async def _receive(self, url: str, wanted: _Wanted, file: PartialFile) -> str:
        """Fill a file, and return the media type that its server states."""
        tries = 0
        while True:
            before, tries = file.received, tries + 1
            try:
                answer = await self._client.fetch(
                    url, limits=_LIMITS, found_in=wanted.found_in, sink=file, login=wanted.feed_url
                )
                return answer.media_type
            except FetchError as error:
                if file.version is None or not file.received or error.code == ErrorCode.TOO_LARGE:
                    raise
                if file.received <= before or tries == _MAX_TRIES:
                    kept = f"{rounded_size(file.received)} of {rounded_size(file.version.size)}"
                    hint = f"download it again to go on; {kept} are kept"
                    raise DomainError(error.code, error.message, hint) from error

    async def _fetch_transcript(self, wanted: _Wanted) -> Record:
        """Publish the first transcript that can be read, or raise the error of the last."""
        title = body_of(wanted.entry).title
        problem = DomainError(ErrorCode.CONFLICT, f'the feed has no .vtt or .srt transcript of "{title}"')
        for url in wanted.transcripts:
            try:
                answer = await self._client.fetch(
                    url, limits=_TRANSCRIPT_LIMITS, found_in=wanted.found_in, login=wanted.feed_url
                )
            except DomainError as error:
                problem = error
                continue
            text = await asyncio.to_thread(decode_html, answer.data or b"", answer.charset)
            if await asyncio.to_thread(read_transcript, text, "text/plain"):
                data = text.encode("utf-8", "replace")
                parsed = ParsedContent(ItemKind.FILE, title, "text/plain", text, data=data, size=len(data))
                name = "transcript.vtt" if text.lstrip().startswith("WEBVTT") else "transcript.srt"
                return await self._publish(wanted, parsed, title, name)
            problem = DomainError(
                ErrorCode.NOT_CAPTURED, f"{web_address(url).host} did not send a transcript"
            )
        raise problem

    async def _publish(self, wanted: _Wanted, parsed: ParsedContent, title: str, name: str) -> Record:
        parsed = replace(parsed, kind=ItemKind.FILE, title=title, name=name)
        draft = UnsignedVersion(parsed, PRIVATE, expires=wanted.entry.expires)
        [made] = await self._publisher.publish([draft.with_fields(links=(wanted.entry.item_id,))])
        return made.record


def _is_mistaken(media_type: str, enclosure: StoredEnclosure) -> bool:
    """Tell whether something else came in place of a recording, such as a server's error in JSON."""
    is_other = media_type.startswith("text/") or media_type.endswith(("json", "xml", PLAIN_BYTES))
    return is_other and _PLAYED.fullmatch(enclosure.media_type) is not None


def _file_name(enclosure: StoredEnclosure) -> str:
    return web_address(enclosure.url).name[-100:] or "enclosure"


def _wanted(db: sqlite3.Connection, request: DownloadRequest, intranet: tuple[str, ...]) -> _Wanted:
    entry, number = find_item(db, request.item).record, request.number
    title, found = body_of(entry).title, enclosures_of(db, entry.item_id)
    if not (request.transcript or 1 <= number <= len(found)):
        raise DomainError(
            ErrorCode.CONFLICT,
            f'"{title}" has no recording' + (f" number {number}" if found else ""),
            f"give a number up to {len(found)}" if found else "name an entry of a podcast",
        )
    named, downloads = feed_of(db, entry.item_id), downloads_of(db, entry)
    feed = None if named is None else feed_by_number(db, named[0])
    # A feed of the internet must not send the daemon into the user's network.
    place = Place.INTERNET if feed is None else place_of_host(web_address(feed.url).host or "", intranet)
    enclosure, earlier = None if request.transcript else found[number - 1], None
    if enclosure is not None:
        # The feed may have changed the entry's title since.
        suffix = "" if len(found) == 1 else f" ({number})"
        title, name = title + suffix, _file_name(enclosure)
        files = ((one.record, body_of(one.record)) for one in downloads)
        files = (
            (file, item)
            for file, item in files
            if item.payload and not _is_mistaken(item.payload.type, enclosure)
        )
        earlier = next(
            (one for one, item in files if item.name == name and item.title.endswith(suffix)), None
        )
    transcript = next((one.record for one in downloads if is_transcript(one)), None)
    return _Wanted(
        entry,
        title,
        enclosure,
        transcript_addresses(db, entry.item_id),
        place,
        feed.url if feed else None,
        earlier,
        transcript,
    )
