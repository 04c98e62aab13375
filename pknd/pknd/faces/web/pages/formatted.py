"""An item's text as its reader sees it, and the differences between two such texts.

The result is kept, in memory and in the store, under all that it is made of.
So a renamed target or a lost right leads to another entry.
"""

from __future__ import annotations

import asyncio
from collections.abc import Hashable
from dataclasses import replace
from hashlib import blake2b

from markupsafe import Markup

from pkn_protocol.control.items import ItemDetail, Linked
from pkn_protocol.control.people import Trust
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.memo import Slot
from pknd.faces.web.common.mentions import with_mentions
from pknd.faces.web.editors.editing import may_tick
from pknd.faces.web.face import Face
from pknd.faces.web.pages.linked_texts import clean, links_key, links_of_item, markup_of, with_embeds
from pknd.formats.html.conflict_frames import FRAME_START, MergedVersion, add_choice_buttons, prepend_notice
from pknd.formats.html.diff import diff_html, mark_wording_differences
from pknd.formats.html.outline import table_of_contents
from pknd.formats.html.renderer import FallbackHtml, renderer_fingerprint
from pknd.formats.html.sanitizer import sanitize_html
from pknd.formats.html.tasks import add_task_buttons
from pknd.library.links.embeds import RenderedText, assemble_html
from pknd.library.links.resolved import Links
from pknd.library.reading.renderings import Rendering
from pknd.library.versions.incomplete_text import incomplete_item_warning

_FIRST_CONFLICT = Markup('<div class="callout-wordings" id="conflict">')
_LINK_CHARS = 500
"""The memory that one link of a key takes."""


@value_class
class Formatted:
    """`html` is None where the text is not here, or is only the title. `contents` lists its headings."""

    html: Markup | None = None
    contents: Markup | None = None


async def formatted(
    face: Face, item: ItemDetail, *, has_byline: bool = False, buttons: bool = True
) -> Formatted:
    """Render an item's text. `buttons` are those of tasks and conflicts."""
    if (written := item.text) is None or written.strip() == item.title:
        return Formatted()
    items, mark = face.library.items, face.task_mark if buttons and may_tick(item) else ""
    remark = "" if has_byline else incomplete_item_warning(item)
    versions = await _versions(face, item) if mark and item.conflicts else ()
    inputs = (_inputs(item), bool(mark), buttons, remark, versions, item.mentions)
    slot: Slot[Rendering] = items.memo.slot(("formatted", inputs))
    is_stored = buttons and item.id in item.heads
    known, digest = slot.value, b""
    if known is None and is_stored:
        known = await items.renderings.find(item.item, digest := _digest(inputs))
    if known is None or not await _has_same_embeds(face, known):
        markup, read = await markup_of(face, item, item.media_type, tasks=mark), list[ItemDetail | None]()
        text = RenderedText(item.item, item.title, prepend_notice(markup, remark), links_of_item(item))
        text = await with_embeds(face, text, item.audience, notes=read)
        notes = [note for note in read if note is not None]
        quoted = set[Linked]()

        def clean_part(part: str, links: Links) -> str:
            html = clean(part, links)
            quoted.update(links.quoted)
            return html

        def finish() -> Rendering:
            html = assemble_html(text, clean_part)
            if mark:
                html = add_choice_buttons(
                    add_task_buttons(html, written, mark), written, mark, item.item, versions
                )
            if item.conflicts and buttons:
                # The byline leads to the first one.
                html = mark_wording_differences(html).replace(Markup(FRAME_START), _FIRST_CONFLICT, 1)  # noqa: S704
            html = with_mentions(html, item.mentions)
            embedded = {note.item: _digest(_inputs(note)) for note in notes}
            return Rendering(str(html), str(table_of_contents(html) or ""), embedded)

        known = await asyncio.to_thread(finish)
        if isinstance(markup, FallbackHtml) or len(notes) < len(read):
            return _as_markup(known)
        if is_stored:
            await items.renderings.put(digest or _digest(inputs), known, item, notes, quoted)
    size = len(written) + len(known.html) + _LINK_CHARS * (len(item.linked) + len(item.targets))
    return _as_markup(slot.keep(known, size))


async def formatted_web_page(face: Face, item: ItemDetail) -> Markup | None:
    """Render a bookmark's saved article. Its links can name no item."""
    if item.page_markdown is None:
        return None
    markup = await markup_of(face, replace(item, text=item.page_markdown), "text/markdown")
    return await asyncio.to_thread(sanitize_html, markup, lambda _: None)


def _as_markup(clean: Rendering) -> Formatted:
    return Formatted(Markup(clean.html), Markup(clean.contents) or None)  # noqa: S704


def _inputs(item: ItemDetail) -> Hashable:
    """Return all of an item that its HTML depends on, by itself or embedded."""
    return (
        item.text,
        item.title,
        item.media_type,
        item.audience,
        item.text_state,
        incomplete_item_warning(item),
        links_key(item),
    )


def _digest(inputs: Hashable) -> bytes:
    return blake2b(ascii((renderer_fingerprint(), inputs)).encode(), digest_size=16).digest()


async def _has_same_embeds(face: Face, known: Rendering) -> bool:
    for note, digest in known.embedded.items():
        try:
            if digest != _digest(_inputs(await face.library.items.show(note, fetch=False, timeout_s=0))):
                return False
        except DomainError:
            return False
    return True


async def formatted_changes(face: Face, before: ItemDetail, after: ItemDetail) -> Markup | None:
    """Show a text with all that was added and taken out since another. None if both look the same.

    `Items.show_versions` describes any version, or the merged text that a reader saw.
    """
    old, new = [await formatted(face, one, has_byline=True, buttons=False) for one in (before, after)]
    return await asyncio.to_thread(diff_html, old.html or Markup(), new.html or Markup())


async def _versions(face: Face, item: ItemDetail) -> tuple[MergedVersion, ...]:
    """Read the versions that were merged into a text with conflicts."""
    shown = [await face.library.items.show_versions([one], timeout_s=0) for one in item.shown]
    return tuple(
        MergedVersion("yours" if one.trust is Trust.SELF else f"{one.author_name}’s", one.text or "")
        for one in shown
    )
