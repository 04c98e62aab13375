"""Watching pages and folders: their buttons, and the list of all."""

from __future__ import annotations

from typing import NamedTuple

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import Watched, WatchedRequest
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import Root
from pknd.faces.web.face import FACE, Face, field, own_address


class Bell(NamedTuple):
    """The button for a page or folder. `above` is a watched folder that has it."""

    fields: dict[str, str | None]
    is_on: bool
    above: Watched | None


def routes() -> list[web.RouteDef]:
    return [web.get("/watched", _list), web.post("/watched", _change)]


async def page_bell(face: Face, item: str) -> Bell:
    return Bell({"item": item}, *await face.finding.watch_list.page_status(item))


async def folder_bell(face: Face, root: Root, path: str) -> Bell | None:
    # An address may name other readers than a circle, such as "public".
    if root.circle is not None and root.circle not in face.library.collections.circle_names():
        return None
    wanted = WatchedRequest(None, path, root.circle, None if root.circle else root.author or "me")
    fields = {"folder": path, "circle": wanted.circle, "author": wanted.author}
    return Bell(fields, *await face.finding.watch_list.folder_status(wanted))


async def _list(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    watched = await face.finding.watch_list.list_watches()
    addresses = [
        f"/items/{one.item}" if one.item else Root(one.circle, one.author).address(one.folder)
        for one in watched
    ]
    searches = await face.finding.news.list_watches(with_pages=False)
    pairs = list(zip(watched, addresses, strict=True))
    return face.render(request, "watched.html", watched=pairs, watches=searches.watches)


async def _change(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields, watching = await face.form(request), face.finding.watch_list
    wanted = WatchedRequest(*(field(fields, name) or None for name in ("item", "folder", "circle", "author")))
    back, notes = own_address(field(fields, "back")) or "/watched", []
    if field(fields, "wanted") == "yes":
        await watching.start_watching(wanted)
        notes.append(f"changes {'of this page' if wanted.item else 'in this folder'} now come to your inbox")
    else:
        try:
            await watching.stop_watching(wanted)
        except DomainError as error:
            # Another tab or machine was first.
            if error.code != ErrorCode.NO_SUCH_WATCH:
                raise
    return face.saved(request, back, notes)
