"""The editor's preview: a text as its readers will see it, with warnings for the writer."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping, Sequence
from urllib.parse import quote, unquote

from aiohttp import web
from markupsafe import Markup

from pkn_protocol.media_types import media_type_for
from pkn_protocol.records.paths import typed_path
from pkn_protocol.text.conflicts import NAMED_MARKER
from pkn_protocol.values import value_class
from pknd.faces.web.common.pending import PendingFile
from pknd.faces.web.common.words import few
from pknd.faces.web.face import FACE, Face, field
from pknd.faces.web.pages.linked_texts import clean, new_pages, with_embeds
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.html.diagrams import DIAGRAM_URL_PREFIX
from pknd.formats.html.sanitizer import LinkResolver
from pknd.library.links.embeds import RenderedText, assemble_html
from pknd.library.links.resolved import IMG_TAG, PICTURE_TYPES, Links
from pknd.library.links.titles import name_in_link

_CONFLICT_MARK = re.compile(r"^(?:(?:<{7}|>{7})(?: [^`\n]*)?|={7})$", re.MULTILINE)
"""Markdown would make headings and quotations of these lines."""
_MAX_PARTS = 20
"""In one request. The editor asks again for the others."""


@value_class
class Preview:
    text: Markup
    warnings: Sequence[str]


def routes() -> list[web.RouteDef]:
    return [web.post("/preview", _preview), web.get("/pending/{key}/content", _pending)]


async def preview_of(face: Face, values: Mapping[str, str], files: Sequence[PendingFile] = ()) -> Preview:
    """Render the text of a form. The lines of `attached` name the files that only the browser has."""
    ref = values.get("item") or values.get("base")
    item = await face.library.items.show(ref, fetch=False, timeout_s=0) if ref else None
    media_type = (item and item.media_type) or "text/markdown"
    text = await asyncio.to_thread(without_comments, values.get("text", ""), media_type)
    is_named = media_type == "text/markdown" and values.get("merged") and NAMED_MARKER.search(text)
    marked = _CONFLICT_MARK.sub(r"\n`\g<0>`\n", text) if is_named else text
    markup = await face.renderer.render_text(marked, media_type, values.get("title", ""))
    to, folder = (item.audience, item.folder) if item else (values.get("to", ""), values.get("folder", ""))
    draft = await face.library.items.links.resolve_draft(text, to=to, folder=folder, item=ref or "")
    links = Links(draft.linked, draft.targets, new_pages(draft.missing, to, typed_path(folder)))
    warnings: list[str] = []
    warnings += await face.library.items.mentions.check_unsaved(text, values.get("to", ""), item=ref or "")
    pending = {name: quote(name, safe="") for name in values.get("attached", "").splitlines()}
    pending |= {file.name: file.key for file in files}

    def find(href: str) -> str | None:
        key = pending.get(unquote(href.strip("[]").partition("|")[0]))
        return links.find_url(href) if key is None else f"/pending/{key}"

    def clean_part(part: str, its: Links) -> str:
        return clean(part, its, find if its is links else None)

    warnings += await asyncio.to_thread(_of_missing_pictures, markup, links, find)
    shown = await with_embeds(face, RenderedText(item.item if item else "", "", markup, links), to)
    return Preview(await asyncio.to_thread(assemble_html, shown, clean_part), [*draft.warnings, *warnings])


def _of_missing_pictures(markup: str, links: Links, find: LinkResolver) -> list[str]:
    """Warn of pictures that the text names, and that are neither attached nor in the collection."""
    sources = (unescape(one[1]) for one in IMG_TAG.finditer(links.rewrite_html(markup)))
    missing = (
        one
        for one in sources
        if not one.startswith(DIAGRAM_URL_PREFIX) and name_in_link(one) and not find(one)
    )
    names = [f'"{unquote(one.strip("[]").partition("|")[0])}"' for one in dict.fromkeys(missing)]
    return [f"readers will not see {few(names)}; attach the file, or correct its path"] if names else []


async def _preview(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    kept = (face.pending.get(str(one).partition("/")[0]) for one in fields.getall("kept", []))
    values, files = {name: field(fields, name) for name in fields}, [*filter(None, kept)]
    if "part" in fields:
        # The visual editor asks for the parts that it cannot draw, such as diagrams and embedded pages.
        parts = [str(one).replace("\r\n", "\n") for one in fields.getall("part")[:_MAX_PARTS]]
        shown = [await preview_of(face, values | {"text": one, "title": ""}, files) for one in parts]
        return web.json_response([str(one.text) for one in shown])
    preview = await preview_of(face, values, files)
    return face.render(request, "editor/preview.html", preview=preview)


async def _pending(request: web.Request) -> web.StreamResponse:
    """Send a picture that waits for its form."""
    file = request.app[FACE].pending.get(request.match_info["key"])
    if file is None or (media_type := media_type_for(file.path.name) or "") not in PICTURE_TYPES:
        raise web.HTTPNotFound
    policy = "default-src 'none'; style-src 'unsafe-inline'; sandbox"
    return web.FileResponse(
        file.path, headers={"Content-Type": media_type, "Content-Security-Policy": policy}
    )
