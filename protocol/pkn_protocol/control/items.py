"""Shapes for publishing, editing, retracting and showing an item, and of `/v1/tags`.

Ids and units are as in `summaries`.
"""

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
"""The most individual ratings in a reply. `mean` and `count` cover all ratings."""
MAX_WAIT_MS = 600_000
PAGE_LENGTH = 50
"""The number of versions, comments or backlinks on one page of a reply."""
MAX_PAGES = 1_000_000
DIRECTLY = "direct"
THROUGH_AUTHOR = "through-author"
BY_SUGGESTION = "suggest"
NOT_AT_ALL = "none"


@dataclass(frozen=True, slots=True)
class PublishRequest:
    """A request to publish a file (an absolute `path`), a `text` or a bookmark (`url`).

    It has exactly one of these, except that a bookmark may have `text` as its note. `secret` allows content
    with keys or passwords, which is otherwise refused unless it is private. `copy` stores the content of
    `path`, up to `MAX_COPIED_BYTES`, so that the file need not stay. With `keep_metadata` a picture or film
    keeps its camera data for all readers, including the location. `fetch` reads a bookmark's web page, for
    its title, an excerpt and its text. `widen` is the user's consent to more readers than the item had. If it
    is null, `secret` counts as that consent.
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
    """The client can ask its user. A page that reveals text that a drawn shape had covered needs `secret`."""
    relays: bool = False
    """As `onward`, and readers may pass it on to a team too. The user's consent has mentioned teams."""


@dataclass(frozen=True, slots=True)
class EditRequest:
    """A request to write an item's next version. It has at least one field, and absent fields stay.

    `tags` replaces all tags. Without `kind`, an item that is a text refuses content that is not a text.
    Without `title`, the new text's front matter may set one, and a title that pkn derived from the old text
    is derived again.

    `base` is the id of the version that the change was made from. Versions that others wrote since stay
    beside the new one. `restore` makes the named version the current one again, whatever is current now.
    Naming a head of an item in the trash only takes the item out of the trash.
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
    """Like `base`, with the item's `shown`. Changes since then are merged in, unless they conflict."""
    folder: str | None = None
    """Its folder in the tree of its circle or author, such as "policies/travel"."""
    suggest: bool = False
    """Send the change to the author as a comment, with `message`. A `through-author` edit is sent so too."""
    message: str = ""
    files_in: str | None = None
    """The absolute folder that the text's paths are relative to. Newly embedded files are attached.

    A text embeds a file as in `![](a.png)`.
    """
    append: str | None = None
    """Text to add at the end of the current one, in place of `path` and `text`."""
    onward: bool = False
    """The readers of the user's question may now pass it on to a friend, a colleague or a team."""


@dataclass(frozen=True, slots=True)
class Published:
    """The version that was published. `id` is this version's id, and `item` that of the first version.

    `readers` is the number of people who can read it, or null for public. `unchanged` says that nothing was
    written, since this version of the file or bookmark already has the same content.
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
    """The result of retracting an item.

    `id` is the item's id, and `retraction` the record that retracts it. `versions` counts the versions that
    were deleted on this computer. `attachments` are the user's pictures and files that the retracted texts
    showed.
    """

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
    """The `notes` that say more than what the action did."""
    losses: Losses | None = None


@dataclass(frozen=True, slots=True)
class RetractOptions:
    """The options for retracting an item of a circle that other people have written on.

    An item that only the user wrote is simply retracted. With `archive`, the user's page that others wrote on
    goes into the trash. Without it, the page also loses the user's old versions. Of another person's item,
    only the user's own versions are taken back.

    With `trash`, any item that the user may edit goes into the trash. With `others` and neither of these two,
    an admin erases other people's work, or one version or comment of it.
    """

    archive: bool = False
    trash: bool = False
    others: bool = False


class TextState(StrEnum):
    """Whether an item's `text` is complete, or why it is missing.

    `cut` means that it is too long for a reply, and `/payload` has all of it. `none` means that the content
    is not a text, and `unreachable` that no online peer has it.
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
    """An item's ratings by the user and by people within the horizon.

    `mean` is from 1 to 5, or null without ratings. `by` has the newest ratings, at most `MAX_RATINGS_BY`.
    """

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
    """A cutting: an item made from a part of another. In `cut_from` it describes the original instead."""

    id: str
    title: str
    author: str
    author_name: str
    author_claimed: bool = False
    own: bool = False


@dataclass(frozen=True, slots=True)
class ShareBy:
    """One person's share of the item with their own readers, with an optional note."""

    id: str
    author: str
    author_name: str
    author_claimed: bool
    own: bool
    time: int
    note: str = ""


@dataclass(frozen=True, slots=True)
class Reference:
    """The id and title of another item.

    `stranger` says that it links to this item, and that its author is beyond the horizon.
    """

    id: str
    title: str
    stranger: bool = False
    author: str = ""


@dataclass(frozen=True, slots=True)
class Linked:
    """An item that the text links to. Links refer to it by its file's `name`, or by its `title`."""

    id: str
    title: str
    name: str | None
    media_type: str | None


@dataclass(frozen=True, slots=True)
class WaitingEdits:
    """A friend's page as it reads with the user's edits, which its author has not accepted yet."""

    text: str
    title: str
    tags: tuple[str, ...]
    shown: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class TimedParagraph:
    """A paragraph of a transcript, which begins `seconds` into the recording."""

    seconds: int
    text: str
    speaker: str | None = None


@dataclass(frozen=True, slots=True)
class Recording:
    """A recording or film that a page plays. `id` is the id of its version."""

    id: str
    item: str
    name: str
    media_type: str


@dataclass(frozen=True, slots=True)
class ItemDetail:
    """An item in full: its record's fields, other people's remarks on it, and its text.

    `id` is the version shown, `item` the id of the first version, and `by` the device that signed. `heads`
    are all current versions. There are two when two people wrote at once. `related` are similar items on this
    computer. `comments` is a flat list, oldest first. `tags_by` has the tags of the user and of people within
    the horizon. `targets` maps each link, as the text has it, to the id of its item. `cut_from` is the
    original of a cutting, if that is on this computer.

    `lost_original` says what has become of the user's file that the content is read from, if that is no
    longer as it was published. `width` and `height` (in pixels), `duration_ms` and `pages` are set if the
    content is on this computer and has them. The record may state the length too. `cover` says that a
    recording has a picture.

    `has_page` says that `excerpt` is from the web page at `url`. `page_text` is that page's readable text,
    which only the author's own computers have. `from_feed` marks an entry of a feed, and `enclosures` counts
    its files to download. `document_text` is the text that was extracted from a document, or its beginning if
    `document_cut` is set. `missing_text` says why some or all of it is missing.

    `hidden_comments` also stand in `text`, unless the request has `hidden=0`. `size` is that of the shared
    content. `source_file` is the file that the item was published from.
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
    """The versions that `text` is the merge of. The other `heads` cannot be merged, and are shown apart."""
    folder: str = "/"
    attached_to: ParentNote | None = None
    missing_links: tuple[str, ...] = ()
    """Wiki links of the text whose pages do not exist."""
    link: str = ""
    """The address that opens the item on each reader's machine."""
    editing: str | None = None
    """How the user can change it: `direct`, `through-author`, `suggest`, or `none` outside its circle."""
    decides: bool = False
    """The user owns it, and decides on suggestions."""
    friends_edit: bool = False
    """It is a page for `trusted` that accepts its readers' edits."""
    moved_to: str | None = None
    """The item that has taken its place."""
    earlier: tuple[str, ...] = ()
    """The last versions of the items whose place it took. Old versions and comments are there."""
    mentions: tuple[Mention, ...] = ()
    verdicts: tuple[Verdict, ...] = ()
    """The review marks on exactly this text, newest first."""
    waiting: WaitingEdits | None = None
    """The page with the user's edits that are not accepted yet. The user's next edit starts from it."""
    begun_by: Contributor | None = None
    """The item's first writer, if `author` is a later editor."""
    author_left: bool = False
    """The item is for a circle that `author` is no longer in."""
    colleague: bool = field(default=False, kw_only=True)
    """The author shares a team with the user, and is not trusted."""
    conflicts: int = 0
    """The number of places where `text` has two wordings, between `<<<<<<<`, `=======` and `>>>>>>>`."""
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
    """The number of all its comments, not only of those in this reply."""
    backlink_count: int = 0
    """The number of all its backlinks, not only of those in this reply."""
    sign_offs: Standing | None = None
    """Requests to read it, the user's signature, and its approval."""
    annexes: tuple[Reference, ...] = ()
    """The files that hold its signatures and comments from before it moved."""
    passing: Passing | None = None
    """For a question: whether and to whom it can be passed on."""
    conversation: Conversation | None = field(default=None, kw_only=True)
    """For a question: its state and solution."""
    speaker: str | None = field(default=None, kw_only=True)
    """As in `ItemSummary`."""
    origin: NoteOrigin | None = field(default=None, kw_only=True)
    """The source of a note that was enclosed with an answer, or was kept from one."""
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
    """The words of a recording or a transcript. Front ends show them in place of `document_text`."""
    recordings: tuple[Recording, ...] = field(default=(), kw_only=True)
    """The recordings to play: the item itself, those that it transcribes, or a feed entry's downloads."""
    transcripts: tuple[Reference, ...] = field(default=(), kw_only=True)
    """Their transcripts, with file names as titles. `spoken` is from the first that is on this computer."""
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
    """The user may correct the recognised words."""

    def for_editor(self) -> ItemDetail:
        """Return the item as the editor should open it, with the user's `waiting` edits applied."""
        if (waiting := self.waiting) is None:
            return self
        return replace(self, text=waiting.text, title=waiting.title, tags=waiting.tags, shown=waiting.shown)


@dataclass(frozen=True, slots=True)
class Version:
    """One version in an item's history.

    `head` marks a current version, and `own` one that the user wrote. `ref` is the reference to type for it.
    `number` counts from 1 for the oldest version, so ITEM@3 is the third until an older one arrives.

    `hidden` says why readers on this computer do not see it. With `stranger` its author is beyond the
    horizon. With `not-author` another person continued an item that is not a page. With `newer` it has a
    field that this program does not know. With `late` it missed an erasure of words, and only its writers and
    admins get it.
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
    """The versions of an item, the newest first."""

    item: str
    versions: tuple[Version, ...]
    total: int = 0
    """The number of all its versions, not only of those in this reply."""


@dataclass(frozen=True, slots=True)
class HistoryOptions:
    """The parameters for listing versions. `page` 1 has the newest 50, 2 the next older, and 0 all."""

    page: int = between(0, MAX_PAGES, 0)


@dataclass(frozen=True, slots=True)
class TagCount:
    """A tag, and the number of items that have it."""

    tag: str
    items: int


@dataclass(frozen=True, slots=True)
class Tags:
    """Tags with their numbers of items, the most used first."""

    tags: tuple[TagCount, ...]


@dataclass(frozen=True, slots=True)
class FetchSummary:
    """The result of fetching an item's content from peers.

    `complete` says that all its `size` bytes are on this computer now. `here` counts the bytes that are, and
    counts sealed ones as they are stored.
    """

    complete: bool
    size: int
    here: int


@dataclass(frozen=True, slots=True)
class ShowOptions:
    """The parameters for showing an item.

    `fetch` asks peers for a missing text. `hidden` includes the user's hidden comments. `trash` looks for a
    title in the trash first.

    `page` 1 has the newest 50 comments and backlinks, and page 2 the next. Comments of other pages are added
    to complete the threads, and page 1 has the waiting suggestions. Page 0 has all comments, and the
    backlinks of page 1.
    """

    fetch: bool = True
    hidden: bool = True
    timeout_ms: int = between(1, MAX_WAIT_MS, 5_000)
    page: int = between(0, MAX_PAGES, 0)
    trash: bool = False


@dataclass(frozen=True, slots=True)
class Wait:
    """The time limit for fetching an item's content from peers."""

    timeout_ms: int = between(1, MAX_WAIT_MS, 30_000)


@dataclass(frozen=True, slots=True)
class TagFilter:
    """The parameters for listing tags."""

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
