"""The sidebar of every view. It reads only open folders, so a large wiki costs no more than a small one."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import field
from typing import NamedTuple
from urllib.parse import quote, urlencode

from aiohttp import web
from aiohttp.typedefs import Handler
from cachetools import LRUCache
from markupsafe import Markup

from pkn_protocol.caches import word_cache
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.shelf import Shelved
from pkn_protocol.records.ids import did_key, parse_cid
from pkn_protocol.records.paths import TOP
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.faces.control.replies import explained
from pknd.faces.web.common.events import send_changes
from pknd.faces.web.common.trees import SIDEBAR_ROWS, Root, TreeView
from pknd.faces.web.face import COOKIE, FACE, REVISION, SHOWN, STAMP, Face
from pknd.faces.web.news.inbox import is_read
from pknd.library.reading.collections import FolderListing
from pknd.storage.store.records.trees import Child, Folder, ListsInUse

_MARK = b"<!--sidebar-->"
"""Its place in base.html."""
_MAX_OPEN_FOLDERS, MAX_BROWSERS = 8, 32
_READ = {"item.html": "item", "collection/folder.html": "front"}
"""The views that count as a look at a page, each with its name for that page."""
_MAX_CACHED_ROWS = 1024
"""Rows that stay rendered. Most views repeat those of the view before."""
_Place = tuple[Root, str]


@dataclass(slots=True)
class _Open:
    """The open folders of one browser: those that the user unfolded, and the way to the last view."""

    expanded: list[_Place] = field(default_factory=list)
    branch: list[_Place] | None = None


OPEN = web.AppKey("open folders", LRUCache[str, _Open])


class Row(NamedTuple):
    """A page or a folder. `key` names it in a move, and `folder` takes what is dropped on it."""

    key: str
    label: str
    kind: str
    address: str
    folder: str
    is_current: bool


@word_cache(maxsize=_MAX_CACHED_ROWS)
def _row(root: Root, path: str, child: Child) -> Row:
    key = TreeView.key_of(child)
    if isinstance(child, Folder):
        return Row(key, child.label, "folder", root.address(child.path), child.path, False)
    return Row(key, child.title or "Untitled", child.kind, f"/items/{key}", path, False)


@word_cache(maxsize=_MAX_CACHED_ROWS)
def _rendered(macro: Callable[[Root, Row], str], root: Root, row: Row) -> str:
    return macro(root, row)


class Trees:
    """The open levels of all trees, for the template."""

    def __init__(
        self, levels: Mapping[_Place, FolderListing], tree: TreeView | None = None, item: Row | None = None
    ) -> None:
        self._levels, self._tree = levels, tree
        self._item = item if item is not None and item.is_current else None

    def rendered(
        self, root: Root, level: FolderListing, entry: Callable[..., str], contents: Callable[..., str]
    ) -> Markup:
        """Join a level's rows from two macros. A loop in the template took half of the sidebar's time."""
        rows = (
            entry(root, row, contents(self, root, row.folder))
            if row.kind == "folder" and self.level_of(root, row.folder)
            else _rendered(entry, root, row)
            for row in self.rows_of(root, level)
        )
        return Markup("".join(rows))  # noqa: S704 - the macros escape

    def level_of(self, root: Root, path: str) -> FolderListing | None:
        return self._levels.get((root, path))

    def has_more(self, level: FolderListing) -> bool:
        return level.has_more or len(level.children) > SIDEBAR_ROWS

    def rows_of(self, root: Root, level: FolderListing) -> Iterator[Row]:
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
        is_folder = item is None or tree.is_front(item.key)
        if path == tree.folder.path:
            return None if item is None or is_folder else item._replace(folder=path)
        below = tree.levels[paths.index(path) + 1]
        is_current = is_folder and below is tree.folder
        return Row(f"{below.path}/", below.label, "folder", root.address(below.path), below.path, is_current)


def routes() -> list[web.RouteDef]:
    return [web.get("/tree", _toggle_folder), web.get("/tree/events", _events), web.get("/sidebar", _again)]


@web.middleware
async def with_sidebar(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Fill in the sidebar after the handler, so that only whole views pay for it."""
    request[STAMP] = request.app[FACE].library.collections.change_count()
    request[REVISION] = request.app[FACE].revision()
    response = await handler(request)
    body = response.body if isinstance(response, web.Response) and SHOWN in request else None
    if isinstance(response, web.Response) and isinstance(body, bytes) and COOKIE in request and _MARK in body:
        response.body = body.replace(_MARK, (await _first(request)).encode(errors="replace"), 1)
    return response


async def _first(request: web.Request) -> str:
    """Render the sidebar of a whole view, and note what the user looks at."""
    template, context = request[SHOWN]
    tree: TreeView | None = context.get("tree")
    if tree is not None and is_read(request):
        _open_in(request).branch = [(tree.root, one.path) for one in tree.levels]
    if (read := context.get(_READ.get(template, ""))) is not None and is_read(request):
        await request.app[FACE].library.shelf.record_view(read.item)
    item = context.get("item")
    if item is not None:
        is_listed = not (item.attached_to or item.trashed)
        item = Row(item.item, item.title or "Untitled", item.kind, f"/items/{item.item}", TOP, is_listed)
    return await _sidebar(request, request.path, tree, item)


async def _again(request: web.Request) -> web.StreamResponse:
    """Render the sidebar of an open view, if any tree has changed since `change_count`."""
    face, query, tree, item = request.app[FACE], request.query, None, None
    if query.get("stamp") == str(request[STAMP]):
        return web.Response(status=204)
    collections = face.library.collections
    # The page or its team may be gone.
    with suppress(DomainError, ValueError):
        branch = None
        if "item" in query:
            item = Row(query["item"], "", "", "", TOP, False)
            branch = await collections.branch_of(item.key, limit=SIDEBAR_ROWS)
            for one in await face.library.shelf.describe_items(
                [parse_cid(item.key)] if "listed" in query else []
            ):
                item = Row(one.id, one.title or "Untitled", one.kind, f"/items/{one.id}", TOP, True)
        elif "path" in query:
            wanted = TreeRequest(query.get("circle"), query.get("author"), query["path"], limit=SIDEBAR_ROWS)
            branch = await collections.branch(wanted)
        tree = None if branch is None else TreeView(branch, await face.speakers())
    text = await _sidebar(request, query.get("here", "/"), tree, item)
    return web.Response(body=text.encode(errors="replace"), content_type="text/html", charset="utf-8")


async def _events(request: web.Request) -> web.StreamResponse:
    async def current() -> str:
        return str(request.app[FACE].library.collections.change_count())

    return await send_changes(request, current)


async def _sidebar(request: web.Request, here: str, tree: TreeView | None, item: Row | None) -> str:
    face, opened = request.app[FACE], _open_in(request)
    teams, view = face.library.collections.teams(), face.social.people.view
    levels = {} if tree is None else {(tree.root, one.path): one for one in tree.levels}
    first = [(Root(one.name), TOP) for one in teams[:1]]
    branch = list(levels) or (first if opened.branch is None else opened.branch)
    favourites: list[Shelved] = []
    copies, used = None, ListsInUse()
    try:
        if any(face.social.people.view.colleagues.values()):
            copies = await face.network.deliveries.stage_in_teams()
        used = await face.library.collections.used_lists()
        favourites = await face.library.shelf.favourites()
        levels |= await _levels(request, [one for one in {*branch, *opened.expanded} if one not in levels])
    except Exception as error:
        # The view itself may be the one that says how to repair the store.
        explained(error, request)
    again = urlencode({"stamp": request[STAMP], "here": here})
    if item is not None:
        again += f"&item={quote(item.key)}{'&listed' * item.is_current}"
    elif tree is not None:
        again += f"&{tree.query}&path={quote(tree.folder.path)}"
    names = [name for one in teams for name in (one.name, *one.sections)]
    wanted = (request.query.get("circle"), request.query.get("name"), *(root.circle for root, _ in branch))
    return face.text(
        request,
        "sidebar.html",
        here=here,
        again=again,
        tree=tree,
        item=item,
        trees=Trees(levels, tree, item),
        teams=teams,
        team=next((one for one in (*wanted, *names) if one in names), None),
        connections=sorted((view.name(person)[0], did_key(person)) for person in view.team_of_two_people),
        favourites=favourites,
        online=_online(face),
        copies=copies,
        used=used,
        root_of=Root,
    )


async def _toggle_folder(request: web.Request) -> web.StreamResponse:
    """Send the rows of a folder that the user has opened, or note that they have closed it."""
    query, opened = request.query, _open_in(request)
    place = Root(query.get("circle") or None, query.get("author") or None), query.get("path", TOP)
    opened.expanded = [one for one in opened.expanded if one != place][1 - _MAX_OPEN_FOLDERS :]
    if "closed" in query:
        opened.branch = [one for one in opened.branch or () if one != place]
        return web.Response(status=204)
    if not (levels := await _levels(request, [place])):
        raise web.HTTPNotFound
    opened.expanded.append(place)
    return request.app[FACE].render(request, "collection/rows.html", trees=Trees(levels), place=place)


async def _levels(request: web.Request, places: list[_Place]) -> dict[_Place, FolderListing]:
    wanted = [TreeRequest(root.circle, root.author, path, limit=SIDEBAR_ROWS) for root, path in places]
    found = await request.app[FACE].library.collections.list_folders(wanted) if wanted else []
    return {place: level for place, level in zip(places, found, strict=True) if level is not None}


def _online(face: Face) -> dict[str, int]:
    view = face.social.people.view
    people = face.social.people.online() - {view.me}
    colleagues = sum(any(one in members for members in view.colleagues.values()) for one in people)
    return {"colleagues": colleagues, "others": len(people) - colleagues}


def _open_in(request: web.Request) -> _Open:
    return request.app[OPEN].setdefault(request[COOKIE], _Open())
