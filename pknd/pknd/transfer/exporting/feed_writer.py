"""Items as an Atom feed with their whole texts, or as a podcast, for files and programs on this machine."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import replace
from hashlib import blake2b
from urllib.parse import urlencode

from pkn_protocol.control.feeds import MAX_ITEMS, FeedChoice
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.kinds import TEXT_KINDS, Kind
from pkn_protocol.control.people import Trust
from pkn_protocol.control.query import MAX_HITS, QueryRequest, Scope
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pkn_protocol.records.ids import Cid, did_key, parse_cid, parse_did_key
from pkn_protocol.values import value_class
from pknd.finding.search.service import Queries
from pknd.finding.search.unquoted_retry import final_result
from pknd.formats.html.renderer import Renderer
from pknd.formats.html.wordings import with_remark
from pknd.library.contents.saved_files import record_saved_file
from pknd.library.items import Items
from pknd.library.versions.incomplete_text import incomplete_item_warning
from pknd.social.trust.audiences import audience_label, find_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.news.watches import find_watch
from pknd.storage.store.records.states import state_of
from pknd.transfer.exporting.atom import AtomEntry, AtomFeed, AtomMedia, atom_text
from pknd.transfer.exporting.rss import rss_text

_FETCH_SECONDS = 10.0
_SHOWN_IN_TEXTS = ("image/", "audio/", "video/")
_EPISODES = ("audio/", "video/", "application/ogg")

Address = Callable[[ItemDetail], str]
"""Address of an item's content."""


def may_have(choice: FeedChoice, audience: str) -> bool:
    """Tell whether an item for some people may be in a feed."""
    return not widens_audience(audience, choice.audience)


def _fits(choice: FeedChoice, item: ItemSummary) -> bool:
    return choice.podcast is None or (item.media_type or "").startswith(_EPISODES)


@value_class
class FeedItems:
    """Items of a feed, newest first. `mark` changes whenever one of them does."""

    choice: FeedChoice
    items: tuple[ItemSummary, ...]
    versions: tuple[Cid, ...] = ()
    """The versions that make their texts, or stand beside them."""

    @property
    def mark(self) -> str:
        return blake2b(
            b" ".join((*(one.id.encode() for one in self.items), *self.versions)), digest_size=12
        ).hexdigest()


class FeedWriter:
    """Writer of feeds over the services that all faces use."""

    def __init__(self, env: Environment, people: CurrentView, items: Items, queries: Queries) -> None:
        self._env = env
        self._people = people
        self.items = items
        self._queries = queries

    async def choose(self, choice: FeedChoice) -> FeedItems:
        """Find the items of a feed.

        Raises:
            DomainError: a filter names nothing.
        """
        found = await (self._listed(choice) if choice.query is None else self._asked(choice, choice.query))
        choice = self.labelled(choice)
        usable = [item for item in found if may_have(choice, item.audience) and _fits(choice, item)]
        usable.sort(key=lambda one: (one.time, one.id), reverse=True)
        items = tuple(usable[: choice.limit])
        states = await self._env.store.read(lambda db: [state_of(db, parse_cid(one.item)) for one in items])
        return FeedItems(choice, items, tuple(cid for one in states for cid in one.readable_versions))

    async def note_saved(self, text: bytes, choice: FeedChoice) -> None:
        """Remember the readers of a feed that is written to a file."""
        await record_saved_file(
            self._env.store, text, len(text), find_audience(self._people.view, choice.audience)
        )

    def labelled(self, choice: FeedChoice) -> FeedChoice:
        """Name the audience as the summaries of items do, however it was typed."""
        view = self._people.view
        return replace(choice, audience=audience_label(view, find_audience(view, choice.audience)))

    async def write(
        self, chosen: FeedItems, address: Address, *, url: str | None = None
    ) -> tuple[bytes, int]:
        """Write a feed, and count its entries. `address`: where contents lie; `url`: where the feed does."""
        renderer = Renderer()
        try:
            made = [await self._entry(one, chosen.choice, renderer, address) for one in chosen.items]
        finally:
            await renderer.close()
        entries = [one for one in made if one is not None]
        view, choice = self._people.view, chosen.choice
        author = entries[0].author if choice.author and entries else view.name(view.me)[0]
        about = {"tag": choice.tags, "author": choice.author or (), "q": choice.query or ()}
        filters = urlencode(about, doseq=True)
        words = [choice.query or "", *(f"#{tag}" for tag in choice.tags)]
        feed = AtomFeed(
            id=f"{did_key(view.me)}?{filters}" if filters else did_key(view.me),
            title=": ".join(part for part in (author, " ".join(filter(None, words))) if part),
            author=author,
            entries=entries,
            url=url,
        )
        if choice.podcast is None:
            return await asyncio.to_thread(atom_text, feed, now=self._env.now()), len(entries)
        return await asyncio.to_thread(rss_text, feed, choice.podcast, now=self._env.now()), len(entries)

    async def _listed(self, choice: FeedChoice) -> list[ItemSummary]:
        # One list for each audience: a thousand private notes must not hide the public ones.
        wanted = [None] if choice.audience == PRIVATE else sorted({PUBLIC, choice.audience})
        found: list[ItemSummary] = []
        for audience in wanted:
            page = ListFilter(
                choice.tags,
                choice.author,
                choice.kind or (Kind.FILE if choice.podcast else None),
                choice.since,
                audience,
                mine=choice.author is None and not choice.everybody,
                limit=MAX_ITEMS if choice.podcast else choice.limit,
            )
            # Newer pictures and documents must not hide a podcast's episodes.
            enough = len(found) + choice.limit
            while len(found) < enough:
                batch = await self.items.list_items(page)
                found += [item for item in batch.items if _fits(choice, item)]
                if batch.cursor is None:
                    break
                page = replace(page, cursor=batch.cursor)
        return found

    async def _asked(self, choice: FeedChoice, query: str) -> list[ItemSummary]:
        others = choice.everybody or choice.author is not None
        saved = await self._env.store.read(lambda db: find_watch(db, query))
        if saved is not None:
            choice = replace(
                choice,
                author=choice.author or (None if saved.author is None else did_key(saved.author)),
                kind=choice.kind or (None if saved.kind is None else Kind(saved.kind)),
                since=choice.since or saved.since,
            )
        request = QueryRequest(
            query if saved is None else saved.query,
            choice.tags if saved is None else tuple(dict.fromkeys((*saved.tags, *choice.tags))),
            choice.author,
            choice.kind,
            choice.since,
            limit=MAX_HITS,
            scope=Scope.LOCAL,
            each=True,
            # The user must be able to foresee what a feed gives out.
            words_only=True,
            leads=False,
        )
        if saved is not None:
            circle = saved.audience and audience_label(self._people.view, saved.audience)
            request = replace(request, circle=circle, sections=saved.sections, folder=saved.folder)
            request = replace(request, dated_from=saved.dated_from, dated_until=saved.dated_until)
        hits = (await final_result(self._queries.query(request))).hits
        found = [hit for hit in hits if hit.kind in TEXT_KINDS or not (saved and saved.only_texts)]
        return [
            one for one in found if others or (one.begun_by.own if one.begun_by else one.trust is Trust.SELF)
        ]

    async def _entry(
        self, one: ItemSummary, choice: FeedChoice, renderer: Renderer, address: Address
    ) -> AtomEntry | None:
        item = await self.items.show(one.item, fetch=True, timeout_s=_FETCH_SECONDS)
        if item.backlinks and (item.media_type or "").startswith("image/"):
            # It is shown in the texts that it belongs to.
            return None
        is_medium = item.size > 0 and item.text is None and not (item.media_type or "").startswith("text/")
        owner = (item.begun_by or item).author
        return AtomEntry(
            id=f"pkn:{item.item}",
            title=item.title,
            updated=item.time,
            published=item.dated if item.dated is not None else item.time,
            # The name that the user gave a person is not for the readers of a feed.
            author=self._people.view.names.get(parse_did_key(owner), owner),
            uri=owner,
            url=item.url,
            summary="" if item.text else item.excerpt,
            html=await self._html(item, choice, renderer, address),
            lang=item.lang,
            tags=item.tags,
            media=[AtomMedia(address(item), item.media_type or "", item.size, item.duration_ms)]
            if is_medium
            else (),
        )

    async def _html(self, item: ItemDetail, choice: FeedChoice, renderer: Renderer, address: Address) -> str:
        if not item.text:
            return ""
        markup = with_remark(
            await renderer.text(item.text, item.media_type, item.title), incomplete_item_warning(item)
        )
        shown = {}
        for linked in item.linked:
            if (linked.media_type or "").startswith(_SHOWN_IN_TEXTS):
                medium = await self.items.show(linked.id, fetch=False, timeout_s=_FETCH_SECONDS)
                if may_have(choice, medium.audience):
                    shown[f"/items/{linked.id}"] = address(medium)
        # Templates and their libraries take memory, and most daemons write no feed.
        from pknd.formats.html.texts import cleaned
        from pknd.library.links.resolved import Links

        # The title of an item that is not in the feed must not become the words of a link.
        links = Links([one for one in item.linked if f"/items/{one.id}" in shown], item.targets)

        def find(href: str) -> str | None:
            # Other texts are entries of their own, or not for the readers of this feed.
            return shown.get(links.find_url(href) or "")

        return str(await asyncio.to_thread(lambda: cleaned(links.rewrite_html(markup), find, find)))
