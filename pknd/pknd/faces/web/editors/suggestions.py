"""Views that suggest a change, decline a suggestion, and set whether friends can edit a page.

Accepting a suggestion is a merge, which `pages/versions.py` handles.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from aiohttp import web

from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pknd.faces.web.editors.draft_forms import editor_context
from pknd.faces.web.editors.editing import (
    build_edit_request,
    check_merge_outcome,
    edited_item_context,
    find_edited_item,
    load_editable_item,
)
from pknd.faces.web.editors.editor import EditorForm, handle_editor_form, item_to_values
from pknd.faces.web.face import FACE, form_field, redirect_to
from pknd.faces.web.routing import WebRoute, get, post


def routes() -> list[WebRoute]:
    return [
        get("/items/{item}/suggest", _open_suggestion_editor, phone=True),
        post("/items/{item}/suggest", _send_suggestion, phone=True, when_removed=True),
        post("/items/{item}/decline", _decline_suggestion, phone=True),
        post("/items/{item}/editors", _set_friends_can_edit),
    ]


async def _open_suggestion_editor(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    item = await load_editable_item(face, request.match_info["item"])
    # An admin decides on other people's items too, and may still prefer to suggest.
    if item.decides and (item.trust is Trust.SELF if item.begun_by is None else item.begun_by.own):
        return redirect_to(f"/items/{item.item}/edit")
    context = await editor_context(request, item_to_values(item), item, "suggest")
    return face.render(request, "suggest.html", **context, **await edited_item_context(face, item))


async def _send_suggestion(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if isinstance(result := await find_edited_item(request), web.StreamResponse):
        return result
    ref, item, outcome = result

    async def save(form: EditorForm) -> tuple[str, Sequence[str]]:
        await check_merge_outcome(face, item, outcome)
        change = replace(
            await build_edit_request(form, item),
            suggest=True,
            message=form.values["message"],
            tell_author=form.values["tell_author"] == "yes",
        )
        suggestion = await face.library.items.edit(ref, change)
        return f"/items/{suggestion.item}", suggestion.warnings

    context = await edited_item_context(face, item)
    return await handle_editor_form(request, save, "suggest.html", action=f"/items/{ref}/suggest", **context)


async def _decline_suggestion(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    declined = await face.library.editing.decline(form_field(await face.read_form(request), "suggestion"))
    return redirect_to(f"/items/{request.match_info['item']}#c-{declined.id}")


async def _set_friends_can_edit(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    kind = Kind.PAGE if form_field(await face.read_form(request), "friends") == "yes" else Kind.NOTE
    edited_item = await face.library.items.edit(request.match_info["item"], EditRequest(kind=kind))
    return redirect_to(f"/items/{edited_item.item}")
