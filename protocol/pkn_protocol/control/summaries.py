"""How lists and query results show an item: shapes of `GET /v1/items`, and the base of a hit.

Ids of items and records are CIDs as text, of people did:keys, of devices 64 hexadecimal digits. Times are
milliseconds since the epoch, sizes bytes. `audience` is public, trusted, private or a circle's name.
"""

from __future__ import annotations

from dataclasses import field

from pkn_protocol.control.kinds import Kind, Trust
from pkn_protocol.control.routes import Route, between
from pkn_protocol.control.verdicts import Verdict
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class Contributor:
    """A person who wrote or signed something. `author_claimed`: the name is their claim, not a petname."""

    author: str
    author_name: str
    author_claimed: bool
    own: bool = False


@dataclass(frozen=True, slots=True)
class ItemSummary:
    """One item as lists show it: the fields of its current record, and its state on this machine.

    `author_name` is the petname where there is one, else the claimed name, and then `author_claimed` is true.
    `sources` are the devices known to hold the content. `verified`: the record's signature was checked, and
    the passage (if any) against the content's digest. `doubted`: the author's sketches are not believed (see
    `Person`). `begun_by` is the item's first writer, if `author` is a later editor. `author_left`: the item
    is for a circle that `author` is no longer in.
    """

    id: str
    item: str
    kind: str
    title: str
    author: str
    author_name: str
    author_claimed: bool
    trust: Trust
    distance: int | None
    time: int
    tags: tuple[str, ...]
    excerpt: str
    audience: str
    lang: str | None
    media_type: str | None
    size: int
    have_payload: bool
    sources: tuple[str, ...]
    verified: bool
    doubted: bool
    verdicts: tuple[Verdict, ...] = field(default=(), kw_only=True)
    begun_by: Contributor | None = field(default=None, kw_only=True)
    author_left: bool = field(default=False, kw_only=True)
    trashed: int | None = field(default=None, kw_only=True)
    """In a list of the trash, the time at which it was put there."""
    trashed_by: Contributor | None = field(default=None, kw_only=True)
    through: str | None = field(default=None, kw_only=True)
    """The name of the person who supplied an item from beyond the horizon."""
    colleague: bool = field(default=False, kw_only=True)
    """The author shares a team with the user, and is not trusted."""
    unconfirmed_since: int | None = field(default=None, kw_only=True)
    """Set if this copy has had no confirmation for 30 days. Its author may have changed or deleted it."""
    dated: int | None = field(default=None, kw_only=True)
    """The date that the item states, such as that of an imported note."""
    feed: str | None = field(default=None, kw_only=True)
    """The title of the feed, if the item is a feed's entry. `author` has then only fetched it."""
    has_page: bool = field(default=False, kw_only=True)
    """Whether the item's excerpt and passages may come from a web page."""
    speaker: str | None = field(default=None, kw_only=True)
    """The asker of a passed-on question, or the writer of a passed-on or kept note, as `author` says."""


@dataclass(frozen=True, slots=True)
class ParentNote:
    """The note that an attachment belongs to."""

    id: str
    title: str


@dataclass(frozen=True, slots=True)
class ListFilter:
    """The filters and paging of a list of items.

    `author` is a reference to a person, `since` is in ms, and `cursor` comes from the previous page.
    `unanswered`: only questions by the user and people near that no other one of them has answered.
    """

    tags: tuple[str, ...] = ()
    author: str | None = None
    kind: Kind | None = None
    since: int | None = between(0, 2**48, None)
    audience: str | None = None
    mine: bool = False
    limit: int = between(1, 1_000, 50)
    cursor: str | None = None
    unanswered: bool = False
    attachments: bool = True
    """Also list a note's pictures and files, and the notes that the user only sent or carries."""
    unconfirmed: bool = False
    """Only texts that are out of date, or that nobody has changed or confirmed for a year."""
    trash: bool = False
    """List the user's and their circles' trash instead, last trashed first. Only `audience` narrows it."""
    folder: str | None = None
    """Only items in or below this folder."""
    sections: bool = False
    """The sections of the circle in `audience` count as that circle."""
    dated_from: str | None = None
    dated_until: str | None = None
    """The first and last year, month or day, such as 2019-03. An item without a date counts by its time."""


@dataclass(frozen=True, slots=True)
class ItemList:
    """One page of a list of items, newest first. `cursor` asks for the next page, and is None at the end."""

    items: tuple[ItemSummary, ...]
    cursor: str | None = None


ITEMS = Route("GET /v1/items", ListFilter, ItemList, "List items")
