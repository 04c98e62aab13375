"""Deleting: the trash of a circle, retractions, and an admin's erasures."""

from __future__ import annotations

from dataclasses import replace
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.work import RetractRequest, RetractSummary
from pkn_protocol.records.ids import cid_text
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, Face, digest, field
from pknd.library.reading.folders import TrashedFolder


def routes() -> list[web.RouteDef]:
    return [
        web.get("/trash", _trash),
        web.post("/items/{item}/retract", _delete),
        web.get("/items/{item}/erase", _erase_item),
        web.post("/items/{item}/erase", _erase_item),
        web.get("/folder/erase", _erase_folder),
        web.post("/folder/erase", _erase_folder),
        web.get("/erase", _erase_words),
        web.post("/erase", _erase_words),
    ]


async def _trash(request: web.Request) -> web.StreamResponse:
    face, name = request.app[FACE], request.query.get("circle", "")
    name = name and (await face.social.circles.circle(name, count_copies=False)).name
    wanted = ListFilter(audience=name or None, cursor=request.query.get("after") or None, trash=True)
    return face.render(
        request,
        "trash.html",
        circle=name,
        circles={one.name: one for one in await face.circles()},
        found=await face.library.items.list_items(wanted, with_folders=False),
        folders=[] if wanted.cursor else await face.library.collections.folders.list_trashed(name or None),
        near=await face.speakers(),
    )


async def _delete(request: web.Request) -> web.StreamResponse:
    """Put a circle's item into the trash. Retract any other item, or a comment on the item `back`."""
    face, ref = request.app[FACE], request.match_info["item"]
    fields, items = await face.form(request), face.library.items
    if field(fields, "sure") != "yes":
        raise DomainError(ErrorCode.BAD_REQUEST, "say that you are sure")
    back, erases = field(fields, "back"), field(fields, "erase") == "yes"
    trashes = field(fields, "trash") == "yes" or not (
        back or erases or not (await items.show(ref, fetch=False, timeout_s=0, related=False)).in_circle
    )
    done = await items.retract(ref, archive=not erases, trash=trashes)
    if done.archived:
        return face.saved(request, f"/items/{done.id}", done.warnings if trashes else done.notes)
    onward = f"/items/{back}#comments" if back else "/"
    if done.former_readers:
        return face.render(
            request, "retracted.html", readers=done.former_readers, warnings=done.warnings, onward=onward
        )
    return face.saved(request, onward, done.warnings)


async def _erase_item(request: web.Request) -> web.StreamResponse:
    """Show the plan for an item, a version or a comment. Its form carries it out."""
    wanted = RetractRequest((request.match_info["item"],), others=True)
    fields = await request.app[FACE].form(request) if request.method == "POST" else {}
    return await _answer(request, wanted, sure=field(fields, "sure"))


async def _erase_folder(request: web.Request) -> web.StreamResponse:
    """Show the plan for a folder in the trash. Its form carries it out, unless the pages have changed."""
    face = request.app[FACE]
    fields = await face.form(request) if request.method == "POST" else {}
    folder, items = await face.library.collections.folders.find_trashed(request.query.get("key", ""))
    if folder.circle and not (await face.social.circles.circle(folder.circle, count_copies=False)).admin:
        raise DomainError(ErrorCode.NOT_YOURS, "only an admin of its team can erase a folder", "ask one")
    wanted, shown = RetractRequest(tuple(map(cid_text, items)), others=True), digest(sorted(items))
    sure = field(fields, "sure") if field(fields, "shown") == shown else ""
    return await _answer(request, wanted, sure=sure, shown=shown, folder=folder)


async def _erase_words(request: web.Request) -> web.StreamResponse:
    """Ask for the words, show where they are, and erase them. They never stand in an address."""
    face, circle = request.app[FACE], request.query.get("circle", "")
    if request.method != "POST":
        return face.render(request, "erase.html", circle=circle, plan=None, words="")
    fields = await face.form(request)
    shown = field(fields, "shown") if field(fields, "sure") else None
    wanted = RetractRequest(
        words=field(fields, "words"),
        circle=circle,
        inside_words="inside" in fields,
        sections=True,
        shown=shown or None,
    )
    return await _answer(request, wanted, sure=field(fields, "sure"))


async def _answer(
    request: web.Request,
    wanted: RetractRequest,
    *,
    sure: str,
    shown: str = "",
    folder: TrashedFolder | None = None,
) -> web.StreamResponse:
    face = request.app[FACE]
    summary = await _run(
        face, replace(wanted, dry_run=sure not in ("yes", "anyway"), anyway=sure == "anyway")
    )
    circle = wanted.circle or next((one.audience for one in summary.items), "")
    onward = (
        f"/circle?{urlencode({'name': circle})}" if circle in face.library.collections.circle_names() else "/"
    )
    return face.render(
        request,
        "erase.html",
        circle=circle,
        plan=summary,
        folder=folder,
        shown=shown or summary.shown,
        words=wanted.words,
        inside=wanted.inside_words,
        onward=onward,
    )


async def _run(face: Face, wanted: RetractRequest) -> RetractSummary:
    steps = [one async for one in face.library.items.retract_all(wanted) if isinstance(one, RetractSummary)]
    return steps[-1]
