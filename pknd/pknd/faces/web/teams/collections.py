"""Views of a collection: a folder with its front page, recent changes, and moves."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from typing import Any
from urllib.parse import parse_qsl, quote

from aiohttp import web

from pkn_protocol.control.circles import Circle
from pkn_protocol.control.collections import MoveRequest, MoveSummary, TreeRequest, UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.records.paths import TOP, trail, typed_path
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import TreeView, folder_meant, with_destination
from pknd.faces.web.common.words import sentence
from pknd.faces.web.face import FACE, ON_PHONE, Face, Near, field, go_to, number
from pknd.faces.web.news.watching import folder_bell
from pknd.faces.web.pages.formatted import formatted
from pknd.faces.web.pages.versions import may_edit, note_read
from pknd.faces.web.teams.recent_changes import recent_lines
from pknd.library.editing.moves import no_such_folder_error
from pknd.storage.store.records.trees import Folder

_LISTED, _CHANGES, _NAMED = 100, 50, 10
_POSITIONS = 500
"""Neighbours that the form for a move offers."""
_FETCH_SECONDS = 2.0


def routes() -> list[web.RouteDef]:
    return [
        web.get("/mine", _mine),
        web.get("/folder", _folder),
        web.get("/recent", _recent),
        web.get("/move", _move_form),
        web.post("/move", _move),
    ]


async def folder_context(face: Face, wanted: TreeRequest, near: Near, *, skip: int = 0) -> dict[str, Any]:
    """Gather what the templates in collection/ show of one folder."""
    tree = TreeView(await face.library.collections.branch(replace(wanted, limit=_LISTED), skip=skip), near)
    entries = tree.folder.entries
    titles = Counter(one.title for one in entries)
    context: dict[str, Any] = {"tree": tree, "skip": skip, "titles": titles, "front": None, "text": None}
    context["bell"] = await folder_bell(face, tree.root, tree.folder.path)
    context["may_share"] = bool(tree.circle) and any(
        one.admin and one.name == tree.circle for one in await face.circles()
    )
    if entries and entries[0].is_front:
        front = await face.library.items.show(
            tree.key_of(entries[0]), fetch=True, timeout_s=_FETCH_SECONDS, related=False
        )
        text = await formatted(face, front)
        context |= {"front": front, "text": text.html, "contents": text.contents, "may_edit": may_edit(front)}
        context["stages"] = await face.network.deliveries.stages_of_page(front)
        context["marks"] = await face.library.shelf.marks(front.item)
    return context


def folder_request(query: Mapping[str, str], near: Near) -> TreeRequest:
    circle = query.get("circle") or None
    author = None if circle else query.get("author") or (near.me.id if near.me else None)
    return TreeRequest(circle, author, query.get("path", TOP), limit=TreeView.rows)


async def _mine(request: web.Request) -> web.StreamResponse:
    return go_to(f"/people/{folder_request({}, await request.app[FACE].speakers()).author}")


async def _folder(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    near = await face.speakers()
    wanted = folder_request(request.query, near)
    context = await folder_context(face, wanted, near, skip=number(request.query, "skip"))
    folder = context["tree"].folder
    if folder.path != TOP and not folder.children:
        raise no_such_folder_error(folder.path)
    if context["front"] is not None:
        await note_read(request, context["front"])
    return face.render(request, "collection/folder.html", near=near, **context)


async def _recent(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    near = await face.speakers()
    wanted = folder_request(request.query, near)
    tree = TreeView(await face.library.collections.branch(wanted), near)
    skip = number(request.query, "skip")
    recent = await recent_lines(face, wanted, limit=_CHANGES, skip=skip)
    return face.render(
        request, "collection/recent.html", near=near, tree=tree, recent=recent, later=skip + _CHANGES
    )


async def _move_form(request: web.Request, **refused: Any) -> web.StreamResponse:
    face = request.app[FACE]
    near, collections, item = await face.speakers(), face.library.collections, None
    wanted = folder_request(request.query, near)
    if ref := request.query.get("item"):
        item = await face.library.items.show(ref, fetch=False, timeout_s=_FETCH_SECONDS)
    around = item and await collections.branch_of(item.id, limit=_POSITIONS)
    tree = TreeView(around or await collections.branch(replace(wanted, limit=_POSITIONS)), near)
    places = await _places(face, tree.circle, item)
    names = [] if ON_PHONE in request.app else [one.name for one in places]
    return face.render(
        request,
        "collection/move.html",
        item=item,
        tree=tree,
        trees={name: await _subfolders(face, name) for name in names or [tree.circle or ""]},
        title="" if item else await collections.folder_title(wanted),
        places=places,
        **refused,
    )


async def _subfolders(face: Face, circle: str) -> dict[str, list[Folder]]:
    """Map each folder of a tree to those in it."""
    found = defaultdict(list)
    tree = await face.library.collections.tree(TreeRequest(circle or None, limit=1), include_circles=False)
    for one in tree.folders:
        found[trail(one.path)[-2]].append(Folder(one.path, one.title))
    return found


async def _places(face: Face, circle: str | None, item: ItemDetail | None) -> list[Circle]:
    """List the team and the sections between which the user may move a page or a folder."""
    circles = await face.writable_circles()
    here = next((one for one in circles if one.name == circle), None)
    if here is None or not (here.admin or (item and item.decides and not item.joint)):
        return []
    family = (one for one in circles if (one.team or one.name) == (here.team or here.name))
    return sorted(family, key=lambda one: (bool(one.team), one.name))


async def _move(request: web.Request) -> web.StreamResponse:
    """Take the form for a move, or a drag, which names the view that it was made in and gets JSON."""
    face, item = request.app[FACE], request.query.get("item")
    form = with_destination(await face.form(request))
    if field(form, "to") not in ("", field(form, "circle")):
        # The form goes on to the plan, which is closed to phones.
        plan = f"/items/{quote(item, safe='')}/readers" if item else "/folder/readers"
        return web.Response(status=307, headers={"Location": plan})
    near = await face.speakers()
    wanted, collections = folder_request(request.query, near), face.library.collections
    side, _, neighbour = field(form, "position").partition(":")
    move = MoveRequest(
        None,
        item,
        request.query.get("path"),
        wanted.circle,
        before=neighbour if side == "before" else None,
        after=neighbour if side == "after" else None,
        first=side == "first",
        # An untouched field must not undo a colleague's new title.
        title=field(form, "title") if field(form, "title") != field(form, "old_title") else None,
        mine=wanted.circle is None and (not item or "author" in request.query or "viewed" in form),
    )
    try:
        folder = await _destination(face, item, wanted, form)
        if "parent" in form and folder and folder != typed_path(wanted.folder):
            there = TreeView(await collections.branch(replace(wanted, folder=folder, limit=1)), near)
            if there.folder.children and field(form, "merge") != folder:
                return await _move_form(request, status=409, merges=there, typed=form)
        async with aclosing(collections.move(replace(move, to=folder))) as steps:
            [done] = [step async for step in steps if isinstance(step, MoveSummary)]
    except DomainError as error:
        if "viewed" in form:
            return web.json_response({"warnings": [sentence(error.message)]})
        return await _move_form(request, status=422, refusal=error, typed=form)
    warnings = [*done.notes, *left_behind(done.left)]
    if "viewed" in form:
        onward = await _onward(face, near, field(form, "viewed"), done.to)
        if onward is not None:
            face.saved(request, onward, warnings)
        return web.json_response({"to": done.to, "onward": onward, "warnings": [*map(sentence, warnings)]})
    if item:
        return face.saved(request, f"/items/{quote(item, safe='')}", warnings)
    return face.saved(request, (await first_folder(face, near, wanted, done.to, wanted.folder))[1], warnings)


async def _destination(face: Face, item: str | None, old: TreeRequest, form: Mapping[str, Any]) -> str | None:
    """Read an item's new folder, or a folder's new path."""
    if "parent" in form:
        parent = await folder_meant(face, old.circle, field(form, "parent"))
        typed = typed_path(f"{parent}/{field(form, 'name')}")
        if (path := await folder_meant(face, old.circle, typed)) == typed_path(old.folder):
            return typed  # a new spelling of its name
        if typed_path(old.folder) in trail(path)[1:-1]:
            raise DomainError(ErrorCode.BAD_REQUEST, "a folder cannot go inside itself", "choose another one")
        return path
    folder = field(form, "folder") if "folder" in form else None
    # A drag sends the exact path, and a folder's own path may be meant as a new spelling.
    if item and folder and "viewed" not in form:
        moved = await face.library.items.show(item, fetch=False, timeout_s=0, related=False)
        return await folder_meant(face, moved.audience, folder)
    return folder


def left_behind(left: Sequence[UnmovedItem]) -> list[str]:
    named = [f"“{one.title}” stays where it was: {one.reason}" for one in left[:_NAMED]]
    return [*named, f"{len(left) - _NAMED} more stay there too"] if left[_NAMED:] else named


async def _onward(face: Face, near: Near, viewed: str, to: str) -> str | None:
    """Find another address for the view of a folder that has moved, or has lost its last item."""
    if not viewed.startswith("/folder?"):
        return None
    wanted = folder_request(dict(parse_qsl(viewed.partition("?")[2])), near)
    path, address = await first_folder(face, near, wanted, wanted.folder, to)
    return None if path == wanted.folder else address


async def first_folder(face: Face, near: Near, wanted: TreeRequest, *paths: str) -> tuple[str, str]:
    """Choose the first of some folders that exists, or else the top. Return its path and its address."""
    for path in (*paths, TOP):
        tree = TreeView(await face.library.collections.branch(replace(wanted, folder=path, limit=1)), near)
        if tree.folder.children:
            break
    return path, tree.address(tree.folder.path)
