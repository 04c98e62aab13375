"""The view of a document or a CSV file, the pictures in it, and the button that makes a page of it."""

from __future__ import annotations

import asyncio
import html
import re

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail, TextState
from pkn_protocol.control.people import Trust
from pkn_protocol.records.ids import cid_text
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, Face
from pknd.faces.web.pages.formatted import Formatted
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.html.anchors import normalise_anchor
from pknd.formats.html.csv_tables import csv_table
from pknd.formats.html.outline import table_of_contents
from pknd.formats.html.sanitizer import WIDE_CLASS, sanitize_html
from pknd.library.editing.document_pages import CONVERTIBLE_SUFFIXES

_PICTURE_POLICY = "default-src 'none'; style-src 'unsafe-inline'; sandbox"
_HEADING = re.compile(r"<h([1-6])>((?:(?!</?h[1-6]>).){0,2000})</h\1>", re.DOTALL)
_TAG = re.compile("<[^<>]*>")


@value_class
class Document:
    """`text` is None for a file without a layout. `warnings` are for the person who shared it."""

    text: Formatted | None = None
    warnings: tuple[str, ...] = ()
    may_become_page: bool = False


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/pictures/{number}", _picture),
        web.post("/items/{item}/page", _make_page),
    ]


async def document_of(face: Face, item: ItemDetail) -> Document:
    """Lay out an item that is a document or a table."""
    items, name, is_own = face.library.items, (item.name or "").lower(), item.trust is Trust.SELF
    if item.text is not None and (item.media_type == "text/csv" or name.endswith(".tsv")):
        table = await asyncio.to_thread(csv_table, item.text, is_complete=item.text_state is TextState.WHOLE)
        return Document(await asyncio.to_thread(_formatted, table, item) if table else None)
    facts = await items.documents.layout(item.id) if item.document_text or item.missing_text else None
    may_become_page = (
        name.endswith(CONVERTIBLE_SUFFIXES)
        and (bool(facts.html) and facts.problem is None if facts else item.media_type == "text/html")
        and not (item.reader or item.trashed)
        and (is_own or item.in_circle)
    )
    if facts is None or not facts.html:
        return Document(may_become_page=may_become_page)
    text = await asyncio.to_thread(_formatted, facts.html, item)
    return Document(text, facts.warnings if is_own else (), may_become_page)


def _formatted(markup: str, item: ItemDetail) -> Formatted:
    def picture(number: str) -> str | None:
        return f"/items/{item.id}/pictures/{number}" if number.isdecimal() else None

    markup = markup.replace("<table>", f'<div class="{WIDE_CLASS}" tabindex="0"><table>')
    markup = _with_anchors(markup.replace("</table>", "</table></div>"), item.title)
    clean = sanitize_html(markup, lambda _: None, picture)
    return Formatted(clean, table_of_contents(clean))


def _with_anchors(markup: str, title: str) -> str:
    """Give headings ids, below the level of the title. A first one that repeats the title is left out."""
    down, seen = "<h1>" in markup, list[str]()

    def heading(found: re.Match[str]) -> str:
        words = " ".join(unescape(_TAG.sub("", found[2])).split())
        seen.append(name := normalise_anchor(words))
        if len(seen) == 1 and words == title:
            return ""
        level, twins = min(int(found[1]) + down, 6), seen.count(name) - 1
        return f'<h{level} id="{html.escape(name)}{f"-{twins}" if twins else ""}">{found[2]}</h{level}>'

    return _HEADING.sub(heading, markup, count=2000)


async def _picture(request: web.Request) -> web.StreamResponse:
    documents, number = request.app[FACE].library.items.documents, request.match_info["number"]
    found = await documents.picture(request.match_info["item"], number)
    if found is None:
        raise DomainError(ErrorCode.NO_PAYLOAD, "The file has no such picture.")
    return web.Response(
        body=found[1], content_type=found[0], headers={"Content-Security-Policy": _PICTURE_POLICY}
    )


async def _make_page(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.form(request)
    item = await face.library.items.show(request.match_info["item"], fetch=False, timeout_s=0)
    made = await face.library.items.documents.convert_stored_file(item.id, item.targets)
    address = f"/items/{item.item if made.record is None else cid_text(made.record.item_id)}"
    return face.saved(request, address, made.notes)
