"""Views that suggest a change, decline a suggestion, and set whether its readers can edit a text.

Accepting a suggestion is a merge, which `pages/versions.py` handles.
"""

from collections.abc import Sequence
from dataclasses import replace

from aiohttp import web

from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pknd.frontends.web.context import CONTEXT, form_field, redirect_to
from pknd.frontends.web.editors.draft_forms import editor_context
from pknd.frontends.web.editors.editing import (
    build_edit_request,
    check_merge_outcome,
    edited_item_context,
    find_edited_item,
    load_editable_item,
)
from pknd.frontends.web.editors.editor import EditorForm, handle_editor_form, item_to_values
from pknd.frontends.web.routing import WebRoute, get, post


def routes() -> list[WebRoute]:
    return [
        get("/items/{item}/suggest", _open_suggestion_editor, phone=True),
        post("/items/{item}/suggest", _send_suggestion, phone=True, when_removed=True),
        post("/items/{item}/decline", _decline_suggestion, phone=True),
        post("/items/{item}/editors", _set_readers_can_edit),
    ]


async def _open_suggestion_editor(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    item = await load_editable_item(context, request.match_info["item"])
    # An admin decides on other people's items too, and may still prefer to suggest.
    if item.decides and (item.trust is Trust.SELF if item.begun_by is None else item.begun_by.own):
        return redirect_to(f"/items/{item.item}/edit")
    variables = await editor_context(request, item_to_values(item), item, "suggest")
    return context.render(request, "suggest.html", **variables, **await edited_item_context(context, item))


async def _send_suggestion(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if isinstance(result := await find_edited_item(request), web.StreamResponse):
        return result
    ref, item, outcome = result

    async def save(form: EditorForm) -> tuple[str, Sequence[str]]:
        await check_merge_outcome(context, item, outcome)
        change = replace(
            await build_edit_request(form, item),
            suggest=True,
            message=form.values["message"],
            tell_author=form.values["tell_author"] == "yes",
        )
        suggestion = await context.items.service.edit(ref, change)
        return f"/items/{suggestion.item}", suggestion.warnings

    variables = await edited_item_context(context, item)
    return await handle_editor_form(
        request, save, "suggest.html", action=f"/items/{ref}/suggest", **variables
    )


async def _decline_suggestion(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    declined = await context.items.editing.decline(form_field(await context.read_form(request), "suggestion"))
    return redirect_to(f"/items/{request.match_info['item']}#c-{declined.id}")


async def _set_readers_can_edit(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    kind = Kind.PAGE if form_field(await context.read_form(request), "readers") == "yes" else Kind.NOTE
    edited_item = await context.items.service.edit(request.match_info["item"], EditRequest(kind=kind))
    return redirect_to(f"/items/{edited_item.item}")
