"""Write: the editor for a new note, page or question."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.kinds import Kind
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import folder_meant
from pknd.faces.web.common.usual_readers import usual_readers
from pknd.faces.web.common.words import few
from pknd.faces.web.editors.draft_forms import opened
from pknd.faces.web.editors.editor import BLANK, Sheet, has_visual_editor, submitted
from pknd.faces.web.face import FACE, Face
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.titles import first_prose_line
from pknd.formats.capture.notes.unsaved_fields import unsaved_field_warnings
from pknd.library.publishing.uploads import hidden_names
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

_KINDS = {"note": Kind.NOTE, "question": Kind.QUESTION, "page": Kind.PAGE}
_ONWARD_TO_TEAMS = "teams"
"""The consent whose words name teams. A tab of an earlier release sends "yes", for friends only."""


def routes() -> list[web.RouteDef]:
    return [web.get("/write", _blank), web.post("/write", _write), web.get("/complete/folders", _folders)]


async def _blank(request: web.Request) -> web.StreamResponse:
    """Open an empty editor, or one that begins with what the address gives."""
    face = request.app[FACE]
    values = BLANK | {name: request.query.get(name, "") for name in ("title", "text", "tags", "folder")}
    values["kind"] = _KINDS.get(request.query.get("kind", ""), "")
    values["to"] = await usual_readers(request, request.query.get("to", ""))
    if values["kind"] == Kind.QUESTION and "onward" in request.query:
        values["onward"] = _ONWARD_TO_TEAMS
        if request.query.get("to") == TRUSTED:
            # "Ask my friends" must not choose the usual readers, who may be the public.
            values["to"] = TRUSTED
    return face.render(request, "write.html", **await opened(request, values), **await _context(face))


async def _folders(request: web.Request) -> web.StreamResponse:
    """List the paths and labels of the folders that a text for some readers can go into."""
    collections, to = request.app[FACE].library.collections, request.query.get("to", "")
    wanted = TreeRequest(to if to in collections.circle_names() else None, limit=1)
    tree = await collections.tree(wanted, include_circles=False)
    labels = await collections.folder_labels([(to, folder.path) for folder in tree.folders])
    return web.json_response([(path[1:], label) for (_, path), label in labels.items()])


async def _write(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        audience = sheet.values["to"]
        if not audience:
            raise DomainError(ErrorCode.BAD_REQUEST, "Choose who can read it.")
        if not (sheet.text.strip() or sheet.title or sheet.files):
            raise DomainError(ErrorCode.BAD_REQUEST, "There is nothing to publish yet.")
        if sheet.files:
            await asyncio.to_thread(_check_same_readers, sheet.text, audience)
        # A refused folder must not leave the files published.
        folder = await folder_meant(face, audience, sheet.values["folder"])
        text = await sheet.attach(audience)
        is_for_circle = any(one.name == audience for one in await face.circles())
        wanted = PublishRequest(
            text=text if text.strip() else sheet.title,
            title=sheet.title or await asyncio.to_thread(_title_from_files, sheet),
            tags=sheet.tags,
            folder=folder or None,
            kind=_KINDS.get(sheet.values["kind"], Kind.PAGE if is_for_circle else None),
            audience=audience,
            secret=sheet.values.get("secret") == "yes",
            onward=sheet.values["kind"] == "question" and sheet.values["onward"] == "yes",
            relays=sheet.values["kind"] == "question" and sheet.values["onward"] == _ONWARD_TO_TEAMS,
        )
        published = await face.library.items.publish(wanted)
        said = await asyncio.to_thread(capture_markdown, sheet.text, fallback_title="")
        differs = {"title": said.stated_title != published.title, "kind": said.kind != published.kind}
        overruled = [name for name, is_so in differs.items() if is_so]
        lost = await asyncio.to_thread(unsaved_field_warnings, sheet.text, overridden=overruled)
        return f"/items/{published.item}", (*published.warnings, *lost)

    return await submitted(request, save, "write.html", **await _context(face))


async def as_new(request: web.Request, reason: str) -> web.StreamResponse:
    """Offer the text and files of another editor's form as a new item."""

    blank = {"base": "", "start": "", "origin": "", "live": "", "place": "/write"}

    async def refuse(_: Sheet) -> tuple[str, Sequence[str]]:
        raise DomainError(ErrorCode.CONFLICT, reason)

    context = await _context(request.app[FACE])
    return await submitted(request, refuse, "write.html", blank, action="/write", **context)


async def _context(face: Face) -> dict[str, Any]:
    circles = await face.writable_circles()
    return {"near": await face.speakers(), "circles": circles, "has_visual": await has_visual_editor()}


def _title_from_files(sheet: Sheet) -> str | None:
    """Name a text by its files, if it has no words that pkn could make a title of."""
    note = capture_markdown(sheet.text, fallback_title="")
    if note.title or first_prose_line(note.excerpt or note.text or ""):
        return None
    # The text has the names of its files only until they are signed.
    hidden = hidden_names(sheet.text)
    return few([file.name for file in sheet.files if file.name not in hidden]) or None


def _check_same_readers(text: str, chosen: str) -> None:
    """Refuse a text that names other readers than its form: its files would go to those of the form."""
    note = capture_markdown(text, fallback_title="")
    stated = note.circle or note.audience or chosen
    if chosen != PRIVATE and stated.casefold() not in (PUBLIC, chosen.casefold()):
        raise DomainError(
            ErrorCode.CONFLICT,
            f'The text names its own audience, "{stated}". Choose the same readers.',
        )
