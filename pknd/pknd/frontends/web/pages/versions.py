"""Views of an item's versions: history, comparison, merging and restoring."""

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import DIRECTLY, PAGE_LENGTH, EditRequest, ItemDetail
from pkn_protocol.control.pages import Merged, MergeRequest
from pkn_protocol.control.references import FIRST_VERSION
from pkn_protocol.text.conflict_tables import find_tables
from pkn_protocol.text.conflicts import find_two_way_conflicts, resolve_conflicts, split_lines
from pkn_protocol.text.keep_both import find_keepable
from pknd.base.errors import DomainError
from pknd.frontends.web.common.paging import Paging, requested_page
from pknd.frontends.web.common.trees import load_item_tree
from pknd.frontends.web.context import CONTEXT, form_field, query_number, redirect_to
from pknd.frontends.web.editors.draft_forms import editor_context
from pknd.frontends.web.editors.editing import choose_wording, edited_item_context
from pknd.frontends.web.editors.editor import BLANK_VALUES, EditorForm, handle_editor_form
from pknd.frontends.web.news.inbox import is_seen_by_user, mark_item_news_read
from pknd.frontends.web.pages.differences import parse_diff_blocks
from pknd.frontends.web.pages.formatted import format_changes
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.items.references import NoPreviousVersionError

_FETCH_SECONDS = 10.0


def routes() -> list[WebRoute]:
    return [
        get("/items/{item}/changes", _show_changes, phone=True),
        get("/items/{item}/history", _show_history, phone=True),
        post("/items/{item}/restore", _restore_version, phone=True),
        post("/items/{item}/drop", _drop_old_versions),
        get("/items/{item}/merge", _go_to_conflicts, phone=True),
        post("/items/{item}/merge", _merge_versions, phone=True, when_removed=True),
    ]


def may_edit(item: ItemDetail) -> bool:
    """Tell whether the user can write versions of an item."""
    return item.editing == DIRECTLY


async def mark_as_read(request: web.Request, item: ItemDetail) -> bool:
    """Record that the user is reading an item's current text.

    Return whether the text has changed since the user last read it.
    """
    if not is_seen_by_user(request) or item.id not in item.heads or item.text is None:
        return False
    return await request.app[CONTEXT].items.service.read_marks.record_reading(item.item, item.shown)


async def render_item_view(
    request: web.Request, template: str, item: ItemDetail, **variables: Any
) -> web.Response:
    """Render a view about an item, such as its history, with the item's position in the folder tree."""
    context = request.app[CONTEXT]
    known_people = await context.known_people_for(item)
    tree = await load_item_tree(context, item, known_people)
    return context.render(request, template, item=item, near=known_people, tree=tree, **variables)


async def _show_history(request: web.Request) -> web.StreamResponse:
    items = request.app[CONTEXT].items.service
    ref = request.match_info["item"]
    page = requested_page(request)
    item = await items.show(ref, fetch=False, timeout_s=0)
    history = await items.history(ref, page)
    paging = Paging(page, history.total)
    has_old_versions = await items.has_old_versions(item)
    lost_note_warnings: tuple[str, ...] = ()
    if has_old_versions or item.earlier:
        # The user may have no right to drop them, which the form then says.
        with contextlib.suppress(DomainError):
            lost_note_warnings = (await items.old_versions.preview_drop(item.item)).warnings
    return await render_item_view(
        request,
        "history.html",
        item,
        versions=history.versions,
        before_trash=history.before_trash,
        paging=paging,
        has_old_versions=has_old_versions,
        lost_notes=lost_note_warnings,
    )


async def _show_changes(request: web.Request) -> web.StreamResponse:
    """Compare two versions of an item. By default, compare the current text with the one last read.

    A link from the inbox has a version number in the query parameter `since`. That version is the starting
    point if the user has never read the item on this computer.
    """
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    items = context.items.service
    editing_service = context.items.editing
    from_ref = request.query.get("from") or None
    to_ref = request.query.get("to") or None
    if from_ref and to_ref and from_ref.isdecimal() and to_ref.isdecimal():
        from_ref, to_ref = sorted((from_ref, to_ref), key=lambda digits: (len(digits), digits))
    item = await items.show(ref, fetch=True, timeout_s=_FETCH_SECONDS)
    read_version = None
    if not (from_ref or to_ref) and item.id in item.heads:
        # The last read version may have been erased. Then the latest change is shown.
        with contextlib.suppress(DomainError):
            last_read = await items.read_marks.previously_read(item.item, item.shown)
            if not last_read and (since := query_number(request.query, "since")):
                read_version = await items.show(f"{item.item}@{since}", fetch=True, timeout_s=_FETCH_SECONDS)
            read_version = read_version or await items.show_versions(last_read, timeout_s=_FETCH_SECONDS)
            from_ref = read_version.id + FIRST_VERSION * (read_version.id == item.item)
    try:
        changes = await editing_service.compare_versions(ref, from_ref, to_ref, timeout_s=_FETCH_SECONDS)
    except NoPreviousVersionError:
        # A team's list of changes also links here for a member who cannot read the earlier versions.
        message = "This computer has no earlier version to compare with, so here is the current text."
        return context.redirect_with_warnings(request, f"/items/{item.item}", [message])
    except DomainError as error:
        if error.code != ErrorCode.NO_SUCH_ITEM:
            raise
        return context.redirect_with_warnings(request, f"/items/{item.item}/history", [error.message])
    before = read_version or await items.show_versions([changes.before.id], timeout_s=_FETCH_SECONDS)
    after = item if read_version else await items.show_versions([changes.after.id], timeout_s=_FETCH_SECONDS)
    if read_version or "since" in request.query:
        await mark_item_news_read(request, item.item)
        await mark_as_read(request, item)
    history = await items.history(ref, max(item.versions - changes.after.number, 0) // PAGE_LENGTH + 1)
    versions_between = [
        version
        for version in history.versions
        if changes.before.number < version.number <= changes.after.number
    ]
    shows_source = request.query.get("as") == "source" or before.text is None or after.text is None
    return await render_item_view(
        request,
        "changes.html",
        item,
        changes=changes,
        before=before,
        after=after,
        since_read=read_version is not None,
        may_edit=may_edit(item),
        text=None if shows_source else await format_changes(context, before, after),
        places=await asyncio.to_thread(lambda: list(parse_diff_blocks(changes.diff)))
        if shows_source
        else None,
        writers=[version for version in reversed(versions_between) if not version.hidden] or [changes.after],
        versions=history.versions,
    )


async def _restore_version(request: web.Request) -> web.StreamResponse:
    """Make an old version the newest one."""
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    await context.read_form(request)
    publish_result = await context.items.service.edit(ref, EditRequest(restore=True))
    return redirect_to(f"/items/{publish_result.item}")


async def _drop_old_versions(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if form_field(await context.read_form(request), "sure") != "yes":
        raise DomainError(ErrorCode.BAD_REQUEST, "say that you are sure")
    drop_result = await context.items.service.old_versions.drop(request.match_info["item"])
    return redirect_to(f"/items/{drop_result.item}")


async def _go_to_conflicts(request: web.Request) -> web.StreamResponse:
    """Redirect to the item's view, which shows its conflicts and unmerged versions."""
    item = await request.app[CONTEXT].items.service.show(request.match_info["item"], fetch=False, timeout_s=0)
    return redirect_to(f"/items/{item.item}#wordings")


async def _merge_versions(request: web.Request) -> web.StreamResponse:
    """Resolve a merge conflict, or merge something into an item.

    What is merged can be another version, a suggested change, or a cutting (somebody's copy or excerpt of the
    item).
    """
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    fields = await context.read_form(request)
    other_refs = tuple(form_field(fields, "merged").split())
    text = None
    if "text" in fields:
        return await _merge_from_editor(request, other_refs)
    if choice := form_field(fields, "keep"):
        return context.redirect_with_warnings(
            request, f"/items/{ref}#wordings", await choose_wording(context, ref, choice)
        )
    if other_head := form_field(fields, "take") or form_field(fields, "discard"):
        item = await context.items.service.show(ref, fetch=False, timeout_s=0)
        if other_head not in item.heads or other_head in item.shown:
            raise DomainError(ErrorCode.CONFLICT, "the versions have changed meanwhile", "look at them again")
        if "discard" in fields:
            published = await context.items.editing.discard(item.item, [other_head])
            return context.redirect_with_warnings(request, f"/items/{item.item}", published.warnings)
        other_refs = tuple(
            version_id + FIRST_VERSION * (version_id == item.item) for version_id in (*item.shown, other_head)
        )
    elif other_ref := form_field(fields, "cutting") or form_field(fields, "suggestion"):
        other_refs = (other_ref,)
    elif other_refs and "write" not in fields:
        attempt = await context.items.editing.merge(ref, MergeRequest(other_refs), timeout_s=_FETCH_SECONDS)
        if attempt.published is not None:
            return redirect_to(f"/items/{attempt.item}")
        lines = split_lines(attempt.text or "")
        choices = [
            (pair, form_field(fields, f"place-{index}"))
            for index, (pair, _) in enumerate(find_two_way_conflicts(lines))
        ]
        if not len(choices) == sum(name.startswith("place-") for name in fields) == attempt.conflicts:
            raise DomainError(ErrorCode.CONFLICT, "the versions have changed meanwhile", "look at them again")
        text = resolve_conflicts(lines, [(pair, {"one": 0, "other": 1}.get(pick)) for pair, pick in choices])
    merged = await context.items.editing.merge(
        ref, MergeRequest(other_refs, text=text), timeout_s=_FETCH_SECONDS
    )
    if merged.published is not None:
        return context.redirect_with_warnings(request, f"/items/{merged.item}", merged.published.warnings)
    detail = await context.items.service.show(ref, fetch=False, timeout_s=_FETCH_SECONDS)
    return await _show_conflicts(request, detail, merged, in_editor="write" in fields)


async def _show_conflicts(
    request: web.Request, detail: ItemDetail, merged: Merged, *, in_editor: bool = False
) -> web.StreamResponse:
    """Let the user resolve merge conflicts: by choosing a wording for each conflict, or in the editor."""
    context = request.app[CONTEXT]
    lines = split_lines(merged.text or "")
    if in_editor or len(pairs := find_two_way_conflicts(lines)) != merged.conflicts:
        values = BLANK_VALUES | {"text": merged.text or "", "merged": " ".join(merged.merged)}
        variables = await editor_context(request, values, detail, values["merged"])
        return context.render(request, "join.html", **variables, **await edited_item_context(context, detail))
    conflicts = [conflict for conflict, _ in pairs]
    keepable = await asyncio.to_thread(find_keepable, lines, conflicts)
    tables = await asyncio.to_thread(find_tables, lines, conflicts)
    return context.render(
        request,
        "merge.html",
        item=detail,
        merged=merged,
        lines=lines,
        pairs=pairs,
        keepable=keepable,
        tables=tables,
    )


async def _merge_from_editor(request: web.Request, other_refs: tuple[str, ...]) -> web.StreamResponse:
    """Merge versions into the text that the user wrote in the editor."""
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    item = await context.items.service.show(ref, fetch=False, timeout_s=_FETCH_SECONDS)

    async def save(sheet: EditorForm) -> tuple[str, Sequence[str]]:
        merge_request = MergeRequest(other_refs, text=await sheet.attach_files(item))
        merged = await context.items.editing.merge(ref, merge_request, timeout_s=_FETCH_SECONDS)
        if merged.published is None:
            raise DomainError(ErrorCode.CONFLICT, "The text still has marks. Take them out.")
        return f"/items/{merged.item}", merged.published.warnings

    return await handle_editor_form(request, save, "join.html", **await edited_item_context(context, item))
