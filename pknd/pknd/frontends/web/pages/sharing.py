"""The view "Share with…", which changes the audience of an item or a folder.

The user chooses the new audience, sees what will happen, and confirms.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pkn_protocol.control.readers import ReadersChanged, ReadersRequest
from pkn_protocol.control.steps import joined
from pkn_protocol.records.paths import TOP, typed_path
from pknd.base.errors import DomainError
from pknd.frontends.web.common.trees import SIDEBAR_ROWS, TreeView, expand_destination, load_item_tree
from pknd.frontends.web.context import CONTEXT, WebContext, digest, form_field
from pknd.frontends.web.routing import WebRoute, get, post


def routes() -> list[WebRoute]:
    return [
        get("/items/{item}/readers", _show_item_readers),
        post("/items/{item}/readers", _change_item_readers),
        get("/folder/readers", _open_folder_readers),
        post("/folder/readers", _change_folder_readers),
    ]


async def _show_item_readers(request: web.Request, **variables: Any) -> web.StreamResponse:
    context = request.app[CONTEXT]
    item = await context.items.service.show(request.match_info["item"], fetch=False, timeout_s=0)
    known_people = await context.known_people()
    circles = await context.joined_circles()
    readers = await context.describe_readers(item, known_people)
    is_own = item.trust is Trust.SELF if item.begun_by is None else item.begun_by.own
    return context.render(
        request,
        "readers.html",
        item=item,
        tree=await load_item_tree(context, item, known_people),
        readers=readers,
        circles=[circle for circle in circles if not circle.reader],
        is_own=is_own,
        **variables,
    )


async def _change_item_readers(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    fields = expand_destination(await context.read_form(request))
    readers_request = _read_readers_request(fields)
    if readers_request.audience == form_field(fields, "circle"):
        readers_request = replace(readers_request, keep=False)
    try:
        result, _ = await _apply_if_confirmed(context, ref, readers_request, fields)
    except DomainError as error:
        return await _show_item_readers(request, status=422, trouble=error, typed=fields)
    if result.published is None:
        return await _show_item_readers(request, done=result, keeps=readers_request.keep, typed=fields)
    messages = result.plan if result.published.unchanged else result.published.warnings
    return context.redirect_with_warnings(request, f"/items/{result.published.item}", messages)


async def _open_folder_readers(request: web.Request) -> web.StreamResponse:
    return await _show_folder_readers(request, request.query)


async def _show_folder_readers(
    request: web.Request, fields: Mapping[str, Any], **variables: Any
) -> web.StreamResponse:
    context = request.app[CONTEXT]
    form_values = {
        name: form_field(fields, name) for name in ("circle", "path", "to", "folder", "keep", "move", "plan")
    }
    circles = [circle for circle in await context.writable_circles() if circle.name != form_values["circle"]]
    tree_request = TreeRequest(
        form_values["circle"] or None, folder=form_values["path"] or TOP, limit=SIDEBAR_ROWS
    )
    tree = TreeView(await context.items.collections.branch(tree_request), await context.known_people())
    return context.render(
        request, "folder_readers.html", tree=tree, circles=circles, typed=form_values, **variables
    )


async def _change_folder_readers(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = expand_destination(await context.read_form(request))
    if "parent" in fields:
        fields["folder"] = typed_path(f"{form_field(fields, 'parent')}/{form_field(fields, 'name')}")[1:]
    path = form_field(fields, "path")
    readers_request = replace(_read_readers_request(fields), circle=form_field(fields, "circle"))
    try:
        folder = await context.items.collections.find_destination(
            readers_request.audience, readers_request.folder or ""
        )
        result, is_applied = await _apply_if_confirmed(context, path, readers_request, fields)
    except DomainError as error:
        return await _show_folder_readers(request, fields, status=422, trouble=error)
    new_path = typed_path(folder or path.rstrip("/").rpartition("/")[2])
    if not is_applied:
        [target_folder] = await context.items.collections.list_folders(
            [TreeRequest(readers_request.audience, folder=new_path, limit=1)]
        )
        return await _show_folder_readers(request, fields, done=result, there=target_folder)
    messages = [joined(f'"{page.title}" stays', page.reason, ": ") for page in result.left]
    messages += dict.fromkeys(
        joined(f'"{page.title}"', warning, ": ") if result.updates else warning
        for page in result.moved
        for warning in page.warnings
    )
    destination = {"circle": readers_request.audience, "path": new_path if result.moved else TOP}
    return context.redirect_with_warnings(request, f"/folder?{urlencode(destination)}", messages)


async def _apply_if_confirmed(
    context: WebContext, ref: str, readers_request: ReadersRequest, fields: Mapping[str, Any]
) -> tuple[ReadersChanged, bool]:
    """Plan a change of audience, and apply the change if the form confirms that same plan.

    Return the result and True if the change was applied. If it was not, return the plan and False.
    """
    change_readers = context.items.audience_changer.change
    dry_run_result = await change_readers(ref, replace(readers_request, dry_run=True, others=True))
    # The yes is for the plan that was shown. A comment or a member may have come since.
    if form_field(fields, "plan") != digest(dry_run_result.plan):
        return dry_run_result, False
    readers_request = replace(readers_request, signatures="signatures" in fields)
    return await change_readers(
        ref, replace(readers_request, confirmed=True, others=dry_run_result.erases or readers_request.keep)
    ), True


def _read_readers_request(fields: Mapping[str, Any]) -> ReadersRequest:
    return ReadersRequest(
        form_field(fields, "to"),
        kind={"note": Kind.NOTE, "page": Kind.PAGE}.get(form_field(fields, "kind")),
        folder=form_field(fields, "folder").strip() or None,
        keep=bool(form_field(fields, "keep")),
    )
