"""The two forms of an item's new version on its way to the store: `UnsignedVersion`, then `SignedDraft`."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import field, replace
from pathlib import Path
from typing import Concatenate

from pkn_protocol.control.kinds import Kind
from pkn_protocol.pages.rules import ATTACHED_FIELD, LINKED_FIELD, MOVED_FIELD, RESCUED_FIELD, may_be_attached
from pkn_protocol.records.authorship import ASSISTANT_FIELD, OTHERS_FIELD
from pkn_protocol.records.batches import BATCH_FIELD
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.feed_entries import ENTRY_FIELD, FeedEntryInfo
from pkn_protocol.records.hidden import Insertion
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.removed_parts import ConvertedFile
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.saved_pages import SavedPage
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.values import value_class
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.contents.hidden_comments import strip_hidden_comments
from pknd.items.contents.inline_photos import without_inline_metadata
from pknd.items.contents.payloads import PlannedPayload
from pknd.items.links.tables import Targets
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import Precondition
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.staging import StagedCopy
from pknd.storage.store.records.items.other_writers import OtherWriters
from pknd.storage.store.sources.source_files import SourceFile

_NO_FIELDS = Item("")


def usual_kind(kind: Kind, audience: str) -> Kind:
    """Decide a new item's kind. What would be a team's note is a page, so that colleagues can edit it."""
    return Kind.PAGE if kind is Kind.NOTE and name_in(audience) is not None else kind


def _make_field_setter[**P](
    _: Callable[Concatenate[str, P], Item],
) -> Callable[Concatenate[UnsignedVersion, P], UnsignedVersion]:
    """Make a method that sets fields. The type checker takes its keywords from `Item`."""
    return lambda draft, /, *_, **fields: replace(draft, fields=replace(draft.fields, **fields))


@value_class
class UnsignedVersion:
    """New item, or new version of an item, that is not signed yet."""

    parsed: ParsedContent
    audience: str
    item: Cid | None = None  # None for a new item
    replaces: tuple[Cid, ...] = ()
    fields: Item = _NO_FIELDS
    """The record's fields that do not come from its content.

    An existing item keeps its folder, rank, `was`, editors and level unless they are set here.
    """
    origin: ContentOrigin = ContentOrigin.TYPED
    source: SourceFile | None = None
    """The source file on disk that the draft was read from."""
    read_from: Path | None = None
    """The file that the request has named. Its name may say that it is a secret."""
    moved_from: Path | None = None
    """The previous path of the source file, if it has moved."""
    keep_metadata: bool = False  # keep the camera metadata of a picture or video
    same_content_as: Record | None = None
    """An existing version whose binary content the draft reuses."""
    staged: StagedCopy | None = None
    """The temporary folder of a file that was written from the store. It lives as long as the draft."""
    words_from: Record | None = None
    """The version of another item with the same content, whose recognised words and removed parts stay."""
    original: ConvertedFile | None = None
    """The stored file that the text was converted from, if its item does not stay."""
    expires: int | None = None
    """When the item expires and is deleted on all machines, in ms since 1970."""
    base: Record | None = None
    """The version that the draft continues."""
    feed_entry: FeedEntryInfo | None = None
    web_page: SavedPage | None = None
    """The freshly fetched text of a bookmark's web page."""
    targets: Targets | None = None
    """The targets of the text's links, if an import has already resolved them. They are added to `links`."""
    files: Mapping[str, ParsedContent] = field(default_factory=dict)
    """New attachments, by the links to them. They are signed and stored with this version."""
    may_widen: bool | None = None
    """Whether the user agrees to more readers for a saved file. None if the entrance has no such option."""
    cleans_photos: bool = False
    """Whether the photos within its text lose their camera metadata. The publisher decides that."""
    link_base_path: Path | None = None
    """The file that relative links start from, if that is not the item's source file."""
    is_attached: bool = False
    """Whether it is a new item, published only because a note embeds it."""
    is_linked: bool = False
    """Whether it is a new item that stands in its folder, but has its readers because a note links to it."""
    is_by_others: bool = False
    """Whether others wrote part of the text. If so, new links must not resolve to the user's local files."""
    copied_from: tuple[Cid, ...] = ()
    """The items, versions or suggestions whose words it takes in."""
    other_writers: OtherWriters | None = None
    """The writers of those words and of the item so far. The publisher finds them."""
    assistant: str | None = None
    """For an assistant's note, the value of the field `assistant`."""
    is_rescued: bool = False
    """Whether it is a new private item with words that are being deleted elsewhere."""
    is_move_notice: bool = False
    """Whether it is the "This has moved" version that ends an old item after an audience change."""
    uses_legacy_hiding: bool = False
    """Whether a passage that an earlier release hid from the item's readers stays hidden."""
    batch: bytes | None = None  # shared by the first versions of one import
    preconditions: tuple[Precondition, ...] = ()

    with_fields = _make_field_setter(Item)
    """Return a copy in which the given `fields` are set, as in `draft.with_fields(path="recipes")`."""

    def with_usual_kind(self) -> UnsignedVersion:
        """Give a new item the kind that is usual for its readers, unless a person has chosen its kind."""
        if self.item is not None or self.is_attached or self.parsed.is_kind_given:
            return self
        return replace(self, parsed=replace(self.parsed, kind=usual_kind(self.parsed.kind, self.audience)))

    def with_origin(self, origin: ContentOrigin) -> UnsignedVersion:
        return replace(self, origin=origin)

    @property
    def is_typed(self) -> bool:
        """Whether the user sends these words alone. Those of a live draft may be anybody's."""
        return self.origin in (ContentOrigin.TYPED, ContentOrigin.PREPARED) and self.fields.draft is None

    @property
    def extra(self) -> dict[str, Value]:
        """The record's fields outside its body."""
        fields: dict[str, Value] = {}
        if self.is_attached and may_be_attached(self.parsed.kind, self.parsed.name):
            fields[ATTACHED_FIELD] = self.is_attached
        if self.is_linked:
            fields[LINKED_FIELD] = self.is_linked
        if self.is_rescued:
            fields[RESCUED_FIELD] = self.is_rescued
        if self.is_move_notice:
            fields[MOVED_FIELD] = self.is_move_notice
        if self.other_writers is not None:
            fields[OTHERS_FIELD] = bool(self.other_writers)
        if self.assistant:
            fields[ASSISTANT_FIELD] = self.assistant
        if self.batch:
            fields[BATCH_FIELD] = self.batch
        if self.feed_entry is not None and (entry := self.feed_entry.to_field()):
            fields[ENTRY_FIELD] = entry
        return fields

    def split_hidden(self) -> tuple[ParsedContent, Sequence[Insertion]]:
        """Split the content into the part for readers and the private comments in it, such as `<!-- -->`."""
        if self.audience == PRIVATE:
            return self.parsed, ()
        content, comments = strip_hidden_comments(self.parsed, legacy_rules=self.uses_legacy_hiding)
        return without_inline_metadata(content) if self.cleans_photos else content, comments

    @property
    def content(self) -> ParsedContent:
        """Return the content for readers, without private comments such as `<!-- -->`. Blocking."""
        return self.split_hidden()[0]


@value_class
class SignedDraft:
    """Signed draft that is ready to be stored."""

    record: Record
    plan: PlannedPayload | None  # None if the item has no content
    draft: UnsignedVersion
    sketch: Sketch | None  # all stems of its text, for the index
    hidden: Sequence[Insertion] = ()  # the private comments that were cut from its text
    blocks_on_disk: Sequence[tuple[Cid, int]] = ()  # the blocks that `plan` lacks, with their sizes
    files: Sequence[SignedDraft] = ()  # the attachments of `UnsignedVersion.files`
    original: ConvertedFile | None = None  # the file from which its text was converted
