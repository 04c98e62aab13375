"""Notices that an item's text lacks unmerged or not yet received changes, for exports, feeds and embeds."""

from __future__ import annotations

from pkn_protocol.control.items import ItemDetail

AWAITED = "A newer change has not arrived yet."


def unshown_in(item: ItemDetail) -> str:
    return unshown(len(set(item.heads).difference(item.shown)), is_awaited=bool(item.awaited))


def unshown(beside: int, *, is_awaited: bool) -> str:
    """Build the notice that a text lacks `beside` unmerged versions, or a change not yet received.

    It names no authors, because the readers of a site or feed must not learn the user's petnames.
    """
    versions = "Another version was" if beside == 1 else f"{beside} other versions were"
    apart = f"{versions} written at the same time, and could not be merged." if beside else ""
    return f"{apart} {AWAITED if is_awaited else ''}".strip()
