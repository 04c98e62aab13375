"""Routes of items: publish, list, show, content, history, edit, retract; and tags."""

from __future__ import annotations

from dataclasses import replace

from aiohttp import web

from pkn_protocol.control.bookmarks import MOST_BOOKMARKS, BookmarkFilter
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, ItemDetail, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.work import RetractRequest
from pkn_protocol.records.limits import TIME_MOST
from pknd.base.errors import DomainError
from pknd.base.services import ItemsService
from pknd.faces.control.acts import Acts
from pknd.faces.control.contents import byte_range, send_content
from pknd.faces.control.replies import Streams, reply
from pknd.faces.control.requests import TEXT_BODY_BYTES, Parameters, check_path, read_shape, reference
from pknd.faces.control.work import work_events
from pknd.formats.capture.comments import without_comments

MOST_LISTED = 1_000
MOST_TAGS = 10_000
DEFAULT_TAGS = 200
DEFAULT_SHOW_MS = 5_000
DEFAULT_PAYLOAD_MS = 30_000
MOST_WAIT_MS = 600_000


def routes(items: ItemsService, acts: Acts, streams: Streams) -> list[web.RouteDef]:
    async def publish(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, PublishRequest, TEXT_BODY_BYTES)
        _check_source(wanted)
        return reply(await items.publish(wanted), 201)

    async def listed(request: web.Request) -> web.StreamResponse:
        return reply(await items.listed(_filter(Parameters(request))))

    async def bookmarks(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        wanted = BookmarkFilter(
            tags=parameters.texts("tag"),
            author=parameters.text("author"),
            popular=parameters.flag("popular", default=False),
            limit=parameters.number("limit", least=1, most=MOST_BOOKMARKS) or BookmarkFilter().limit,
            offset=parameters.number("offset", least=0, most=2**32) or 0,
        )
        parameters.done()
        return reply(await items.bookmarks(wanted))

    async def show(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        fetch = parameters.flag("fetch", default=True)
        hidden = parameters.flag("hidden", default=True)
        wait = parameters.number("timeout_ms", least=1, most=MOST_WAIT_MS) or DEFAULT_SHOW_MS
        parameters.done()
        detail = await items.show(
            reference(request, "item"), fetch=fetch, timeout_s=wait / 1000, hidden=hidden
        )
        return reply(detail if hidden else _without_hidden(detail))

    async def payload(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        wait = parameters.number("timeout_ms", least=1, most=MOST_WAIT_MS) or DEFAULT_PAYLOAD_MS
        parameters.done()
        first, last = byte_range(request)
        item = reference(request, "item")
        content = await items.payload(item, timeout_s=wait / 1000, first=first, last=last, hidden=True)
        return await send_content(request, content)

    async def fetch(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        wait = parameters.number("timeout_ms", least=1, most=MOST_WAIT_MS) or DEFAULT_PAYLOAD_MS
        parameters.done()
        work = items.fetch(reference(request, "item"), timeout_s=wait / 1000)
        return await streams.answer(request, work_events(work))

    async def history(request: web.Request) -> web.StreamResponse:
        return reply(await items.history(reference(request, "item")))

    async def edit(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, EditRequest, TEXT_BODY_BYTES)
        _check_edit(wanted)
        return reply(await items.edit(reference(request, "item"), wanted))

    async def retract(request: web.Request) -> web.StreamResponse:
        return reply(await items.retract(reference(request, "item")))

    async def retract_all(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, RetractRequest, TEXT_BODY_BYTES)
        if not (wanted.items or wanted.paths or wanted.last_import):
            raise DomainError(ErrorCode.BAD_REQUEST, "nothing to retract", "give items, paths or last_import")
        for path in wanted.paths:
            check_path(path)
        return await streams.answer(request, work_events(items.retract_all(wanted)))

    async def tags(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        author = parameters.text("author")
        limit = parameters.number("limit", least=1, most=MOST_TAGS) or DEFAULT_TAGS
        parameters.done()
        return reply(await items.tags(author=author, limit=limit))

    return [
        web.post("/v1/items", acts.whole(publish)),
        web.get("/v1/items", listed),
        web.get("/v1/items/{item}", show),
        web.get("/v1/items/{item}/payload", payload),
        web.post("/v1/items/{item}/fetch", fetch),
        web.get("/v1/items/{item}/history", history),
        web.put("/v1/items/{item}", acts.whole(edit)),
        web.delete("/v1/items/{item}", acts.whole(retract)),
        web.post("/v1/retract", retract_all),
        web.get("/v1/bookmarks", bookmarks),
        web.get("/v1/tags", tags),
    ]


def _without_hidden(detail: ItemDetail) -> ItemDetail:
    comments = tuple(replace(one, text=without_comments(one.text)) for one in detail.comments)
    return replace(detail, comments=comments, hidden_comments=())


def _check_source(wanted: PublishRequest) -> None:
    if wanted.path is not None:
        check_path(wanted.path)
        if wanted.text is not None or wanted.url is not None:
            raise DomainError(ErrorCode.BAD_REQUEST, "path cannot be combined with text or url")
    elif wanted.text is None and wanted.url is None:
        raise DomainError(ErrorCode.BAD_REQUEST, "nothing to publish", "give a path, a text or a url")


def _check_edit(wanted: EditRequest) -> None:
    if wanted == EditRequest():
        raise DomainError(ErrorCode.BAD_REQUEST, "nothing to change", "give a path, a text, a title or tags")
    if wanted.restore and not (wanted.path is wanted.text is wanted.base is None):
        raise DomainError(ErrorCode.BAD_REQUEST, "restore goes with neither path, text nor base")
    if wanted.path is not None:
        check_path(wanted.path)
        if wanted.text is not None:
            raise DomainError(ErrorCode.BAD_REQUEST, "path cannot be combined with text")


def _filter(parameters: Parameters) -> ListFilter:
    kind = parameters.text("kind")
    if kind is not None and kind not in list(Kind):
        raise DomainError(ErrorCode.BAD_REQUEST, f"there is no kind {kind!r}", f"kinds are {', '.join(Kind)}")
    wanted = ListFilter(
        tags=parameters.texts("tag"),
        author=parameters.text("author"),
        kind=None if kind is None else Kind(kind),
        since=parameters.number("since", least=0, most=TIME_MOST),
        audience=parameters.text("audience"),
        mine=parameters.flag("mine", default=False),
        limit=parameters.number("limit", least=1, most=MOST_LISTED) or ListFilter().limit,
        cursor=parameters.text("cursor"),
        unanswered=parameters.flag("unanswered", default=False),
    )
    parameters.done()
    return wanted
