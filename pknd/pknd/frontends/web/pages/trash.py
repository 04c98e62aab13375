"""Views for deleting: the trash, retractions (deletions that peers follow), and an admin's erasures.

An erasure deletes content for good, on all members' computers.
"""

from dataclasses import replace
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import RestoreRequest
from pkn_protocol.control.readership import Holders
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.work import RetractRequest, RetractSummary
from pkn_protocol.records.ids import cid_text
from pknd.base.errors import DomainError
from pknd.frontends.web.common.relationships import reader_words
from pknd.frontends.web.context import CONTEXT, WebContext, digest, form_field, redirect_to
from pknd.frontends.web.imports.sources import await_summary
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.items.reading.folders import TrashedFolder
from pknd.items.reading.trash import find_trash
from pknd.social.trust.audiences import audience_label


def routes() -> list[WebRoute]:
    return [
        get("/trash", _show_trash, phone=True),
        get("/trash/empty", _empty_trash),
        post("/trash/empty", _empty_trash),
        post("/items/{item}/retract", _delete_item, phone=True),
        post("/items/{item}/untrash", _restore_item, phone=True),
        get("/items/{item}/erase", _erase_item),
        post("/items/{item}/erase", _erase_item),
        get("/folder/erase", _erase_folder),
        post("/folder/erase", _erase_folder),
        get("/erase", _erase_words),
        post("/erase", _erase_words),
    ]


async def _show_trash(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    name = request.query.get("circle", "")
    view = context.social.people.view
    if circle_ids := find_trash(view, name or None):
        name = audience_label(view, circle_ids[0])
    list_filter = ListFilter(audience=name or None, cursor=request.query.get("after") or None, trash=True)
    return context.render(
        request,
        "trash.html",
        circle=name,
        circles={circle.name: circle for circle in await context.joined_circles()},
        found=await context.items.service.list_items(list_filter, with_folders=False),
        folders=[]
        if list_filter.cursor
        else await context.items.collections.folders.list_trashed(name or None),
        near=await context.known_people(),
    )


async def _delete_item(request: web.Request) -> web.StreamResponse:
    """Delete an item or a comment.

    An item goes to the trash. A comment is retracted (deleted here and at the peers), and the form's field
    `back` names the item that it belongs to.
    """
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    fields = await context.read_form(request)
    items = context.items.service
    if form_field(fields, "sure") != "yes":
        raise DomainError(ErrorCode.BAD_REQUEST, "say that you are sure")
    parent_ref = form_field(fields, "back")
    erases = form_field(fields, "erase") == "yes"
    trashes = form_field(fields, "trash") == "yes" or not (
        parent_ref or erases or not (await items.show(ref, fetch=False, timeout_s=0, related=False)).in_circle
    )
    result = await items.retract(ref, archive=not erases, trash=trashes)
    result = await context.network.readership.add_holders(result)
    next_url = f"/items/{parent_ref}#comments" if parent_ref else "/"
    if result.archived:
        next_url = f"/items/{result.id}"
    notes = result.notes if result.archived and erases else result.warnings
    warnings = (*_describe_absent_holders(context, result.holders), *notes)
    if result.former_readers:
        return context.render(
            request,
            "retracted.html",
            readers=result.former_readers,
            warnings=warnings,
            onward=next_url,
        )
    return context.redirect_with_warnings(request, next_url, warnings)


async def _restore_item(request: web.Request) -> web.StreamResponse:
    """Bring an item back from the trash. If it would get readers again, name them and ask first."""
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    fields = await context.read_form(request)
    restore = context.items.restorer.restore
    is_private = "private" in fields
    plan = (await restore(ref, RestoreRequest(dry_run=True, private=is_private))).plan
    if plan and form_field(fields, "shown") != digest(plan):
        return context.render(request, "restore_readers.html", plan=plan, shown=digest(plan), key=None)
    published = (await restore(ref, RestoreRequest(confirmed=True, private=is_private))).published
    return redirect_to(f"/items/{published.item if published else ref}")


def _describe_absent_holders(context: WebContext, holders: Holders | None) -> list[str]:
    absent = holders.without_connected() if holders else None
    return [reader_words(context.now()).describe_holders(absent)] if absent else []


async def _erase_item(request: web.Request) -> web.StreamResponse:
    """Show the plan for erasing an item, a version or a comment, and erase it once confirmed."""
    retraction = RetractRequest((request.match_info["item"],), others=True)
    fields = await request.app[CONTEXT].read_form(request) if request.method == "POST" else {}
    return await _preview_or_erase(request, retraction, confirmation=form_field(fields, "sure"))


async def _erase_folder(request: web.Request) -> web.StreamResponse:
    """Show the plan for erasing a trashed folder, and erase it once confirmed.

    The confirmation does not count if the folder's pages have changed meanwhile.
    """
    context = request.app[CONTEXT]
    fields = await context.read_form(request) if request.method == "POST" else {}
    folder, items = await context.items.collections.folders.find_trashed(request.query.get("key", ""))
    if folder.circle and not (await context.social.circles.circle(folder.circle, count_copies=False)).admin:
        raise DomainError(ErrorCode.NOT_YOURS, "only an admin of its team can erase a folder", "ask one")
    retraction = RetractRequest(tuple(map(cid_text, items)), others=True)
    plan_digest = digest(sorted(items))
    confirmation = form_field(fields, "sure") if form_field(fields, "shown") == plan_digest else ""
    return await _preview_or_erase(
        request, retraction, confirmation=confirmation, plan_digest=plan_digest, folder=folder
    )


async def _empty_trash(request: web.Request) -> web.StreamResponse:
    """Show the plan for erasing the user's own trash, and erase it if that very plan is confirmed."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request) if request.method == "POST" else {}
    plan = await _run_retraction(context, RetractRequest(from_trash=True, dry_run=True))
    if not plan.items:
        return context.redirect_with_warnings(request, "/trash", plan.warnings)
    items = tuple(sorted(item.id for item in plan.items))
    confirmation = form_field(fields, "sure") if form_field(fields, "shown") == digest(items) else ""
    return await _preview_or_erase(
        request, RetractRequest(items, from_trash=True), confirmation=confirmation, plan_digest=digest(items)
    )


async def _erase_words(request: web.Request) -> web.StreamResponse:
    """Ask for words to erase, show where they occur, and erase them. The words never appear in a URL."""
    context = request.app[CONTEXT]
    circle = request.query.get("circle", "")
    if request.method != "POST":
        return context.render(request, "erase.html", circle=circle, plan=None, words="")
    fields = await context.read_form(request)
    plan_digest = form_field(fields, "shown") if form_field(fields, "sure") else None
    retraction = RetractRequest(
        words=form_field(fields, "words"),
        circle=circle,
        inside_words="inside" in fields,
        sections=True,
        shown=plan_digest or None,
    )
    return await _preview_or_erase(request, retraction, confirmation=form_field(fields, "sure"))


async def _preview_or_erase(
    request: web.Request,
    retraction: RetractRequest,
    *,
    confirmation: str,
    plan_digest: str = "",
    folder: TrashedFolder | None = None,
) -> web.StreamResponse:
    context = request.app[CONTEXT]
    summary = await _run_retraction(context, replace(retraction, dry_run=confirmation != "yes"))
    circle = retraction.circle or next((item.audience for item in summary.items), "")
    next_url = (
        f"/circle?{urlencode({'name': circle})}"
        if circle in context.items.collections.circle_names()
        else "/"
    )
    return context.render(
        request,
        "erase.html",
        circle=circle,
        plan=summary,
        holders=_describe_absent_holders(context, summary.holders),
        folder=folder,
        shown=plan_digest or summary.shown,
        words=retraction.words,
        inside=retraction.inside_words,
        onward=next_url,
    )


async def _run_retraction(context: WebContext, retraction: RetractRequest) -> RetractSummary:
    summary = await await_summary(context.import_export.selections.retract(retraction))
    return await context.network.readership.add_holders(summary)
