"""Planning for `pkn publish` and `pkn import`: who may read a file, and whether it updates an item."""

from __future__ import annotations

import sqlite3
from dataclasses import field, replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.work import LeftItem
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file, shown
from pknd.formats.capture.parsed_content import REFERENCE_ABOVE_BYTES, ItemKind, ParsedContent
from pknd.library.contents.hidden_comments import with_earlier_comments
from pknd.library.contents.payloads import is_content_of
from pknd.library.links.tables import Targets, lacks_targets
from pknd.library.publishing.bookmarks import note_of
from pknd.library.publishing.preconditions import Precondition, goes_on, same_heads, same_source
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.publishing.revisions import draft_next
from pknd.library.sources.carry_over import carried
from pknd.library.sources.converted_files import is_converted
from pknd.library.sources.erased_words import ENDED, level_of_file, may_have_erased_words
from pknd.library.sources.file_versions import lasting_source_hash, own_heads, replaced_by_file
from pknd.library.sources.files import ADDED_TO, SHARED_WITH_PLACE, is_here, merges_edits
from pknd.library.sources.places import EXPORTS
from pknd.library.sources.returned_items import has_content
from pknd.library.versions.editors import governs, is_own, may_edit
from pknd.library.versions.successors import replaced_with
from pknd.social.circles.read_only import only_reads
from pknd.social.trust.audiences import at_most, audience_label, audience_of, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.settings import CONVERTS_SINCE
from pknd.storage.store.sources.source_files import Source, SourceFile, came_of_file

AS_BEFORE = Notice("as before", code=NoticeCode.READERS_AS_BEFORE)
"""Reason shown to the user when a file keeps the audience of its earlier version."""
SAVED = Notice("pkn wrote it from pages with fewer readers", code=NoticeCode.READERS_OF_SOURCES)
_STAYS_TRASHED = "it is in the trash and stays there, since the file has not changed"
_WAITS_IN_TRASH = "it is in the trash and stays there; to update it, restore it and import again"
LEAVES_TRASH = "it was in the trash, and the change brings it back"


@value_class
class AudienceRules:
    """Settings and limits that decide who may read a published file."""

    default: str  # applies if neither of the next two is set
    asked: str | None = None  # the audience in the request
    stated: str | None = None  # the audience in the file's own text
    reason: str = ""  # explains `stated` to the user
    most: frozenset[str] | None = None  # upper limit: the audiences of the notes that embed the file
    keeps: bool = False  # an existing item ignores `asked`
    saved: str | None = None  # upper limit: the audience of the items that pkn wrote the file from
    widen: bool = False  # the user has agreed to add readers
    people: PeopleView | None = field(default=None, compare=False)

    def audience(self, before: str | None) -> tuple[str, str]:
        """Decide who may read a file. Return (audience, reason to show the user).

        `before` is the file's previous audience, if any. Readers are added to it only if `widen` is set.
        """
        found, why = self.wanted(before)
        if before is None or self.widen or not widens(before, found, self.people):
            return found, why
        if found == self.stated and widens(found, before, self.people):
            return PRIVATE, "its text names other readers than before"
        return before, AS_BEFORE

    def wanted(self, before: str | None) -> tuple[str, str]:
        """Return the audience that the settings and the file's text ask for, and a reason to show the user.

        `before` is the file's previous audience, if any. Raises DomainError for an unknown audience.
        """
        wished = self.asked or self.default
        is_kept = self.keeps and self.stated is None and before is not None
        found = audience_of(None if is_kept else self.asked, self.stated, before or self.default)
        why = "" if found == wished else AS_BEFORE  # The requested audience needs no reason.
        if self.stated is not None and found == self.stated != wished:
            why = self.reason or f"its text says {self.stated}"
        if self.most is not None and (most := at_most(found, self.most)) != found:
            label = most if self.people is None else audience_label(self.people, most)
            found, why = most, f"only notes for {label} show it" if self.most else "no page shows or links it"
        if self.saved is not None and widens(self.saved, found, self.people):
            return PRIVATE if widens(found, self.saved, self.people) else self.saved, SAVED
        return found, why


@value_class
class Plan:
    """Decision on how to publish one file: as a new item, as a new version, or not at all."""

    file: SourceFile
    audience: str
    why: str  # why the audience is not the requested one
    source: Source | None = None  # the last publication, perhaps under another path
    before: Cid | None = None  # the current version of its item; None for a new item
    left: str | None = None  # the old audience, if the audience changes
    is_same: bool = False  # there is nothing to write
    as_page: bool = False  # publish a note as a wiki page
    is_fixed: bool = False  # only a change of the file may make a version, not its links or its kind
    is_erased: bool = False  # the file may have words that an admin erased
    caution: str | None = None  # tells the user of an item in the trash, or one that they cannot edit
    preconditions: tuple[Precondition, ...] = ()
    is_exported: bool = False  # pkn wrote the file from `source`, without hidden comments
    is_relocated: bool = False  # the source gets its new path before anything is written

    @property
    def moved_from(self) -> Path | None:
        """Return the file's previous path, or None if its source needs no move."""
        if self.source is None or self.is_relocated or self.source.path == self.file.path:
            return None
        return self.source.path

    def left_item(self) -> LeftItem | None:
        """Describe the old item that remains when a file is republished for a different audience."""
        if self.left is None or self.source is None:
            return None
        return LeftItem(shown(self.file.path), cid_text(self.source.item), self.left, self.audience)


def plan_file(
    db: sqlite3.Connection,
    files: BlockFiles,
    file: SourceFile,
    readers: AudienceRules,
    source: Source | None,
    noted: Source | None,
    people: PeopleView,
    *,
    traces: bool = False,
) -> Plan:
    """Decide how to publish a file: as a new item, as a new version, or not at all.

    `noted` is what the store had for the file's path when `source` was found.

    Raises:
        DomainError: the requested audience does not exist.
    """
    current = None if source is None else current_version(db, source.item)
    precondition = same_source(file.path, source, noted)
    if source is None or current is None:
        return Plan(file, *readers.audience(None), source, preconditions=(precondition,))
    state, was = state_of(db, source.item), current.record.audience or PUBLIC
    audience, why = readers.audience(was)
    plan = partial(Plan, preconditions=(precondition, goes_on(state)))
    if state.ended:
        # Nothing can follow the placeholder, so only a new item could have the file.
        if source.digest == file.digest and audience == was:
            return plan(file, was, why, source, current.record.id, is_same=True, is_fixed=True, caution=ENDED)
        return plan(file, audience, why, is_erased=audience != PRIVATE)
    is_erased = audience != PRIVATE and may_have_erased_words(db, files, state, source)
    if audience != was:
        return plan(file, audience, why, source, left=was, is_erased=is_erased)
    is_locked = state.circle in people.circles and not may_edit(state, people)
    is_fixed = is_locked or is_erased or state.is_trashed
    came = current if current.record.id == source.record else get(db, source.record)
    stays = _STAYS_TRASHED
    if state.is_trashed and source.digest != file.digest and _may_be_same(db, file, source, came or current):
        # With the old digests, so that a restored item gets the change.
        file, stays = replace(source.file, path=file.path), _WAITS_IN_TRASH
    same = source.digest == file.digest and (
        is_fixed or not _needs_version(db, file, source, came, current, people.me, traces=traces)
    )
    # A follower gets here only after the file was touched, so it reads a large one just once.
    if same and readers.keeps and not is_fixed and came is not None:
        same = not _has_other_bytes(file.path, came.record)
    # A reader's file is refused when it is signed.
    if is_locked and not same and not only_reads(people, state.circle):
        owner = people.name(state.creator or people.me)[0]
        caution = f"only {owner} and admins can edit its {state.kind}, so the file is published beside it"
        return plan(file, audience, why, is_erased=is_erased, caution=caution)
    return plan(
        file,
        audience,
        why,
        source,
        current.record.id,
        is_same=same,
        is_fixed=is_fixed,
        is_erased=is_erased,
        caution=(stays if same else LEAVES_TRASH) if state.is_trashed else None,
    )


def _may_be_same(db: sqlite3.Connection, file: SourceFile, source: Source, came: StoredRecord) -> bool:
    """Tell whether a file may have another digest only because pkn titles, tags or converts it otherwise."""
    if file.content and file.content == source.file.content:
        return True
    is_made = file.path.is_relative_to(EXPORTS) or is_converted(db, source.path)
    return is_made and came.record.time < (CONVERTS_SINCE.get(db) or 0)


def _needs_version(
    db: sqlite3.Connection,
    file: SourceFile,
    source: Source,
    came: StoredRecord | None,
    current: StoredRecord,
    me: AuthorId,
    *,
    traces: bool,
) -> bool:
    """Tell whether an unchanged file needs a new version anyway.

    It does if it was renamed, if pkn lost its content, or if camera metadata must be added (`traces`).
    """
    if source.path.name != file.path.name:
        return True
    if came is None or came.record.author != me:
        return False
    item = body_of(came.record)
    # A file gives back a missing content, but not one that a later version has replaced.
    if item.payload == body_of(current.record).payload and not is_here(db, came):
        return True
    return traces and _lacks_traces(item, file.path)


def _has_other_bytes(path: Path, version: Record) -> bool:
    """Tell whether a large file has changed, though its size and time have not. Its digest has only those."""
    payload = body_of(version).payload
    try:
        about = path.stat()
        is_suspect = about.st_size > REFERENCE_ABOVE_BYTES and about.st_ctime * 1000 >= version.time
        if payload is None or not is_suspect or payload.size != about.st_size:
            return False
        parsed = capture_file(path)
        return not any(is_content_of(parsed, payload, traces=traces) for traces in (True, False))
    except (DomainError, OSError):
        # The file has changed again, so the next scan looks at it.
        return False


def _lacks_traces(item: Item, path: Path) -> bool:
    """Tell whether a picture or video was published without the camera metadata that its file has."""
    payload = item.payload
    if payload is None or not payload.type.startswith(("image/", "video/")):
        return False
    return not is_content_of(capture_file(path), payload, traces=True)


def next_version(
    db: sqlite3.Connection,
    files: BlockFiles,
    plan: Plan,
    parsed: ParsedContent,
    people: PeopleView,
    *,
    default_lang: str,
) -> tuple[UnsignedVersion, str | None]:
    """Draft the next version of a file's item. Also return any warning for the user."""
    # The draft's links are resolved later.
    draft = UnsignedVersion(
        parsed, plan.audience, source=plan.file, moved_from=plan.moved_from, preconditions=plan.preconditions
    )
    if (source := plan.source) is None or (current := current_version(db, source.item)) is None:
        return draft, None
    item, state = source.item, state_of(db, source.item)
    if plan.left is not None:
        if state.kind == ItemKind.PAGE and parsed.kind is ItemKind.NOTE:
            parsed = replace(parsed, kind=ItemKind.PAGE)
        # A colleague's item goes on, whatever becomes of the user's copy of its file.
        was = state.lineage if is_own(state, people.me) else ()
        return replace(draft, parsed=parsed).with_fields(was=was), None
    came, own, title = (
        (get(db, source.record) or current).record,
        own_heads(db, state, people.me),
        parsed.title,
    )
    if came.id in state.late_versions:
        came = current.record
    newest = own[0] if own else came
    parsed = carried(
        db,
        files,
        parsed,
        source.path,
        came=came,
        newest=newest,
        digest=source.digest,
        default_lang=default_lang,
    )
    if state.kind and (parsed.kind == newest.kind or not governs(state, people)):
        parsed = replace(parsed, kind=ItemKind(state.kind))
    draft = replace(
        draft_next(state, current.record, parsed, ()),
        preconditions=plan.preconditions,
        source=plan.file,
        moved_from=plan.moved_from,
        expires=None,
    ).with_fields(source=lasting_source_hash(db, state, came, parsed.name), cleaned=level_of_file(db, state))
    note: str | None = None
    if source.digest == ADDED_TO:
        parsed, note = _added_to(db, files, newest, parsed, title=title)
    elif source.digest == SHARED_WITH_PLACE:
        step = NextStep(Step.RETRACT_ITEM, {"item": cid_text(item)})
        note = Notice("its earlier version still names the place", step)
    elif parsed.text is not None and (
        plan.as_page or plan.is_exported or not is_own(state, people.me) or merges_edits(db, item)
    ):
        if plan.is_exported and parsed.data is not None:
            text = with_earlier_comments(db, files, [get(db, came.id) or current], parsed.text, people.me)
            if text != parsed.text:
                parsed = replace(parsed, text=text, data=(data := text.encode()), size=len(data))
        replaces = replaced_by_file(db, files, state, source, people.me)
        return replace(draft, parsed=parsed, replaces=replaces), None
    elif own and not came_of_file(db, item, newest.id):
        step = NextStep(Step.SHOW_HISTORY, {"item": cid_text(item)})
        note = Notice("it replaces a version that you edited here", step)
    # An item without heads ends in a notice.
    bases = [came.id, *(one.id for one in own), *(() if state.heads else (current.record.id,))]
    return replace(draft, parsed=parsed, replaces=replaced_with(db, bases)), note


def as_page(db: sqlite3.Connection, plan: Plan) -> Plan:
    """Change a plan so that a note becomes a wiki page, even if its file is unchanged."""
    if plan.before is None or plan.source is None:
        return replace(plan, as_page=True)
    if state_of(db, plan.source.item).kind != ItemKind.NOTE or (plan.is_same and plan.is_fixed):
        return plan
    return replace(plan, as_page=True, is_same=False)


def _added_to(
    db: sqlite3.Connection, files: BlockFiles, before: Record, parsed: ParsedContent, *, title: str
) -> tuple[ParsedContent, str | None]:
    """Merge an imported bookmark with the bookmark that the user already has."""
    old, text, note = "", parsed.text or "", None
    if isinstance(before.body, Item):
        try:
            old = note_of(db, files, before.body)
        except DomainError:
            note = Notice(
                "its earlier note could not be read, and stays in the version before",
                NextStep(Step.SHOW_HISTORY, {"item": cid_text(before.item_id)}),
            )
        if before.body.title in (parsed.url or ""):  # The old title is only the address.
            parsed = replace(parsed, title=title)
    if not old or old in text:
        return parsed, note
    text = f"{text}\n\n{old}".strip()
    data = text.encode("utf-8", "replace")
    return replace(parsed, text=text, excerpt=f"{text}\n{parsed.url}", data=data, size=len(data)), note


def lacks_links(db: sqlite3.Connection, plan: Plan, links: Targets, me: AuthorId) -> bool:
    """Tell whether an unchanged file links to items that its published version does not link to yet."""
    if not plan.is_same or plan.is_fixed or plan.source is None:
        return False
    held = get(db, plan.source.record)
    if held is None or not lacks_targets(db, held.record, links):
        return False
    # A later version by the user has the links that the user wants.
    return all(one.id == held.record.id for one in own_heads(db, state_of(db, plan.source.item), me))


def with_links(
    db: sqlite3.Connection, plan: Plan, parsed: ParsedContent, links: Targets, me: AuthorId
) -> UnsignedVersion | None:
    """Draft a new version of an unchanged file, to add links whose target items now exist."""
    held = None if plan.source is None else get(db, plan.source.record)
    if held is None or not lacks_links(db, plan, links, me):
        return None
    record, item = held.record, held.record.body
    # After old versions were dropped, the file's version may be an edited one.
    if not isinstance(item, Item) or not has_content(record, parsed):
        return None
    state = state_of(db, record.item_id)
    same = replace(
        parsed,
        kind=ItemKind(state.kind or record.kind),
        title=item.title,
        tags=item.tags,
        lang=item.lang,
        dated=record.dated,
    )
    return replace(
        draft_next(state, record, same, replaced_with(db, [record.id])),
        preconditions=(*plan.preconditions, same_heads(state)),
        source=plan.file,
        targets=links,
    ).with_fields(
        cleaned=level_of_file(db, state), source=lasting_source_hash(db, state, record, parsed.name)
    )
