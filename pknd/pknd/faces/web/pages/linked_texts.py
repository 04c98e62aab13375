"""Texts and comments with their links, their missing pages and the notes that they embed."""

from __future__ import annotations

import asyncio
import html
import re
from collections.abc import Hashable, Iterable
from urllib.parse import urlencode

from aiohttp import web
from markupsafe import Markup

from pkn_protocol.control.items import ItemDetail, TextState
from pkn_protocol.control.people import Trust
from pkn_protocol.control.references import ITEM_LINK
from pkn_protocol.records.paths import path_problem, typed_path
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, Face
from pknd.formats.capture.syntax.code import without_code
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.html.renderer import FallbackHtml
from pknd.formats.html.sanitizer import LinkResolver, sanitize_html
from pknd.library.links.embeds import EmbedLoader, RenderedText
from pknd.library.links.resolved import Links
from pknd.library.links.titles import name_in_link
from pknd.library.versions.incomplete_text import incomplete_item_warning
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

_FETCH_SECONDS, _RENDER_SECONDS = 3.0, 10.0
"""For all embedded notes of a text. Later ones stay links."""
_IN_COMMENT = re.compile(
    r"!?\[\[(?P<wiki>[^\[\]\n]{1,1000})\]\]"
    r"|\[(?P<words>(?:[^\[\]\\\n]|\\.){1,1000})\]\((?P<id>pkn:[a-z2-7]{59})\)"
    rf'|<a href="(?P<address>{ITEM_LINK.pattern})"[^<>]*>[^<>]*</a>|<[^<>]*>'
)
"""Other tags match too, so that nothing within them is taken for a link."""
_WITHIN_LINK = re.compile(r"(?<=\[)(?=\[)|(?=bafyrei)")
_GUARD = "\ufdd0"
"""A noncharacter that breaks up the links in a comment's code while the others are made."""
_WITHOUT_SOURCE = re.compile(r'<img((?: (?!src=)[a-z]+="[^"]*")*)>')
"""The cleaner takes the source from a picture that is no item. It escapes the quotes in attributes."""
_DESCRIPTION = re.compile(r' alt="([^"]*)"')
_REMARKS = {
    TextState.UNREACHABLE: "Its text has not arrived yet.",
    TextState.CUT: "This is its beginning.",
}


def routes() -> list[web.RouteDef]:
    return [web.get("/complete/titles", _complete)]


async def _complete(request: web.Request) -> web.StreamResponse:
    given = {name: request.query.get(name, "") for name in ("to", "folder", "item")}
    found = await request.app[FACE].library.items.links.complete(request.query.get("q", ""), **given)
    return web.json_response(
        [{"label": one.label, "detail": one.detail, "insert": one.insert} for one in found]
    )


def new_pages(missing: Iterable[str], audience: str, folder: str) -> dict[str, str]:
    """Give each link to a missing page the address of an editor that makes it, or "" if none can."""
    addresses = {}
    for href in missing:
        above, slash, title = name_in_link(href, folder).rstrip("/").rpartition("/")
        place = above if slash else folder
        wanted = {"title": title.removesuffix(".md"), "to": audience, "folder": place.strip("/")}
        addresses[href] = "" if path_problem(typed_path(place)) else f"/write?{urlencode(wanted)}"
    return addresses


def links_of_item(item: ItemDetail) -> Links:
    return Links(item.linked, item.targets, _new_beside(item, item.missing_links), item.item)


def links_key(item: ItemDetail) -> Hashable:
    """Return all that `links_of_item` depends on."""
    missing = _new_beside(item, item.missing_links)
    linked = tuple((one.id, one.title, one.media_type) for one in item.linked)
    return item.item, linked, tuple(item.targets.items()), tuple(missing.items())


def _new_beside(item: ItemDetail, missing: Iterable[str]) -> dict[str, str]:
    """Offer missing pages only to a reader whose page the link would then mean."""
    if item.audience in (PUBLIC, TRUSTED, "me") and not (item.decides or item.trust is Trust.SELF):
        return dict.fromkeys(missing, "")
    return new_pages(missing, item.audience, item.folder)


def clean(markup: str, links: Links, find: LinkResolver | None = None) -> Markup:
    """Clean HTML, resolve its links, and put words in place of missing pictures; blocking."""
    safe = str(sanitize_html(links.rewrite_html(markup), find or links.find_url))
    return Markup(_WITHOUT_SOURCE.sub(_missing_picture, safe))  # noqa: S704 - the new parts are escaped


def _missing_picture(picture: re.Match[str]) -> str:
    found = _DESCRIPTION.search(picture[1])
    words = html.escape(unescape(found[1])) if found else ""
    return f'<span class="missing-picture">Picture not available{words and ": "}{words}</span>'


async def markup_of(face: Face, item: ItemDetail, media_type: str | None, *, tasks: str = "") -> str:
    """Render an item's text as HTML that is not clean yet, and keep that."""
    text, memo = item.text or "", face.library.items.memo
    slot = memo.slot(("markup", text, item.title, tasks))
    return await face.renderer.render_text(text, media_type, item.title, task_mark=tasks, slot=slot)


async def with_embeds(
    face: Face, text: RenderedText, audience: str, *, notes: list[ItemDetail | None] | None = None
) -> RenderedText:
    """Add the embedded notes to a text for `audience`. Each reader sees only those on their own machine.

    The list `notes` gets the notes that were read, and None for each that a later try may show better.
    """
    loop = asyncio.get_running_loop()
    deadline, read = loop.time() + _FETCH_SECONDS, [] if notes is None else notes

    async def load(ref: str) -> RenderedText | None:
        read.append(None)
        left = deadline - loop.time()
        if left < -_RENDER_SECONDS:
            return None
        try:
            note = await face.library.items.show(ref, fetch=left > 0, timeout_s=max(left, 0))
        except DomainError:
            # It was deleted just now. Its link says so.
            return None
        media_type = note.media_type if note.media_type == "text/markdown" else None
        markup = await markup_of(face, note, media_type) if note.text else ""
        if not (
            isinstance(markup, FallbackHtml)
            or note.text_state is TextState.UNREACHABLE
            or incomplete_item_warning(note)
        ):
            read[-1] = note
        remark = _REMARKS.get(note.text_state) or incomplete_item_warning(note)
        if audience != PRIVATE and note.audience not in (PUBLIC, audience):
            readers = {PRIVATE: "you", "me": "you", TRUSTED: "trusted people"}.get(
                note.audience, note.audience
            )
            remark = f"Only for {readers}. {remark}"
        return RenderedText(note.item, note.title, markup, links_of_item(note), remark)

    return await EmbedLoader(load).load_embeds(text)


def _guarded(text: str) -> str:
    prose = without_code(text, keep_html_code=True)
    return _WITHIN_LINK.sub(lambda place: _GUARD if prose[place.start()] == "`" else "", text)


class CommentLinks:
    """Filter for the paragraphs of an item's comments, which are escaped already."""

    def __init__(self, links: dict[str, Links], texts: dict[str, str]) -> None:
        self._links, self._texts = links, texts

    @classmethod
    async def of(cls, face: Face, item: ItemDetail) -> CommentLinks:
        found = await face.library.items.links.resolve_comments(item)
        links = {
            comment: Links(one.linked, one.targets, _new_beside(item, one.missing))
            for comment, one in found.items()
        }

        def texts() -> dict[str, str]:
            return {
                comment.id: _guarded(comment.own_words) for comment in item.comments if comment.id in links
            }

        return cls(links, await asyncio.to_thread(texts) if links else {})

    def paragraphs(self, text: str, comment: str) -> list[str]:
        """Divide a comment's text. Each part must then pass this filter."""
        return self._texts.get(comment, text).split("\n\n")

    def __call__(self, paragraph: Markup, comment: str) -> Markup:
        if (links := self._links.get(comment)) is None:
            return paragraph

        def linked(found: re.Match[str]) -> str:
            if found["wiki"]:
                written = Markup(found["wiki"]).striptags()  # noqa: S704 - a part of the paragraph
                href, words = f"[[{written}]]", written.partition("|")[2] or written
            elif found["id"]:
                href, words = found["id"], unescape(re.sub(r"\\(.)", r"\1", found["words"]))
            elif found["address"]:
                href = words = found["address"]
            else:
                return found[0]
            if found["wiki"] and not href.startswith("[[#") and links.find_url(href) is None:
                return found[0]
            return clean(f'<a href="{html.escape(href)}">{html.escape(words)}</a>', links)

        markup = _IN_COMMENT.sub(linked, str(paragraph)).replace(_GUARD, "")
        return Markup(markup)  # noqa: S704 - the new parts are clean
