"""Shapes of a comment and its parts."""

# This is a module of its own, so that `pkn query` starts without loading the shapes of items.

from __future__ import annotations

from dataclasses import field

from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass

PRESENT = "present"
CHANGED = "changed"
GONE = "gone"
HERE = "here"
WAITING = "waiting"
PRIVATE = "private"
RESOLVED, REOPENED = "resolved", "reopened"
"""The marks of a reply that sets the state of its thread."""


@dataclass(frozen=True, slots=True)
class Quote:
    """The passage that a comment is about, with the text `before` and `after` it at that time.

    `twins` is empty unless the passage occurred several times. It then has the numbers `index`, `count` and
    `likeness`, which tell the occurrences apart (SPEC).

    In an item's details, `state` is `present`, `gone`, `changed`, or null if unknown. A changed passage has
    its new wording in `now`.
    """

    exact: str
    before: str = ""
    after: str = ""
    twins: tuple[int, ...] = ()
    state: str | None = None
    now: str | None = None


@dataclass(frozen=True, slots=True)
class SuggestedChange:
    """A change that a comment suggests for a text.

    `state` is `open`, `accepted` or `declined`, and `decision` is the reply that says so. `diff` is a unified
    diff, and `title` a new title. With `is_edit`, a page that is open to its readers' edits accepts the
    change by itself if it fits.
    """

    state: str
    diff: str
    message: str = ""
    title: str | None = None
    tags_added: tuple[str, ...] = ()
    tags_removed: tuple[str, ...] = ()
    is_edit: bool = False
    decision: str | None = None


@dataclass(frozen=True, slots=True)
class Mention:
    """A mention in a text, such as `@Ada`, and the did:key of the person whom it means."""

    text: str
    person: str


@dataclass(frozen=True, slots=True)
class AnswerNote:
    """The note enclosed with an answer. `state` is `here`, `waiting`, `private` (for others) or `gone`.

    `id` and `title` are those of the copy that the user can read. Without one, `notice` says why.
    """

    state: str
    id: str | None = None
    title: str = ""
    notice: str = ""
    for_readers: bool = False
    """Its writer allows the asker to keep it for the readers of the question."""
    can_keep: bool = False
    """The user can keep it for the question's readers now."""
    kept: str | None = None
    """The copy that the asker has kept."""


@dataclass(frozen=True, slots=True)
class Comment:
    """A comment, as its author last wrote it.

    `id` and `time` are those of its first version, and `edited` is the time of the last change. `reply_to` is
    the `id` of the comment that it answers, which may be missing. `distance` is the author's distance in
    trust, or null for a stranger. `voucher` is the trusted person through whom the author is known.
    """

    id: str
    author: str
    author_name: str
    author_claimed: bool
    time: int
    text: str
    own: bool = False
    reply_to: str | None = None
    distance: int | None = None
    voucher: str | None = None
    edited: int | None = None
    in_circle: bool = False
    mentions: tuple[Mention, ...] = field(default=(), kw_only=True)
    mark: str | None = field(default=None, kw_only=True)
    """A mark as in `Verdict`, or the asker's `closed`. The item's `verdicts` say whether a verdict counts."""
    suggestion: SuggestedChange | None = field(default=None, kw_only=True)
    quote: Quote | None = field(default=None, kw_only=True)
    resolved: bool = field(default=False, kw_only=True)
    """The thread that this comment begins is resolved. A reply says who did that."""
    onward: bool = field(default=False, kw_only=True)
    """It is an answer to a passed-on question, or a reply to one, and is relayed to the other side."""
    speaker: str | None = field(default=None, kw_only=True)
    """The person who wrote the words, if the comment's author has only passed them on."""
    reply_readers: str | None = field(default=None, kw_only=True)
    """A phrase for the people who would get the user's reply with `onward`. Null if none is passed on."""
    reply_name: str | None = field(default=None, kw_only=True)
    """The person among `reply_readers` whom that reply is for."""
    enclosure: str | None = field(default=None, kw_only=True)
    """The note that is enclosed with the comment, if the user has it."""
    introduces: bool = field(default=False, kw_only=True)
    """It offers the user an introduction."""
    through: str | None = field(default=None, kw_only=True)
    """The friend or colleague who supplied this comment, with an item from beyond the horizon."""
    words: str | None = field(default=None, kw_only=True)
    """On a question, `text` without the name of its `speaker` and the link to its `note`."""
    note: AnswerNote | None = field(default=None, kw_only=True)
    aside: str = field(default="", kw_only=True)
    """A label such as "Only to Carla", if the comment goes no further than the go-between."""
    reply_problem: str = field(default="", kw_only=True)
    """The reason why the user's reply would not reach the other side."""
    connected: bool = field(default=False, kw_only=True)
    """The user is connected with a person who has the name `speaker`."""

    @property
    def own_words(self) -> str:
        """The text without the speaker's name and the link to an enclosed note."""
        return self.text if self.words is None else self.words


COMMENT = Route("GET /v1/comments/{comment}", NOTHING, Comment, "Show a comment", strict=True)
DECLINE = Route("POST /v1/comments/{comment}/decline", NOTHING, Comment, "Decline a suggestion")
