"""Edit: the editor for the next version of an item."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import (
    BY_SUGGESTION,
    NOT_AT_ALL,
    EditRequest,
    ItemDetail,
    Published,
    TextState,
)
from pkn_protocol.records.ids import cid_text
from pkn_protocol.text.conflicts import MAX_WORDINGS, resolve_conflict
from pkn_protocol.text.merge import count_conflicts
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import tree_around
from pknd.faces.web.common.words import sentence
from pknd.faces.web.editors.draft_forms import after_its_page, happened, opened, start_of
from pknd.faces.web.editors.editor import Sheet, has_visual_editor, leave, submitted, takes_files, values_of
from pknd.faces.web.editors.writing import as_new
from pknd.faces.web.face import FACE, Face, field, go_to
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.headings import title_heading
from pknd.formats.html.tasks import set_task_done
from pknd.library.contents.hidden_comments import copy_hidden_comments
from pknd.library.drafts.rebasing import RebaseStatus
from pknd.library.drafts.service import RebasedDraft
from pknd.library.live.point import draft_point_of
from pknd.library.versions.editors import not_editable_error

_FETCH_SECONDS = 10.0
_CHOICES: dict[str, int | None] = {"all": None, **{str(at): at for at in range(MAX_WORDINGS)}}


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/edit", _open),
        web.post("/items/{item}/edit", _edit),
        web.post("/items/{item}/tasks", _tick),
    ]


async def editable(face: Face, ref: str) -> ItemDetail:
    """Fetch an item with its whole text, as its editor needs it."""
    item = await face.library.items.show(ref, fetch=True, timeout_s=_FETCH_SECONDS, hidden=True)
    if item.kind == "bookmark" and not item.size:
        item = replace(item, text="", text_state=TextState.WHOLE)
    if item.text is None or item.text_state is not TextState.WHOLE:
        raise DomainError(ErrorCode.CONFLICT, "Its text cannot be edited here: it is too long, or none.")
    if item.editing == NOT_AT_ALL:
        raise DomainError(ErrorCode.NOT_YOURS, "You cannot change it, because you are no longer in its team.")
    return item.for_editor()


async def _open(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    item = await editable(face, request.match_info["item"])
    if item.reader or (item.editing == BY_SUGGESTION and item.item in face.library.drafts.drafted_items):
        return go_to(str(request.rel_url.with_path(f"/items/{item.item}/suggest", keep_query=True)))
    if item.editing == BY_SUGGESTION:
        raise not_editable_error(item.kind, item.item, in_circle=item.in_circle)
    current, place, origin = item, "edit", ""
    if item.id not in item.heads:
        # The old text takes the place of the current one.
        current = await face.library.items.show(item.item, fetch=True, timeout_s=_FETCH_SECONDS)
        origin = await start_of(face, replace(item, shown=(item.id,)))
        item, place = replace(item, shown=current.shown), item.id
    context = await opened(request, {**values_of(item), "origin": origin}, current, place)
    return face.render(request, "edit.html", **context, **await _edit_context(face, item))


async def _edit(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if isinstance(found := await edited_in(request), web.StreamResponse):
        return found
    ref, item, outcome = found

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        address, said = await publish(sheet)
        if names := sheet.values.get("left_out"):
            said = (*said, f"Changes that {names} discarded are left out.")
        return address, said

    async def publish(sheet: Sheet) -> tuple[str, Sequence[str]]:
        await check_outcome(face, item, outcome)
        draft, point, live = outcome.draft, draft_point_of(sheet.form.draft), face.library.live
        if point.key and sheet.values["head"]:
            try:
                change = await change_in(sheet, item)
                return _left(await live.publish(ref, point.key.hex(), sheet.values["head"], change))
            except DomainError as error:
                if error.code != ErrorCode.NO_SUCH_ITEM:
                    raise
        sheet.take(draft)
        if outcome.is_redundant and point.clock and not sheet.files:
            return f"/items/{item.item}", ()
        change, point = await change_in(sheet, item), draft_point_of(draft)
        if point.has_cowriters and draft.base is not None:
            return _left(await live.publish_detached(ref, draft.base, point, change))
        return _left(await face.library.items.edit(ref, change))

    context = await _edit_context(face, item)
    # The user may have become a reader while typing. The refused text comes back as a suggestion.
    editor = "suggest" if item.reader else "edit"
    return await submitted(request, save, f"{editor}.html", action=f"/items/{ref}/{editor}", **context)


def _left(published: Published) -> tuple[str, Sequence[str]]:
    return f"/items/{published.item}", published.warnings


async def edited_in(request: web.Request) -> tuple[str, ItemDetail, RebasedDraft] | web.StreamResponse:
    """Find the item that a sent form changes by now, with its reference. Answer the form if it is gone."""
    face, ref = request.app[FACE], request.match_info["item"]
    sheet, drafts = Sheet(face, await face.form(request)), face.library.drafts
    outcome = await drafts.rebase_form(sheet.form)
    if sheet.values["in_team"] or (outcome.page and outcome.page.state.ended):
        outcome = (
            await drafts.rebase_when_ready(sheet.form) if outcome.status is RebaseStatus.WAITS else outcome
        )
        if outcome.status is RebaseStatus.ENDED:
            return leave(request, *await after_its_page(face, outcome))
        if outcome.status is RebaseStatus.WAITS and outcome.page and outcome.page.is_gone:
            await sheet.receive_files()
            await sheet.keep()
            return leave(
                request, "/drafts", ["Nothing was published, since the page's new text has not arrived."]
            )
    if outcome.status is RebaseStatus.MERGED and outcome.draft.base is not None:
        ref = cid_text(outcome.draft.base.item)
    try:
        return ref, await face.library.items.show(ref, fetch=False, timeout_s=_FETCH_SECONDS), outcome
    except DomainError as error:
        if error.code not in (ErrorCode.RETRACTED, ErrorCode.NO_SUCH_ITEM):
            raise
        return await as_new(request, "It is no longer here. You can keep your text as a new one.")


async def check_outcome(face: Face, item: ItemDetail, outcome: RebasedDraft) -> None:
    """Refuse a form whose writer must first see its new readers, or its merge with the surviving text."""
    draft, start = outcome.draft, outcome.original_base
    if outcome.status is not RebaseStatus.MERGED or start is None:
        return
    if cid_text(start.item) != item.item:
        advice = await face.readers(item, await face.speakers())
    elif count_conflicts(draft.content.text) > item.conflicts:
        advice = "Some places now have two wordings. Choose one in each."
    else:
        return
    raise DomainError(ErrorCode.CONFLICT, f"Nothing is published yet. {happened(draft.cause)} {advice}")


async def change_in(sheet: Sheet, item: ItemDetail) -> EditRequest:
    """Read the edit of an item in a form."""
    return EditRequest(
        text=_with_line_ends_of(item.text or "", await sheet.attach(item)),
        title=sheet.title or None,
        tags=sheet.tags,
        shown=tuple(sheet.values["base"].split()),
    )


def _with_line_ends_of(old: str, text: str) -> str:
    """Give a text from Windows its line ends again. A form cannot tell them apart."""
    is_windows = 2 * old.count("\r\n") > old.count("\n")
    return text.replace("\n", "\r\n") if is_windows else text


async def context_of(face: Face, item: ItemDetail) -> dict[str, Any]:
    """Gather what editor.html shows of the item that is edited."""
    near = await face.speakers()
    readers = await face.readers(item, near)
    return {
        "near": near,
        "item": item,
        "readers": readers,
        "tree": await tree_around(face, item, near),
        "team": next((one.name for one in await face.circles() if one.name == item.audience), ""),
        "takes_no_files": not takes_files(item),
        "has_visual": takes_files(item) and await has_visual_editor(),
    }


async def _edit_context(face: Face, item: ItemDetail) -> dict[str, Any]:
    context = await context_of(face, item)
    # An earlier version replaces the text, so it cannot be a part of the shared draft.
    may_share = context["has_visual"] and item.in_circle and item.id in item.heads
    return context | {"is_shared": may_share and await face.library.live.can_edit_live(item.item)}


def may_tick(item: ItemDetail) -> bool:
    """Tell whether a click may change the text: tick a task, or choose a wording."""
    is_current = item.id in item.heads and item.text_state is TextState.WHOLE
    return is_current and item.trashed is None and item.editing not in (BY_SUGGESTION, NOT_AT_ALL)


async def _tick(request: web.Request) -> web.StreamResponse:
    """Tick a task, or open it again. The script asks for JSON, and stays in its view."""
    face, ref = request.app[FACE], request.match_info["item"]
    fields = await face.form(request)
    task = field(fields, "done") or field(fields, "open")
    ticking = _write_tick(face, ref, task, done="done" in fields)
    if request.headers.get("Accept") != "application/json":
        return face.saved(request, f"/items/{ref}#task-{task}", await ticking)
    try:
        is_saved, said = True, await ticking
    except DomainError as error:
        is_saved, said = False, [error.message]
    message = " ".join(map(sentence, said))
    return web.json_response({"saved": is_saved, "message": message})


async def _write_tick(face: Face, ref: str, task: str, *, done: bool) -> list[str]:
    return await _rewrite(face, ref, "task", lambda item: set_task_done(item.text or "", task, done=done))


async def write_choice(face: Face, ref: str, choice: str) -> list[str]:
    """Keep the wording that a button names, and return warnings."""
    name, _, kept = choice.partition(".")
    # The buttons name the places of the text without the user's hidden comments.
    shared = (await face.library.items.show(ref, fetch=False, timeout_s=0)).for_editor()

    def chosen(item: ItemDetail) -> str | None:
        if kept not in _CHOICES or item.shown != shared.shown:
            return None
        text = resolve_conflict(shared.text or "", name, _CHOICES[kept])
        if text is None or item.text == shared.text:
            return text
        return copy_hidden_comments(item.text or "", text, item.media_type)

    return await _rewrite(face, ref, "place", chosen)


async def _rewrite(
    face: Face, ref: str, part: str, change_of: Callable[[ItemDetail], str | None]
) -> list[str]:
    """Change one part of the current text. `change_of` returns None if the part is gone."""
    item = await editable(face, ref)
    if item.trashed is not None:
        raise DomainError(ErrorCode.CONFLICT, "This page was moved to the trash meanwhile. Restore it first.")
    text = await asyncio.to_thread(change_of, item)
    if text is None:
        raise DomainError(ErrorCode.CONFLICT, f"This {part} was changed meanwhile. Load the page again.")
    if text == item.text:
        return []
    title = await asyncio.to_thread(_title_after, item, text)
    change = EditRequest(text=text, title=title, tags=item.tags, shown=item.shown)
    published = await face.library.items.edit(ref, change)
    # Other warnings are about the words of the text, which a click leaves alone.
    return list(published.warnings) if item.source_file or published.kind == "comment" else []


def _title_after(item: ItemDetail, text: str) -> str:
    """Let the title follow a choice among the wordings of the heading."""
    before = item.text or ""
    was_disputed = f"# {item.title}" in before.splitlines() and not title_heading(before)
    return (was_disputed and title_heading(without_comments(text))) or item.title
