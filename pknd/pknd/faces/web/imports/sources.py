"""Views of bookmarks, followed feeds and followed folders."""

from __future__ import annotations

import asyncio
import json
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from contextlib import aclosing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, TypeVar
from urllib.parse import quote

from aiohttp import web

from pkn_protocol.control.bookmarks import BookmarkFilter
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import (
    AddFeedRequest,
    DownloadRequest,
    EntryFilter,
    RefreshFeedsRequest,
    SeenEntries,
)
from pkn_protocol.control.folders import FollowedFolder, FollowRequest, ShareKeptRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.work import ImportRequest, Progress
from pknd.base.errors import DomainError
from pknd.faces.web.common.usual_readers import usual_readers
from pknd.faces.web.editors.draft_forms import typed_tags
from pknd.faces.web.face import FACE, Face, field, go_to, number

_T = TypeVar("_T")
_Fields = Mapping[str, Any]
_View = Callable[..., Awaitable[web.Response]]
_Act = Callable[[Face, _Fields], Awaitable[dict[str, object]]]
_AUDIENCES = {"private": "Only me", "trusted": "People I trust", "public": "Everyone"}
_LISTED = 30
_MAX_DIGITS = 9


def routes() -> list[web.RouteDef]:
    # Addresses below /feeds/ are those of served feeds, which need no cookie.
    return [
        web.get("/bookmarks", _bookmarks),
        web.post("/bookmarks", _form(_bookmarks, keep=_keep)),
        web.get("/feeds", _feeds),
        web.post("/feeds", _form(_feeds, add=_add_feed, refresh=_refresh, remove=_remove_feed)),
        web.get("/entries", _entries),
        web.post("/entries", _mark_entries),
        web.get("/feeds.opml", _opml),
        web.post("/items/{item}/download", _download),
        web.get("/folders", _folders),
        web.post(
            "/folders", _form(_folders, plan=_plan, follow=_follow, share=_share_kept, unfollow=_unfollow)
        ),
    ]


def _form(view: _View, **acts: _Act) -> Callable[[web.Request], Awaitable[web.Response]]:
    """Handle the forms of a view. It then shows the outcome, or the trouble beside what was typed."""

    async def handle(request: web.Request) -> web.Response:
        face = request.app[FACE]
        fields = await face.form(request)
        act = acts.get(field(fields, "do"))
        if act is None:
            raise DomainError(ErrorCode.BAD_REQUEST, "the form does not say what to do")
        try:
            outcome = await act(face, fields)
        except DomainError as error:
            return await view(request, status=422, trouble=error, typed=fields)
        return await view(request, **outcome) if outcome else go_to(request.path)

    return handle


async def _bookmarks(request: web.Request, **told: Any) -> web.Response:
    face, query = request.app[FACE], request.query
    tag, offset = query.get("tag", ""), query.get("from", "")[:_MAX_DIGITS]
    wanted = BookmarkFilter(
        tags=(tag,) if tag else (),
        popular=bool(query.get("popular")),
        limit=_LISTED,
        offset=int(offset) if offset.isdecimal() else 0,
    )
    told |= await _audiences(request)
    if "url" in query and request.method == "GET":
        # Any site can fill this in. As a quotation its words cannot name readers by front matter.
        note = "\n".join(f"> {line}" for line in query.get("note", "").strip().splitlines())
        told["typed"] = {name: query.get(name, "") for name in ("url", "title", "replace")} | {"note": note}
    found = await face.library.items.bookmarks(wanted)
    return face.render(request, "bookmarks.html", found=found, wanted=wanted, near=await face.near(), **told)


async def _keep(face: Face, fields: _Fields) -> dict[str, object]:
    url = field(fields, "url").strip()
    wanted = PublishRequest(
        url=url if "://" in url else f"https://{url}",
        title=field(fields, "title").strip() or None,
        text=field(fields, "note").strip() or None,
        tags=typed_tags(field(fields, "tags")),
        audience=field(fields, "to") or None,
        replace_page=bool(field(fields, "replace")),
        fetch=not field(fields, "offline"),
        widen=bool(field(fields, "widen")),
    )
    return {"kept": await face.library.items.publish(wanted)}


async def _feeds(request: web.Request, **told: Any) -> web.Response:
    face = request.app[FACE]
    return face.render(request, "feeds.html", feeds=(await face.transfer.feeds.list_feeds()).feeds, **told)


async def _entries(request: web.Request) -> web.Response:
    face, query = request.app[FACE], request.query
    wanted = EntryFilter(query.get("feed") or None, bool(query.get("unread")), _LISTED, number(query, "from"))
    found, feeds = (
        await face.transfer.feeds.list_entries(wanted),
        (await face.transfer.feeds.list_feeds()).feeds,
    )
    feed = next((one for one in feeds if str(one.number) == wanted.feed), None)
    return face.render(request, "entries.html", found=found, wanted=wanted, feed=feed)


async def _mark_entries(request: web.Request) -> web.Response:
    face = request.app[FACE]
    fields = await face.form(request)
    items = None if field(fields, "all") else tuple(field(fields, "items").split())
    await face.transfer.feeds.mark_seen(SeenEntries(request.query.get("feed"), items))
    return go_to(request.path_qs)


async def _add_feed(face: Face, fields: _Fields) -> dict[str, object]:
    tags, file = typed_tags(field(fields, "tags")), fields.get("list")
    if not isinstance(file, web.FileField):
        return {"added": await face.transfer.feeds.add(AddFeedRequest(field(fields, "address"), tags=tags))}
    with TemporaryDirectory(prefix="pkn-upload-") as folder:
        copy = Path(folder, "feeds.opml")
        await asyncio.to_thread(lambda: copy.write_bytes(file.file.read()))
        try:
            return {"added": await face.transfer.feeds.add(AddFeedRequest(path=str(copy), tags=tags))}
        except DomainError as error:
            raise DomainError(
                error.code, error.message.replace(str(copy), "this file"), error.hint
            ) from error


async def _refresh(face: Face, fields: _Fields) -> dict[str, object]:
    feed = field(fields, "feed")
    return {
        "refreshed": await _summary(face.transfer.feeds.refresh(RefreshFeedsRequest((feed,) if feed else ())))
    }


async def _remove_feed(face: Face, fields: _Fields) -> dict[str, object]:
    await face.transfer.feeds.remove(field(fields, "feed"), entries=bool(field(fields, "entries")))
    return {}


async def _opml(request: web.Request) -> web.Response:
    listed = await request.app[FACE].transfer.feeds.export_opml()
    return web.Response(
        text=listed.opml, content_type="text/x-opml", headers={"Content-Disposition": "attachment"}
    )


async def _download(request: web.Request) -> web.Response:
    face = request.app[FACE]
    fields, entry = await face.form(request), request.match_info["item"]
    number = field(fields, "number")[:_MAX_DIGITS]
    wanted = DownloadRequest(entry, int(number) if number.isdecimal() else 1, "transcript" in fields)
    done = await _summary(face.transfer.feeds.download(wanted))
    # A recording or transcript leads on to its episode.
    address = f"/items/{done.item}"
    return (
        face.saved(request, f"/items/{quote(entry, safe='')}", done.warnings)
        if done.warnings
        else go_to(address)
    )


async def _folders(request: web.Request, **told: Any) -> web.Response:
    face = request.app[FACE]
    told |= await _audiences(request)
    # Its plan is shown first, so a folder may start from the only team also where a text would not.
    if len(circles := set(await _circles(face)) - face.pairs().keys()) == 1:
        told["preselected"] = circles.pop()
    return face.render(
        request, "folders.html", folders=(await face.transfer.folders.list_folders()).folders, **told
    )


async def _plan(face: Face, fields: _Fields) -> dict[str, object]:
    """Show who would get which file, before anything is shared."""
    path = await asyncio.to_thread(_folder, fields)
    known = await _followed(face, path)
    if not field(fields, "to") and known is not None:
        raise DomainError(
            ErrorCode.CONFLICT, "this folder is followed already", "choose its readers to change them"
        )
    wanted = ImportRequest(
        (path,),
        field(fields, "to") or None,
        dry_run=True,
        widen=True,
        pages=await _is_for_circle(face, fields) if known is None else known.pages,
        folder=field(fields, "into") or None,
        as_followed=True,
    )
    return {"plan": await _summary(face.transfer.work.import_paths(wanted)), "planned": wanted}


async def _follow(face: Face, fields: _Fields) -> dict[str, object]:
    path = await asyncio.to_thread(_folder, fields)
    is_new_wiki = await _followed(face, path) is None and await _is_for_circle(face, fields)
    wanted = FollowRequest(
        path,
        field(fields, "to") or None,
        pages={"page": True, "note": False}.get(field(fields, "kind"), is_new_wiki or None),
        widen=bool(field(fields, "widen")),
        folder=field(fields, "into") or None,
        folder_names={"yes": True, "no": False}.get(field(fields, "names")),
        continues=field(fields, "continue") == "yes",
    )
    return {"followed": await _summary(face.transfer.folders.follow(wanted))}


async def _share_kept(face: Face, fields: _Fields) -> dict[str, object]:
    # As JSON, since a form changes the line ends in a name.
    try:
        files = tuple(str(json.loads(field(fields, name))) for name in fields if name.startswith("file-"))
    except ValueError:
        files = ()
    if not files:
        raise DomainError(ErrorCode.BAD_REQUEST, "no file is chosen", "tick the files that you want to share")
    wanted = ShareKeptRequest(field(fields, "path"), files)
    return {"followed": await _summary(face.transfer.folders.share_kept(wanted))}


async def _unfollow(face: Face, fields: _Fields) -> dict[str, object]:
    await face.transfer.folders.unfollow(field(fields, "folder"))
    return {}


def _folder(fields: _Fields) -> str:
    # Explorer's "Copy as path" adds quotes.
    # Unlike pathlib's, these raise nothing for an unknown user or an overlong name.
    path = os.path.expanduser(field(fields, "path").strip().strip('"'))  # noqa: PTH111
    if not (Path(path).is_absolute() and os.path.isdir(path)):  # noqa: PTH112
        raise DomainError(
            ErrorCode.BAD_REQUEST, f'there is no folder "{path}"', "give its whole path, such as ~/notes"
        )
    return os.path.realpath(path)


async def _followed(face: Face, path: str) -> FollowedFolder | None:
    return next(
        (one for one in (await face.transfer.folders.list_folders()).folders if one.path == path), None
    )


async def _is_for_circle(face: Face, fields: _Fields) -> bool:
    to = field(fields, "to") or (await face.social.settings.setting("default_audience")).value
    return to not in _AUDIENCES


async def _circles(face: Face) -> list[str]:
    return [one.name for one in await face.writable_circles()]


async def _audiences(request: web.Request) -> dict[str, object]:
    face = request.app[FACE]
    usual, first = (
        (await face.social.settings.setting("default_audience")).value,
        await usual_readers(request),
    )
    return {
        "audiences": _AUDIENCES | {name: f"The team {name}" for name in await _circles(face)},
        "usual": usual,
        "preselected": "" if first == usual else first,
    }


async def _summary(steps: AsyncGenerator[Progress | _T, None]) -> _T:
    async with aclosing(steps):
        [summary] = [step async for step in steps if not isinstance(step, Progress)]
    return summary
