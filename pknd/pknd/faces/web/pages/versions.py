"""Views of versions: what changed, joining two versions, and bringing one back."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import DIRECTLY, PAGE_LENGTH, EditRequest, ItemDetail
from pkn_protocol.control.pages import Merged, MergeRequest
from pkn_protocol.control.references import FIRST_VERSION
from pkn_protocol.text.conflicts import find_two_way_conflicts, resolve_conflicts, split_lines
from pknd.base.errors import DomainError
from pknd.faces.web.common.paging import Paging, asked_page
from pknd.faces.web.common.trees import tree_around
from pknd.faces.web.editors.draft_forms import opened
from pknd.faces.web.editors.editing import context_of, write_choice
from pknd.faces.web.editors.editor import BLANK, Sheet, submitted
from pknd.faces.web.face import FACE, field, go_to, number
from pknd.faces.web.news.inbox import is_read, read_entries
from pknd.faces.web.pages.differences import places
from pknd.faces.web.pages.formatted import formatted_changes

_WAIT_SECONDS = 10.0


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/changes", _changes),
        web.get("/items/{item}/history", _history),
        web.post("/items/{item}/restore", _restore),
        web.post("/items/{item}/drop", _drop),
        web.get("/items/{item}/merge", _merge),
        web.post("/items/{item}/merge", _join),
    ]


def may_edit(item: ItemDetail) -> bool:
    """Tell whether the user can write versions of an item."""
    return item.editing == DIRECTLY


async def note_read(request: web.Request, item: ItemDetail) -> bool:
    """Note that the user reads an item's current text. Return whether it has changed since the last time."""
    if not is_read(request) or item.id not in item.heads or item.text is None:
        return False
    return await request.app[FACE].library.items.read_marks.record_reading(item.item, item.shown)


async def render_about(request: web.Request, template: str, item: ItemDetail, **context: Any) -> web.Response:
    """Render a view that belongs to an item, at the item's place in the tree."""
    face = request.app[FACE]
    near = await face.speakers_of(item)
    tree = await tree_around(face, item, near)
    return face.render(request, template, item=item, near=near, tree=tree, **context)


async def _history(request: web.Request) -> web.StreamResponse:
    items, ref, page = request.app[FACE].library.items, request.match_info["item"], asked_page(request)
    item, history = await items.show(ref, fetch=False, timeout_s=0), await items.history(ref, page)
    paging, has_old = Paging(page, history.total), await items.has_old_versions(item)
    lost_notes: tuple[str, ...] = ()
    if has_old and item.conversation:
        # The user may have no right to drop them, which the form then says.
        with contextlib.suppress(DomainError):
            lost_notes = (await items.old_versions.preview_drop(item.item)).warnings
    return await render_about(
        request,
        "history.html",
        item,
        versions=history.versions,
        paging=paging,
        has_old_versions=has_old,
        lost_notes=lost_notes,
    )


async def _changes(request: web.Request) -> web.StreamResponse:
    """Compare two versions. Without any, compare the text with the one that the user read before it.

    An entry of the inbox gives `since`, the number of the version for a user who has read none here.
    """
    face, ref = request.app[FACE], request.match_info["item"]
    items, editing = face.library.items, face.library.editing
    first, last = request.query.get("from") or None, request.query.get("to") or None
    if first and last and first.isdecimal() and last.isdecimal():
        first, last = sorted((first, last), key=lambda one: (len(one), one))
    item = await items.show(ref, fetch=True, timeout_s=_WAIT_SECONDS)
    read = None
    if not (first or last) and item.id in item.heads:
        # The version that was read may have been erased. Then the last step is shown.
        with contextlib.suppress(DomainError):
            last_read = await items.read_marks.previously_read(item.item, item.shown)
            if not last_read and (since := number(request.query, "since")):
                read = await items.show(f"{item.item}@{since}", fetch=True, timeout_s=_WAIT_SECONDS)
            read = read or await items.show_versions(last_read, timeout_s=_WAIT_SECONDS)
            first = read.id + FIRST_VERSION * (read.id == item.item)
    changes = await editing.compare_versions(ref, first, last, timeout_s=_WAIT_SECONDS)
    before = read or await items.show_versions([changes.before.id], timeout_s=_WAIT_SECONDS)
    after = item if read else await items.show_versions([changes.after.id], timeout_s=_WAIT_SECONDS)
    if read or "since" in request.query:
        await read_entries(request, item.item)
        await note_read(request, item)
    history = await items.history(ref, max(item.versions - changes.after.number, 0) // PAGE_LENGTH + 1)
    between = [one for one in history.versions if changes.before.number < one.number <= changes.after.number]
    is_source = request.query.get("as") == "source" or before.text is None or after.text is None
    return await render_about(
        request,
        "changes.html",
        item,
        changes=changes,
        before=before,
        after=after,
        since_read=read is not None,
        may_edit=may_edit(item),
        text=None if is_source else await formatted_changes(face, before, after),
        places=await asyncio.to_thread(lambda: list(places(changes.diff))) if is_source else None,
        writers=[one for one in reversed(between) if not one.hidden] or [changes.after],
        versions=history.versions,
    )


async def _restore(request: web.Request) -> web.StreamResponse:
    """Make an old version the newest one."""
    face, ref = request.app[FACE], request.match_info["item"]
    await face.form(request)
    published = await face.library.items.edit(ref, EditRequest(restore=True))
    return go_to(f"/items/{published.item}")


async def _drop(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if field(await face.form(request), "sure") != "yes":
        raise DomainError(ErrorCode.BAD_REQUEST, "say that you are sure")
    dropped = await face.library.items.old_versions.drop(request.match_info["item"])
    return go_to(f"/items/{dropped.item}")


async def _merge(request: web.Request) -> web.StreamResponse:
    """Lead to the item, whose view has its conflicts and the versions beside its text."""
    item = await request.app[FACE].library.items.show(request.match_info["item"], fetch=False, timeout_s=0)
    return go_to(f"/items/{item.item}#wordings")


async def _join(request: web.Request) -> web.StreamResponse:
    """Settle a conflict, or merge a version, cutting or suggestion."""
    face, ref = request.app[FACE], request.match_info["item"]
    fields = await face.form(request)
    others, text = tuple(field(fields, "merged").split()), None
    if "text" in fields:
        return await _join_written(request, others)
    if choice := field(fields, "keep"):
        return face.saved(request, f"/items/{ref}#wordings", await write_choice(face, ref, choice))
    if beside := field(fields, "take") or field(fields, "discard"):
        item = await face.library.items.show(ref, fetch=False, timeout_s=0)
        if beside not in item.heads or beside in item.shown:
            raise DomainError(ErrorCode.CONFLICT, "the versions have changed meanwhile", "look at them again")
        if "discard" in fields:
            published = await face.library.editing.discard(item.item, [beside])
            return face.saved(request, f"/items/{item.item}", published.warnings)
        others = tuple(one + FIRST_VERSION * (one == item.item) for one in (*item.shown, beside))
    elif other := field(fields, "cutting") or field(fields, "suggestion"):
        others = (other,)
    elif others and "write" not in fields:
        first = await face.library.editing.merge(ref, MergeRequest(others), timeout_s=_WAIT_SECONDS)
        if first.published is not None:
            return go_to(f"/items/{first.item}")
        lines = split_lines(first.text or "")
        picked = [
            (pair, field(fields, f"place-{at}")) for at, (pair, _) in enumerate(find_two_way_conflicts(lines))
        ]
        if not len(picked) == sum(name.startswith("place-") for name in fields) == first.conflicts:
            raise DomainError(ErrorCode.CONFLICT, "the versions have changed meanwhile", "look at them again")
        text = resolve_conflicts(lines, [(pair, {"one": 0, "other": 1}.get(pick)) for pair, pick in picked])
    merged = await face.library.editing.merge(ref, MergeRequest(others, text=text), timeout_s=_WAIT_SECONDS)
    if merged.published is not None:
        return face.saved(request, f"/items/{merged.item}", merged.published.warnings)
    detail = await face.library.items.show(ref, fetch=False, timeout_s=_WAIT_SECONDS)
    return await _ask(request, detail, merged, in_editor="write" in fields)


async def _ask(
    request: web.Request, detail: ItemDetail, merged: Merged, *, in_editor: bool = False
) -> web.StreamResponse:
    """Let the user settle conflicts: by a choice in each place, or in the editor."""
    face, lines = request.app[FACE], split_lines(merged.text or "")
    if in_editor or len(pairs := find_two_way_conflicts(lines)) != merged.conflicts:
        values = BLANK | {"text": merged.text or "", "merged": " ".join(merged.merged)}
        context = await opened(request, values, detail, values["merged"])
        return face.render(request, "join.html", **context, **await context_of(face, detail))
    return face.render(request, "merge.html", item=detail, merged=merged, lines=lines, pairs=pairs)


async def _join_written(request: web.Request, others: tuple[str, ...]) -> web.StreamResponse:
    """Join versions by a text from the editor."""
    face, ref = request.app[FACE], request.match_info["item"]
    item = await face.library.items.show(ref, fetch=False, timeout_s=_WAIT_SECONDS)

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        wanted = MergeRequest(others, text=await sheet.attach(item))
        merged = await face.library.editing.merge(ref, wanted, timeout_s=_WAIT_SECONDS)
        if merged.published is None:
            raise DomainError(ErrorCode.CONFLICT, "The text still has marks. Take them out.")
        return f"/items/{merged.item}", merged.published.warnings

    return await submitted(request, save, "join.html", **await context_of(face, item))
