"""Shapes of news and subscriptions: `/v1/news`, `/v1/watch`, `/v1/watches` and `/v1/watched`."""

from __future__ import annotations

from enum import StrEnum

from pkn_protocol.aliases import add_aliases
from pkn_protocol.control.items import Comment, ShareBy
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.referrals import Passing
from pkn_protocol.control.routes import NOTHING, Route, Stream, between
from pkn_protocol.control.sign_offs import SIGNATURES_TYPE, ReadRequest
from pkn_protocol.control.stream import StreamEvent
from pkn_protocol.control.summaries import Contributor, ItemSummary
from pkn_protocol.control.verdicts import mark_note
from pkn_protocol.values import dataclass

DEFAULT_LINES = 100
MAX_LINES = 1_000
MAX_WATCHES = 100
"""The most saved questions. Each is checked against everything that arrives."""
MAX_WATCHED = 500
"""The most watched pages and folders. All of them are read whenever records arrive."""
WATCH_NAME_CHARS = 64
REMARK_ACTS = {
    "answer": "answered",
    "reply": "answered you on",
    "rating": "rated",
    "share": "shared",
    "suggestion": "suggested a change to",
    "edit": "edited",
    "accepted": "accepted a change to",
    "declined": "declined a change to",
    "still-true": "confirmed",
    "out-of-date": "marked as out of date",
    "solved": "accepted an answer to",
    "unsolved": "edited the solution, which ends your mark, on",
    "closed": "closed",
    "resolved": "resolved a comment on",
    "reopened": "reopened a comment on",
}
"""The phrase between a person's name and a title in a line of news, by `NewsLine.remark`."""
TRASHED = "trashed"
RESTORED = "restored"
REVIVED = "revived"
OWN_REVIVED = "revived-by-you"
ERASED = "erased"
PARTLY_ERASED = "partly-erased"
LATE = "late"
KEPT = "kept"
MOVED = "moved"
MOVED_IN = "moved-in"
MOVED_OUT = "moved-out"
REFILED = "refiled"
OWN_LATE = "late-by-you"
ERASURE_LATE = "erasure-late"
MOVED_AWAY = "moved-away"
KEPT_AFTER_MOVE = "kept-after-move"
EVENT_WORDS = {
    MOVED_IN: ("moved", "It is now in a folder that you watch."),
    MOVED_OUT: ("moved", "It has left a folder that you watch."),
    REFILED: ("moved", "It is now in another folder."),
    TRASHED: ("trashed", ""),
    RESTORED: ("restored", ""),
    REVIVED: ("edited", "That brought it back from the trash."),
    OWN_REVIVED: ("had trashed", "Your edit brought it back."),
    ERASED: ("erased a page for good, with its history and comments:", ""),
    MOVED: ("gave other readers to", "Its history begins again there."),
    MOVED_AWAY: ("moved a page to other readers, which leaves only", "Its text and comments are gone here."),
    PARTLY_ERASED: ("erased versions or comments of", ""),
    LATE: (
        "wrote a version of",
        "It missed an erasure, and may have the erased words. Ask them to check it, or erase these again.",
    ),
    OWN_LATE: (
        "had erased words in",
        "Your edit missed that, and is not shown. See your drafts, or the history.",
    ),
    ERASURE_LATE: ("erased words in", "Another erasure at the same time undid that. Erase them again."),
    KEPT_AFTER_MOVE: ("moved a page that you wrote on. Your words are in", "This copy is private."),
    KEPT: ("erased words of yours, now in", "This copy is private."),
}
"""The phrase between a person's name and a title, and a sentence after the title, by `NewsLine.event`."""


class NewsReason(StrEnum):
    """The reason why something is news.

    `version` is a new version of an item that the user wrote or took part in. `comment` is a remark on such
    an item, and `cutting` a cutting of it, both by a person within the horizon. `question` is a question that
    the user or a friend may answer. `match` is an item that matches a saved question. `published` is an item
    by a person whom the user trusts.
    """

    VERSION = "version"
    COMMENT = "comment"
    CUTTING = "cutting"
    QUESTION = "question"
    MATCH = "match"
    PUBLISHED = "published"


@dataclass(frozen=True, slots=True)
class NewsLine:
    """One line of news. It stands for `count` items, of which `item` is the newest.

    `changed` says that the item is a later version of one that is no longer news. `watches` are the saved
    questions that it matches, or for several items the one that they all match. `heads` is the number of the
    item's current versions. It is two after two people wrote at once, unless their versions merge into one
    text. An entry of a feed has the reason `published`, and `feed` is the title of the feed.

    With `comment` or `shared`, the item is the one that the comment or share is about, as it is now. `remark`
    is the kind of remark: comment, answer, reply (to a comment of the user's), rating, share, suggestion,
    edit (one that needs no approval), accepted, declined, still-true, out-of-date, solved, resolved or
    reopened. Later releases may add others. A rating has its `value`, from 1 to 5. Programs that do not know
    `remark` find the same facts in the text of `comment`. `plain_quote` has the remark's own words without
    Markdown syntax.

    `mention` says that the comment, or else this version, mentions the user. `mention_line` is the line with
    that mention in a page or a long comment, as it reads now. `personal` says that the inbox counts the line.
    In the history, `seen` is the time at which it was read. `new_folder` says that the item is the empty
    front page of a new folder.

    `event` is set if the person `by` did something other than write, at `event_time` in ms. It is trashed,
    restored, revived (their edit brought back what the user had trashed), revived-by-you (the reverse),
    erased, partly-erased, late (their version may have words that the user erased), late-by-you (the
    reverse), erasure-late (a concurrent erasure undid theirs), moved (into another circle), moved-away (to
    where the user cannot read), kept (they erased the user's words, and `item` is the private copy) or
    kept-after-move. Later releases may add others.

    `watched` says that the user watches the item or its folder. Then moved-in, moved-out and refiled are
    events too. One line stands for all unread edits of a watched item. For a text, `since` is the number of
    the version before these edits.
    """

    reason: NewsReason
    item: ItemSummary
    count: int
    changed: bool
    watches: tuple[str, ...] = ()
    comment: Comment | None = None
    shared: ShareBy | None = None
    remark: str = ""
    value: int | None = None
    heads: int = 1
    feed: str | None = None
    mention: bool = False
    personal: bool = False
    seen: int | None = None
    plain_quote: str = ""
    event: str = ""
    by: Contributor | None = None
    event_time: int | None = None
    watched: bool = False
    since: int | None = None
    mention_line: str = ""
    new_folder: bool = False
    passing: Passing | None = None

    @property
    def event_words(self) -> tuple[str, str]:
        """The event's phrase between the person's name and the title, and its sentence after the title."""
        if self.event == KEPT and self.by is not None and self.by.own:
            return "deleted text that lacked your last edit, now in", EVENT_WORDS[KEPT][1]
        if self.event == KEPT and self.item.media_type == SIGNATURES_TYPE:
            return "deleted a signed text, now in", EVENT_WORDS[KEPT][1]
        return EVENT_WORDS.get(self.event, ("changed", ""))

    @property
    def quote(self) -> str:
        """The remark's own words, without those that a mark or a suggestion adds for older programs."""
        if self.shared is not None:
            return self.shared.note
        if (comment := self.comment) is None or self.remark in ("accepted", "declined"):
            return ""
        if self.remark in ("resolved", "reopened", "closed"):
            return comment.text.removeprefix(f"{self.remark.capitalize()}.").strip()
        return (
            comment.suggestion.message if comment.suggestion else mark_note(comment.own_words, comment.mark)
        )


@dataclass(frozen=True, slots=True)
class Truster:
    """A person who trusts the user, but whom the user does not trust.

    `name` is the name that they claim, or empty. `time` is when their trust became known, in ms since the
    epoch.
    """

    id: str
    name: str
    time: int


@dataclass(frozen=True, slots=True)
class Joined:
    """The news that a person has joined by an invitation.

    `inviter` says that the invitation was theirs, and that the daemon reached them only later. `name` is
    their petname, or the name that they claim. `time` is in ms since the epoch.
    """

    id: str
    name: str
    time: int
    inviter: bool


@dataclass(frozen=True, slots=True)
class MemberChange:
    """The news that a person has joined a circle (`present`), or is no longer in it.

    `own` says that this person is the user. `trusted` says that the user trusts them, so they go on reading
    everything for trusted people. `asked` says that they left of their own accord, and `removed_by` names the
    admins who removed them. A circle with one owner shows neither. `added_by` is set if they are out only
    because this admin added them while being removed. `ends_links` says that the user is an admin, and that
    the circle's invitation links stopped working because the person left.
    """

    circle: str
    id: str
    name: str
    claimed: bool
    present: bool
    time: int
    own: bool = False
    trusted: bool = False
    asked: bool = False
    removed_by: tuple[str, ...] = ()
    added_by: str | None = None
    ends_links: bool = False

    @property
    def cause(self) -> str:
        """The reason why the person is out, as a sentence without a full stop; it may be empty."""
        removers = " and ".join(self.removed_by)
        person = "you" if self.own else self.name
        if self.added_by is not None:
            return f"{self.added_by} added {person}, but {removers} had removed {self.added_by}"
        return f"{removers} removed {person}" if removers else ""


@dataclass(frozen=True, slots=True)
class RefusedRemoval:
    """A removal of `people` that this computer refused, because the removal of `remover` arrived first."""

    circle: str
    id: str
    remover: str
    people: tuple[str, ...]
    time: int


@dataclass(frozen=True, slots=True)
class RoleChange:
    """The user's new `role` in a circle, and the name of the `admin` who gave it."""

    circle: str
    role: str
    admin: str
    time: int


@dataclass(frozen=True, slots=True)
class News:
    """The news since they were last marked as seen, with those that concern the user most first.

    `looked` is the time of that mark, or null if there was none. `total` counts items. `left` counts the
    lines that did not fit, and that follow once these are seen. After showing the lines, a client marks all
    news up to `upto` as seen. News of people and circles is reported only once, too.
    """

    lines: tuple[NewsLine, ...]
    total: int
    left: int
    upto: int
    looked: int | None = None
    trusting: tuple[Truster, ...] = ()
    joined: tuple[Joined, ...] = ()
    members: tuple[MemberChange, ...] = ()
    refused: tuple[RefusedRemoval, ...] = ()
    roles: tuple[RoleChange, ...] = ()
    to_read: tuple[ReadRequest, ...] = ()
    """As in `sign_offs.ToRead`. They stay until the user signs, also when the news are marked as seen."""

    @property
    def has_people(self) -> bool:
        """Whether there is news of people or circles."""
        return bool(self.trusting or self.joined or self.members or self.refused or self.roles)


@dataclass(frozen=True, slots=True)
class SeenRequest:
    """A request to mark the news up to `upto` as seen. With `circle`, only that circle's news are marked."""

    upto: int
    circle: str | None = None
    entries: tuple[str, ...] | None = None
    """The ids of the feeds' entries that were shown. The others stay unread, but leave the bundled news."""


@dataclass(frozen=True, slots=True)
class Seen:
    """The result of marking news as seen. `total` counts the items that are still news."""

    total: int
    looked: int


@dataclass(frozen=True, slots=True)
class WatchRequest:
    """A query to match against arriving items. Its fields are as in `QueryRequest`.

    `query` may be empty if there are filters.
    """

    query: str = ""
    tags: tuple[str, ...] = ()
    author: str | None = None
    kind: Kind | None = None
    since: int | None = None
    circle: str | None = None
    folder: str | None = None
    dated_from: str | None = None
    dated_until: str | None = None
    only_texts: bool = False
    """Only pages and notes."""
    sections: bool = False


@dataclass(frozen=True, slots=True)
class Watch:
    """A saved question: a query whose new matches become news.

    `query` is as it was typed. `tags`, `author`, `kind` and `since` are its filters, from its words and
    options. `made` is the time at which it was saved. `new` counts its matches among the news.
    """

    name: str
    query: str
    tags: tuple[str, ...]
    author: str | None
    author_name: str | None
    kind: str | None
    since: int | None
    made: int
    new: int
    circle: str | None = None
    folder: str | None = None
    dated_from: str | None = None
    dated_until: str | None = None
    only_texts: bool = False


@dataclass(frozen=True, slots=True)
class WatchedRequest:
    """A request to start or stop watching an `item`, or a `folder` of a `circle` or an `author`.

    A circle or author without a folder means the top folder. A folder alone means that of the one circle that
    has it, or else the user's own.
    """

    item: str | None = None
    folder: str | None = None
    circle: str | None = None
    author: str | None = None


@dataclass(frozen=True, slots=True)
class Watched:
    """A watched `item` with its `folder`, or without an item a watched folder.

    `made` is the time at which the user began to watch it, in ms.
    """

    title: str
    made: int
    item: str | None = None
    folder: str = "/"
    circle: str | None = None
    author: str | None = None
    author_name: str | None = None
    trashed: bool = False


@dataclass(frozen=True, slots=True)
class Watches:
    """The user's saved questions in the order of saving, and the `watched` pages and folders.

    `most` is the maximum number of saved questions.
    """

    watches: tuple[Watch, ...]
    most: int = MAX_WATCHES
    watched: tuple[Watched, ...] = ()


@dataclass(frozen=True, slots=True)
class WatchMatch(ItemSummary):
    """An item that has arrived and matches the watched query.

    `confirmed` says that the query's phrases were found in its text, and not only their words in its summary.
    """

    confirmed: bool


@dataclass(frozen=True, slots=True)
class NewsFilter:
    """The parameters for listing news.

    If `bundle` is false, each item has a line of its own. `seen` lists the news that were already read
    instead, the latest first.
    """

    limit: int = between(1, MAX_LINES, DEFAULT_LINES)
    bundle: bool = True
    circle: str | None = None
    seen: bool = False


NEWS = Route("GET /v1/news", NewsFilter, News, "List the news")
FOLLOW_NEWS = Stream(
    "GET /v1/news", NewsFilter, News, "Wait for news", {StreamEvent.NEWS: News}, switch="follow"
)
MARK_SEEN = Route("POST /v1/news/seen", SeenRequest, Seen, "Mark news as seen")
WATCH = Stream[WatchRequest, WatchMatch, WatchMatch | int | None](
    "POST /v1/watch",
    WatchRequest,
    WatchMatch,
    "Wait for items that match",
    {StreamEvent.WATCHING: NOTHING, StreamEvent.MATCH: WatchMatch, StreamEvent.MISSED: int},
)
WATCHES = Route("GET /v1/watches", NOTHING, Watches, "List saved questions, and watched pages and folders")
SAVE_WATCH = Route("PUT /v1/watches/{name}", WatchRequest, Watch, "Save a question", status=201)
REMOVE_WATCH = Route("DELETE /v1/watches/{name}", NOTHING, Watch, "Remove a saved question")
BEGIN_WATCHING = Route("POST /v1/watched", WatchedRequest, Watched, "Watch a page or folder")
END_WATCHING = Route("POST /v1/watched/remove", WatchedRequest, Watched, "Stop watching a page or folder")

add_aliases(globals())
