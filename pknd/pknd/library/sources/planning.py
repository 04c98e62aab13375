"""Planning for `pkn publish` and `pkn import`: who may read a file, and whether it updates an item."""

from __future__ import annotations

import sqlite3
from dataclasses import field, replace
from pathlib import Path

from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.work import LeftItem
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import Captured, ItemKind
from pknd.formats.capture.files.reading import capture_file, shown
from pknd.library.contents.payloads import is_content_of
from pknd.library.links.tables import Targets, lacks_targets
from pknd.library.publishing.bookmarks import note_of
from pknd.library.publishing.publisher import Draft
from pknd.library.sources.carry_over import carried, stored_text
from pknd.library.sources.files import ADDED_TO, SHARED_WITH_PLACE, digest_of_content, is_here
from pknd.library.sources.returned_items import has_content
from pknd.library.versions.successors import replaced_by, replaced_by_next
from pknd.library.versions.suggestions import keeps_edits
from pknd.social.trust.audiences import at_most, audience_label, audience_of, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.drops import dropped_versions
from pknd.storage.store.records.lookup import get, notices_before, versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import Source, SourceFile, came_of_file

AS_BEFORE = "as before"
"""Reason shown to the user when a file keeps the audience of its earlier version."""
SAVED = "pkn wrote it from items with fewer readers"


@value_class
class Readers:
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
        """Decide who may read a file. Return that audience and a reason to show the user."""
        found, why = self.wanted(before)
        # A file gains readers over its previous audience only with `widen`.
        if before is None or self.widen or not widens(before, found, self.people):
            return found, why
        if found == self.stated and widens(found, before, self.people):
            return PRIVATE, "its text names other readers than before"
        return before, AS_BEFORE

    def wanted(self, before: str | None) -> tuple[str, str]:
        """Work out which audience the settings and the file's text ask for.

        Return that audience and a reason to show the user. Raise DomainError for an unknown audience.
        """
        wished = self.asked or self.default
        is_kept = self.keeps and self.stated is None and before is not None
        found = audience_of(None if is_kept else self.asked, self.stated, before or self.default)
        why = "" if found == wished else AS_BEFORE  # The requested audience needs no reason.
        if self.stated is not None and found == self.stated != wished:
            why = self.reason or f"its text says {self.stated}"
        if self.most is not None and (most := at_most(found, self.most)) != found:
            label = most if self.people is None else audience_label(self.people, most)
            found, why = most, f"only notes for {label} show it"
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
    before: Cid | None = None  # the version that the next one follows; None for a new item
    left: str | None = None  # the old audience, if the audience changes
    is_same: bool = False  # there is nothing to write
    as_page: bool = False  # publish a note as a wiki page

    @property
    def moved_from(self) -> Path | None:
        """Return the file's previous path, or None if it has not moved."""
        return None if self.source is None or self.source.path == self.file.path else self.source.path

    def left_item(self) -> LeftItem | None:
        """Describe the old item that stays behind when a file is republished for other readers."""
        if self.left is None or self.source is None:
            return None
        return LeftItem(shown(self.file.path), cid_text(self.source.item), self.left, self.audience)


def plan_file(
    db: sqlite3.Connection,
    file: SourceFile,
    readers: Readers,
    source: Source | None,
    *,
    traces: bool = False,
) -> Plan:
    """Decide how to publish a file: as a new item, as a new version, or not at all.

    Raises:
        DomainError: the requested audience does not exist.
    """
    held = None if source is None else get(db, source.record)
    if source is None or held is None or not isinstance(held.record.body, Item):
        audience, why = readers.audience(None)
        return Plan(file, audience, why, source)
    was = held.record.audience or PUBLIC
    audience, why = readers.audience(was)
    if audience != was:
        return Plan(file, audience, why, source, left=was)
    # A page's other authors go on beside the file.
    own = [one for one in versions(db, source.item) if one.record.author == held.record.author]
    newest = next((one for one in own if one.head), own[0]).record
    # A file gives back a missing content, but not one that a later version has replaced.
    is_replaced = isinstance(newest.body, Item) and newest.body.payload != held.record.body.payload
    same = (
        source.digest == file.digest
        and source.path.name == file.path.name
        and (is_replaced or is_here(db, held))
    )
    # `traces` asks to keep camera metadata.
    same = same and not (traces and _lacks_traces(held.record.body, file.path))
    return Plan(file, audience, why, source, newest.id, is_same=same)


def _lacks_traces(item: Item, path: Path) -> bool:
    """Tell whether a picture or video was published without the camera metadata that its file has."""
    payload = item.payload
    if payload is None or not payload.type.startswith(("image/", "video/")):
        return False
    return not is_content_of(capture_file(path), payload, traces=True)


def next_version(
    db: sqlite3.Connection, files: BlockFiles, plan: Plan, captured: Captured, *, default_lang: str
) -> tuple[Draft, str | None]:
    """Draft the next version of a file's item. Also return any warning for the user."""
    # The draft's links are resolved later.
    draft = Draft(captured, plan.audience, source=plan.file, moved_from=plan.moved_from)
    if plan.left is not None and plan.source is not None:
        left = get(db, plan.source.record)
        if left is not None and left.record.kind == ItemKind.PAGE and captured.kind is ItemKind.NOTE:
            captured = replace(captured, kind=ItemKind.PAGE)
        return replace(draft, captured=captured, was=state_of(db, plan.source.item).lineage), None
    newest = None if plan.before is None else get(db, plan.before)
    if plan.source is None or newest is None:
        return draft, None
    came, item = get(db, plan.source.record) or newest, plan.source.item
    title = captured.title
    captured = carried(
        db,
        files,
        captured,
        plan.source.path,
        came=came.record,
        newest=newest.record,
        digest=plan.source.digest,
        default_lang=default_lang,
    )
    note: str | None = None
    if plan.source.digest == ADDED_TO:
        captured, note = _added_to(db, files, newest.record, captured, title=title)
    elif plan.source.digest == SHARED_WITH_PLACE:
        step = NextStep(Step.RETRACT_ITEM, {"item": cid_text(item)})
        note = Notice("its earlier version still names the place", step)
    elif captured.text is not None and (plan.as_page or keeps_edits(db, item)):
        return replace(
            draft, captured=captured, item=item, replaces=_file_versions(db, files, plan.source)
        ), None
    elif not came_of_file(db, item, newest.record.id):
        step = NextStep(Step.SHOW_HISTORY, {"item": cid_text(item)})
        note = Notice("it replaces a version that you edited here", step)
    return (
        replace(draft, captured=captured, item=item, replaces=replaced_by_next(db, item, came.record.author)),
        note,
    )


def as_page(db: sqlite3.Connection, plan: Plan) -> Plan:
    """Change a plan so that a note becomes a wiki page, even if its file is unchanged."""
    if plan.before is None:
        return replace(plan, as_page=True)
    held = get(db, plan.before)
    is_note = held is not None and held.record.kind == ItemKind.NOTE
    return replace(plan, as_page=True, is_same=False) if is_note else plan


def _file_versions(db: sqlite3.Connection, files: BlockFiles, source: Source) -> tuple[Cid, ...]:
    """List the versions of an item that its changed file replaces."""
    # Versions whose text was edited in pkn stay current, to be merged with the file.
    found, came = versions(db, source.item), get(db, source.record)
    if came is None or (stored := stored_text(db, files, came.record)) is None:
        return replaced_by(found, [source.record])
    # After a drop or an audience change, the source's version may have edits that the file lacks.
    dropped = dropped_versions(db, source.item) or state_of(db, source.item).was
    if dropped and digest_of_content(stored.data or b"") != source.file.content:
        return (_base_before_audience_change(db, files, source) or min(dropped),)
    # Own changes of fields alone are carried over, and need no merge.
    own = (one.record for one in found if one.head and one.record.author == came.record.author)
    same = [one.id for one in own if stored_text(db, files, one) == stored]
    return replaced_by(found, [source.record, *same])


def _base_before_audience_change(db: sqlite3.Connection, files: BlockFiles, source: Source) -> Cid | None:
    """Find the version to use as merge base for a file whose item was republished for other readers."""
    notices = notices_before(db, source.item)
    for one in (one for notice in notices for one in versions(db, notice.record.item_id)):
        stored = stored_text(db, files, one.record)
        if stored is not None and digest_of_content(stored.data or b"") == source.file.content:
            return one.record.id
    # No old item has the text last published from the file, so use its "This has moved" notice.
    return notices[0].record.id if notices else None


def _added_to(
    db: sqlite3.Connection, files: BlockFiles, before: Record, captured: Captured, *, title: str
) -> tuple[Captured, str | None]:
    """Merge an imported bookmark with the bookmark that the user already has."""
    old, text, note = "", captured.text or "", None
    if isinstance(before.body, Item):
        try:
            old = note_of(db, files, before.body)
        except DomainError:
            note = Notice(
                "its earlier note could not be read, and stays in the version before",
                NextStep(Step.SHOW_HISTORY, {"item": cid_text(before.item_id)}),
            )
        if before.body.title in (captured.url or ""):  # The old title is only the address.
            captured = replace(captured, title=title)
    if not old or old in text:
        return captured, note
    text = f"{text}\n\n{old}".strip()
    data = text.encode("utf-8", "replace")
    return replace(captured, text=text, excerpt=f"{text}\n{captured.url}", data=data, size=len(data)), note


def lacks_links(db: sqlite3.Connection, plan: Plan, links: Targets) -> bool:
    """Tell whether an unchanged file links to items that its published version does not link to yet."""
    if not plan.is_same or plan.source is None or plan.before != plan.source.record:
        return False
    held = get(db, plan.before)
    return held is not None and lacks_targets(db, held.record, links)


def with_links(db: sqlite3.Connection, plan: Plan, captured: Captured, links: Targets) -> Draft | None:
    """Draft a new version of an unchanged file, to add links whose target items now exist."""
    held = None if plan.before is None else get(db, plan.before)
    if held is None or plan.source is None or not lacks_links(db, plan, links):
        return None
    record, item = held.record, held.record.body
    # After old versions were dropped, the file's version may be an edited one.
    if not isinstance(item, Item) or not has_content(record, captured):
        return None
    same = replace(
        captured,
        kind=ItemKind(record.kind),
        title=item.title,
        tags=item.tags,
        lang=item.lang,
        dated=record.dated,
    )
    replaced = replaced_by(versions(db, plan.source.item), [record.id])
    return Draft(same, plan.audience, plan.source.item, replaced, source=plan.file, targets=links)
