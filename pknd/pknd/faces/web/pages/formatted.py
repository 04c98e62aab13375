"""An item's text as its reader sees it, and the differences between two such texts.

The result is kept under all that it is made of. So a renamed target or a lost right leads to another entry.
"""

from __future__ import annotations

import asyncio
from collections.abc import Hashable

from markupsafe import Markup

from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.people import Trust
from pkn_protocol.values import value_class
from pknd.base.memo import Slot
from pknd.faces.web.common.mentions import with_mentions
from pknd.faces.web.editors.editing import may_tick
from pknd.faces.web.face import Face
from pknd.faces.web.pages.linked_texts import clean, links_key, links_of_item, markup_of, with_embeds
from pknd.formats.html.compared import compared, with_wordings_compared
from pknd.formats.html.outline import contents
from pknd.formats.html.tasks import with_buttons
from pknd.formats.html.wordings import FRAME, Version, with_choices, with_remark
from pknd.library.links.embeds import Text, assembled
from pknd.library.versions.unshown import unshown_in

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
    memo = face.services.items.memo
    mark = face.task_mark if buttons and may_tick(item) else ""
    markup = await markup_of(face, item, item.media_type, tasks=mark)
    markup = markup if has_byline else with_remark(markup, unshown_in(item))
    text, notes = Text(item.item, item.title, markup, links_of_item(item)), list[ItemDetail]()
    text = await with_embeds(face, text, item.audience, notes=notes)
    notes.append(item)
    versions = await _versions(face, item) if mark and item.conflicts else ()
    key = ("formatted", written, mark, buttons, versions, item.mentions, _key(text), *map(links_key, notes))
    slot: Slot[Formatted] = memo.slot(key)
    if slot.value is not None:
        return slot.value

    def finished() -> Formatted:
        html = assembled(text, clean)
        if mark:
            html = with_choices(with_buttons(html, written, mark), written, mark, item.item, versions)
        if item.conflicts and buttons:
            # The byline leads to the first one.
            html = with_wordings_compared(html).replace(Markup(FRAME), _FIRST_CONFLICT, 1)  # noqa: S704
        html = with_mentions(html, item.mentions)
        links = sum(len(one.linked) + len(one.targets) for one in notes)
        return slot.keep(Formatted(html, contents(html)), len(written) + 2 * len(html) + _LINK_CHARS * links)

    return await asyncio.to_thread(finished)


async def formatted_changes(face: Face, before: ItemDetail, after: ItemDetail) -> Markup | None:
    """Show a text with all that was added and taken out since another. None if both look the same.

    `Items.show_versions` describes any version, or the merged text that a reader saw.
    """
    old, new = [await formatted(face, one, has_byline=True, buttons=False) for one in (before, after)]
    return await asyncio.to_thread(compared, old.html or Markup(), new.html or Markup())


async def _versions(face: Face, item: ItemDetail) -> tuple[Version, ...]:
    """Read the versions that were merged into a text with conflicts."""
    shown = [await face.services.items.show_versions([one], timeout_s=0) for one in item.shown]
    return tuple(
        Version("yours" if one.trust is Trust.SELF else f"{one.author_name}’s", one.text or "")
        for one in shown
    )


def _key(text: Text) -> Hashable:
    return text.item, text.title, text.html, text.remark, text.part, tuple(map(_key, text.embedded))
