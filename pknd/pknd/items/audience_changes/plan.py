"""Planning of what to copy and delete when the user changes who can read an item."""

import sqlite3
from collections.abc import Collection, Sequence
from dataclasses import replace
from enum import Enum, auto

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import TEXT_KINDS, Kind
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.history import mergeable_type
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text, short_id
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.sources import source_hash_of_copy
from pkn_protocol.records.targets import ITSELF, NOWHERE, name_key, wanted_target
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.audience import GuessedLine
from pknd.formats.capture.files.reading import capture_file, format_path
from pknd.formats.capture.files.unreadable import UNREADABLE
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.media.pages.mails import MailPage
from pknd.items.audience_changes.circle_folders import FolderMove
from pknd.items.audience_changes.signatures import AnnexPlan, plan_annexes
from pknd.items.contents.stored_findings import agreed_lines
from pknd.items.deleting.losses import protected_versions
from pknd.items.deleting.plans import has_other_authors
from pknd.items.editing.copies import require_item_body
from pknd.items.links.companion_files import companions_left_behind, is_transcript
from pknd.items.links.tables import targets_in
from pknd.items.links.titles import is_file_link, name_in_link
from pknd.items.publishing.attachments import (
    MARKUP_SUFFIXES,
    is_marked_linked,
    is_only_attached,
    orphaned_attachments,
    plan_attachments,
)
from pknd.items.publishing.bookmarks import is_feed_entry
from pknd.items.publishing.guessed_lines import list_unagreed, read_as_prose
from pknd.items.publishing.preconditions import Precondition
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.items.publishing.typed_folders import checked_folder, checked_optional_folder
from pknd.items.publishing.version_drafts import usual_kind
from pknd.items.references import find_item
from pknd.items.sources.files import find_source_path
from pknd.items.versions.editors import controls_item, is_admin, is_own, is_own_version
from pknd.items.versions.item_text import load_versions, merged_text
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import (
    choose_audience,
    describe_audience,
    find_audience,
    loses_readers,
    widens_audience,
)
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.audience_changes import current_item_id, successor_items
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.places import place_of
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, earlier_notices, get_record, stored_versions

_EMBEDDED_TYPE_PREFIXES = ("image/", "audio/", "video/")


class OriginalFate(Enum):
    """Action to take on the original item once its new readers have a copy, such as deleting it."""

    STAYS = auto()
    NOTICE = auto()  # It becomes a link to the copy.
    RETRACTED = auto()  # It is deleted.
    ERASED = auto()  # An admin erases it, with the work of other people.


@value_class
class ReplacedItem:
    """Item that will be copied for new readers."""

    heads: list[StoredRecord]
    fate: OriginalFate
    existing_copy: StoredRecord | None  # The copy, if an earlier attempt already made it.
    outdated_copy: StoredRecord | None = (
        None  # The copy of an interrupted move, if the item was edited since.
    )
    page: MailPage | None = None  # The item is a mail, and the new readers get this page instead.
    stays_whole: bool = False  # The item is a mail, and the new readers get its file.
    shown_version: StoredRecord | None = None  # Of a withdrawn item: the newest version whose text is here.
    is_companion: bool = False  # It is a transcript that goes with its recording, and no attachment.

    @property
    def version(self) -> StoredRecord:
        return self.shown_version or self.heads[0]

    @property
    def id(self) -> Cid:
        return self.version.record.item_id

    @property
    def audience(self) -> str:
        return self.version.record.audience or PUBLIC


@value_class
class AudienceChangePlan:
    """Everything that giving one item a new audience will copy and delete."""

    item: ReplacedItem
    audience: str
    kind: Kind
    path: str | None
    attachments: list[ReplacedItem]
    targets: dict[str, bytes]  # where each link in the new text leads
    unreadable_links: list[StoredRecord]  # linked items that the new readers cannot open
    retracted: list[Cid]  # items to delete, including those left by earlier audience changes
    rank: str | None = None
    erased: tuple[Cid, ...] = ()  # items that an admin erases: attachments first, and the item itself last
    annexes: AnnexPlan | None = None
    source: bytes | None = None  # names the original in a folder's copy
    base: StoredRecord | None = None  # the version of an earlier copy that this one updates
    guessed_lines: tuple[GuessedLine, ...] = ()  # lines of the item's file that need the user's yes
    is_attached: bool = False  # the item is an attachment that returns with its note, and stays one
    hands_over_file: bool = False  # the item is a mail that stays, and its file on disk goes to its page
    preconditions: tuple[Precondition, ...] = ()


def find_changeable_item(
    db: sqlite3.Connection, ref: str, people: PeopleView, *, from_trash: bool = False
) -> StoredRecord:
    """Find the current version of an item. Raise DomainError unless the user may change its audience."""
    if split_version(ref)[1] is not None:
        raise DomainError(ErrorCode.BAD_REQUEST, f"{ref!r} is one version", "name it without the @")
    named_version = find_item(db, ref)
    version = current_version(db, current_item_id(db, named_version.record.item_id)) or named_version
    state = state_of(db, version.record.item_id)
    check_writer(people, state.circle)
    if not controls_item(state, people):
        hint = "ask them, or an admin of its team" if state.circle else "ask them"
        raise DomainError(ErrorCode.NOT_YOURS, "only its first author can change who reads it", hint)
    if is_feed_entry(db, version):
        raise DomainError(ErrorCode.NOT_YOURS, "this text is from a feed", "share its address instead")
    if from_trash:
        if not (state.is_withdrawn and state.heads):
            raise DomainError(ErrorCode.CONFLICT, "it is not in the trash")
        return _newest_readable_version(db, version, state, people)
    if state.is_trashed:
        raise DomainError(ErrorCode.CONFLICT, "it is in the trash", "restore it first")
    if not version.head:
        raise DomainError(ErrorCode.CONFLICT, "it has moved, and its new copy is not on this computer")
    return version


def is_foreign_text(version: StoredRecord, people: PeopleView) -> bool:
    return version.record.author != people.me and mergeable_type(version.record) is not None


def _newest_readable_version(
    db: sqlite3.Connection, version: StoredRecord, state: ItemState, people: PeopleView
) -> StoredRecord:
    """Skip the friends' texts that a withdrawn item lacks. They never come, as their writers deleted them."""
    queue = [version.record.id, *state.heads]
    for cid in queue:
        for candidate in load_versions(db, [cid]):
            if not is_foreign_text(candidate, people) or is_complete(db, candidate.rowid):
                return candidate
            queue += [older for older in candidate.record.replaces if older not in queue]
    return version


def plan_audience_change(
    db: sqlite3.Connection,
    files: BlockFiles,
    version: StoredRecord,
    text: str,
    request: ReadersRequest,
    people: PeopleView,
    folder: FolderMove | None = None,
) -> AudienceChangePlan:
    """Plan what to copy and delete so that the item of `version` gets the readers that `request` names.

    `folder` is given when the item moves to another circle as part of a whole folder.
    """
    item_id = version.record.item_id
    old_audience = version.record.audience or PUBLIC
    new_audience = find_audience(people, request.audience)
    check_writer(people, new_audience)
    state = state_of(db, item_id)
    kind = Kind(request.kind or version.record.kind)
    # A team's note stays one in another team, and so does a note that returns to its readers.
    if request.kind is None and state.circle is None and not (state.is_withdrawn or state.is_attached):
        kind = usual_kind(kind, new_audience)
    is_audience_wider = widens_audience(old_audience, new_audience, people)
    if kind != version.record.kind and not {kind, Kind(version.record.kind)}.issubset(TEXT_KINDS):
        raise DomainError(
            ErrorCode.CONFLICT, f"a {version.record.kind} cannot become a {kind} here", "edit it"
        )
    merged = merged_text(db, files, version)
    by_admin = _needs_admin(db, state, new_audience, request, people)
    if state.text_merge.awaited and state.readable_versions != state.heads and not state.is_withdrawn:
        raise DomainError(
            ErrorCode.CONFLICT, "its newest text has not arrived", "try again when its writer is connected"
        )
    is_merged = merged is not None and not merged.conflicts and len(merged.ids) >= len(state.heads)
    # Nobody can merge in the trash. The copy gets the text as it is shown, and the history keeps the rest.
    if len(state.heads) > 1 and not (is_merged or state.is_withdrawn):
        next_step = NextStep(Step.MERGE_VERSIONS, {"item": cid_text(item_id)})
        raise DomainError(ErrorCode.CONFLICT, "it has several current versions", next_step)
    if is_audience_wider:
        _check_excerpt_origin(db, version, new_audience, people)
    fate = OriginalFate.ERASED if by_admin else _decide_fate_of_original(db, version, new_audience, people)
    item = _plan_replacement(db, version, new_audience, OriginalFate.STAYS if request.keep else fate)
    guessed_lines: tuple[GuessedLine, ...] = ()
    if item.fate is not OriginalFate.STAYS:
        guessed_lines = _check_file_audience(
            db, files, item_id, new_audience, people, is_wider=is_audience_wider
        )
        if (new_audience, kind) != (old_audience, version.record.kind) and protected_versions(
            db, state, people
        ):
            problem = "others have signed, approved or asked to read it, so only an admin can move it"
            raise DomainError(ErrorCode.NOT_YOURS, problem, "ask one, or share a copy")
    # `text` is the item's text without the comments that are hidden from readers.
    text_versions = (*item.heads, version)
    linked = {
        href: cid
        for head in reversed(text_versions)
        for href, cid in targets_in(db, head.record, text).items()
    }
    erased_ids = _list_erased_ids(db, item)
    attachments = [] if by_admin else _plan_attachments(db, item, set(linked.values()), new_audience, people)
    if by_admin or folder is not None:
        other_links = [
            cid
            for cid in linked.values()
            if cid not in {item_id, *(attachment.id for attachment in attachments)}
        ]
        attachments += _plan_circle_attachments(db, state, other_links, new_audience, erased_ids)
    if not is_audience_wider:
        attachments += _plan_transcripts(db, [item, *attachments], new_audience, people)
    moving_items = (
        {folder_item.item for folder_item in folder.items}
        if folder is not None and not request.keep
        else set()
    )
    attachment_ids = {attachment.id for attachment in attachments}
    # Other links were resolved by name among the user's items, perhaps for a link that a colleague wrote.
    explicit_links = {cid for head in text_versions for cid in linked_ids(db, head.record)}
    targets: dict[str, bytes] = {}
    unreadable_link_targets: dict[Cid, StoredRecord] = {}
    team = followed_team(people.circles.get(new_audience))  # A section's people are in its team too.
    for href, cid in linked.items():
        targets[href] = ITSELF if cid == item_id else cid
        if cid == item_id or cid in attachment_ids or (cid in explicit_links and not is_audience_wider):
            continue
        if cid in moving_items:
            targets[href] = short_id(cid)
        elif (target := current_version(db, cid)) is None:
            targets[href] = _link_target_by_name(href)
        elif (readers := target.record.audience or PUBLIC) != team and loses_readers(
            new_audience, readers, people
        ):
            unreadable_link_targets[cid] = target
            # The user's own draft may be shared later. The new readers get not even the id of a circle's
            # item.
            is_draft = is_own(target_state := state_of(db, cid), people.me) and target_state.circle is None
            targets[href] = (
                short_id(cid) if is_draft and cid in explicit_links else _link_target_by_name(href)
            )
    # A circle's folder names are not revealed to a wider audience.
    path = None if is_audience_wider and name_in(old_audience) is not None else state.path
    path = (
        (checked_optional_folder(request.folder) or path)
        if folder is None
        else checked_folder(folder.target_path(state.path))
    )
    rank = state.position.rank if folder is not None or path == state.path else None
    retracted_ids = [
        cid
        for replaced_item in (item, *attachments)
        for cid in _list_retracted_ids(db, replaced_item, new_audience, people)
    ]
    is_deleted = item.fate in (OriginalFate.RETRACTED, OriginalFate.ERASED)
    annexes = (
        plan_annexes(db, state, new_audience, people, is_agreed=request.signatures) if is_deleted else None
    )
    copy = None if folder is None else folder.copies.get(item_id)
    return AudienceChangePlan(
        item,
        new_audience,
        kind if copy is None else Kind(copy.state.kind),
        path,
        attachments,
        targets,
        list(unreadable_link_targets.values()),
        retracted_ids,
        rank,
        erased_ids,
        annexes,
        source_hash_of_copy(item_id) if folder is not None and request.keep else None,
        None if copy is None else copy.base,
        guessed_lines,
    )


def _needs_admin(
    db: sqlite3.Connection, state: ItemState, new_audience: str, request: ReadersRequest, people: PeopleView
) -> bool:
    """Tell whether a move to `new_audience` needs admin rights, because others wrote in the item.

    Raise DomainError if the user may not make that move, or has not confirmed it.
    """
    is_allowed = is_admin(state, people) and new_audience in people.circles and new_audience != state.circle
    if is_own(state, people.me):
        # Without `others`, an owner's move of a single item works as in earlier releases.
        if not (is_allowed and (request.others or request.circle) and has_other_authors(db, people, state)):
            return False
    elif new_audience == state.circle and request.kind in (None, state.kind):
        return False  # Nothing changes.
    elif not is_allowed:
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "only its first author can change who reads it",
            "as an admin you can move it into another of your teams",
        )
    if not (request.others or request.keep):
        raise DomainError(
            ErrorCode.UNCONFIRMED,
            f"moving {state.text_merge.title!r} erases other people's work in its team",
            "answer on a terminal, or add --others; --keep makes a copy instead",
        )
    return True


def _list_erased_ids(db: sqlite3.Connection, item: ReplacedItem) -> tuple[Cid, ...]:
    """List the ids to erase from the old circle when an admin moves an item to another circle.

    The list begins with the attachments that no other item embeds, and ends with the item itself.
    """
    if item.fate is not OriginalFate.ERASED:
        return ()
    orphans = orphaned_attachments(db, [version.record for version in stored_versions(db, item.id)])
    # An interrupted move may have erased some.
    live_orphans = (orphan for orphan in orphans if not orphan.ended)
    return (*(orphan.item for orphan in live_orphans if is_only_attached(db, orphan)), item.id)


def _plan_circle_attachments(
    db: sqlite3.Connection, note: ItemState, linked: Sequence[Cid], new_audience: str, erased: Collection[Cid]
) -> list[ReplacedItem]:
    """Choose the attachments to copy when a note moves to another circle, whoever uploaded them."""
    attachments = []
    for cid in dict.fromkeys(linked):
        version = current_version(db, cid)
        place = place_of(db, cid)
        if version is None or place is None or not version.head or place.circle != note.circle:
            continue
        payload = require_item_body(version).payload
        is_embedded = payload is not None and payload.type.startswith(_EMBEDDED_TYPE_PREFIXES)
        if (
            place.is_attached
            or is_embedded
            or (version.record.kind != Kind.PAGE and is_marked_linked(db, cid))
        ):
            fate = OriginalFate.ERASED if cid in erased else OriginalFate.STAYS
            attachments.append(_plan_replacement(db, version, new_audience, fate, is_attachment=True))
    return attachments


def _link_target_by_name(href: str) -> bytes:
    return (
        wanted_target(name_key(name)) if (name := name_in_link(href)) and not is_file_link(href) else NOWHERE
    )


def _plan_replacement(
    db: sqlite3.Connection,
    version: StoredRecord,
    new_audience: str,
    fate: OriginalFate,
    *,
    is_attachment: bool = False,
) -> ReplacedItem:
    """Plan to copy one item for the audience `new_audience`. `fate` says what happens to the original.

    If an earlier attempt already made that copy, the plan reuses it.
    """
    state = state_of(db, version.record.item_id)
    heads = load_versions(db, state.heads) or [version]
    for successor in (state_of(db, cid) for cid in successor_items(db, state.item)):
        if (successor.audience or PUBLIC) != new_audience or (
            successor.is_attached and not (is_attachment or state.is_attached)
        ):
            continue
        # Up to 0.5 a move took several commits, and an edit could follow the copy.
        # Rows are numbered in the order of arrival, whatever the clocks say.
        first_version = get_record(db, successor.item)
        if version.record.item is None or (
            first_version and all(head.rowid < first_version.rowid for head in heads)
        ):
            return ReplacedItem(heads, fate, current_version(db, successor.item))
        if fate is OriginalFate.ERASED and not is_attachment:
            return ReplacedItem(heads, fate, None, first_version)
    return ReplacedItem(heads, fate, None, shown_version=version if state.is_withdrawn else None)


def _decide_fate_of_original(
    db: sqlite3.Connection, version: StoredRecord, new_audience: str, people: PeopleView
) -> OriginalFate:
    old_audience = version.record.audience or PUBLIC
    state = state_of(db, version.record.item_id)
    if state.is_in_own_trash and state.trash.is_along:
        return OriginalFate.RETRACTED
    if state.is_withdrawn:
        return OriginalFate.NOTICE  # It has no readers to lose, and keeps the history.
    if name_in(old_audience) is not None and old_audience not in people.circles:
        return OriginalFate.STAYS
    if not loses_readers(old_audience, new_audience, people):
        return OriginalFate.NOTICE
    return OriginalFate.STAYS if has_other_authors(db, people, state) else OriginalFate.RETRACTED


def _list_retracted_ids(
    db: sqlite3.Connection, replaced: ReplacedItem, new_audience: str, people: PeopleView
) -> list[Cid]:
    """List the ids to retract when an item is replaced by its copy.

    Besides the item's own id, these may be the old ids that it had before earlier audience changes.
    """
    candidates = (
        [] if replaced.fate is OriginalFate.STAYS else [replaced.version, *earlier_notices(db, replaced.id)]
    )
    return [
        version.record.item_id
        for version in candidates[replaced.fate is OriginalFate.ERASED :]
        if is_own(state_of(db, version.record.item_id), people.me)
        and _decide_fate_of_original(db, version, new_audience, people) is OriginalFate.RETRACTED
        and not protected_versions(db, state_of(db, version.record.item_id), people)
    ]


def _plan_attachments(
    db: sqlite3.Connection, note: ReplacedItem, linked: set[Cid], new_audience: str, people: PeopleView
) -> list[ReplacedItem]:
    """Choose which attachments to copy when a note gets new readers."""
    attachments = []
    for attachment in plan_attachments(db, [note.id], people):
        is_embedded = attachment.item.payload is not None and attachment.item.payload.type.startswith(
            _EMBEDDED_TYPE_PREFIXES
        )
        is_in_trash = not attachment.stored.head
        if (
            attachment.stored.record.item_id not in linked
            or (attachment.audience == new_audience and not is_in_trash)
            or (attachment.is_standalone and not is_embedded)
        ):
            continue
        # Private notes can embed the shared copy, and only that copy can follow its source file.
        is_needed_elsewhere = attachment.new_audience is not None and (
            attachment.is_standalone or attachment.audience != PRIVATE
        )
        stays = (note.fate is OriginalFate.STAYS or is_needed_elsewhere) and not is_in_trash
        if not stays or widens_audience(attachment.audience, new_audience, people):
            fate = (
                OriginalFate.STAYS
                if stays
                else _decide_fate_of_original(db, attachment.stored, new_audience, people)
            )
            attachments.append(
                _plan_replacement(db, attachment.stored, new_audience, fate, is_attachment=True)
            )
    return attachments


def _plan_transcripts(
    db: sqlite3.Connection, replaced: Sequence[ReplacedItem], new_audience: str, people: PeopleView
) -> list[ReplacedItem]:
    """Choose the user's transcripts of the recordings that readers lose, since these have the same words."""
    withdrawn = [item.version for item in replaced if item.fate is OriginalFate.RETRACTED]
    transcripts = []
    for file in filter(is_transcript, companions_left_behind(db, withdrawn)):
        state = state_of(db, file.record.item_id)
        # An attached one has the readers of its notes.
        if state.is_attached or not is_own(state, people.me) or protected_versions(db, state, people):
            continue
        if (fate := _decide_fate_of_original(db, file, new_audience, people)) is OriginalFate.RETRACTED:
            transcripts.append(replace(_plan_replacement(db, file, new_audience, fate), is_companion=True))
    return transcripts


def _check_excerpt_origin(
    db: sqlite3.Connection, version: StoredRecord, new_audience: str, people: PeopleView
) -> None:
    """Refuse a wider audience for an excerpt that may come from another person's non-public text."""
    while (source := require_item_body(version).derived_from) is not None:
        origin = get_record(db, source)
        if origin is not None and origin.record.audience in (
            None,
            new_audience if name_in(new_audience) else None,
        ):
            return
        if origin is None or not is_own_version(
            state_of(db, origin.record.item_id), origin.record, people.me
        ):
            raise DomainError(
                ErrorCode.CONFLICT,
                "it was copied from a text whose author chose other readers",
                "ask that author to share the original",
            )
        version = origin


def _check_file_audience(
    db: sqlite3.Connection,
    files: BlockFiles,
    item: Cid,
    new_audience: str,
    people: PeopleView,
    *,
    is_wider: bool,
) -> tuple[GuessedLine, ...]:
    """Raise DomainError if an item's source file names an audience other than `new_audience`.

    The next import of that file would undo the change of audience. Return the lines that only seem to do so.
    """
    path = find_source_path(db, item)
    if path is None or not path.name.lower().endswith(MARKUP_SUFFIXES):
        return ()
    try:
        parsed = with_stated_audience(capture_file(path), people, new_audience)
    except CaptureError as error:
        if is_wider and error.code == UNREADABLE:
            advice = "the file may name fewer readers; try again when it can be read"
            raise DomainError(ErrorCode.CONFLICT, error.message, advice) from error
        return ()
    parsed = read_as_prose(parsed, people, new_audience)
    file_audience = parsed.audience
    if (
        file_audience is not None
        and choose_audience(new_audience, file_audience, new_audience) != new_audience
    ):
        readers = describe_audience(people, file_audience)
        raise DomainError(
            ErrorCode.CONFLICT,
            f"its file {format_path(path)} says that it is for {readers}: {parsed.audience_reason}",
            "change that in the file first",
        )
    agreed = agreed_lines(db, files, item) if parsed.overruled_lines else frozenset()
    return list_unagreed(parsed.overruled_lines, agreed, gains_readers=is_wider)
