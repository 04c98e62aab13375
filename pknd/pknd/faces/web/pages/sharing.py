"""The view "Share with…": choose other readers for an item or a folder, read what that means, and confirm."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pkn_protocol.control.readers import ReadersChanged, ReadersRequest
from pkn_protocol.records.paths import TOP, typed_path
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import SIDEBAR_ROWS, TreeView, folder_meant, tree_around, with_destination
from pknd.faces.web.face import FACE, Face, digest, field


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/readers", _show),
        web.post("/items/{item}/readers", _change),
        web.get("/folder/readers", _open_folder),
        web.post("/folder/readers", _change_folder),
    ]


async def _show(request: web.Request, **told: Any) -> web.StreamResponse:
    face = request.app[FACE]
    item = await face.library.items.show(request.match_info["item"], fetch=False, timeout_s=0)
    near, circles = await face.speakers(), await face.circles()
    people = {one.id: near.called(one) for one in near.people if one.trust is Trust.TRUSTED}
    people = {one.id: near.member(one) for circle in circles for one in circle.members} | people
    people.pop(near.me.id if near.me else "", None)
    readers = await face.readers(item, near)
    is_own = item.trust is Trust.SELF if item.begun_by is None else item.begun_by.own
    return face.render(
        request,
        "readers.html",
        item=item,
        tree=await tree_around(face, item, near),
        readers=readers,
        circles=[one for one in circles if not one.reader],
        people=people,
        is_own=is_own,
        **told,
    )


async def _change(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    fields = with_destination(await face.form(request))
    wanted = _wanted(fields)
    circles = [one.name for one in await face.circles()]
    if field(fields, "kind") == "usual" and field(fields, "to") in circles:
        wanted = replace(wanted, kind=Kind.PAGE)
    if wanted.audience == field(fields, "circle"):
        wanted = replace(wanted, keep=False)
    try:
        done, _ = await _if_confirmed(face, ref, await _with_folder(face, wanted, fields), fields)
    except DomainError as error:
        return await _show(request, status=422, trouble=error, typed=fields)
    if done.published is None:
        return await _show(request, done=done, keeps=wanted.keep, typed=fields)
    notes = done.plan if done.published.unchanged else done.published.warnings
    return face.saved(request, f"/items/{done.published.item}", notes)


async def _open_folder(request: web.Request) -> web.StreamResponse:
    return await _show_folder(request, request.query)


async def _show_folder(request: web.Request, given: Mapping[str, Any], **told: Any) -> web.StreamResponse:
    face = request.app[FACE]
    typed = {name: field(given, name) for name in ("circle", "path", "to", "folder", "keep", "move", "plan")}
    circles = [one for one in await face.writable_circles() if one.name != typed["circle"]]
    wanted = TreeRequest(typed["circle"] or None, folder=typed["path"] or TOP, limit=SIDEBAR_ROWS)
    tree = TreeView(await face.library.collections.branch(wanted), await face.speakers())
    return face.render(request, "folder_readers.html", tree=tree, circles=circles, typed=typed, **told)


async def _change_folder(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = with_destination(await face.form(request))
    if "parent" in fields:
        fields["folder"] = typed_path(f"{field(fields, 'parent')}/{field(fields, 'name')}")[1:]
    path, wanted = field(fields, "path"), replace(_wanted(fields), circle=field(fields, "circle"))
    try:
        wanted = await _with_folder(face, wanted, fields)
        done, is_done = await _if_confirmed(face, path, wanted, fields)
    except DomainError as error:
        return await _show_folder(request, fields, status=422, trouble=error)
    new_path = typed_path(wanted.folder or path.rstrip("/").rpartition("/")[2])
    if not is_done:
        [there] = await face.library.collections.list_folders(
            [TreeRequest(wanted.audience, folder=new_path, limit=1)]
        )
        return await _show_folder(request, fields, done=done, there=there)
    notes = [f'"{one.title}" stays: {one.reason}' for one in done.left]
    notes += dict.fromkeys(
        f'"{one.title}": {warning}' if done.updates else warning
        for one in done.moved
        for warning in one.warnings
    )
    place = {"circle": wanted.audience, "path": new_path if done.moved else TOP}
    return face.saved(request, f"/folder?{urlencode(place)}", notes)


async def _if_confirmed(
    face: Face, ref: str, wanted: ReadersRequest, fields: Mapping[str, Any]
) -> tuple[ReadersChanged, bool]:
    """Plan a change, and carry it out if the form has the user's yes. Also tell whether it had."""
    change = face.library.audience_changer.change
    planned = await change(ref, replace(wanted, dry_run=True, others=True))
    # The yes is for the plan that was shown. A comment or a member may have come since.
    if field(fields, "plan") != digest(planned.plan):
        return planned, False
    wanted = replace(wanted, signatures="signatures" in fields)
    return await change(ref, replace(wanted, confirmed=True, others=planned.erases or wanted.keep)), True


async def _with_folder(face: Face, wanted: ReadersRequest, fields: Mapping[str, Any]) -> ReadersRequest:
    folder = await folder_meant(face, wanted.audience, field(fields, "folder").strip())
    return replace(wanted, folder=folder or None)


def _wanted(fields: Mapping[str, Any]) -> ReadersRequest:
    return ReadersRequest(
        field(fields, "to"),
        kind={"note": Kind.NOTE, "page": Kind.PAGE}.get(field(fields, "kind")),
        keep=bool(field(fields, "keep")),
    )
