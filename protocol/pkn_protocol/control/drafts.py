"""The user's unpublished texts on this machine."""

from __future__ import annotations

from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class Draft:
    """A text that its writer has not published. `item` is the item that it changes, if any.

    `text` is missing if only the editor can put it together. `diff` compares it with the text that it began
    with. `cause` is the last thing that happened to it: typed, late (a version that missed an erasure),
    dropped (its first text was deleted), erased, moved, cleaned or origin (the page that it copies was erased
    or moved), files or mixed (the rest of a draft whose page is gone). `writers` typed in it beside the user.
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
