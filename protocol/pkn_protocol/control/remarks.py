"""Shapes of remarks on an item: comments, answers, ratings, tags, and passing an item on."""

from __future__ import annotations

from pkn_protocol.control.deliveries import Undelivered
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class CommentRequest:
    """`reply_to` is a reference to the comment that this one answers. `answer`: refuse items that are no
    questions."""

    text: str
    reply_to: str | None = None
    answer: bool = False
    mark: str | None = None
    """As in `Verdict`; `text` may then be empty. A solved question's answer is `reply_to`.
    `resolved` and `reopened` are for the thread of a comment."""
    base: tuple[str, ...] = ()
    """The versions that were read, from the item's `shown`. By default the mark is on the present text.
    If the item has got other readers since, the daemon refuses the comment."""
    quote: str | None = None
    """Words of the text that the comment is about. They must occur once, unless the next keys choose."""
    before: str = ""
    after: str = ""
    """The text on each side of the quote."""
    occurrence: int | None = None
    """Counted from 1."""
    onward: bool = False
    """This answer to a passed-on question, or reply to one, goes to the other side, with the user's name."""


@dataclass(frozen=True, slots=True)
class RatingRequest:
    """`value` is 1 to 5."""

    value: int
    shown: tuple[str, ...] = ()
    """The versions that were read. If the item has got other readers since, the daemon refuses."""


@dataclass(frozen=True, slots=True)
class TagRequest:
    """Changes of the user's own tags on an item: `remove` and `clear` (all of them) come before `add`."""

    add: tuple[str, ...] = ()
    remove: tuple[str, ...] = ()
    clear: bool = False
    shown: tuple[str, ...] = ()
    """As in `RatingRequest`."""


@dataclass(frozen=True, slots=True)
class ShareRequest:
    """`audience` is trusted, public, a team or a person.

    `onward` passes a question on to a person or team, whose answers come back. A sealed question implies it.
    """

    audience: str = "trusted"
    note: str = ""
    onward: bool = False


@dataclass(frozen=True, slots=True)
class Remark:
    """The record that was written: `kind` is comment, rating, tagging, share, or retraction where something
    was taken back. A shared entry of a feed gives a bookmark, and a passed-on question a question.
    `item` is the item's id and `title` its title.

    `readers` is how many people can read it, null for public. `unchanged`: nothing was written, since the
    item has this rating or these tags already.
    """

    id: str
    kind: str
    item: str
    title: str
    time: int
    audience: str
    readers: int | None = None
    warnings: tuple[str, ...] = ()
    unchanged: bool = False
    undelivered: Undelivered | None = None


ADD_COMMENT = Route(
    "POST /v1/items/{item}/comments", CommentRequest, Remark, "Comment or answer", status=201, large=True
)
RATE = Route("PUT /v1/items/{item}/rating", RatingRequest, Remark, "Rate an item")
UNRATE = Route("DELETE /v1/items/{item}/rating", NOTHING, Remark, "Remove the user's rating")
TAG = Route("POST /v1/items/{item}/tags", TagRequest, Remark, "Change the user's tags")
SHARE = Route("POST /v1/items/{item}/share", ShareRequest, Remark, "Pass an item on", status=201, large=True)
