"""The first page: news, and questions that wait for an answer."""

from __future__ import annotations

import asyncio
import contextlib
from contextlib import aclosing

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.news import NewsReason
from pkn_protocol.control.summaries import ListFilter
from pknd.errors import DomainError
from pknd.web.face import FACE, field, go_to

_NEWS_LINES = 12
_LATELY, _QUESTIONS = 5, 3
_NUMBER_CHARS = 16


def routes() -> list[web.RouteDef]:
    return [
        web.get("/", _home),
        web.post("/news/seen", _seen),
        web.get("/events", _events),
    ]


async def _home(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    services = face.services
    near, news, mine, asked, watches = await asyncio.gather(
        face.near(),
        services.news.news(limit=_NEWS_LINES, bundled=True),
        services.items.listed(ListFilter(mine=True, limit=_LATELY)),
        services.items.listed(ListFilter(kind=Kind.QUESTION, limit=10 * _QUESTIONS)),
        services.news.watches(),
    )
    questions = [one for one in asked.items if one.distance][:_QUESTIONS]
    state = await services.status.status()
    return face.page(
        request,
        "home.html",
        near=near,
        news=[line for line in news.lines if line.reason is not NewsReason.QUESTION],
        upto=news.upto,
        looked=news.looked,
        left=news.left,
        trusting=news.trusting,
        joined=news.joined,
        questions=questions,
        mine=mine.items,
        watches=watches.watches,
        state=state,
        strangers=[one for one in near.people if one.distance is None and one.online],
        within_reach=[near.called(one) for one in near.people if one.online and one.distance],
    )


async def _seen(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    upto = field(fields, "upto")
    if not (upto.isascii() and upto.isdigit() and len(upto) < _NUMBER_CHARS):
        raise DomainError(ErrorCode.BAD_REQUEST, "the form does not say which news were shown")
    await face.services.news.seen(int(upto))
    return go_to("/")


async def _events(request: web.Request) -> web.StreamResponse:
    """Tell the open page when there are news: one line for each change, how many there are."""
    face = request.app[FACE]
    response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
    await response.prepare(request)
    with contextlib.suppress(ConnectionResetError):
        async with aclosing(face.services.news.follow(limit=1, bundled=True)) as changes:
            async for news in changes:
                await response.write(f"event: news\ndata: {news.total}\n\n".encode())
    return response
