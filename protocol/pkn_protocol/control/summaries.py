"""Shapes that describe an item in lists (`GET /v1/items`) and in search results.

The ids of items and records are CIDs as text. The ids of people are did:keys. The ids of devices are 64
hexadecimal digits.

Times are milliseconds since the epoch. Sizes are bytes. `audience` is public, trusted, private or a circle's
name.
"""

from dataclasses import field

from pkn_protocol.control.kinds import Kind, PrivateItems, Trust
from pkn_protocol.control.routes import Route, between
from pkn_protocol.control.verdicts import Verdict
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class Contributor:
    """A person who wrote or signed something.

    `author_claimed` says that `author_name` is the name that the person claims, not a petname that the user
    gave.
    """

    author: str
    author_name: str
    author_claimed: bool
    own: bool = False


@dataclass(frozen=True, slots=True)
class ItemSummary:
    """One item as lists show it: the fields of its current record, and its state on this computer.

    `author_name` is the user's petname for the author. Without a petname it is the name that the author
    claims, and `author_claimed` is true. A claimed name that another person has too ends with the start of
    the author's key. `begun_by` is the item's first writer, if `author` is a later
    editor. `author_left` says that the item is for a circle that `author` is no longer in.

    `sources` are the devices that are known to hold the content. `verified` says that the record's signature
    was checked, and that any passage was checked against the content's digest. `doubted` says that the
    author's sketches (published lists of a text's words) are not believed; see `Person`.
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
    """The time at which the item was put into the trash. Only a list of the trash has this field."""
    trashed_by: Contributor | None = field(default=None, kw_only=True)
    erased_after: int | None = field(default=None, kw_only=True)
    """The time after which the user's own trash erases the item. It is null if the item stays there."""
    waits_for_file: bool = field(default=False, kw_only=True)
    """Whether the item is in a trash because its file is gone. It never expires there."""
    through: str | None = field(default=None, kw_only=True)
    """The name of the person who supplied this item, if its author is outside the user's trust horizon."""
    known_by: Contributor | None = field(default=None, kw_only=True)
    """A friend or colleague whose list of friends has the author, who is outside the user's trust horizon."""
    colleague: bool = field(default=False, kw_only=True)
    """The author shares a team with the user, and is not trusted."""
    unconfirmed_since: int | None = field(default=None, kw_only=True)
    """The time at which this cached copy was last confirmed as current, if that is over 30 days ago.

    The author may have changed or deleted the item since.
    """
    dated: int | None = field(default=None, kw_only=True)
    """The date that the item states, such as that of an imported note."""
    feed: str | None = field(default=None, kw_only=True)
    """The title of the feed, if the item is a feed's entry. `author` has then only fetched the entry."""
    has_page: bool = field(default=False, kw_only=True)
    """Whether the item's excerpt and passages may come from a web page."""
    speaker: str | None = field(default=None, kw_only=True)
    """The original writer of a forwarded question or note, according to `author`.

    The note may also be a copy that an asker kept for the question's readers.
    """
    speaker_label: str | None = field(default=None, kw_only=True)
    """The `speaker` in quotation marks, if the bare name could be taken for a known person's."""
    kept_by: str | None = field(default=None, kw_only=True)
    """For a kept note, the name of the asker who kept it, or "you"."""
    carrier: str | None = field(default=None, kw_only=True)
    """For a kept note, the name of the go-between who brought it to the asker, or "you"."""
    sent: bool = field(default=False, kw_only=True)
    """Whether this note or a copy went with an answer, so that people outside `audience` have its words."""
    in_circle: bool = field(default=False, kw_only=True)
    """Whether `audience` is one of the user's circles."""
    changed_original: str | None = field(default=None, kw_only=True)
    """For the user's copy of another person's item, that item's id if its content has changed since."""
    named_readers: tuple[Contributor, ...] = field(default=(), kw_only=True)
    """The readers of an item for several named people, without its author. `audience` joins their names."""
    by_assistant: bool = field(default=False, kw_only=True)
    """Whether the user's assistant wrote this version."""
    source_file: str | None = field(default=None, kw_only=True)
    """The file on this computer that the item was published from."""


@dataclass(frozen=True, slots=True)
class ParentNote:
    """The note that an attachment belongs to."""

    id: str
    title: str


@dataclass(frozen=True, slots=True)
class ListFilter:
    """The filters and paging of a list of items.

    `author` is a reference to a person. `since` is in ms. `cursor` comes from the previous page.

    `unanswered` selects the questions of the user, of colleagues and of people within the trust horizon. It
    leaves out the questions that are answered, solved or closed.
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
    """Also list the pictures and files of notes, and the notes that the user only sent or relays."""
    unconfirmed: bool = False
    """Only texts that are out of date, or that nobody has changed or confirmed for a year."""
    trash: bool = False
    """List the trash of the user and of the user's circles instead, the most recently trashed first.

    Only the filter `audience` applies to this list.
    """
    folder: str | None = None
    """Only items in or below this folder."""
    sections: bool = False
    """Whether the filter `audience` also selects the items in that circle's sections."""
    dated_from: str | None = None
    """The first year, month or day to include, such as 2019-03."""
    dated_until: str | None = None
    """The last year, month or day to include, such as 2019-03.

    For both limits, an item that states no date counts by its record's time.
    """
    only_texts: bool = False
    """Only pages and notes."""
    conditions: tuple[str, ...] = ()
    """Further filters, each as it is typed in a query, such as `-tag:sold` or `ext:pdf OR ext:odt`."""
    entries: bool = field(default=True, kw_only=True)
    """Also list the entries of followed feeds. `mine` always leaves them out."""
    private_items: PrivateItems = PrivateItems.ALL


@dataclass(frozen=True, slots=True)
class ItemList:
    """One page of a list of items, newest first. `cursor` asks for the next page, and is None at the end."""

    items: tuple[ItemSummary, ...]
    cursor: str | None = None


ITEMS = Route("GET /v1/items", ListFilter, ItemList, "List items")
