"""Shapes of one item: publishing, editing, retracting, showing; and of `/v1/tags`. Units: `summaries`."""

from __future__ import annotations

from dataclasses import field, replace
from enum import StrEnum

from pkn_protocol.aliases import add_aliases
from pkn_protocol.control.comments import Comment as Comment
from pkn_protocol.control.comments import Mention
from pkn_protocol.control.deliveries import Undelivered
from pkn_protocol.control.kinds import Kind, Trust
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.recognition import RecognitionOutcome
from pkn_protocol.control.referrals import Conversation, NoteOrigin, Passing
from pkn_protocol.control.routes import Route, between
from pkn_protocol.control.sign_offs import Standing
from pkn_protocol.control.summaries import Contributor as Contributor
from pkn_protocol.control.summaries import ParentNote
from pkn_protocol.control.verdicts import Verdict
from pkn_protocol.control.work import RETRACTED, AttachmentOutcome, FormerReader, Work
from pkn_protocol.values import dataclass

MAX_COPIED_BYTES = 64 * 1024 * 1024
MAX_RATINGS_BY = 100
"""Single ratings in a reply; `mean` and `count` are of all."""
MAX_WAIT_MS = 600_000
PAGE_LENGTH = 50
"""Versions, comments or backlinks on one page."""
MAX_PAGES = 1_000_000
DIRECTLY, THROUGH_AUTHOR, BY_SUGGESTION, NOT_AT_ALL = "direct", "through-author", "suggest", "none"


@dataclass(frozen=True, slots=True)
class PublishRequest:
    """Exactly one of `path` (absolute), `text` and `url` (a bookmark; `text` may go with it as a note).

    `secret`: also what holds keys or passwords, which is refused otherwise unless it is private. `copy`: keep
    the content of `path` here, so that the file need not stay; MAX_COPIED_BYTES at most. `keep_metadata`: a
    picture or a film keeps what its camera wrote into it, the place among it, also for others. `fetch`: read
    the page of a bookmark, for its title, an excerpt and its words. `widen`: the user's yes to more readers
    than it had. If it is null, `secret` counts as that yes.
    """

    path: str | None = None
    text: str | None = None
    url: str | None = None
    title: str | None = None
    tags: tuple[str, ...] = ()
    kind: Kind | None = None
    audience: str | None = None
    lang: str | None = None
    dated: int | None = None
    secret: bool = False
    copy: bool = False
    keep_metadata: bool = False
    fetch: bool = False
    widen: bool | None = None
    folder: str | None = None
    """Its folder in the tree of its circle or author, such as "policies/travel"."""
    onward: bool = False
    """The readers of this question may pass it on to a friend, with the user's name."""
    replace_page: bool = False
    """Save the fetched page even if it is much shorter than the saved one."""
    can_ask: bool = False
    """The client can ask its user. A page that shows what a shape has covered then needs `secret` too."""
    relays: bool = False
    """As `onward`, and they may pass it on to a team too. The user has agreed in words that name teams."""


@dataclass(frozen=True, slots=True)
class EditRequest:
    """At least one field; what is absent stays as it was. `tags` replaces all of them. Without `kind` an item
    that is a text takes no content that is none. Without `title` a new text's front matter may say one, and
    a title that pkn made of the old text follows the new one.

    `base` is the id of the version that the change was made from: what others wrote since stays beside the
    new version. `restore` makes the named version the current one again, whatever is current now. Naming a
    head of an item in the trash only takes the item out.
    """

    path: str | None = None
    text: str | None = None
    title: str | None = None
    tags: tuple[str, ...] | None = None
    lang: str | None = None
    kind: Kind | None = None
    base: str | None = None
    restore: bool = False
    shown: tuple[str, ...] = ()
    """As `base`, from the item's `shown`. Changes since then are merged in, unless they conflict."""
    folder: str | None = None
    """Its folder in the tree of its circle or author, such as "policies/travel"."""
    suggest: bool = False
    """The author gets the change as a comment, with `message`. So does an edit `through-author`."""
    message: str = ""
    files_in: str | None = None
    """Absolute path where the text's paths begin. Newly shown files, as `![](a.png)`, are attached."""
    append: str | None = None
    """Text to add at the end of the current one, in place of `path` and `text`."""
    onward: bool = False
    """The readers of the user's question may now pass it on to a friend, a colleague or a team."""


@dataclass(frozen=True, slots=True)
class Published:
    """The record that was written; after an edit `id` is the new version's, `item` the first one's.

    `readers` is how many people can read it, null for public. `unchanged`: nothing was written, since this
    version of the file's or the bookmark's item says it all already.
    """

    id: str
    kind: str
    title: str
    time: int
    size: int
    audience: str
    item: str
    readers: int | None = None
    warnings: tuple[str, ...] = ()
    unchanged: bool = False
    undelivered: Undelivered | None = None


@dataclass(frozen=True, slots=True)
class Retracted:
    """`id` is the item's, `retraction` the record that says so, `versions` how many were deleted here.
    `attachments`: own pictures and files that the retracted texts showed."""

    id: str
    retraction: str
    versions: int
    attachments: tuple[AttachmentOutcome, ...] = ()
    former_readers: tuple[FormerReader, ...] = ()
    archived: bool = False
    """It is in its circle's trash, and `retraction` is the record that says so."""
    moved_to: str | None = None
    """The item that has taken its place, and stays."""
    act: str = RETRACTED
    """As in `RetractedItem`."""
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    """Those of the `notes` that do not just describe the act."""
    losses: Losses | None = None


@dataclass(frozen=True, slots=True)
class RetractOptions:
    """An item that the user alone wrote is retracted. The options matter for the others in a circle.

    `archive`: the user's page that others wrote on goes into the trash. Without it, it also loses the user's
    old versions. Of another person's item, only the user's own versions are taken back.
    `trash`: any item that the user may edit goes into the trash.
    `others`, without these two: an admin erases other people's work, also one version or a comment.
    """

    archive: bool = False
    trash: bool = False
    others: bool = False


class TextState(StrEnum):
    """Why `text` is there or not: `cut` when it is longer than a reply carries (`/payload` has all of it),
    `none` when the content is not a text, `unreachable` when nobody online holds it.
    """

    WHOLE = "whole"
    CUT = "cut"
    NONE = "none"
    UNREACHABLE = "unreachable"


@dataclass(frozen=True, slots=True)
class RatingBy:
    """One person's rating, 1 to 5."""

    author: str
    author_name: str
    author_claimed: bool
    own: bool
    value: int


@dataclass(frozen=True, slots=True)
class Ratings:
    """Ratings by the user and people within the horizon. `mean` of 1 to 5; null without ratings. `by` has the
    newest, at most MAX_RATINGS_BY."""

    mean: float | None
    count: int
    by: tuple[RatingBy, ...] = ()


@dataclass(frozen=True, slots=True)
class TagBy:
    """A tag that one person gave to the item, beside those that the item's author wrote into it."""

    tag: str
    author: str
    author_name: str
    author_claimed: bool
    own: bool


@dataclass(frozen=True, slots=True)
class Cutting:
    """An item made of a part of this one; as `cut_from`, the item that this one was made of."""

    id: str
    title: str
    author: str
    author_name: str
    author_claimed: bool = False
    own: bool = False


@dataclass(frozen=True, slots=True)
class ShareBy:
    """One person's passing on of the item to their own readers, with an optional note."""

    id: str
    author: str
    author_name: str
    author_claimed: bool
    own: bool
    time: int
    note: str = ""


@dataclass(frozen=True, slots=True)
class Reference:
    """Another item, named. `stranger`: it links here, and its author is beyond the horizon."""

    id: str
    title: str
    stranger: bool = False
    author: str = ""


@dataclass(frozen=True, slots=True)
class Linked:
    """An item that the text links to. Links call it by `name`, which is its file's, or by `title`."""

    id: str
    title: str
    name: str | None
    media_type: str | None


@dataclass(frozen=True, slots=True)
class WaitingEdits:
    """A friend's page with the user's edits that its author has not taken in yet."""

    text: str
    title: str
    tags: tuple[str, ...]
    shown: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class TimedParagraph:
    """Words that begin so many `seconds` into a recording."""

    seconds: int
    text: str
    speaker: str | None = None


@dataclass(frozen=True, slots=True)
class Recording:
    """A recording or film that a page plays. `id` is its version."""

    id: str
    item: str
    name: str
    media_type: str


@dataclass(frozen=True, slots=True)
class ItemDetail:
    """The record's fields, what others said about the item, and its text.

    `id` is the version shown, `item` the first version's, `by` the device that signed, `heads` every
    current version (two when two people wrote at once), `related` are items here that are like it.
    `comments` is a flat list, oldest first; `tags_by` has tags of the user and of people within the horizon.
    `targets` has the id of the item that each link means, by the link as the text has it.
    `cut_from` is the item that this one is a cutting of, where it is here.
    `lost_original` says what has become of the own file that the content is read from, if it is not what it
    was when it was published. `width` and `height` (pixels), `duration_ms` and `pages` are those of a content
    that is here and has them. The record may state the length too.
    `cover`: a recording has a picture. `has_page`: `excerpt` is of the web page
    at `url`. `page_text` is its readable text, on its author's own machines. `from_feed`: it is an entry of
    a feed, with so many `enclosures` to download. `document_text` is the text that was extracted from a
    document, or its beginning if `document_cut`. `missing_text` says why some or all of it is missing.
    `hidden_comments` also stand in `text`, unless the request has `hidden=0`; `size` is that of the shared
    content. `source_file` is the file that the item comes from.
    """

    id: str
    item: str
    kind: str
    title: str
    author: str
    author_name: str
    author_claimed: bool
    by: str
    trust: Trust
    distance: int | None
    time: int
    dated: int | None
    expires: int | None
    tags: tuple[str, ...]
    lang: str | None
    excerpt: str
    audience: str
    url: str | None
    name: str | None
    media_type: str | None
    size: int
    payload_cid: str | None
    have_payload: bool
    sources: tuple[str, ...]
    verified: bool
    replaces: tuple[str, ...]
    derived_from: str | None
    links: tuple[str, ...]
    heads: tuple[str, ...]
    versions: int
    contributors: tuple[Contributor, ...]
    comments: tuple[Comment, ...]
    ratings: Ratings
    backlinks: tuple[Reference, ...]
    text: str | None
    text_state: TextState
    related: tuple[Reference, ...] = ()
    lost_original: str | None = None
    tags_by: tuple[TagBy, ...] = ()
    cuttings: tuple[Cutting, ...] = ()
    shares: tuple[ShareBy, ...] = ()
    linked: tuple[Linked, ...] = ()
    width: int | None = None
    height: int | None = None
    duration_ms: int | None = None
    pages: int | None = None
    cover: bool = False
    cut_from: Cutting | None = None
    has_page: bool = False
    page_text: str | None = None
    from_feed: bool = False
    enclosures: int = 0
    document_text: str | None = None
    document_cut: bool = False
    missing_text: str | None = None
    hidden_comments: tuple[str, ...] = ()
    source_file: str | None = None
    targets: dict[str, str] = field(default_factory=dict)
    joint: bool = False
    """The user began this page of a circle, and others wrote on it."""
    shown: tuple[str, ...] = ()
    """The versions that `text` stands for. The other `heads` cannot be merged, and stand beside it."""
    folder: str = "/"
    attached_to: ParentNote | None = None
    missing_links: tuple[str, ...] = ()
    """Wiki links of the text whose pages do not exist."""
    link: str = ""
    """The address that opens the item on each reader's machine."""
    editing: str | None = None
    """The way to change it: `direct`, `through-author`, `suggest`, or `none` outside its circle."""
    decides: bool = False
    """The user owns it, and decides on suggestions."""
    friends_edit: bool = False
    """It is a page for `trusted` that takes its readers' edits."""
    moved_to: str | None = None
    """The item that has taken its place."""
    earlier: tuple[str, ...] = ()
    """The last versions of the items whose place it took. Old versions and comments are there."""
    mentions: tuple[Mention, ...] = ()
    verdicts: tuple[Verdict, ...] = ()
    """The marks on this very text, newest first."""
    waiting: WaitingEdits | None = None
    """The user's next edit goes on from this."""
    begun_by: Contributor | None = None
    """The item's first writer, if `author` is a later editor."""
    author_left: bool = False
    """The item is for a circle that `author` is no longer in."""
    colleague: bool = field(default=False, kw_only=True)
    """The author shares a team with the user, and is not trusted."""
    conflicts: int = 0
    """The places where `text` has two wordings, between lines of `<<<<<<<`, `=======` and `>>>>>>>`."""
    awaited: tuple[Contributor, ...] = ()
    """The writers of newer versions whose texts have not arrived. An edit is merged with these later."""
    trashed: int | None = None
    """The time at which it was put into its circle's trash."""
    trashed_by: Contributor | None = None
    ended: str | None = field(default=None, kw_only=True)
    """`erased` or `moved`: an admin has ended it for good, and this is only its placeholder."""
    in_circle: bool = False
    """It is for a named circle that the user is in."""
    admin: bool = False
    """The user is an admin of its circle."""
    reader: bool = False
    """The user is a reader in its circle, and so can only comment and suggest."""
    comment_count: int = 0
    """The comments of all pages."""
    backlink_count: int = 0
    """The backlinks of all pages."""
    sign_offs: Standing | None = None
    """Requests to read it, the user's signature, and its approval."""
    annexes: tuple[Reference, ...] = ()
    """The files that hold its signatures and comments from before it moved."""
    passing: Passing | None = None
    """Only for a question."""
    conversation: Conversation | None = field(default=None, kw_only=True)
    """Only for a question."""
    speaker: str | None = field(default=None, kw_only=True)
    """As in `ItemSummary`."""
    origin: NoteOrigin | None = field(default=None, kw_only=True)
    """Only for a note that came with an answer, or was kept of one."""
    through: str | None = field(default=None, kw_only=True)
    """The name of the person through whom an item from beyond the horizon came."""
    unconfirmed_since: int | None = field(default=None, kw_only=True)
    """Set if this copy has had no confirmation for 30 days. Its author may have changed or deleted it."""
    content_problem: str = field(default="", kw_only=True)
    """The reason why a go-between did not bring the content."""
    page_markdown: str | None = field(default=None, kw_only=True)
    """`page_text` with its headings, links, lists, code and tables, if it was saved with them."""
    feed: str | None = field(default=None, kw_only=True)
    """The title of the feed whose entry it is."""
    spoken: tuple[TimedParagraph, ...] = field(default=(), kw_only=True)
    """The words of a recording or a transcript. Faces show them in place of `document_text`."""
    recordings: tuple[Recording, ...] = field(default=(), kw_only=True)
    """The item itself, those that it transcribes, or those that were downloaded for this entry of a feed."""
    transcripts: tuple[Reference, ...] = field(default=(), kw_only=True)
    """Likewise, with their file names as titles. `spoken` is from the first one that is on this machine."""
    episode: str | None = field(default=None, kw_only=True)
    """The entry of a feed for which this recording or transcript was downloaded."""
    offers_transcript: bool = field(default=False, kw_only=True)
    """The feed has a transcript of this entry that is not downloaded."""
    recognised: bool = field(default=False, kw_only=True)
    """A program has recognised words in the file. They are in `heard`, or in `document_text` and `spoken`."""
    heard: tuple[TimedParagraph, ...] = field(default=(), kw_only=True)
    """The recognised words of a recording whose `spoken` words are those of a transcript."""
    recognition: RecognitionOutcome | None = field(default=None, kw_only=True)
    may_correct: bool = field(default=False, kw_only=True)

    def for_editor(self) -> ItemDetail:
        if (waiting := self.waiting) is None:
            return self
        return replace(self, text=waiting.text, title=waiting.title, tags=waiting.tags, shown=waiting.shown)


@dataclass(frozen=True, slots=True)
class Version:
    """`head`: one of the item's current versions; `own`: written by the user; `ref`: what to type for it.

    `number` counts from the oldest version, 1: ITEM@3 is the third, until an older one arrives. `hidden` says
    why readers here do not see it: `stranger`, since its author is beyond the horizon, `not-author`, since
    only pages can be continued by others, or `newer`, since it has a field that this program does not know.
    `late`: it missed an erasure of words, and only its writers and admins get it.
    """

    id: str
    time: int
    author: str
    author_name: str
    author_claimed: bool
    title: str
    size: int
    replaces: tuple[str, ...]
    head: bool
    own: bool = False
    ref: str = ""
    number: int = 0
    hidden: str | None = None
    suggested_by: Contributor | None = None
    writers: tuple[Contributor, ...] = ()
    """The people who typed it together with its author, as the author says."""


@dataclass(frozen=True, slots=True)
class History:
    """Newest first."""

    item: str
    versions: tuple[Version, ...]
    total: int = 0
    """The versions of all pages."""


@dataclass(frozen=True, slots=True)
class HistoryOptions:
    """`page` 1 has the newest 50 versions, and 2 those before. Page 0 has all."""

    page: int = between(0, MAX_PAGES, 0)


@dataclass(frozen=True, slots=True)
class TagCount:
    tag: str
    items: int


@dataclass(frozen=True, slots=True)
class Tags:
    """Most used first."""

    tags: tuple[TagCount, ...]


@dataclass(frozen=True, slots=True)
class FetchSummary:
    """The end of a fetch: whether the content of `size` bytes is here now, and how many of them, sealed ones
    counted as they are stored."""

    complete: bool
    size: int
    here: int


@dataclass(frozen=True, slots=True)
class ShowOptions:
    """`fetch`: ask peers for a missing text. `hidden`: include the user's hidden comments.

    `page` 1 has the newest 50 comments and backlinks, and 2 the next. Comments of other pages complete the
    threads, and page 1 has the waiting suggestions. Page 0 has all comments, and the backlinks of page 1.
    `trash`: look for a title in the trash first.
    """

    fetch: bool = True
    hidden: bool = True
    timeout_ms: int = between(1, MAX_WAIT_MS, 5_000)
    page: int = between(0, MAX_PAGES, 0)
    trash: bool = False


@dataclass(frozen=True, slots=True)
class Wait:
    """Time for getting a content from peers."""

    timeout_ms: int = between(1, MAX_WAIT_MS, 30_000)


@dataclass(frozen=True, slots=True)
class TagFilter:
    author: str | None = None
    limit: int = between(1, 10_000, 200)


PUBLISH = Route("POST /v1/items", PublishRequest, Published, "Publish", status=201, large=True, slow=True)
ITEM = Route("GET /v1/items/{item}", ShowOptions, ItemDetail, "Show an item with its text", slow=True)
PAYLOAD = Route("GET /v1/items/{item}/payload", Wait, bytes, "Read the content, or a `Range` of it")
FETCH = Work(
    "POST /v1/items/{item}/fetch", Wait, FetchSummary, "Bring the content here", parameters=Wait, slow=True
)
HISTORY = Route("GET /v1/items/{item}/history", HistoryOptions, History, "List the versions", lenient=True)
EDIT = Route("PUT /v1/items/{item}", EditRequest, Published, "Write the next version", large=True, slow=True)
RETRACT = Route(
    "DELETE /v1/items/{item}",
    RetractOptions,
    Retracted,
    "Retract an item, a comment or a share",
    parameters=RetractOptions,
)
TAGS = Route("GET /v1/tags", TagFilter, Tags, "List tags")

add_aliases(globals())
