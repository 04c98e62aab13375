"""The inbox, its count in every view, and the one stream that keeps all open views up to date."""

from __future__ import annotations

import json

from aiohttp import web
from aiohttp.typedefs import Handler

from pkn_protocol.control.news import MAX_LINES, News
from pknd.faces.web.common.events import send_changes
from pknd.faces.web.face import COOKIE, FACE, IN_PLACE, UNREAD, digest, number

_LINES = 50


def routes() -> list[web.RouteDef]:
    return [web.get("/inbox", _inbox), web.get("/inbox/events", _events), web.get("/inbox/unread", _unread)]


@web.middleware
async def counted(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Count the unread entries for the menu of a whole view."""
    if COOKIE in request and _is_navigation(request):
        request[UNREAD] = await _count(request)
    return await handler(request)


async def read_entries(request: web.Request, item: str) -> bool:
    """Mark the news about an item as read, and tell whether there were any."""
    news = request.app[FACE].finding.news
    if has_news := is_read(request) and await news.mark_item_seen(item):
        request[UNREAD] = await _count(request)
    return has_news


async def _count(request: web.Request) -> int:
    news = request.app[FACE].finding.news
    return await news.count_unread() + len(await news.list_read_requests())


def is_read(request: web.Request) -> bool:
    """Tell whether a person will see the answer, which is not so for a refresh or a prefetch."""
    return _is_navigation(request) and "Sec-Purpose" not in request.headers


def _is_navigation(request: web.Request) -> bool:
    return IN_PLACE in request.headers or request.headers.get("Sec-Fetch-Dest", "document") == "document"


async def _inbox(request: web.Request) -> web.StreamResponse:
    face, every = request.app[FACE], "all" in request.query
    feed = face.finding.news
    news, skip = await feed.news(limit=MAX_LINES, bundled=True), number(request.query, "skip")
    personal = await feed.list_inbox(limit=_LINES, bundled=not every, skip=skip)
    shown = min(max(number(request.query, "earlier"), _LINES), MAX_LINES)
    return face.render(
        request,
        "inbox.html",
        near=await face.speakers(),
        personal=personal,
        skip=skip,
        total=await feed.count_unread(bundled=not every),
        more_earlier=min(2 * shown, MAX_LINES) if shown < MAX_LINES else None,
        others=[line for line in news.lines if not line.personal],
        upto=news.upto,
        unseen=news,
        earlier=await feed.news(limit=shown, bundled=not every, seen=True),
        every=every,
        to_read=news.to_read,
        digest=_digest(news),
    )


async def _events(request: web.Request) -> web.StreamResponse:
    async def current() -> str:
        news = await request.app[FACE].finding.news.news(limit=MAX_LINES, bundled=True)
        return _digest(news)

    return await send_changes(request, current)


async def _unread(request: web.Request) -> web.StreamResponse:
    """Send the count after every change of the store."""
    face = request.app[FACE]

    async def current() -> str:
        state = {"revision": face.revision(), "stamp": face.library.collections.change_count()}
        return json.dumps({**state, "unread": await _count(request)})

    return await send_changes(request, current)


def _digest(news: News) -> str:
    # The text of a page may arrive after its entry, or lose words.
    return digest((news.upto, news.total, news.to_read, [line.mention_line for line in news.lines]))
