"""Atom feeds in files, with their pictures and recordings beside them."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing
from mimetypes import guess_extension
from pathlib import Path, PurePath
from urllib.parse import quote

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import ExportedFeed, ExportFeedRequest
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.work import Progress
from pknd.base.disk import (
    Replacement,
    replace_file,
    set_aside,
)
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import shown
from pknd.storage.store.store import Store
from pknd.transfer.exporting.feed_writer import FeedWriter
from pknd.transfer.exporting.file_names import portable_name
from pknd.transfer.exporting.last_copies import feed_holds_more

_FETCH_SECONDS = 30.0
_ID_CHARS = 10


class FeedExport:
    def __init__(self, store: Store, writer: FeedWriter) -> None:
        self._store = store
        self._writer = writer

    async def run(self, request: ExportFeedRequest) -> AsyncGenerator[Progress | ExportedFeed, None]:
        """Write a feed to a file, then its media into a folder beside it.

        Raises:
            DomainError: nothing can be written there, or a filter names nothing.
        """
        path = Path(request.path)
        folder = path.with_name(f"{path.stem}-files")
        media: dict[str, ItemDetail] = {}

        def address(item: ItemDetail) -> str:
            name = _name(item)
            media[name] = item
            return request.base + quote(f"{folder.name}/{name}")

        chosen = await self._writer.choose(request.choice)
        url = request.base + quote(path.name, errors="surrogateescape") if request.base else None
        text, entries = await self._writer.atom(chosen, address, url=url)
        missing = []
        try:
            for number, (name, item) in enumerate(media.items()):
                yield Progress(number, len(media), item.title)
                folder.mkdir(exist_ok=True)
                if not await self._save(item, folder / name):
                    missing.append(item.title)
            earlier = None
            if await self._store.read(lambda db: feed_holds_more(db, path)):
                earlier = shown(await asyncio.to_thread(set_aside, path))
            await self._writer.note_saved(text, request.choice)
            # The feed comes last, so that it never names what is not there yet.
            await asyncio.to_thread(replace_file, path, text, sync=False)
        except OSError as error:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{shown(path)} cannot be written: {error.strerror}",
                "choose another place",
            ) from error
        yield ExportedFeed(
            str(path), entries, len(media), str(folder) if media else None, tuple(missing), earlier
        )

    async def _save(self, item: ItemDetail, path: Path) -> bool:
        """Save a content, unless it lies there already; whether it could be had."""
        if path.exists() and path.stat().st_size == item.size:
            return True
        try:
            content = await self._writer.items.payload(item.id, timeout_s=_FETCH_SECONDS, saves=True)
            async with aclosing(content.chunks) as chunks:
                with Replacement(path) as new:
                    async for chunk in chunks:
                        await asyncio.to_thread(new.file.write, chunk)
                    new.commit(sync=False)
        except DomainError:
            return False
        return True


def _name(item: ItemDetail) -> str:
    """Name a file by its item, so that it keeps its address."""
    ending = PurePath(item.name or "").suffix or guess_extension(item.media_type or "") or ""
    return portable_name(item.id[-_ID_CHARS:], ending)
