"""Recordings and films of entries, downloaded on request as private items."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from collections.abc import AsyncGenerator
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import BinaryIO

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import Download
from pkn_protocol.control.work import Progress
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.places import Place, place_of_host
from pknd.formats.capture.captured import ItemKind
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.http_client.client import HttpClient, Limits
from pknd.formats.http_client.urls import web_address
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.references import find_item
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import backlinks
from pknd.storage.store.sources.feeds import StoredEnclosure, enclosures_of, feed_numbered, feed_of

_LIMITS = Limits(most_bytes=4 * 1024**3, seconds=3600)
"""Enough for some hours of film."""
_PROGRESS_SECONDS = 0.25
_MOST_BACKLINKS = 100
_SUFFIX_CHARS = 6


@value_class
class _Wanted:
    """An enclosure of an entry, the network of its feed, and the item of an earlier download."""

    entry: Record
    title: str
    enclosure: StoredEnclosure
    found_in: Place
    earlier: Record | None


class Enclosures:
    """Downloads of enclosures, one at a time."""

    def __init__(self, env: Environment, publisher: Publisher, client: HttpClient) -> None:
        self._env = env
        self._publisher = publisher
        self._client = client
        self._folder = env.home / "download"
        self._turn = asyncio.Lock()
        self._received = 0

    async def download(self, ref: str, number: int) -> AsyncGenerator[Progress | Download, None]:
        """Download an enclosure, unless it is here. Its item links to the entry, and expires with it.

        Raises:
            DomainError: the entry has no such enclosure, the site does not give it, or there is no room.
        """
        async with self._turn:
            wanted = await self._env.store.read(lambda db: _wanted(db, ref, number, self._client.intranet()))
            record = wanted.earlier
            if record is None:
                self._received = 0
                work = asyncio.ensure_future(self._fetch(wanted))
                try:
                    while not work.done():
                        yield Progress(self._received, max(wanted.enclosure.size, self._received))
                        await asyncio.wait([work], timeout=_PROGRESS_SECONDS)
                    record = work.result()
                finally:
                    work.cancel()
                    await asyncio.gather(work, return_exceptions=True)
                    await asyncio.to_thread(shutil.rmtree, self._folder, ignore_errors=True)
        payload = record.body.payload if isinstance(record.body, Item) else None
        yield Download(cid_text(record.item_id), wanted.title, 0 if payload is None else payload.size)

    async def _fetch(self, wanted: _Wanted) -> Record:
        url = web_address(wanted.enclosure.url)
        suffix = "".join(filter(str.isalnum, PurePosixPath(url.path).suffix))[:_SUFFIX_CHARS]
        path = self._folder / f"enclosure.{suffix or 'bin'}"
        with await asyncio.to_thread(_create, path) as file:
            answer = await self._client.fetch(
                wanted.enclosure.url,
                limits=_LIMITS,
                found_in=wanted.found_in,
                sink=lambda part: asyncio.to_thread(self._write, file, part),
            )
        if answer.media_type == "text/html" or not self._received:
            raise DomainError(
                ErrorCode.NOT_CAPTURED, f"{url.host} did not send the recording", "open its link in a browser"
            )
        captured = await asyncio.to_thread(capture_file, path)
        name = _file_name(wanted.enclosure)
        captured = replace(
            captured,
            kind=ItemKind.FILE,
            title=wanted.title,
            name=name,
            is_copied=True,
        )
        draft = UnsignedVersion(captured, PRIVATE, expires=wanted.entry.expires).stating(
            links=(wanted.entry.item_id,)
        )
        [made] = await self._publisher.publish([draft])
        return made.record

    def _write(self, file: BinaryIO, part: bytes) -> None:
        self._received += len(part)
        # The store will need as much again.
        self._publisher.check_bytes(self._received)
        file.write(part)


def _create(path: Path) -> BinaryIO:
    path.parent.mkdir(mode=0o700, exist_ok=True)
    return path.open("wb")


def _file_name(enclosure: StoredEnclosure) -> str:
    return web_address(enclosure.url).name[-100:] or "enclosure"


def _wanted(db: sqlite3.Connection, ref: str, number: int, intranet: tuple[str, ...]) -> _Wanted:
    entry = find_item(db, ref).record
    title = entry.body.title if isinstance(entry.body, Item) else ref
    found = enclosures_of(db, entry.item_id)
    if not 1 <= number <= len(found):
        raise DomainError(
            ErrorCode.CONFLICT,
            f'"{title}" has no recording' + (f" number {number}" if found else ""),
            f"give a number up to {len(found)}" if found else "name an entry of a podcast",
        )
    enclosure, named = found[number - 1], feed_of(db, entry.item_id)
    title = title if len(found) == 1 else f"{title} ({number})"
    feed = None if named is None else feed_numbered(db, named[0])
    # A feed of the internet must not send the daemon into the user's network.
    place = Place.INTERNET if feed is None else place_of_host(web_address(feed.url).host or "", intranet)
    earlier = (
        one.record
        for one in backlinks(db, entry.item_id, most=_MOST_BACKLINKS)
        if one.record.author == entry.author
        and isinstance(item := one.record.body, Item)
        and (item.title, item.name) == (title, _file_name(enclosure))
    )
    return _Wanted(entry, title, enclosure, place, next(earlier, None))
