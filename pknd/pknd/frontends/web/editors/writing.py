"""The Write view: the editor for a new note, page or question."""

import asyncio
import re
from collections.abc import Sequence
from typing import Any

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.kinds import Kind
from pknd.base.errors import DomainError
from pknd.formats.capture.notes.guesses import overrule_guess
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.titles import first_prose_line
from pknd.formats.capture.notes.unsaved_fields import unsaved_field_warnings
from pknd.frontends.web.common.usual_readers import choose_default_readers
from pknd.frontends.web.common.words import summarise_names
from pknd.frontends.web.context import CONTEXT, WebContext, form_field
from pknd.frontends.web.editors.draft_forms import editor_context
from pknd.frontends.web.editors.editor import BLANK_VALUES, EditorForm, handle_editor_form, has_visual_editor
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.items.publishing.uploads import hidden_names
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

_TIME_PATTERN = re.compile(r"[0-9]{1,16}")
_ITEM_KIND_BY_NAME = {"note": Kind.NOTE, "question": Kind.QUESTION, "page": Kind.PAGE}
_FORWARD_TO_TEAMS_CHOICE = "teams"
"""The value of the form field `onward` that lets a question be forwarded to friends and within teams."""


def routes() -> list[WebRoute]:
    return [
        get("/write", _open_new_editor, phone=True),
        post("/write", _publish_new_item, phone=True, when_removed=True),
        get("/complete/folders", _list_folder_completions, phone=True),
    ]


async def _open_new_editor(request: web.Request) -> web.StreamResponse:
    """Open the editor for a new item: empty, or filled from the query parameters."""
    context = request.app[CONTEXT]
    values = BLANK_VALUES | {
        name: request.query.get(name, "") for name in ("title", "text", "tags", "folder")
    }
    values["kind"] = _ITEM_KIND_BY_NAME.get(request.query.get("kind", ""), "")
    values["to"] = await choose_default_readers(request, request.query.get("to", ""))
    if values["kind"] == Kind.QUESTION and "onward" in request.query:
        values["onward"] = _FORWARD_TO_TEAMS_CHOICE
        if request.query.get("to") == TRUSTED:
            # "Ask my friends" must not choose the usual readers, who may be the public.
            values["to"] = TRUSTED
    return context.render(
        request,
        "write.html",
        **await editor_context(request, values),
        **await _build_new_item_context(context),
    )


async def _list_folder_completions(request: web.Request) -> web.StreamResponse:
    """List the paths and labels of the folders for a new text, as completions for the editor.

    The query parameter `to` names the text's audience.
    """
    collection_service = request.app[CONTEXT].items.collections
    audience = request.query.get("to", "")
    tree_request = TreeRequest(audience if audience in collection_service.circle_names() else None, limit=1)
    tree = await collection_service.tree(tree_request, include_circles=False)
    labels = await collection_service.folder_labels([(audience, folder.path) for folder in tree.folders])
    return web.json_response([(path[1:], label) for (_, path), label in labels.items()])


async def _publish_new_item(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]

    async def save(form: EditorForm) -> tuple[str, Sequence[str]]:
        audience = form.values["to"]
        if not audience:
            raise DomainError(ErrorCode.BAD_REQUEST, "Choose who can read it.")
        if not (form.text.strip() or form.title or form.files):
            raise DomainError(ErrorCode.BAD_REQUEST, "There is nothing to publish yet.")
        if form.files:
            await asyncio.to_thread(_check_same_readers, form.text, audience)
        # A refused folder must not leave the files published.
        folder = await context.items.collections.find_destination(audience, form.values["folder"])
        if folder and _TIME_PATTERN.fullmatch(opened := form.values["opened"]):
            # The folder may have been renamed while the user wrote.
            team = audience if audience in context.items.collections.circle_names() else None
            folder = await context.items.collections.path_now(TreeRequest(team, folder=folder), int(opened))
        text = await form.attach_files(audience)
        publish_request = PublishRequest(
            text=text if text.strip() else form.title,
            title=form.title or await asyncio.to_thread(_title_from_files, form),
            tags=form.tags,
            folder=folder or None,
            kind=_ITEM_KIND_BY_NAME.get(form.values["kind"]),
            audience=audience,
            copied_from=form.values.get("copied_from") or None,
            relays=form.values["kind"] == "question" and form.values["onward"] == _FORWARD_TO_TEAMS_CHOICE,
        )
        published = await context.items.service.publish(publish_request)
        parsed_note = await asyncio.to_thread(capture_markdown, form.text, fallback_title="")
        differs = {
            "title": parsed_note.stated_title != published.title,
            "kind": parsed_note.kind != published.kind,
        }
        overruled = [name for name, is_different in differs.items() if is_different]
        field_warnings = await asyncio.to_thread(unsaved_field_warnings, form.text, overridden=overruled)
        return f"/items/{published.item}", (*published.warnings, *field_warnings)

    return await handle_editor_form(request, save, "write.html", **await _build_new_item_context(context))


async def offer_as_new_item(request: web.Request, reason: str) -> web.StreamResponse:
    """Show a submitted edit in the editor for new items, so that the user can keep its text and files.

    `reason` tells the user why the original item cannot be edited.
    """

    overrides = {"base": "", "start": "", "origin": "", "live": "", "place": "/write"}
    overrides["copied_from"] = form_field(await request.app[CONTEXT].read_form(request), "item")

    async def refuse(_: EditorForm) -> tuple[str, Sequence[str]]:
        raise DomainError(ErrorCode.CONFLICT, reason)

    variables = await _build_new_item_context(request.app[CONTEXT])
    return await handle_editor_form(request, refuse, "write.html", overrides, action="/write", **variables)


async def _build_new_item_context(context: WebContext) -> dict[str, Any]:
    circles = await context.writable_circles()
    return {"near": await context.known_people(), "circles": circles, "has_visual": await has_visual_editor()}


def _title_from_files(form: EditorForm) -> str | None:
    """Make a title from the names of the attached files, if the text has no words for a title."""
    note = capture_markdown(form.text, fallback_title="")
    if note.title or first_prose_line(note.excerpt or note.text or ""):
        return None
    # The text has the names of its files only until they are signed.
    hidden_file_names = hidden_names(form.text)
    return summarise_names([file.name for file in form.files if file.name not in hidden_file_names]) or None


def _check_same_readers(text: str, form_audience: str) -> None:
    """Refuse a text whose front matter names a different audience than the form does.

    The attached files would go to the form's audience, and not to the text's.
    """
    note = overrule_guess(capture_markdown(text, fallback_title=""))
    stated_audience = note.circle or note.audience or form_audience
    if form_audience != PRIVATE and stated_audience.casefold() not in (PUBLIC, form_audience.casefold()):
        raise DomainError(
            ErrorCode.CONFLICT,
            f'The text names its own readers, "{stated_audience}": {note.audience_reason}. '
            "Choose the same readers.",
        )
