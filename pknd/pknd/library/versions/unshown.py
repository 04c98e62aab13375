"""Warnings in exports, feeds and embedded pages that the text shown may be incomplete.

For example: "A newer change has not arrived yet." A version that could not be merged also causes one.
"""

from __future__ import annotations

from pkn_protocol.control.items import ItemDetail

AWAITED = "A newer change has not arrived yet."


def unshown_in(item: ItemDetail) -> str:
    return unshown(len(set(item.heads).difference(item.shown)), is_awaited=bool(item.awaited))


def unshown(beside: int, *, is_awaited: bool) -> str:
    """Build the warning that an item's text lacks some changes, or return "" if it lacks none.

    `beside` counts the versions that could not be merged. `is_awaited` means a newer change has not arrived.
    The warning names no authors, because readers of a site or feed must not learn the user's petnames.
    """
    versions = "Another version was" if beside == 1 else f"{beside} other versions were"
    apart = f"{versions} written at the same time, and could not be merged." if beside else ""
    return f"{apart} {AWAITED if is_awaited else ''}".strip()
