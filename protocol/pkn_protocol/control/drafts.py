"""Shapes of `/v1/drafts`: the user's unpublished texts on this computer."""

from __future__ import annotations

from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class Draft:
    """A text that its writer has not published. `item` is the item that it changes, if any.

    `text` is null if only the editor can put it together. `diff` compares it with the text that it began
    with. `writers` are the other people who typed in it.

    `cause` is the last thing that happened to it. It is typed, late (a version that missed an erasure),
    dropped (the text that it began with was deleted), erased, moved, cleaned (the user erased words in it),
    origin (the page that it copies was erased or moved), or files or mixed (the rest of a draft whose page is
    gone).
    """

    id: str
    item: str | None
    title: str
    audience: str
    time: int
    cause: str
    text: str | None = None
    diff: str = ""
    tags: tuple[str, ...] = ()
    files: tuple[str, ...] = ()
    writers: tuple[str, ...] = ()
    shared: bool = False
    """Colleagues had it open too."""


@dataclass(frozen=True, slots=True)
class DraftList:
    drafts: tuple[Draft, ...]


DRAFTS = Route("GET /v1/drafts", NOTHING, DraftList, "List unpublished texts, newest first")
DISCARD_DRAFT = Route("DELETE /v1/drafts/{draft}", NOTHING, Draft, "Discard a draft", strict=True)
