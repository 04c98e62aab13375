"""Views of a collection (the folder tree of a team or a person).

They show a folder with its front page, list recent changes, and move pages and folders.
"""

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
from pkn_protocol.control.steps import joined
from pkn_protocol.records.paths import TOP, trail, typed_path
from pknd.base.errors import DomainError
from pknd.frontends.web.common.trees import TreeView, expand_destination
from pknd.frontends.web.common.words import as_sentence
from pknd.frontends.web.context import (
    CONTEXT,
    ON_PHONE,
    KnownPeople,
    WebContext,
    form_field,
    query_number,
    redirect_to,
)
from pknd.frontends.web.news.watching import folder_watch_button
from pknd.frontends.web.pages.formatted import format_item_text
from pknd.frontends.web.pages.versions import mark_as_read, may_edit
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.teams.recent_changes import recent_change_lines
from pknd.items.editing.moves import no_such_folder_error
from pknd.storage.store.records.folders.trees import Folder

_MAX_LISTED_ENTRIES = 100
_CHANGES_PER_PAGE = 50
_MAX_UNMOVED_ITEM_WARNINGS = 10
_MAX_POSITIONS = 500
"""The most entries of a folder that the move form lists, for placing the moved entry among them."""
_FETCH_SECONDS = 2.0


def routes() -> list[WebRoute]:
    return [
        get("/mine", _go_to_own_page, phone=True),
        get("/folder", _show_folder, phone=True),
        get("/folder/questions", _show_unfiled_questions, phone=True),
        get("/recent", _show_recent_changes, phone=True),
        get("/move", _show_move_form, phone=True),
        post("/move", _handle_move, phone=True),
    ]


async def folder_context(
    context: WebContext, tree_request: TreeRequest, known_people: KnownPeople, *, skip: int = 0
) -> dict[str, Any]:
    """Gather the template context with which the templates in collection/ show one folder."""
    tree = TreeView(
        await context.items.collections.branch(replace(tree_request, limit=_MAX_LISTED_ENTRIES), skip=skip),
        known_people,
    )
    entries = tree.folder.entries
    titles = Counter(entry.title for entry in entries)
    variables: dict[str, Any] = {"tree": tree, "skip": skip, "titles": titles, "front": None, "text": None}
    variables["bell"] = await folder_watch_button(context, tree.root, tree.folder.path)
    variables["may_share"] = bool(tree.circle) and any(
        circle.admin and circle.name == tree.circle for circle in await context.joined_circles()
    )
    if entries and entries[0].is_front:
        front = await context.items.service.show(
            tree.key_of(entries[0]), fetch=True, timeout_s=_FETCH_SECONDS, related=False
        )
        text = await format_item_text(context, front)
        variables |= {
            "front": front,
            "text": text.html,
            "contents": text.outline,
            "may_edit": may_edit(front),
        }
        variables["stages"] = await context.network.deliveries.stages_of_page(front)
        variables["marks"] = await context.items.shelf.marks(front.item)
    return variables


def folder_request(query: Mapping[str, str], known_people: KnownPeople) -> TreeRequest:
    """Build the request for the folder that a URL's query names. The default is the user's own tree."""
    circle = query.get("circle") or None
    author = None if circle else query.get("author") or (known_people.me.id if known_people.me else None)
    return TreeRequest(circle, author, query.get("path", TOP), limit=TreeView.row_limit)


async def _go_to_own_page(request: web.Request) -> web.StreamResponse:
    return redirect_to(f"/people/{folder_request({}, await request.app[CONTEXT].known_people()).author}")


async def _show_folder(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    known_people = await context.known_people()
    tree_request = folder_request(request.query, known_people)
    variables = await folder_context(
        context, tree_request, known_people, skip=query_number(request.query, "skip")
    )
    folder = variables["tree"].folder
    if folder.path != TOP and not folder.children:
        if (path := await context.items.collections.renamed_path(tree_request)) is None:
            raise no_such_folder_error(folder.path)
        return redirect_to(str(request.rel_url.without_query_params("skip").update_query(path=path)))
    if variables["front"] is not None:
        await mark_as_read(request, variables["front"])
    return context.render(request, "collection/folder.html", near=known_people, **variables)


async def _show_unfiled_questions(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    collections = context.items.collections
    known_people = await context.known_people()
    tree_request = folder_request(request.query, known_people)
    skip = query_number(request.query, "skip")
    entries = await collections.unfiled_questions(
        replace(tree_request, limit=_MAX_LISTED_ENTRIES + 1), skip=skip
    )
    older_address = request.rel_url.update_query(skip=skip + _MAX_LISTED_ENTRIES)
    return context.render(
        request,
        "collection/questions.html",
        tree=TreeView(await collections.branch(tree_request), known_people),
        entries=entries[:_MAX_LISTED_ENTRIES],
        older_address=str(older_address) if len(entries) > _MAX_LISTED_ENTRIES else "",
    )


async def _show_recent_changes(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    known_people = await context.known_people()
    tree_request = folder_request(request.query, known_people)
    tree = TreeView(await context.items.collections.branch(tree_request), known_people)
    skip = query_number(request.query, "skip")
    change_lines = await recent_change_lines(context, tree_request, limit=_CHANGES_PER_PAGE, skip=skip)
    return context.render(
        request,
        "collection/recent.html",
        near=known_people,
        tree=tree,
        recent=change_lines,
        later=skip + _CHANGES_PER_PAGE,
    )


async def _show_move_form(request: web.Request, **variables: Any) -> web.StreamResponse:
    context = request.app[CONTEXT]
    known_people = await context.known_people()
    collections = context.items.collections
    item = None
    tree_request = folder_request(request.query, known_people)
    if ref := request.query.get("item"):
        item = await context.items.service.show(ref, fetch=False, timeout_s=_FETCH_SECONDS)
    item_branch = item and await collections.branch_of(item.id, limit=_MAX_POSITIONS)
    tree = TreeView(
        item_branch or await collections.branch(replace(tree_request, limit=_MAX_POSITIONS)), known_people
    )
    target_circles = await _target_circles(context, tree.circle, item)
    names = [] if ON_PHONE in request.app else [target_circle.name for target_circle in target_circles]
    return context.render(
        request,
        "collection/move.html",
        item=item,
        tree=tree,
        trees={name: await _subfolders(context, name) for name in names or [tree.circle or ""]},
        title="" if item else await collections.folder_title(tree_request),
        places=target_circles,
        **variables,
    )


async def _subfolders(context: WebContext, circle: str) -> dict[str, list[Folder]]:
    """Map the path of each folder in a tree to its direct subfolders."""
    subfolders = defaultdict(list)
    tree = await context.items.collections.tree(TreeRequest(circle or None, limit=1), include_circles=False)
    for folder in tree.folders:
        subfolders[trail(folder.path)[-2]].append(Folder(folder.path, folder.title))
    return subfolders


async def _target_circles(context: WebContext, circle: str | None, item: ItemDetail | None) -> list[Circle]:
    """List the circles to which the user may move a page or a folder from `circle`.

    These are the team that `circle` belongs to, and that team's restricted sections.
    """
    circles = await context.writable_circles()
    current = next((candidate for candidate in circles if candidate.name == circle), None)
    if current is None or not (current.admin or (item and item.decides and not item.joint)):
        return []
    circles_of_same_team = (
        candidate
        for candidate in circles
        if (candidate.team or candidate.name) == (current.team or current.name)
    )
    return sorted(circles_of_same_team, key=lambda relative: (bool(relative.team), relative.name))


async def _handle_move(request: web.Request) -> web.StreamResponse:
    """Move a page or a folder, by the form or by drag and drop.

    A drag-and-drop request sends the current view's URL in the field `viewed`, and gets a JSON reply.
    """
    context = request.app[CONTEXT]
    item = request.query.get("item")
    form = expand_destination(await context.read_form(request))
    if form_field(form, "to") not in ("", form_field(form, "circle")):
        # The form goes on to the plan, which is closed to phones.
        plan_url = f"/items/{quote(item, safe='')}/readers" if item else "/folder/readers"
        return web.Response(status=307, headers={"Location": plan_url})
    known_people = await context.known_people()
    tree_request = folder_request(request.query, known_people)
    collections = context.items.collections
    before_or_after, _, neighbour = form_field(form, "position").partition(":")
    move = MoveRequest(
        None,
        item,
        request.query.get("path"),
        tree_request.circle,
        before=neighbour if before_or_after == "before" else None,
        after=neighbour if before_or_after == "after" else None,
        first=before_or_after == "first",
        # An untouched field must not undo a colleague's new title.
        title=form_field(form, "title")
        if form_field(form, "title") != form_field(form, "old_title")
        else None,
        mine=tree_request.circle is None and (not item or "author" in request.query or "viewed" in form),
    )
    try:
        folder = await _read_destination(context, tree_request, form)
        if "parent" in form and folder and folder != typed_path(tree_request.folder):
            target_tree = TreeView(
                await collections.branch(replace(tree_request, folder=folder, limit=1)), known_people
            )
            if target_tree.folder.children and form_field(form, "merge") != folder:
                return await _show_move_form(request, status=409, merges=target_tree, typed=form)
        async with aclosing(
            collections.move(replace(move, to=folder, merge=form_field(form, "merge") == folder))
        ) as steps:
            [summary] = [step async for step in steps if isinstance(step, MoveSummary)]
    except DomainError as error:
        if "viewed" in form:
            way = ["To merge them, use “Rename or move”."] if error.code == ErrorCode.UNCONFIRMED else []
            return web.json_response({"warnings": [as_sentence(error.message), *way]})
        return await _show_move_form(request, status=422, trouble=error, typed=form)
    warnings = [*summary.notes, *unmoved_warnings(summary.left)]
    if "viewed" in form:
        next_url = await _address_after_move(context, known_people, form_field(form, "viewed"), summary.to)
        if next_url is not None:
            context.redirect_with_warnings(request, next_url, warnings)
        return web.json_response(
            {"to": summary.to, "onward": next_url, "warnings": [*map(as_sentence, warnings)]}
        )
    if item:
        return context.redirect_with_warnings(request, f"/items/{quote(item, safe='')}", warnings)
    return context.redirect_with_warnings(
        request,
        (await first_existing_folder(context, known_people, tree_request, summary.to, tree_request.folder))[
            1
        ],
        warnings,
    )


async def _read_destination(context: WebContext, source: TreeRequest, form: Mapping[str, Any]) -> str | None:
    """Read a move's destination from the form.

    For an item, that is the folder to move the item into. For a folder, it is the folder's new path.
    """
    if "parent" in form:
        parent = await context.items.collections.find_destination(source.circle, form_field(form, "parent"))
        new_path = typed_path(f"{parent}/{form_field(form, 'name')}")
        if (path := await context.items.collections.find_destination(source.circle, new_path)) == typed_path(
            source.folder
        ):
            return new_path  # a new spelling of its name
        if typed_path(source.folder) in trail(path)[1:-1]:
            raise DomainError(ErrorCode.BAD_REQUEST, "a folder cannot go inside itself", "choose another one")
        return path
    return form_field(form, "folder") if "folder" in form else None


def unmoved_warnings(unmoved: Sequence[UnmovedItem]) -> list[str]:
    warnings = [
        joined(f"“{unmoved_item.title}” stays where it was", unmoved_item.reason, ": ")
        for unmoved_item in unmoved[:_MAX_UNMOVED_ITEM_WARNINGS]
    ]
    return (
        [*warnings, f"{len(unmoved) - _MAX_UNMOVED_ITEM_WARNINGS} more stay there too"]
        if unmoved[_MAX_UNMOVED_ITEM_WARNINGS:]
        else warnings
    )


async def _address_after_move(
    context: WebContext, known_people: KnownPeople, viewed_url: str, new_path: str
) -> str | None:
    """Return the URL to go to if a move has made the viewed folder disappear, or else None.

    A folder disappears when it is moved, or when its last item is moved out.
    """
    if not viewed_url.startswith("/folder?"):
        return None
    tree_request = folder_request(dict(parse_qsl(viewed_url.partition("?")[2])), known_people)
    path, address = await first_existing_folder(
        context, known_people, tree_request, tree_request.folder, new_path
    )
    return None if path == tree_request.folder else address


async def first_existing_folder(
    context: WebContext, known_people: KnownPeople, tree_request: TreeRequest, *paths: str
) -> tuple[str, str]:
    """Return the path and URL of the first folder in `paths` that exists, or else of the tree's root."""
    for path in (*paths, TOP):
        tree = TreeView(
            await context.items.collections.branch(replace(tree_request, folder=path, limit=1)), known_people
        )
        if tree.folder.children:
            break
    return path, tree.address(tree.folder.path)
