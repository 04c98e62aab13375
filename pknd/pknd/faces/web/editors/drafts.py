"""Drafts: their list, and the routes by which editors save and discard them."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from urllib.parse import quote

from aiohttp import web
from markupsafe import Markup

from pkn_protocol.control.drafts import Draft
from pkn_protocol.media_types import media_type_for
from pkn_protocol.records.ids import cid_text, did_key, parse_cid
from pknd.base.errors import DomainError
from pknd.faces.control.replies import explained
from pknd.faces.web.common.words import sentence
from pknd.faces.web.editors.draft_forms import NEW, after_its_page, happened
from pknd.faces.web.editors.editor import Sheet, leave
from pknd.faces.web.editors.preview import preview_of
from pknd.faces.web.face import FACE, Face, field, own_address
from pknd.faces.web.pages.differences import places
from pknd.formats.html.diff import diff_html
from pknd.library.drafts.listing import diff_from_published
from pknd.library.drafts.rebasing import RebaseStatus
from pknd.storage.store.private_drafts import DraftFile, encode_base


def routes() -> list[web.RouteDef]:
    return [
        web.get("/drafts", _list),
        web.get("/drafts/file", _file),
        web.post("/drafts/save", _save),
        web.post("/drafts/discard", _discard),
        web.post("/drafts/difference", _difference),
    ]


async def _list(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    found = (await face.library.drafts.list_all()).drafts
    drafts = [(one, happened(one.cause), await _formatted(face, one)) for one in found]
    return face.render(request, "drafts.html", drafts=drafts)


async def _formatted(face: Face, draft: Draft) -> Markup | None:
    """Render a draft as its readers would see it, with its changes marked. None if they would see none."""

    async def render(text: str) -> Markup:
        values = {"text": text, "title": draft.title, "attached": "\n".join(draft.files)}
        try:
            shown = await preview_of(face, values | {"item": draft.item or "", "to": draft.audience})
        except DomainError:  # Its page or team is gone.
            shown = await preview_of(face, values)
        stored = rf'="/drafts/file?draft={quote(draft.id)}&amp;name=\1"'
        return Markup(re.sub(r'="/pending/([^/"]+)[^"]*"', stored, shown.text))  # noqa: S704 - a clean text

    after = await render(draft.text or "")
    for one, _ in await face.library.drafts.list_for_editor(parse_cid(draft.item)) if draft.item else ():
        if one.id == draft.id and one.base and one.base.content:
            return await asyncio.to_thread(diff_html, await render(one.base.content.text), after)
    return after


async def _file(request: web.Request) -> web.StreamResponse:
    name = request.query.get("name", "")
    if (
        data := await request.app[FACE].library.drafts.read_file(request.query.get("draft", ""), name)
    ) is None:
        raise web.HTTPNotFound
    headers = {"Content-Disposition": "attachment", "Content-Security-Policy": "default-src 'none'; sandbox"}
    return web.Response(body=data, content_type=media_type_for(name), headers=headers)


async def _save(request: web.Request) -> web.StreamResponse:
    try:
        return web.json_response(await _saved(request))
    except (DomainError, OSError) as error:
        return web.json_response({"message": sentence(explained(error, request).message)})


async def _saved(request: web.Request) -> dict[str, object]:
    """Store a tab's draft, or with `rebase_form` only look at its page.

    An `outdated` tab stops the typing, sends its text once more as `last`, and is told its next `address`.
    """
    face = request.app[FACE]
    sheet, drafts = Sheet(face, await face.form(request)), face.library.drafts
    values, form = sheet.values, sheet.form
    # Two homes may use one port in turn.
    if not values.get("home", "").startswith(did_key(face.social.people.view.me)):
        return {"message": "Another person's pkn answers at this address."}
    if (time := values.get("time", "")[:16]).isdecimal():
        form = replace(form, draft=replace(form.draft, time=min(int(time), face.now())))
    if "check" in values:
        outcome = await drafts.rebase_form(form)
    else:
        names, chosen = (list(map(str, sheet.fields.getall(one, []))) for one in ("names", "chosen"))
        files = {
            DraftFile(one.filename, 0, one.filename in chosen): await asyncio.to_thread(one.file.read)
            for one in sheet.fields.getall("files", [])
            if isinstance(one, web.FileField)
        }
        outcome = await drafts.save(form, names, files)
    draft, is_outdated = outcome.draft, outcome.status in (RebaseStatus.MERGED, RebaseStatus.ENDED)
    start = (
        ""
        if outcome.original_base is None or outcome.original_base == form.draft.base
        else encode_base(outcome.original_base)
    )
    reply: dict[str, object] = {"id": draft.id, "start": start, "outdated": is_outdated}
    reply |= {
        "waits": outcome.status is RebaseStatus.WAITS,
        "files": [one.name for one in await drafts.list_files(draft.id)],
    }
    if is_outdated and "last" in values:
        if outcome.status is RebaseStatus.ENDED:
            address, said = await after_its_page(face, outcome)
        else:
            editor = "suggest" if draft.place == "suggest" else "edit"
            place = f"/items/{cid_text(draft.base.item)}/{editor}" if draft.base else "/write"
            address, said = f"{place}?draft={draft.id}", [happened(draft.cause)] * outcome.is_redundant
        if values["last"] == "tab":
            face.saved(request, address, said)
        reply["address"] = address
    return reply


async def _discard(request: web.Request) -> web.StreamResponse:
    """Discard a draft from the list, or with its whole form from the editor."""
    face = request.app[FACE]
    sheet = Sheet(face, await face.form(request))
    form = sheet.form if "text" in sheet.fields else None
    draft = await face.library.drafts.discard(sheet.values["draft"], form)
    said, address = ["The draft is discarded."], "/drafts"
    if draft.shared and "undone" not in sheet.values:
        said.append(
            "Colleagues who wrote with you may have a copy."
            " Their Done leaves your words out, or asks if your computer is not connected to theirs."
        )
    if form is not None:
        editor = "suggest" if form.draft.place == "suggest" else "edit"
        address = f"/items/{draft.item}/{editor}" if draft.item else own_address(form.draft.place) or "/write"
        address += f"{'&' if '?' in address else '?'}draft={NEW}"
    return leave(request, address, said)


async def _difference(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    texts = field(fields, "before"), field(fields, "after")
    changes = await asyncio.to_thread(lambda: list(places(diff_from_published(*texts))))
    return web.json_response(face.text(request, "editor/changes.html", changes=changes))
