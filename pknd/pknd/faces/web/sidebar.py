"""The sidebar of every view. It reads only open folders, so a large wiki costs no more than a small one."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, NamedTuple

from aiohttp import web
from aiohttp.typedefs import Handler

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.records.paths import TOP
from pknd.faces.control.replies import explained
from pknd.faces.web.face import COOKIE, FACE, SHOWN, Face
from pknd.faces.web.inbox import is_read
from pknd.faces.web.trees import SIDEBAR_ROWS, Root, TreeView
from pknd.library.reading.collections import Level
from pknd.library.reading.shelf import Shelved
from pknd.storage.store.records.trees import Child, Folder

_MARK = b"<!--sidebar-->"
"""Its place in base.html."""
_MOST_OPENED, _MOST_BROWSERS = 8, 32
_READ = {"item.html": "item", "collection/folder.html": "front"}
"""The views that count as a look at a page, each with its name for that page."""
_MOST_ROWS = 1024
"""Rows that stay rendered. Most views repeat those of the view before."""
_Place = tuple[Root, str]


@dataclass(slots=True)
class _Open:
    """The open folders of one browser: those that the user unfolded, and the way to the last view."""

    unfolded: list[_Place] = field(default_factory=list)
    branch: list[_Place] | None = None


OPEN = web.AppKey("open folders", dict[str, _Open])


class Row(NamedTuple):
    """A page or a folder. `key` names it in a move, and `folder` takes what is dropped on it."""

    key: str
    label: str
    kind: str
    address: str
    folder: str
    is_current: bool


@lru_cache(maxsize=_MOST_ROWS)
def _row(root: Root, path: str, child: Child) -> Row:
    key = TreeView.key_of(child)
    if isinstance(child, Folder):
        return Row(key, child.label, "folder", root.address(child.path), child.path, False)
    return Row(key, child.title or "Untitled", child.kind, f"/items/{key}", path, False)


@lru_cache(maxsize=_MOST_ROWS)
def _rendered(macro: Callable[[Root, Row], str], root: Root, row: Row) -> str:
    return macro(root, row)


class Trees:
    """The open levels of all trees, for the template."""

    def __init__(
        self, levels: Mapping[_Place, Level], tree: TreeView | None = None, item: Any = None
    ) -> None:
        self._levels, self._tree = levels, tree
        self._item = None if item is None or item.attached_to or item.trashed else item

    rendered = staticmethod(_rendered)

    def level_of(self, root: Root, path: str) -> Level | None:
        return self._levels.get((root, path))

    def has_more(self, level: Level) -> bool:
        return level.has_more or len(level.children) > SIDEBAR_ROWS

    def rows_of(self, root: Root, level: Level) -> Iterator[Row]:
        """Yield a level's first rows. The way to the current view is among them, however late it comes."""
        current = self._current(root, level.path)
        for child in level.children[:SIDEBAR_ROWS]:
            row = _row(root, level.path, child)
            if current is not None and row.key == current.key:
                yield current
                current = None
            elif isinstance(child, Folder) or not child.is_front:
                yield row
        if current is not None:
            yield current

    def _current(self, root: Root, path: str) -> Row | None:
        tree, item = self._tree, self._item
        paths = [one.path for one in tree.levels] if tree is not None and tree.root == root else []
        if tree is None or path not in paths:
            return None
        # A folder stands for its front page too.
        is_folder = item is None or tree.is_front(item.item)
        if path == tree.folder.path:
            if item is None or is_folder:
                return None
            return Row(item.item, item.title or "Untitled", item.kind, f"/items/{item.item}", path, True)
        below = tree.levels[paths.index(path) + 1]
        is_current = is_folder and below is tree.folder
        return Row(f"{below.path}/", below.label, "folder", root.address(below.path), below.path, is_current)


def routes() -> list[web.RouteDef]:
    return [web.get("/tree", _unfold)]


@web.middleware
async def with_sidebar(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Fill in the sidebar after the handler, so that only whole views pay for it."""
    response = await handler(request)
    body = response.body if isinstance(response, web.Response) and SHOWN in request else None
    if isinstance(response, web.Response) and isinstance(body, bytes) and COOKIE in request and _MARK in body:
        response.body = body.replace(_MARK, (await _sidebar(request)).encode(errors="replace"), 1)
    return response


async def _sidebar(request: web.Request) -> str:
    face, opened = request.app[FACE], _open_in(request)
    template, context = request[SHOWN]
    tree: TreeView | None = context.get("tree")
    item, teams = context.get("item"), face.services.collections.teams()
    levels = {} if tree is None else {(tree.root, one.path): one for one in tree.levels}
    if levels:
        opened.branch = list(levels)
    branch = [(Root(one.name), TOP) for one in teams[:1]] if opened.branch is None else opened.branch
    favourites: list[Shelved] = []
    try:
        if (read := context.get(_READ.get(template, ""))) is not None and is_read(request):
            await face.services.shelf.note_view(read.item)
        favourites = await face.services.shelf.favourites()
        levels |= await _levels(request, [one for one in {*branch, *opened.unfolded} if one not in levels])
    except Exception as error:
        # The view itself may be the one that says how to repair the store.
        explained(error, request)
    names = [name for one in teams for name in (one.name, *one.sections)]
    wanted = (request.query.get("circle"), request.query.get("name"), *(root.circle for root, _ in branch))
    return face.text(
        request,
        "sidebar.html",
        tree=tree,
        item=item,
        trees=Trees(levels, tree, item),
        teams=teams,
        team=next((one for one in (*wanted, *names) if one in names), None),
        favourites=favourites,
        online=_online(face),
        root_of=Root,
    )


async def _unfold(request: web.Request) -> web.StreamResponse:
    """Send the rows of a folder that the user has opened, or note that they have closed it."""
    query, opened = request.query, _open_in(request)
    place = Root(query.get("circle") or None, query.get("author") or None), query.get("path", TOP)
    opened.unfolded = [one for one in opened.unfolded if one != place][1 - _MOST_OPENED :]
    if "closed" in query:
        opened.branch = [one for one in opened.branch or () if one != place]
        return web.Response(status=204)
    if not (levels := await _levels(request, [place])):
        raise web.HTTPNotFound
    opened.unfolded.append(place)
    return request.app[FACE].render(request, "collection/rows.html", trees=Trees(levels), place=place)


async def _levels(request: web.Request, places: list[_Place]) -> dict[_Place, Level]:
    wanted = [TreeRequest(root.circle, root.author, path, limit=SIDEBAR_ROWS) for root, path in places]
    found = await request.app[FACE].services.collections.levels(wanted) if wanted else []
    return {place: level for place, level in zip(places, found, strict=True) if level is not None}


def _online(face: Face) -> dict[str, int]:
    view = face.services.people.view
    people = face.services.people.online() - {view.me}
    colleagues = sum(any(one in members for members in view.colleagues.values()) for one in people)
    return {"colleagues": colleagues, "others": len(people) - colleagues}


def _open_in(request: web.Request) -> _Open:
    browsers = request.app[OPEN]
    browsers[request[COOKIE]] = opened = browsers.pop(request[COOKIE], None) or _Open()
    if len(browsers) > _MOST_BROWSERS:
        del browsers[next(iter(browsers))]
    return opened
