"""Shapes of remarks on an item: comments, answers, ratings, tags, and passing an item on."""

from pkn_protocol.amounts import count
from pkn_protocol.control.deliveries import Undelivered
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class CommentRequest:
    """A request to comment on an item, or to answer a question.

    `reply_to` is a reference to the parent comment. With `answer`, the request is refused unless the item is
    a question.
    """

    text: str
    reply_to: str | None = None
    answer: bool = False
    mark: str | None = None
    """The verdict that the comment carries, as in `Verdict`. With a mark, `text` may be empty.

    For the mark `solved`, `reply_to` is the answer that solved the question. The marks `resolved` and
    `reopened` apply to the thread of a comment.
    """
    base: tuple[str, ...] = ()
    """The versions that the user read, copied from `ItemDetail.shown`.

    By default the `mark` applies to the present text. If the item's audience has changed since these
    versions, the daemon refuses the comment.
    """
    quote: str | None = None
    """The passage that the comment is about.

    It must occur once, unless `before`, `after` or `occurrence` choose among several.
    """
    before: str = ""
    """The text directly before the `quote`."""
    after: str = ""
    """The text directly after the `quote`."""
    occurrence: int | None = None
    """The occurrence of the quote that is meant, counted from 1."""
    onward: bool = False
    """Whether the comment is relayed, with the user's name, to the other party of a forwarded question.

    The comment is an answer to the forwarded question, or a reply to an answer.
    """
    tell_author: bool = False
    """Whether the user gives the consent of `ItemDetail.telling`. It has no effect where that is null."""
    link: str | None = None
    """For an answer to a question: a reference to an item, whose link is added to `text`, which may be empty.

    The request is refused unless everybody who gets the answer can open that item.
    """


@dataclass(frozen=True, slots=True)
class Telling:
    """The consent that lets a comment or suggestion reach the owner of a public item, a friend's friend.

    `name` is the owner's name, and `through` that of a friend or colleague who knows her. `earlier_remarks`
    counts the user's public remarks on her items, which she would get too.
    """

    name: str
    through: str
    earlier_remarks: int = 0

    @property
    def consequence(self) -> str:
        """The sentences that follow the question whether to tell the owner."""
        text = (
            f"{self.through}, or anybody who knows you both, may then give {self.name} your name "
            "and all your public writing, old and new, until you delete this."
        )
        if self.earlier_remarks:
            text += (
                f" That includes your {count(self.earlier_remarks, 'earlier remark')} on {self.name}’s pages."
            )
        return text

    @property
    def delivery(self) -> str:
        return f"{self.through} can now pass it on to {self.name}"

    @property
    def edit_warning(self) -> str:
        return f"{self.name} may never see an edit of this page; to reach {self.name}, suggest a change"


@dataclass(frozen=True, slots=True)
class RatingRequest:
    """A request to rate an item, with a `value` from 1 to 5."""

    value: int
    shown: tuple[str, ...] = ()
    """The versions that the user read.

    If the item's audience has changed since these versions, the daemon refuses the rating.
    """


@dataclass(frozen=True, slots=True)
class TagRequest:
    """A request to change the user's own tags on an item.

    On her own item these are the item's tags, and the change is a new version. On any other, it is a remark.
    `clear` removes all these tags. `remove` and `clear` are applied before `add`.
    """

    add: tuple[str, ...] = ()
    remove: tuple[str, ...] = ()
    clear: bool = False
    shown: tuple[str, ...] = ()
    """The versions that the user read, as in `RatingRequest.shown`."""


@dataclass(frozen=True, slots=True)
class ShareRequest:
    """A request to share an item with an `audience`: trusted, public, a team or a person.

    `onward` forwards a question to a person or team, and relays the answers back. An encrypted question is
    always shared in this way.
    """

    audience: str = "trusted"
    note: str = ""
    onward: bool = False


@dataclass(frozen=True, slots=True)
class Remark:
    """The record that was written for a remark on an item.

    `kind` is comment, rating, tagging or share. The kind is retraction if something was taken back. Sharing
    an entry of a feed writes a bookmark. Forwarding a question writes a question.

    `item` is the item's id, and `title` is the item's title. `readers` is the number of people who can read
    the remark, or null for public. `unchanged` says that nothing was written, since the item has this rating
    or these tags already.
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
