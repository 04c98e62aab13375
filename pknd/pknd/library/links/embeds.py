"""Notes embedded in another text by `![[Note]]`, `![[Note#Heading]]` or `![[Note#^block]]`."""

from __future__ import annotations

import asyncio
import html
import re
from collections.abc import Awaitable, Callable
from dataclasses import replace

from markupsafe import Markup

from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.html.anchors import anchor, anchor_in, section
from pknd.library.links.resolved import EMBEDDED, Links

MAX_EMBEDS = 40
"""Maximum number of embeds in one rendered item, over all nesting levels. Further embeds stay links."""
MAX_EMBED_DEPTH = 4
_MAX_CHARS = 2_000_000
"""Limit on the total size of the notes embedded in one rendered item."""
_PLACE = re.compile(r'<div id="text-embedded-note-([0-9]{1,2})"></div>')
"""Placeholder of an embedded note. The sanitizer escapes its characters in text and attributes."""
_WITHIN = re.compile(r'href="((?:\[\[)?#[^"]*)"')
_ID = re.compile(r'(<[a-z][^<>]*?)\sid="[^"]*"')


@value_class
class Text:
    """Item rendered as HTML, not sanitized yet."""

    item: str
    title: str
    html: str
    links: Links
    remark: str = ""  # Notice shown beside the title when the item is embedded.
    part: str = ""
    embedded: tuple[Text, ...] = ()


class Embeds:
    """Loader of the notes that an item embeds by `![[Note]]`."""

    def __init__(self, load: Callable[[str], Awaitable[Text | None]]) -> None:
        self._load = load  # takes an item id; returns None for a note that must not be shown
        self._loaded: dict[str, Text | None] = {}
        self._count = self._chars = 0

    async def gather(self, text: Text, around: tuple[tuple[str, str], ...] = ()) -> Text:
        """Load the notes that a text embeds by `![[Note]]`, and put a placeholder for each into its HTML.

        `around` lists the (item id, heading) of the enclosing embeds, to stop cycles and deep nesting.
        """
        if "<img" not in text.html:
            return text
        around = (*around, (text.item, text.part))
        parts, at, embedded = [], 0, list[Text]()
        for picture, item in await asyncio.to_thread(_notes_in, text):
            if self._count >= MAX_EMBEDS or self._chars > _MAX_CHARS:
                break
            self._count += 1
            if item not in self._loaded:
                self._loaded[item] = await self._load(item)
            if (note := self._loaded[item]) is not None:
                parts += [text.html[at : picture.start()], f'<div id="embedded-note-{len(embedded)}"></div>']
                at = picture.end()
                embedded.append(await self._part(note, unescape(picture[1]), around))
        return replace(text, html="".join([*parts, text.html[at:]]), embedded=tuple(embedded))

    async def _part(self, note: Text, href: str, around: tuple[tuple[str, str], ...]) -> Text:
        is_title = anchor(href[2:-2].partition("|")[0]) == anchor(note.title)
        part = "" if is_title else anchor_in(href)
        if (note.item, part) in around:
            return replace(note, html="", remark="Not shown again: these pages embed each other.")
        if len(around) > MAX_EMBED_DEPTH:
            return replace(note, html="", remark="Not shown: too many pages lie within each other.")
        self._chars += len(note.html)
        shown = await asyncio.to_thread(section, note.html, part) if part and note.html else note.html
        if shown is None:
            return replace(note, html="", remark=f"It has no heading or block “{part}”.")
        shown = await asyncio.to_thread(_without_anchors, shown, note.item)
        return await self.gather(replace(note, html=shown, part=part), around)


def assembled(text: Text, clean: Callable[[str, Links], str]) -> Markup:
    """Sanitize a text and its embedded notes, and combine them into one piece of HTML. Blocking."""
    notes = {str(number): note for number, note in enumerate(text.embedded)}

    def framed(place: re.Match[str]) -> str:
        if (note := notes.pop(place[1], None)) is None:
            return ""
        link = clean(f'<a href="pkn:{note.item}#{note.part}">{html.escape(note.title)}</a>', note.links)
        source = f'<p class="source">{link} {html.escape(note.remark)}</p>'
        return f'<div class="embed">{source}{assembled(note, clean)}</div>'

    markup = str(clean(text.html, text.links))
    if notes:
        markup = _PLACE.sub(framed, markup).replace("<p></p>", "")
    return Markup(markup)  # noqa: S704 - every part is clean


def _without_anchors(markup: str, item: str) -> str:
    """Remove an embedded note's HTML ids, and point its `#` links at the note itself."""
    markup = _WITHIN.sub(lambda link: f'href="pkn:{item}#{anchor_in(unescape(link[1]))}"', markup)
    return _ID.sub(r"\1", markup)


def _notes_in(text: Text) -> list[tuple[re.Match[str], str]]:
    found = ((one, text.links.item(unescape(one[1]))) for one in EMBEDDED.finditer(text.html))
    return [(one, item) for one, item in found if item and (item == text.item or text.links.is_note(item))]
