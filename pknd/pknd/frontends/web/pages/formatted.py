"""Rendering of an item's text as its reader sees it, and of the differences between two such texts.

A rendering is cached in memory and in the store. The cache key includes everything that the rendering depends
on. So the key changes when, for example, a linked page is renamed or the user loses a permission.
"""

import asyncio
from collections.abc import Hashable
from dataclasses import replace
from hashlib import blake2b

from markupsafe import Markup

from pkn_protocol.control.items import ItemDetail, Linked
from pkn_protocol.control.people import Trust
from pkn_protocol.naming import name_author
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.memo import Slot
from pknd.formats.capture.syntax.org import text_syntax
from pknd.formats.html.conflict_frames import FRAME_START, MergedVersion, add_choice_buttons, prepend_notice
from pknd.formats.html.diff import diff_html, mark_wording_differences
from pknd.formats.html.outline import table_of_contents
from pknd.formats.html.renderer import FallbackHtml, renderer_fingerprint
from pknd.formats.html.sanitizer import find_sanitizer_failure, sanitize_or_strip
from pknd.formats.html.tasks import add_task_buttons
from pknd.frontends.web.common.mentions import link_mentions
from pknd.frontends.web.context import WebContext
from pknd.frontends.web.editors.editing import can_edit_by_click
from pknd.frontends.web.pages.linked_texts import (
    clean_html,
    links_cache_key,
    links_of_item,
    load_embeds,
    render_raw_html,
)
from pknd.items.links.embeds import RenderedText, assemble_html
from pknd.items.links.resolved import Links
from pknd.items.reading.renderings import Rendering
from pknd.items.versions.incomplete_text import incomplete_item_warning

_FIRST_CONFLICT = Markup('<div class="callout-wordings" id="conflict">')
_CACHE_CHARS_PER_LINK = 500
"""The estimated size of one link in a cache key, in characters."""


@value_class
class FormattedText:
    """An item's text as sanitised HTML, with its table of contents (`outline`).

    `html` is None if the text is not on this machine, or only repeats the title.
    """

    html: Markup | None = None
    outline: Markup | None = None


async def format_item_text(
    context: WebContext, item: ItemDetail, *, has_byline: bool = False, with_controls: bool = True
) -> FormattedText:
    """Render an item's text as sanitised HTML.

    `with_controls` adds the buttons that tick tasks and resolve merge conflicts.
    """
    if (source_text := item.text) is None or source_text.strip() == item.title:
        return FormattedText()
    items = context.items.service
    task_mark = context.task_mark if with_controls and can_edit_by_click(item) else ""
    incomplete_text_warning = "" if has_byline else incomplete_item_warning(item)
    versions = await _load_merged_versions(context, item) if task_mark and item.conflicts else ()
    inputs = (
        _rendering_inputs(item),
        bool(task_mark),
        with_controls,
        incomplete_text_warning,
        versions,
        item.mentions,
    )
    cache_slot: Slot[Rendering] = items.memo.slot(("formatted", inputs))
    should_store_rendering = with_controls and item.id in item.heads
    rendering = cache_slot.value
    digest = b""
    if rendering is None and should_store_rendering:
        rendering = await items.renderings.find(item.item, digest := _hash_inputs(inputs))
    if rendering is None or not await _are_embedded_notes_unchanged(context, rendering):
        markup = await render_raw_html(context, item, item.media_type, task_mark=task_mark)
        if failure := await asyncio.to_thread(find_sanitizer_failure):
            markup = prepend_notice(markup, failure.notice)
            return FormattedText(await asyncio.to_thread(clean_html, markup, links_of_item(item)))
        embedded_notes = list[ItemDetail | None]()
        text = RenderedText(
            item.item, item.title, prepend_notice(markup, incomplete_text_warning), links_of_item(item)
        )
        text = await load_embeds(context, text, item.audience, notes=embedded_notes)
        notes = [note for note in embedded_notes if note is not None]
        quoted = set[Linked]()

        def clean_part(part: str, links: Links) -> str:
            html = clean_html(part, links)
            quoted.update(links.quoted)
            return html

        def build_rendering() -> Rendering:
            html = assemble_html(text, clean_part)
            if task_mark:
                html = add_choice_buttons(
                    add_task_buttons(html, source_text, task_mark),
                    source_text,
                    task_mark,
                    item.item,
                    versions,
                )
            if item.conflicts and with_controls:
                # The byline leads to the first one.
                html = mark_wording_differences(html).replace(Markup(FRAME_START), _FIRST_CONFLICT, 1)  # noqa: S704
            html = link_mentions(html, item.mentions)
            hash_by_embedded_note = {note.item: _hash_inputs(_rendering_inputs(note)) for note in notes}
            return Rendering(str(html), str(table_of_contents(html) or ""), hash_by_embedded_note)

        rendering = await asyncio.to_thread(build_rendering)
        if isinstance(markup, FallbackHtml) or len(notes) < len(embedded_notes):
            return _as_formatted_text(rendering)
        if should_store_rendering:
            await items.renderings.put(digest or _hash_inputs(inputs), rendering, item, notes, quoted)
    size = (
        len(source_text)
        + len(rendering.html)
        + _CACHE_CHARS_PER_LINK * (len(item.linked) + len(item.targets))
    )
    return _as_formatted_text(cache_slot.store(rendering, size))


async def format_web_page(context: WebContext, item: ItemDetail) -> Markup | None:
    """Render the web article that was saved with a bookmark. Links to pkn items are not resolved."""
    if item.page_markdown is None:
        return None
    markup = await render_raw_html(context, replace(item, text=item.page_markdown), "text/markdown")
    return await asyncio.to_thread(sanitize_or_strip, markup, lambda _: None)


def _as_formatted_text(rendering: Rendering) -> FormattedText:
    return FormattedText(Markup(rendering.html), Markup(rendering.contents) or None)  # noqa: S704


def _rendering_inputs(item: ItemDetail) -> Hashable:
    """Return all parts of an item that its HTML depends on, whether it is shown alone or embedded."""
    return (
        item.text,
        item.title,
        text_syntax(item.media_type, item.name),
        item.audience,
        item.text_state,
        incomplete_item_warning(item),
        links_cache_key(item),
    )


def _hash_inputs(inputs: Hashable) -> bytes:
    return blake2b(ascii((renderer_fingerprint(), inputs)).encode(), digest_size=16).digest()


async def _are_embedded_notes_unchanged(context: WebContext, rendering: Rendering) -> bool:
    """Tell whether the notes that a cached rendering embeds are unchanged."""
    for note, digest in rendering.embedded.items():
        try:
            if digest != _hash_inputs(
                _rendering_inputs(await context.items.service.show(note, fetch=False, timeout_s=0))
            ):
                return False
        except DomainError:
            return False
    return True


async def format_changes(context: WebContext, before: ItemDetail, after: ItemDetail) -> Markup | None:
    """Render the text of `after`, with its differences from `before` marked.

    Return None if both look the same. A caller can get either argument from `Items.show_versions`. That
    method loads any version, or the merge of several versions that a reader saw.
    """
    old, new = [
        await format_item_text(context, item, has_byline=True, with_controls=False)
        for item in (before, after)
    ]
    return await asyncio.to_thread(diff_html, old.html or Markup(), new.html or Markup())


async def _load_merged_versions(context: WebContext, item: ItemDetail) -> tuple[MergedVersion, ...]:
    """Read the versions that were merged into a text with conflicts."""
    versions = await context.items.service.show_merged_versions(item.shown)
    return tuple(
        MergedVersion(
            "yours" if version.trust is Trust.SELF else f"{name_author(version)}’s", version.text or ""
        )
        for version in versions
    )
