"""Planning for `pkn publish` and `pkn import`: who may read a file, and whether it updates an item."""

import sqlite3
from dataclasses import field, replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.work import LeftItem
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.properties import joined_text
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file, format_path
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES, ParsedContent
from pknd.items.contents.hidden_comments import with_earlier_comments
from pknd.items.contents.payloads import is_content_of
from pknd.items.links.file_copies import prefer_readable_copies
from pknd.items.links.tables import Targets, needs_link_update
from pknd.items.publishing.preconditions import Precondition, not_ended_or_erased, same_heads, same_source
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.write_checks import UnsignedRecord, property_drafts
from pknd.items.sources.bookmark_versions import merge_bookmark, private_tags_warning, without_private_tags
from pknd.items.sources.carry_over import carry_over_metadata
from pknd.items.sources.converted_files import is_converted
from pknd.items.sources.erased_words import ENDED_NOTICE, erasure_level_for_file, may_have_erased_words
from pknd.items.sources.existing_items import has_content, is_file_of
from pknd.items.sources.file_versions import (
    find_former_source,
    own_heads,
    stable_source_hash,
    versions_replaced_by_file,
)
from pknd.items.sources.files import (
    LOCATION_LEAK_DIGEST,
    MERGED_BOOKMARK_DIGEST,
    is_content_stored,
    is_edited_since_file,
)
from pknd.items.sources.renamed_tags import apply_renamings
from pknd.items.versions.editors import controls_item, is_own, may_edit
from pknd.items.versions.item_text import load_versions
from pknd.items.versions.own_tags import with_earlier_tags
from pknd.items.versions.successors import find_replaced_ids
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.audiences import audience_label, choose_audience, clamp_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.properties import property_records
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.settings import CONVERTS_SINCE
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.source_files import Source, SourceFile, audience_of_source

SAME_READERS_NOTICE = Notice("as before", code=NoticeCode.READERS_AS_BEFORE)
"""Reason shown to the user when a file keeps the audience of its earlier version."""
SAVED_FILE_NOTICE = Notice("pkn wrote it from pages with fewer readers", code=NoticeCode.READERS_OF_SOURCES)
"""Reason shown to the user when a file gets fewer readers than were asked for.

It applies to a file that pkn itself saved from pages with a narrower audience.
"""
_STAYS_TRASHED_WARNING = "it is in the trash and stays there, since the file has not changed"
_RESTORE_FIRST_WARNING = "it is in the trash and stays there; to update it, restore it and import again"
LEAVES_TRASH_WARNING = "it was in the trash, and the change brings it back"


@value_class
class AudienceRules:
    """Settings and limits that decide who may read a published file."""

    default: str  # applies if neither of the next two is set
    requested: str | None = None  # the audience in the request
    stated_in_file: str | None = None  # the audience in the file's own text
    reason: str = ""  # explains `stated_in_file` to the user
    embedding_audiences: frozenset[str] | None = (
        None  # upper limit: the audiences of the notes that embed the file
    )
    keeps_existing: bool = False  # an existing item ignores `requested`
    saved_from: str | None = None  # upper limit: the audience of the items that pkn wrote the file from
    saved_reason: str = SAVED_FILE_NOTICE  # explains `saved_from` to the user
    unshown_reason: str = ""  # if set, the file gets no new readers
    may_widen: bool = False  # the user has agreed to add readers
    people: PeopleView | None = field(default=None, compare=False)

    def decide(self, previous: str | None) -> tuple[str, str]:
        """Decide who may read a file. Return the audience, and a reason to show the user.

        `previous` is the audience with which the file was last published, if any. The new audience gains
        readers over the previous one only if `may_widen` is set.
        """
        audience, reason = self.desired_audience(previous)
        if previous is None or self.may_widen or not widens_audience(previous, audience, self.people):
            return audience, reason
        if audience == self.stated_in_file and widens_audience(audience, previous, self.people):
            return PRIVATE, "its text names other readers than before"
        return previous, SAME_READERS_NOTICE

    def desired_audience(self, previous: str | None) -> tuple[str, str]:
        """Return the audience that the settings and the file's text ask for, and a reason to show the user.

        `previous` is the file's previous audience, if any. Raises DomainError for an unknown audience.
        """
        requested = self.requested or self.default
        keeps_previous = self.keeps_existing and self.stated_in_file is None and previous is not None
        audience = choose_audience(
            None if keeps_previous else self.requested, self.stated_in_file, previous or self.default
        )
        reason = (
            "" if audience == requested else SAME_READERS_NOTICE
        )  # The requested audience needs no reason.
        if self.stated_in_file is not None and audience == self.stated_in_file != requested:
            reason = self.reason or f"its text says {self.stated_in_file}"
        if (
            self.embedding_audiences is not None
            and (limit := clamp_audience(audience, self.embedding_audiences)) != audience
        ):
            label = limit if self.people is None else audience_label(self.people, limit)
            audience = limit
            reason = (
                f"only notes for {label} show it" if self.embedding_audiences else "no page shows or links it"
            )
        if self.unshown_reason and widens_audience(previous or PRIVATE, audience, self.people):
            audience = previous or PRIVATE
            reason = self.unshown_reason
        if self.saved_from is not None and widens_audience(self.saved_from, audience, self.people):
            return PRIVATE if widens_audience(
                audience, self.saved_from, self.people
            ) else self.saved_from, self.saved_reason
        return audience, reason


@value_class
class FilePlan:
    """Decision on how to publish one file: as a new item, as a new version, or not at all.

    `is_same` is True if the file is unchanged. `left` is the file's old audience, and is set only if the
    audience changes.
    """

    file: SourceFile
    audience: str
    reason: str  # why the audience is not the requested one
    source: Source | None = None  # the last publication, perhaps under another path
    current_id: Cid | None = None  # the current version of its item; None for a new item
    left: str | None = None  # the old audience, if the audience changes
    is_same: bool = False  # there is nothing to write
    as_page: bool = False  # publish a note as a wiki page
    is_fixed: bool = False  # only a change of the file may make a version, not its links or its kind
    is_erased: bool = False  # the file may have words that an admin erased
    caution: str | None = None  # tells the user of an item in the trash, or one that they cannot edit
    preconditions: tuple[Precondition, ...] = ()
    is_exported: bool = False  # pkn wrote the file from `source`
    merged_versions: tuple[Cid, ...] = ()  # the further versions that pkn wrote the file from
    lacks_hidden_comments: bool = False  # as a file of a team's export does
    is_relocated: bool = False  # the source gets its new path before anything is written

    @property
    def has_moved(self) -> bool:
        return self.source is not None and self.source.path != self.file.path

    @property
    def moved_from(self) -> Path | None:
        """Return the path that the file had before it was moved or renamed.

        Return None if the stored path needs no update.
        """
        if self.source is None or self.is_relocated or self.source.path == self.file.path:
            return None
        return self.source.path

    def describe_old_item(self) -> LeftItem | None:
        """Describe the old item that remains when a file is republished for a different audience."""
        if self.left is None or self.source is None:
            return None
        return LeftItem(format_path(self.file.path), cid_text(self.source.item), self.left, self.audience)


def find_requested_copy(db: sqlite3.Connection, source: Source, rules: AudienceRules) -> Source | None:
    """Find the earlier item that the requested readers have of a file, whose present item is for others."""
    old_audience = audience_of_source(db, source)
    if source.gone or rules.requested in (None, old_audience):
        return None
    audience, _ = rules.desired_audience(old_audience)
    return find_former_source(db, source.path, audience) if audience == rules.requested else None


def plan_file(
    db: sqlite3.Connection,
    files: BlockFiles,
    file: SourceFile,
    rules: AudienceRules,
    source: Source | None,
    stored_source: Source | None,
    people: PeopleView,
    *,
    keep_metadata: bool = False,
) -> FilePlan:
    """Decide how to publish a file: as a new item, as a new version, or not at all.

    `source` links the file to the item that it was matched to, if any. `stored_source` is the link that the
    store held for the file's path at the time of that match.

    Raises:
        DomainError: the requested audience does not exist.
    """
    current = None if source is None else current_version(db, source.item)
    precondition = same_source(file.path, source, stored_source)
    if source is None or current is None:
        return FilePlan(file, *rules.decide(None), source, preconditions=(precondition,))
    state = state_of(db, source.item)
    old_audience = current.record.audience or PUBLIC
    audience, reason = rules.decide(old_audience)
    make_plan = partial(FilePlan, preconditions=(precondition, not_ended_or_erased(state)))
    if state.ended:
        # An ended item takes no further version, so the file could only become a new item.
        if source.digest == file.digest and audience == old_audience:
            return make_plan(
                file,
                old_audience,
                reason,
                source,
                current.record.id,
                is_same=True,
                is_fixed=True,
                caution=ENDED_NOTICE,
            )
        return make_plan(file, audience, reason, is_erased=audience != PRIVATE)
    is_erased = audience != PRIVATE and may_have_erased_words(db, files, state, source)
    if audience != old_audience:
        return make_plan(file, audience, reason, source, left=old_audience, is_erased=is_erased)
    is_locked = state.circle in people.circles and not may_edit(state, people)
    is_item_unchangeable = is_locked or is_erased or state.is_trashed
    file_version = current if current.record.id == source.record else get_record(db, source.record)
    trash_warning = _STAYS_TRASHED_WARNING
    if (
        state.is_trashed
        and source.digest != file.digest
        and _may_be_unchanged(db, file, source, file_version or current)
    ):
        # Keep the old digests, so that the item gets the change once it is restored.
        file = replace(source.file, path=file.path)
        trash_warning = _RESTORE_FIRST_WARNING
    is_file_unchanged = source.digest == file.digest and (
        is_item_unchangeable
        or not _needs_version(db, file, source, file_version, current, people.me, keep_metadata=keep_metadata)
    )
    # A followed folder gets here only after the file was touched, so a large file is read just once.
    if is_file_unchanged and rules.keeps_existing and not is_item_unchangeable and file_version is not None:
        is_file_unchanged = not _has_change_behind_mtime(file.path, file_version.record)
    # A reader's file is refused when it is signed.
    if is_locked and not is_file_unchanged and not has_reader_role(people, state.circle):
        owner = people.label(state.creator or people.me)
        caution = f"only {owner} and admins can edit its {state.kind}, so the file is published beside it"
        return make_plan(file, audience, reason, is_erased=is_erased, caution=caution)
    if not is_file_unchanged:
        trash_warning = LEAVES_TRASH_WARNING
    return make_plan(
        file,
        audience,
        reason,
        source,
        current.record.id,
        is_same=is_file_unchanged,
        is_fixed=is_item_unchangeable,
        is_erased=is_erased,
        caution=trash_warning if state.is_trashed else None,
    )


def drafts_for_unchanged_file(db: sqlite3.Connection, plan: FilePlan) -> list[UnsignedRecord]:
    """Draft the properties of a file that needs no version, if they have changed or were never stored."""
    file = plan.file
    if plan.source is None or plan.current_id is None or plan.is_fixed or plan.is_exported:
        return []
    has_changed = plan.source.file.front_matter != file.front_matter
    if not (has_changed or file.properties):
        return []
    earlier = property_records(db, plan.source.item)
    if (earlier and not has_changed) or joined_text(earlier) == file.properties:
        return []
    version = get_record(db, plan.current_id)
    return [] if version is None else property_drafts(version.record, file.properties, earlier)


def _may_be_unchanged(
    db: sqlite3.Connection, file: SourceFile, source: Source, file_version: StoredRecord
) -> bool:
    """Tell whether a file may be unchanged, although its digest differs from the stored one.

    The digest also changes when a newer pkn gives the same file another title or other tags, or converts the
    file in another way.
    """
    is_generated = is_export_entry(file.path) or is_converted(db, source.path)
    if file.content and file.content == source.file.content:
        return is_generated or source.file.front_matter in (None, file.front_matter)
    return is_generated and file_version.record.time < (CONVERTS_SINCE.get(db) or 0)


def _needs_version(
    db: sqlite3.Connection,
    file: SourceFile,
    source: Source,
    file_version: StoredRecord | None,
    current: StoredRecord,
    me: AuthorId,
    *,
    keep_metadata: bool,
) -> bool:
    """Tell whether an unchanged file needs a new version anyway.

    A renamed file needs one. So does a file whose published content is no longer stored. With
    `keep_metadata`, so does a file that was published without its camera metadata.
    """
    if source.path.name != file.path.name:
        return True
    if file_version is None or file_version.record.author != me:
        return False
    item = body_of(file_version.record)
    # The file can restore missing content, unless a later version has replaced that content.
    if item.payload == body_of(current.record).payload and not is_content_stored(db, file_version):
        return True
    return keep_metadata and _lacks_camera_metadata(item, file.path)


def _has_change_behind_mtime(path: Path, version: Record) -> bool:
    """Tell whether a large file's content has changed, although its size and mtime have not.

    The digest of a large file cannot show this, because it is computed from the size and the mtime instead of
    the content.
    """
    payload = body_of(version).payload
    try:
        stat = path.stat()
        is_large_and_touched = stat.st_size > LARGE_FILE_BYTES and stat.st_ctime * 1000 >= version.time
        if payload is None or not is_large_and_touched or payload.size != stat.st_size:
            return False
        parsed = capture_file(path)
        return not any(
            is_content_of(parsed, payload, verbatim=keep_metadata) for keep_metadata in (True, False)
        )
    except DomainError, OSError:
        # The file has changed again, so the next scan looks at it.
        return False


def _lacks_camera_metadata(item: Item, path: Path) -> bool:
    """Tell whether a picture or video was published without the camera metadata that its file has."""
    payload = item.payload
    if payload is None or not payload.type.startswith(("image/", "video/")):
        return False
    return not is_content_of(capture_file(path), payload, verbatim=True)


def draft_file_version(
    db: sqlite3.Connection,
    files: BlockFiles,
    plan: FilePlan,
    parsed: ParsedContent,
    people: PeopleView,
    *,
    default_lang: str,
) -> tuple[UnsignedVersion, str | None]:
    """Draft the next version of a file's item. Also return any warning for the user."""
    draft, warning = _draft_file_version(db, files, plan, parsed, people, default_lang=default_lang)
    # The readers were decided by the file's own tags, so a renaming cannot change them.
    item_tags = state_of(db, plan.source.item).text_merge.tags if plan.source else ()
    tags = apply_renamings(db, draft.parsed.tags, item_tags)
    return draft if tags == draft.parsed.tags else replace(
        draft, parsed=replace(draft.parsed, tags=tags)
    ), warning


def _draft_file_version(
    db: sqlite3.Connection,
    files: BlockFiles,
    plan: FilePlan,
    parsed: ParsedContent,
    people: PeopleView,
    *,
    default_lang: str,
) -> tuple[UnsignedVersion, str | None]:
    # The draft's links are resolved later.
    draft = UnsignedVersion(
        parsed, plan.audience, source=plan.file, moved_from=plan.moved_from, preconditions=plan.preconditions
    )
    if (source := plan.source) is None or (current := current_version(db, source.item)) is None:
        return draft, None
    item = source.item
    state = state_of(db, source.item)
    if plan.left is not None:
        if state.kind == Kind.PAGE and parsed.kind is Kind.NOTE:
            parsed = replace(parsed, kind=Kind.PAGE)
        if state.circle is not None:
            parsed = replace(parsed, is_kind_given=True)  # A team's note stays one in another team.
        warning: str | None = None
        if source.digest == MERGED_BOOKMARK_DIGEST and not widens_audience(plan.left, plan.audience, people):
            parsed, warning = merge_bookmark(db, files, current.record, parsed, title=parsed.title)
            parsed = replace(parsed, tags=tuple(dict.fromkeys((*parsed.tags, *body_of(current.record).tags))))
            parsed = without_private_tags(parsed, source)
        elif is_own(state, people.me):
            carried = carry_over_metadata(
                db,
                files,
                parsed,
                source.path,
                file_version=(get_record(db, source.record) or current).record,
                newest=current.record,
                digest=source.digest,
                default_lang=default_lang,
            )
            tags = with_earlier_tags(db, item, people.me, carried.tags)
            if not widens_audience(plan.left, plan.audience, people):
                parsed = replace(parsed, tags=tags)
            elif left_tags := [tag for tag in tags if tag not in parsed.tags]:
                # No plan has shown them.
                warning = f"the new readers do not get the tags that its file lacks: {', '.join(left_tags)}"
        # A colleague's item continues, whatever becomes of the user's copy of its file.
        lineage = state.lineage if is_own(state, people.me) else ()
        return replace(draft, parsed=parsed).with_fields(was=lineage), warning
    file_version = (get_record(db, source.record) or current).record
    own_versions = [head for head in own_heads(db, state, people.me) if head.id not in plan.merged_versions]
    title = parsed.title
    if file_version.id in state.late_versions:
        file_version = current.record
    newest_version = own_versions[0] if own_versions else file_version
    parsed = carry_over_metadata(
        db,
        files,
        parsed,
        source.path,
        file_version=file_version,
        newest=newest_version,
        digest=source.digest,
        default_lang=default_lang,
    )
    if state.kind and (parsed.kind == newest_version.kind or not controls_item(state, people)):
        parsed = replace(parsed, kind=Kind(state.kind))
    draft = replace(
        draft_next_version(state, current.record, parsed, ()),
        preconditions=plan.preconditions,
        source=plan.file,
        moved_from=plan.moved_from,
        expires=None,
    ).with_fields(
        source=stable_source_hash(db, state, file_version, parsed.name),
        cleaned=erasure_level_for_file(db, state),
    )
    if source.path.name != plan.file.path.name and _can_reuse_content(db, file_version, parsed, people.me):
        draft = replace(draft, same_content_as=file_version)
    warning = private_tags_warning(source, newest_version)
    parsed = without_private_tags(parsed, source)
    if source.digest == MERGED_BOOKMARK_DIGEST:
        parsed, merge_warning = merge_bookmark(db, files, newest_version, parsed, title=title)
        warning = warning or merge_warning
    elif source.digest == LOCATION_LEAK_DIGEST:
        next_step = NextStep(Step.RETRACT_ITEM, {"item": cid_text(item)})
        warning = Notice("its earlier version still names the place", next_step)
    elif parsed.text is not None and state.heads:
        if plan.is_exported and title == body_of(file_version).title:
            # An export states every title, so only a changed one is the user's choice.
            parsed = replace(parsed, title=body_of(newest_version).title, is_title_given=None)
        if plan.lacks_hidden_comments and parsed.data is not None:
            exported = [get_record(db, file_version.id) or current, *load_versions(db, plan.merged_versions)]
            text = with_earlier_comments(db, files, exported, parsed.text or "", people.me)
            if text != parsed.text:
                parsed = replace(parsed, text=text, data=(data := text.encode()), size=len(data))
        replaced_ids = versions_replaced_by_file(db, files, state, source, people.me)
        if plan.merged_versions:
            replaced_ids = find_replaced_ids(db, [*replaced_ids, *plan.merged_versions])
        return replace(draft, parsed=parsed, replaces=replaced_ids), warning
    elif state.heads:
        # What cannot be merged stays beside the file's version, unless it only has another title or tags.
        own_versions = [
            head
            for head in own_versions
            if body_of(head).payload == body_of(file_version).payload or not is_edited_since_file(db, head)
        ]
    # An item without heads ends in a notice.
    bases = [
        file_version.id,
        *(head.id for head in own_versions),
        *(() if state.heads else (current.record.id,)),
    ]
    return replace(draft, parsed=parsed, replaces=find_replaced_ids(db, bases)), warning


def _can_reuse_content(db: sqlite3.Connection, version: Record, parsed: ParsedContent, me: AuthorId) -> bool:
    """Tell whether the home has a renamed large file already, so that it needs no second copy."""
    stored = get_record(db, version.id)
    payload = body_of(version).payload
    is_same_type = parsed.text is None and payload is not None and payload.type == parsed.media_type
    is_own_copy = version.author == me and stored is not None and is_content_stored(db, stored)
    return is_same_type and is_own_copy and is_file_of(db, version, parsed)


def plan_as_page(db: sqlite3.Connection, plan: FilePlan) -> FilePlan:
    """Change a plan so that a note becomes a wiki page, even if its file is unchanged."""
    if plan.current_id is None or plan.source is None:
        return replace(plan, as_page=True)
    if state_of(db, plan.source.item).kind != Kind.NOTE or (plan.is_same and plan.is_fixed):
        return plan
    return replace(plan, as_page=True, is_same=False)


def lacks_links(db: sqlite3.Connection, plan: FilePlan, links: Targets, people: PeopleView) -> bool:
    """Tell whether an unchanged file has links to items that are missing from its published version."""
    if not plan.is_same or plan.is_fixed or plan.source is None:
        return False
    file_version = get_record(db, plan.source.record)
    if file_version is None or not needs_link_update(db, file_version.record, links):
        return False
    copies = prefer_readable_copies(db, links, plan.audience, people)
    if copies != links and not needs_link_update(db, file_version.record, copies):
        return False
    # A later version by the user has the links that the user wants.
    return all(
        head.id == file_version.record.id for head in own_heads(db, state_of(db, plan.source.item), people.me)
    )


def draft_with_links(
    db: sqlite3.Connection, plan: FilePlan, parsed: ParsedContent, links: Targets, people: PeopleView
) -> UnsignedVersion | None:
    """Draft a new version of an unchanged file, to add links whose target items now exist."""
    file_version = None if plan.source is None else get_record(db, plan.source.record)
    if file_version is None or not lacks_links(db, plan, links, people):
        return None
    record = file_version.record
    item = file_version.record.body
    # After old versions were dropped, the file's version may be an edited one.
    if not isinstance(item, Item) or not has_content(record, parsed):
        return None
    state = state_of(db, record.item_id)
    parsed_with_same_content = replace(
        parsed,
        kind=Kind(state.kind or record.kind),
        title=item.title,
        tags=item.tags,
        lang=item.lang,
        dated=record.dated,
    )
    return replace(
        draft_next_version(state, record, parsed_with_same_content, find_replaced_ids(db, [record.id])),
        preconditions=(*plan.preconditions, same_heads(state)),
        source=plan.file,
        targets=links,
    ).with_fields(
        cleaned=erasure_level_for_file(db, state), source=stable_source_hash(db, state, record, parsed.name)
    )
