"""Lines about an item's conflicts, the versions beside its text, and changes that have not arrived."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.references import item_ref, name_of
from pkn_protocol.control.items import ItemDetail


def unshown_lines(item: ItemDetail) -> Iterator[str]:
    merge = typed("merge {}", item_ref(item.item))
    if len(item.heads) > max(len(item.shown), 1):
        heads = ", ".join(map(item_ref, item.heads))
        yield f"{len(item.heads)} current versions: {heads}; to combine them: {merge}"
        others = [item_ref(one) for one in item.heads if one not in (item.shown or (item.id,))]
        yield f"this text lacks {', '.join(others)}"
    if item.conflicts:
        places = f"{count(item.conflicts, 'place')} with more than one wording"
        if len(item.shown) > 1:
            yield f"{len(item.shown)} current versions, and {places}; to choose: {merge}"
        else:
            yield f"{places}; to choose: {typed('edit {}', item_ref(item.item))}"
    if item.awaited:
        names = " and ".join(name_of(one, own=one.own) for one in item.awaited)
        yield f"a change by {names} is on its way; this is the text without it"
