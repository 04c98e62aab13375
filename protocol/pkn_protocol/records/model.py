"""The typed, immutable form of records (SPEC, Records)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field
from typing import TypeAlias

from pkn_protocol.records.cbor import Value
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.values import value_class

VERSION = 1
ITEM_KINDS = frozenset({"note", "page", "bookmark", "question", "file"})
ENDINGS = ENDED_ERASED, ENDED_MOVED = "erased", "moved"
"""The values of the field `ended`."""
ABOUT_KINDS = frozenset({"comment", "rating", "tagging", "share"})
STANDING_KINDS = frozenset({"profile", "device", "vouch", "retraction"})
"""Few a person, needed before anything else, never forgotten: period 0 (SPEC, Sync)."""
PUBLIC_KINDS = frozenset({"profile", "device", "vouch", "grant", "sealed"})
"""Never inside `sealed`: they are about people or circles, or are the envelope itself."""


@value_class
class Payload:
    """Where an item's content is.

    `size` is that of the plaintext in bytes. `key` (32 bytes, sealed audiences only) encrypts the chunks;
    `cid` is then the root over the ciphertext (SPEC, Payloads).
    """

    type: str
    size: int
    cid: Cid
    key: bytes | None = None


@value_class
class Vector:
    """An optional vector of a named model, for search by meaning; opaque to those who lack the model."""

    model: str
    data: bytes


@value_class
class Referral:
    """The name of the person whose question is passed on, and the kind of that question's audience."""

    asker: str
    readers: str


@value_class
class Item:
    """note, page, bookmark, question, file: what people know."""

    title: str
    tags: tuple[str, ...] = ()
    lang: str | None = None
    excerpt: str = ""
    sketch: bytes | None = None
    payload: Payload | None = None
    derived_from: Cid | None = None
    links: tuple[Cid, ...] = ()
    url: str | None = None
    name: str | None = None
    vectors: tuple[Vector, ...] = ()
    page_sketch: bytes | None = None
    """The words of the web page at `url`."""
    targets: bytes | None = None
    """The item that each link means; see `pkn_protocol.records.targets`."""
    handle: bytes | None = None
    """The name of this item in the `targets` of records that were signed before it had an id."""
    path: str | None = None
    """Its place among the folders of its circle or author."""
    was: tuple[Cid, ...] = ()
    """Earlier items of the same author whose place it takes."""
    mentions: tuple[AuthorId, ...] = ()
    editors: str | None = None
    """Whose changes the author takes without a question."""
    owner: AuthorId | None = None
    """The first version's author, for members who lack that version."""
    formerly: bytes | None = None
    """Hashes of earlier titles and file names; see `pkn_protocol.records.targets`."""
    rank: str | None = None
    """Its position in its folder."""
    placed: int | None = None
    """The time at which `path` and `rank` were set."""
    source: bytes | None = None
    """A hash of the folder and name of the file that this version was made from."""
    joined: bool = False
    """This version only writes down the merge of those that it replaces."""
    writers: tuple[AuthorId, ...] = ()
    """The people who typed in the shared draft that this version publishes, beside its author."""
    draft: bytes | None = None
    """The key of that draft and the batches that it had; see `pkn_protocol.live.batches`."""
    cleaned: int | None = None
    """The level of the last erasure of words that its text has gone through."""
    ended: str | None = None
    """One of `ENDINGS`, in the placeholder that stays of an item."""
    annex: Cid | None = None
    """The page whose earlier signatures or comments this attached file holds."""
    copied: bool = False
    """A folder's copy brought this very version. A later import repeats only `source`."""
    onward: bool = False
    """The readers of this question may pass it on, with its author's name. A note has it as an enclosure."""
    referral: Referral | None = None
    """This question passes on the one in `derived_from`."""
    feed: str | None = None
    """The title of the feed whose entry this private bookmark is."""
    duration: int | None = None
    """The length of a recording or film in ms, for readers who lack its content."""
    relays: bool = False
    """This question may go on to teams too. The author of this referral copies replies and enclosures."""
    answers: Cid | None = None
    """The question or referral that has the comment of this enclosure or kept note."""
    speaker: str | None = None
    """The name of the person who wrote this copy of an enclosure, as its author says."""
    own_title: bool = False
    """A person gave the title, so it does not follow the text."""


@value_class
class QuoteOccurrence:
    """The places at which a quote's words stood. `likeness` is the most context that another one shared."""

    index: int
    count: int
    likeness: int


@value_class
class Quote:
    """A passage of an item's text, with the words around it."""

    exact: str
    before: str = ""
    after: str = ""
    twins: QuoteOccurrence | None = None


@value_class
class Comment:
    about: Cid
    text: str
    mentions: tuple[AuthorId, ...] = ()
    base: tuple[Cid, ...] = ()
    """The versions that `patch` or `mark` is about."""
    patch: bytes | None = None
    """A suggested change."""
    mark: str | None = None
    """A reader's verdict, or the state of a thread."""
    quote: Quote | None = None
    onward: bool = False
    """This answer to a referral, or reply to its copy, may go to the other side with its author's name."""
    speaker: str | None = None
    """The name of the person whose words this copy has. The copy's author passes replies on."""
    encloses: Cid | None = None
    """A note for one person that goes with it."""
    introduces: bool = False
    """That note has the link to a team of two."""
    for_readers: bool = False
    """The asker may keep that note for the readers of her question."""
    via: Cid | None = None
    """The referral that this copy came through."""
    status: str | None = None
    """A go-between's report of progress. Such a record is shown as no comment."""


@value_class
class Rating:
    about: Cid
    value: int


@value_class
class Tagging:
    about: Cid
    tags: tuple[str, ...]


@value_class
class Share:
    """Passes another's item on to the sharer's readers."""

    about: Cid
    note: str = ""


@value_class
class Retraction:
    """Of the item that the record's `item` names: all its versions, also those that arrive later."""


@value_class
class DeviceRetraction:
    """Of a device key, by the author key; `remaining` lists the ids of its records that stay valid."""

    device: DeviceId
    remaining: Payload | None = None


@value_class
class Profile:
    name: str
    description: str = ""


@value_class
class Vouch:
    """`vouched` False takes an earlier vouch back."""

    person: AuthorId
    vouched: bool = True


@value_class
class Device:
    """Joins an author key and a device key: signed by the first, countersigned by the second."""

    device: DeviceId
    name: str
    countersignature: bytes


@value_class
class Setting:
    """Private to one's own devices: a petname, a trust."""

    key: str
    value: bytes


@value_class
class Grant:
    """One epoch of a circle: its key in a sealed box for each member's device (SPEC, Circles).

    `owner`: of the circle, where another member gives the key on.
    """

    tag: bytes
    epoch: bytes
    boxes: tuple[bytes, ...]
    earlier: bytes = b""
    part: int = 0
    owner: AuthorId | None = None


@value_class
class Sealed:
    """An encrypted record: the circle's tag, the nonce, the commitment to the key, the ciphertext."""

    tag: bytes
    nonce: bytes
    commitment: bytes
    box: bytes


@value_class
class Unknown:
    """A kind of a later program: kept and passed on, not shown."""


Body: TypeAlias = (
    Item
    | Comment
    | Rating
    | Tagging
    | Share
    | Retraction
    | DeviceRetraction
    | Profile
    | Vouch
    | Device
    | Setting
    | Grant
    | Sealed
    | Unknown
)


@value_class
class Record:
    """A signed block and what it says.

    `time`, `expires`, `dated`: ms since 1970, as claimed. `audience` None is public. `extra` holds fields
    that this program does not know; `understood` is False when one of them must be (`!`).
    """

    id: Cid
    block: bytes
    author: AuthorId
    by: DeviceId
    time: int
    kind: str
    body: Body
    signature: bytes
    audience: str | None = None
    expires: int | None = None
    dated: int | None = None
    item: Cid | None = None
    replaces: tuple[Cid, ...] = ()
    understood: bool = True
    extra: Mapping[str, Value] = field(default_factory=dict)

    @property
    def item_id(self) -> Cid:
        """The name of the item: the id of its first version."""
        return self.id if self.item is None else self.item

    @property
    def is_standing(self) -> bool:
        return self.kind in STANDING_KINDS

    @property
    def is_item(self) -> bool:
        return self.kind in ITEM_KINDS
