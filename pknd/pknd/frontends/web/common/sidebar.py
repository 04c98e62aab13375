"""The sidebar of every view. It reads only open folders, so a large wiki costs no more than a small one."""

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
from pkn_protocol.control.backups import describe_safety
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.shelf import Shelved
from pkn_protocol.records.ids import did_key, parse_cid
from pkn_protocol.records.paths import TOP
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.frontends.control.replies import explain_error
from pknd.frontends.web.common.events import send_changes
from pknd.frontends.web.common.trees import SIDEBAR_ROWS, TreeRoot, TreeView
from pknd.frontends.web.common.words import format_relative_time
from pknd.frontends.web.context import (
    CONTEXT,
    COOKIE,
    RENDERED_TEMPLATE,
    REVISION,
    SAFETY,
    TREE_STAMP,
    WebContext,
)
from pknd.frontends.web.news.inbox import is_seen_by_user
from pknd.frontends.web.routing import WebRoute, get
from pknd.items.reading.collections import FolderListing
from pknd.storage.store.records.folders.trees import Child, Folder, ListsInUse

_SIDEBAR_PLACEHOLDER = b"<!--sidebar-->"
"""The comment in base.html that the sidebar replaces."""
_MAX_OPEN_FOLDERS = 8
MAX_BROWSERS = 32
_PAGE_VARIABLE_BY_TEMPLATE = {"item.html": "item", "collection/folder.html": "front"}
"""The templates whose rendering records a page as recently viewed.

Each template maps to the key under which its context has that page.
"""
_MAX_CACHED_ROWS = 1024
"""The number of rendered rows that are cached. Most views repeat the rows of the view before."""
_FolderKey = tuple[TreeRoot, str]


@dataclass(slots=True)
class _OpenFolders:
    """The folders that are open in one browser's sidebar."""

    expanded: list[_FolderKey] = field(default_factory=list)
    """The folders that the user has expanded."""
    branch: list[_FolderKey] | None = None
    """The folders from the root down to the page or folder that the user viewed last."""


OPEN_FOLDERS = web.AppKey("open folders", LRUCache[str, _OpenFolders])


class Row(NamedTuple):
    """A sidebar row for a page or a folder."""

    key: str
    """The id by which a request to move the page or folder names it."""
    label: str
    kind: str
    address: str
    folder: str
    """The destination folder for anything that the user drags and drops on this row."""
    is_current: bool


@word_cache(maxsize=_MAX_CACHED_ROWS)
def _build_row(root: TreeRoot, path: str, child: Child) -> Row:
    key = TreeView.key_of(child)
    if isinstance(child, Folder):
        return Row(key, child.label, "folder", root.address(child.path), child.path, False)
    return Row(key, child.title or "Untitled", child.kind, f"/items/{key}", path, False)


@word_cache(maxsize=_MAX_CACHED_ROWS)
def _render_row(macro: Callable[[TreeRoot, Row], str], root: TreeRoot, row: Row) -> str:
    return macro(root, row)


class SidebarTrees:
    """The template's access to the sidebar's folder trees: which folders are open, and their rows."""

    def __init__(
        self,
        levels: Mapping[_FolderKey, FolderListing],
        tree: TreeView | None = None,
        item: Row | None = None,
    ) -> None:
        self._folder_listings = levels
        self._tree = tree
        self._item = item if item is not None and item.is_current else None

    def render_rows(
        self,
        root: TreeRoot,
        level: FolderListing,
        entry_macro: Callable[..., str],
        contents_macro: Callable[..., str],
    ) -> Markup:
        """Render the rows of one open folder (`level`), by calling the template's two macros.

        The loop is in Python because a loop in the template took half of the sidebar's rendering time.
        """
        rows = (
            entry_macro(root, row, contents_macro(self, root, row.folder))
            if row.kind == "folder" and self.level_of(root, row.folder)
            else _render_row(entry_macro, root, row)
            for row in self.rows_of(root, level)
        )
        return Markup("".join(rows))  # noqa: S704 - the macros escape

    def level_of(self, root: TreeRoot, path: str) -> FolderListing | None:
        return self._folder_listings.get((root, path))

    def has_more(self, level: FolderListing) -> bool:
        return level.has_more or len(level.children) > SIDEBAR_ROWS

    def rows_of(self, root: TreeRoot, level: FolderListing) -> Iterator[Row]:
        """Yield the first rows of an open folder. Always include the row that leads to the current view."""
        current_row = self._current_row(root, level.path)
        for child in level.children[:SIDEBAR_ROWS]:
            row = _build_row(root, level.path, child)
            if current_row is not None and row.key == current_row.key:
                yield current_row
                current_row = None
            elif isinstance(child, Folder) or not child.is_front:
                yield row
        if current_row is not None:
            yield current_row

    def _current_row(self, root: TreeRoot, path: str) -> Row | None:
        """Return the row in the folder `path` that leads to the current view, or None.

        That row is the viewed page or folder itself, or a folder above it.
        """
        tree = self._tree
        item = self._item
        paths = [level.path for level in tree.levels] if tree is not None and tree.root == root else []
        if tree is None or path not in paths:
            return None
        # A folder stands for its front page too.
        is_folder = item is None or tree.is_front_page(item.key)
        if path == tree.folder.path:
            return None if item is None or is_folder else item._replace(folder=path)
        subfolder = tree.levels[paths.index(path) + 1]
        is_current = is_folder and subfolder is tree.folder
        return Row(
            f"{subfolder.path}/",
            subfolder.label,
            "folder",
            root.address(subfolder.path),
            subfolder.path,
            is_current,
        )


def routes() -> list[WebRoute]:
    return [
        get("/tree", _toggle_folder, phone=True),
        get("/tree/events", _stream_tree_changes, phone=True),
        get("/sidebar", _refresh_sidebar, phone=True),
    ]


@web.middleware
async def insert_sidebar(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Insert the sidebar after the handler has run, so that only complete views pay for it."""
    request[TREE_STAMP] = request.app[CONTEXT].stamp()
    request[REVISION] = request.app[CONTEXT].revision()
    response = await handler(request)
    body = response.body if isinstance(response, web.Response) and RENDERED_TEMPLATE in request else None
    if (
        isinstance(response, web.Response)
        and isinstance(body, bytes)
        and COOKIE in request
        and _SIDEBAR_PLACEHOLDER in body
    ):
        response.body = body.replace(
            _SIDEBAR_PLACEHOLDER, (await _render_sidebar_recording_visit(request)).encode(errors="replace"), 1
        )
    return response


async def _render_sidebar_recording_visit(request: web.Request) -> str:
    """Render the sidebar of a complete view, and record the page and folder that the user views."""
    template, variables = request[RENDERED_TEMPLATE]
    tree: TreeView | None = variables.get("tree")
    if tree is not None and is_seen_by_user(request):
        _open_folders_of(request).branch = [(tree.root, level.path) for level in tree.levels]
    if (
        viewed_page := variables.get(_PAGE_VARIABLE_BY_TEMPLATE.get(template, ""))
    ) is not None and is_seen_by_user(request):
        await request.app[CONTEXT].items.shelf.record_view(viewed_page.item)
    item = variables.get("item")
    if item is not None:
        is_listed = not (item.attached_to or item.trashed)
        item = Row(item.item, item.title or "Untitled", item.kind, f"/items/{item.item}", TOP, is_listed)
    return await _render_sidebar(request, request.path, tree, item)


async def _refresh_sidebar(request: web.Request) -> web.StreamResponse:
    """Render the sidebar of an open view again, unless no folder tree has changed.

    The query parameter `stamp` has the trees' change count from the last rendering.
    """
    context = request.app[CONTEXT]
    query = request.query
    tree = None
    item = None
    if query.get("stamp") == str(request[TREE_STAMP]):
        return web.Response(status=204)
    collection_service = context.items.collections
    # The page or its team may be gone.
    with suppress(DomainError, ValueError):
        branch = None
        if "item" in query:
            item = Row(query["item"], "", "", "", TOP, False)
            branch = await collection_service.branch_of(item.key, limit=SIDEBAR_ROWS)
            for page in await context.items.shelf.describe_items(
                [parse_cid(item.key)] if "listed" in query else []
            ):
                item = Row(page.id, page.title or "Untitled", page.kind, f"/items/{page.id}", TOP, True)
        elif "path" in query:
            tree_request = TreeRequest(
                query.get("circle"), query.get("author"), query["path"], limit=SIDEBAR_ROWS
            )
            branch = await collection_service.branch(tree_request)
        tree = None if branch is None else TreeView(branch, await context.known_people())
    text = await _render_sidebar(request, query.get("here", "/"), tree, item)
    return web.Response(body=text.encode(errors="replace"), content_type="text/html", charset="utf-8")


async def _stream_tree_changes(request: web.Request) -> web.StreamResponse:
    async def read_stamp() -> str:
        return str(request.app[CONTEXT].stamp())

    return await send_changes(request, read_stamp)


async def _render_sidebar(
    request: web.Request, current_path: str, tree: TreeView | None, item: Row | None
) -> str:
    context = request.app[CONTEXT]
    open_folders = _open_folders_of(request)
    teams = context.items.collections.teams()
    view = context.social.people.view
    levels = {} if tree is None else {(tree.root, level.path): level for level in tree.levels}
    default_branch = [(TreeRoot(team.name), TOP) for team in teams[:1]]
    branch = list(levels) or (default_branch if open_folders.branch is None else open_folders.branch)
    favourites: list[Shelved] = []
    safety = None
    lists_in_use = ListsInUse()
    try:
        safety = request.get(SAFETY) or await context.services.safety.state()
        lists_in_use = await context.items.collections.used_lists()
        favourites = await context.items.shelf.favourites()
        levels |= await _load_folder_listings(
            request, [folder for folder in {*branch, *open_folders.expanded} if folder not in levels]
        )
    except Exception as error:
        # The view itself may be the one that says how to repair the store.
        explain_error(error, request)
    refresh_query = urlencode({"stamp": request[TREE_STAMP], "here": current_path})
    if item is not None:
        refresh_query += f"&item={quote(item.key)}{'&listed' * item.is_current}"
    elif tree is not None:
        refresh_query += f"&{tree.query}&path={quote(tree.folder.path)}"
    team_names = [name for team in teams for name in (team.name, *team.sections)]
    candidate_teams = (
        request.query.get("circle"),
        request.query.get("name"),
        *(root.circle for root, _ in branch),
    )
    return context.render_text(
        request,
        "sidebar.html",
        here=current_path,
        again=refresh_query,
        tree=tree,
        item=item,
        trees=SidebarTrees(levels, tree, item),
        teams=teams,
        team=next((name for name in (*candidate_teams, *team_names) if name in team_names), None),
        connections=sorted((view.name(person)[0], did_key(person)) for person in view.team_of_two_people),
        favourites=favourites,
        online=_count_online_people(context),
        safety=safety and describe_safety(safety, lambda time: format_relative_time(time, context.now())),
        used=lists_in_use,
        root_of=TreeRoot,
    )


async def _toggle_folder(request: web.Request) -> web.StreamResponse:
    """Send the rows of a folder that the user has opened, or record that the user has closed a folder."""
    query = request.query
    open_folders = _open_folders_of(request)
    folder = TreeRoot(query.get("circle") or None, query.get("author") or None), query.get("path", TOP)
    open_folders.expanded = [other for other in open_folders.expanded if other != folder][
        1 - _MAX_OPEN_FOLDERS :
    ]
    if "closed" in query:
        open_folders.branch = [other for other in open_folders.branch or () if other != folder]
        return web.Response(status=204)
    if not (levels := await _load_folder_listings(request, [folder])):
        raise web.HTTPNotFound
    open_folders.expanded.append(folder)
    return request.app[CONTEXT].render(
        request, "collection/rows.html", trees=SidebarTrees(levels), place=folder
    )


async def _load_folder_listings(
    request: web.Request, folders: list[_FolderKey]
) -> dict[_FolderKey, FolderListing]:
    tree_requests = [
        TreeRequest(root.circle, root.author, path, limit=SIDEBAR_ROWS) for root, path in folders
    ]
    levels = await request.app[CONTEXT].items.collections.list_folders(tree_requests) if tree_requests else []
    return {folder: level for folder, level in zip(folders, levels, strict=True) if level is not None}


def _count_online_people(context: WebContext) -> dict[str, int]:
    view = context.social.people.view
    people = context.social.people.online() - {view.me}
    colleagues = sum(any(person in members for members in view.colleagues.values()) for person in people)
    return {"colleagues": colleagues, "others": len(people) - colleagues}


def _open_folders_of(request: web.Request) -> _OpenFolders:
    return request.app[OPEN_FOLDERS].setdefault(request[COOKIE], _OpenFolders())
