"""Reading for an assistant: items without a trace of private ones, their writers, and pictures."""

import sqlite3
from base64 import b64encode
from dataclasses import replace

from pkn_protocol.control.assistants import (
    MAX_AUTHORSHIP_ITEMS,
    MAX_PICTURE_PIXELS,
    Authorship,
    AuthorshipRequest,
    Authorships,
    Picture,
    ReadOptions,
)
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.records.ids import cid_text, parse_cid
from pknd.base.errors import DomainError
from pknd.items.contents.previews import Media
from pknd.items.links.link_cache import LinkCache
from pknd.items.references import exact_ref, find_visible_item, is_in_trash, parse_item_id
from pknd.items.service import Items
from pknd.items.versions.writers import find_other_writers
from pknd.social.trust.view import CurrentView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.private_items import is_item_visible
from pknd.storage.store.store import Store

_FETCH_SECONDS = 15.0


class AssistantReader:
    """Service that reads items for a client which may not see all private ones."""

    def __init__(self, store: Store, people: CurrentView, items: Items, media: Media) -> None:
        self._store = store
        self._people = people
        self._items = items
        self._media = media

    async def find(self, ref: str, private_items: PrivateItems) -> StoredRecord:
        """Find the version that `ref` means among the visible items. Raises DomainError."""

        def find(db: sqlite3.Connection) -> StoredRecord:
            version = find_visible_item(db, ref, private_items)
            if is_in_trash(db, version):
                raise DomainError(ErrorCode.NO_SUCH_ITEM, f"{ref!r} is in the trash")
            return version

        return await self._store.read(find)

    async def resolve(self, ref: str, private_items: PrivateItems) -> str:
        """Return a reference that leads other services to the visible item which `ref` means."""
        if private_items is PrivateItems.ALL:
            return ref
        version = await self.find(ref, private_items)
        return cid_text(version.record.id) if version.head else exact_ref(version.record)

    async def without_private(self, detail: ItemDetail, private_items: PrivateItems, page: int) -> ItemDetail:
        """Leave the private items out of an item's links, and of the notes that may answer it."""
        links = LinkCache(self._items.memo, self._store.changes, self._people.view)

        def read(db: sqlite3.Connection) -> ItemDetail:
            def is_visible(item: str) -> bool:
                return is_item_visible(db, parse_cid(item), private_items)

            incoming = links.incoming(db, parse_cid(detail.item), page or 1, private_items)
            origin = detail.cut_from
            parent = detail.attached_to
            return replace(
                detail,
                backlinks=incoming.backlinks,
                backlink_count=incoming.count,
                cuttings=incoming.cuttings,
                annexes=incoming.annexes,
                comments_before_trash=(),
                linked=tuple(target for target in detail.linked if is_visible(target.id)),
                cut_from=origin if origin and is_visible(origin.id) else None,
                attached_to=parent if parent and is_visible(parent.id) else None,
                passing=detail.passing and replace(detail.passing, notes=()),
            )

        return await self._store.read(read)

    async def judge_authorship(self, request: AuthorshipRequest) -> Authorships:
        """Say of each item who wrote in it. An item that is not stored here is uncertain."""
        if len(request.items) > MAX_AUTHORSHIP_ITEMS:
            raise DomainError(ErrorCode.BAD_REQUEST, f"name at most {MAX_AUTHORSHIP_ITEMS} items")
        view = self._people.view

        def judge(db: sqlite3.Connection, item: str) -> Authorship:
            writers = find_other_writers(db, [parse_item_id(item)], view.me)
            people = sorted(map(view.contributor, writers.people), key=lambda person: person.author_name)
            return Authorship(item, not writers, tuple(people), writers.has_assistant, writers.has_unknown)

        return await self._store.read(
            lambda db: Authorships(tuple(judge(db, item) for item in request.items))
        )

    async def find_with_content(self, ref: str, options: ReadOptions) -> StoredRecord:
        """Find a visible version, and fetch its content if the options allow that."""
        version = await self.find(ref, options.private_items)
        if options.fetch:
            await self._items.contents.download(version, _FETCH_SECONDS)
        return version

    async def picture(self, ref: str, options: ReadOptions) -> Picture:
        version = await self.find_with_content(ref, options)
        if not await self._store.read(lambda db: is_complete(db, version.rowid)):
            return Picture(problem="the picture is not on this computer")
        jpeg = await self._media.scale_picture(version, MAX_PICTURE_PIXELS)
        if jpeg is None:
            return Picture(problem="pkn cannot read this picture, or its format")
        return Picture(b64encode(jpeg).decode())
