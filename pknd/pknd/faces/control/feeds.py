"""Routes of the feeds that the user follows, and of own items as feeds."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import (
    MOST_ITEMS,
    AddFeedRequest,
    DownloadRequest,
    ExportFeedRequest,
    FeedChoice,
    RefreshFeedsRequest,
)
from pknd.base.errors import DomainError
from pknd.base.services import FeedsService, OwnFeedsService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import Streams, reply
from pknd.faces.control.requests import Parameters, check_path, read_shape, reference
from pknd.faces.control.work import work_events

_NUMBER_CHARS = 10


def routes(feeds: FeedsService, own: OwnFeedsService, acts: Acts, streams: Streams) -> list[web.RouteDef]:
    async def add(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, AddFeedRequest)
        if (wanted.address is None) == (wanted.path is None):
            raise DomainError(ErrorCode.BAD_REQUEST, "give either an address or a path")
        if wanted.path is not None:
            check_path(wanted.path)
        return reply(await feeds.add(wanted), 201)

    async def listed(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await feeds.feeds())

    async def exported(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await feeds.exported())

    async def remove(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        entries = parameters.flag("entries", default=False)
        parameters.done()
        return reply(await feeds.remove(reference(request, "feed"), entries=entries))

    async def refresh(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, RefreshFeedsRequest)
        return await streams.answer(request, work_events(feeds.refresh(wanted)))

    async def download(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, DownloadRequest)
        return await streams.answer(request, work_events(feeds.download(wanted)))

    async def export(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, ExportFeedRequest)
        check_path(wanted.path)
        _check_choice(wanted.choice)
        return await streams.answer(request, work_events(own.export(wanted)))

    async def serve(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, FeedChoice)
        _check_choice(wanted)
        return reply(await own.serve(wanted), 201)

    async def served(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await own.served())

    async def stop(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        number = request.match_info["number"]
        if not (number.isascii() and number.isdigit() and len(number) < _NUMBER_CHARS):
            raise DomainError(ErrorCode.BAD_REFERENCE, f"{number!r} is no number of a served feed")
        return reply(await own.stop(int(number)))

    return [
        web.post("/v1/feeds", acts.whole(add)),
        web.get("/v1/feeds", listed),
        web.get("/v1/feeds/opml", exported),
        web.post("/v1/feeds/refresh", refresh),
        web.post("/v1/feeds/download", download),
        web.delete("/v1/feeds/{feed}", acts.whole(remove)),
        web.post("/v1/export/feed", export),
        web.post("/v1/served-feeds", acts.whole(serve)),
        web.get("/v1/served-feeds", served),
        web.delete("/v1/served-feeds/{number}", acts.whole(stop)),
    ]


def _check_choice(choice: FeedChoice) -> None:
    if not 1 <= choice.limit <= MOST_ITEMS:
        raise DomainError(ErrorCode.BAD_REQUEST, f"a feed has 1 to {MOST_ITEMS:,} items", "change the limit")
