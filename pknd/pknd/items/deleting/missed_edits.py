"""Conversion of missed edits to private drafts (SPEC, Pages, Levels and Ended items).

A missed edit is one that the user wrote without knowing that the item had words erased, or had moved. The
version that the edit is based on is usually deleted. The store keeps a backup of that version until the draft
is made.
"""

import sqlite3
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from urllib.parse import quote

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert
from pkn_protocol.live.drafts import DraftContent
from pkn_protocol.pages.history import VersionHistory, body_of, mergeable_type
from pkn_protocol.pages.missed import MissedEdit, find_edits_missing_move, find_missed_edits, only_claims
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import about_of, inserted, read_insertions
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import ENDED_MOVED, Record
from pkn_protocol.text.ancestry import run_merge
from pkn_protocol.text.matching import TooDifferent
from pknd.formats.capture.syntax.links import find_links, links_of
from pknd.items.contents.hidden_comments import append_hidden_comments, syntax_of
from pknd.items.deleting.annexes import annexes_of
from pknd.items.deleting.plans import has_other_authors
from pknd.items.links.tables import targets_in
from pknd.items.links.targets import item_id_in_link
from pknd.items.publishing.attachments import AttachmentPlan, is_only_attached, orphaned_attachments
from pknd.items.publishing.preconditions import same_heads
from pknd.items.publishing.uploads import file_name, replace_names_with_ids
from pknd.items.versions.item_text import load_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.private_drafts import (
    DraftBase,
    DraftCause,
    PrivateDraft,
    private_draft,
    private_drafts,
    put_private_draft,
)
from pknd.storage.store.records.deleting.drops import drops_of
from pknd.storage.store.records.deleting.rescued_records import SavedRecord
from pknd.storage.store.records.items.audience_changes import current_item_id, replacement_of, successor_items
from pknd.storage.store.records.items.hidden_comments import hidden_records
from pknd.storage.store.records.items.late_versions import late_versions
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import state_of, state_records_of
from pknd.storage.store.records.items.versions import level_of
from pknd.storage.store.settings import SAVED_MISSED_VERSION


class MissedEdits:
    """Finder of the edits that the user made to one item without knowing of an erasure or a move.

    Use an instance within one transaction.
    """

    def __init__(
        self, db: sqlite3.Connection, env: Environment, item: Cid, backups: Sequence[SavedRecord]
    ) -> None:
        self._db = db
        self._env = env
        self._backups = backups
        self.state = state_of(db, item)
        self._drops = drops_of(db, item)
        self._stored_versions = [
            stored.record for stored in state_records_of(db, item) if stored.record.is_item
        ]
        copies = [copy.record for copy in backups]
        self._history = VersionHistory(
            [*(record for record in copies if record.is_item), *self._stored_versions], self._drops
        )
        deleting_record_ids = {copy.cause for copy in backups}
        self.has_moved = any(
            record.id in deleting_record_ids and record.extra.get("ended") == ENDED_MOVED for record in copies
        )
        """Whether the backed-up records were deleted because the item moved to another audience."""
        self._new_item_after_move = replacement_of(db, item) if self.has_moved else None
        self._deleted_records = {copy.record.id: copy.record for copy in backups if copy.cause is not None}
        if self.state.ended:
            dropped_ids = (cid for drop in self._drops if drop.ended for cid in drop.record.replaces)
            self._seen_ids = self._history.upto([*self.state.heads, *dropped_ids])
        elif self.has_moved:
            # A retraction: its author knew of no other writer.
            deleting_authors = {record.author for record in copies if record.id in deleting_record_ids}
            versions = self._history.versions.values()
            self._seen_ids = {
                version.id for version in versions if version.author in deleting_authors
            } - self._deleted_records.keys()
        else:
            self._seen_ids = self._history.upto(self.state.heads)

    @property
    def is_undecided(self) -> bool:
        """Whether it is still unknown if one of the user's versions was written unaware of an erasure.

        That is known only once the version that survives the erasure has arrived.
        """
        if self.state.max_level <= self.state.level:
            return False
        survivor_history = self._history.upto(
            drop.about for drop in self._drops if drop.about and drop.cleaned == self.state.max_level
        )
        return any(
            version.by == self._env.keys.device and version.id not in survivor_history
            for version in self._stored_versions
        )

    def plan_drafts(self) -> list[PrivateDraft]:
        db = self._db
        keys = self._env.keys
        history = self._history
        if self._new_item_after_move is not None:
            missed = (self._deleted_records.keys() & history.versions.keys()) - self._seen_ids
            edits = list(find_edits_missing_move(history, missed, self._seen_ids, keys.author, {keys.device}))
        else:
            undrafted = {version.record.id for version in late_versions(db, undrafted=True)}
            late = self.state.late_versions
            late_edits = find_missed_edits(history, late, self._seen_ids, keys.author, keys.device)
            edits = [edit for edit in late_edits if edit.head in undrafted] + self._find_withdrawn_edits()
        return [draft for edit in edits if (draft := self.draft_of(edit))]

    @property
    def _ids_before_notice(self) -> set[Cid]:
        """The owner's "This has moved" notices, and the versions that they follow."""
        notices = filter(is_move_notice, self._history.versions.values())
        return self._history.upto(notice.id for notice in notices if notice.author == self.state.owner)

    def _find_withdrawn_edits(self) -> list[MissedEdit]:
        """Find the edits that the user co-wrote, and that their author took back for missing a move."""
        db = self._db
        if not successor_items(db, self.state.item) or not (seen := self._ids_before_notice):
            return []
        # A drop with `about` is an erasure, on an old page that people went on using.
        authors = {drop.record.id: drop.record.author for drop in self._drops if drop.about is None}
        withdrawn = {
            backup.record.id
            for backup in self._backups
            if backup.record.is_item and backup.cause and authors.get(backup.cause) == backup.record.author
        }
        edits = find_edits_missing_move(self._history, withdrawn - seen, seen, self._env.keys.author, ())
        return [edit for edit in edits if not SAVED_MISSED_VERSION.of(edit.head).exists(db)]

    def draft_of(self, edit: MissedEdit) -> PrivateDraft | None:
        """Make a private draft from an edit that missed an erasure or a move.

        Return None if the edit has no readable text.
        """
        db = self._db
        base_content = self._merged_content(edit.bases)
        if (edited_content := self._merged_content([edit.head])) is None:
            return None
        if self._history.versions[edit.head].author != self._env.keys.author:
            edited_content = self._with_own_hidden_comments(edited_content, edit)
        # The version's table of links goes with it, so the text must name its new attachments by id.
        known = set(links_of(base_content.text if base_content else ""))
        targets = targets_in(db, self._history.versions[edit.head], edited_content.text)
        files = {}
        for link in find_links(edited_content.text):
            file = None if link.target in known or item_id_in_link(link.target) else targets.get(link.target)
            if file and state_of(db, current_item_id(db, file)).is_attached:
                _, hash_sign, fragment = file_name(link).partition("#")
                files[file_name(link)] = cid_text(file) + hash_sign + quote(fragment, safe="%&,:=")
        erasure_level = level_of(db, self.state, [edit.head])
        base = DraftBase(self.state.item, edit.bases, erasure_level, base_content)
        edited_content = replace(edited_content, text=replace_names_with_ids(edited_content.text, files))
        return PrivateDraft(
            cid_text(edit.head), base, edited_content, self._env.now(), DraftCause.LATE, edit.versions
        )

    def _with_own_hidden_comments(self, content: DraftContent, edit: MissedEdit) -> DraftContent:
        """Append the user's hidden comments to a co-written text, since a colleague's version lacks them."""
        comments = dict.fromkeys(
            text.strip()
            for cid in (*edit.bases, *edit.versions)
            for _, text in read_insertions(self._hidden_records(cid))
        )
        syntax = syntax_of(self._history.versions[edit.head])
        return replace(content, text=append_hidden_comments(content.text, comments, syntax))

    def find_safe_records(self, drafts: Sequence[PrivateDraft]) -> set[Cid]:
        """Select the user's deleted records that need no private copy."""
        me = self._env.keys.author
        ids_needing_no_copy = {cid for draft in drafts for cid in draft.late_versions}
        ids_needing_no_copy |= {
            cid for cid in self._deleted_records if SAVED_MISSED_VERSION.of(cid).exists(self._db)
        }
        if any(drop.ended and drop.record.author == me for drop in self._drops):
            return ids_needing_no_copy | self._seen_ids
        if self._new_item_after_move is None:
            return ids_needing_no_copy
        ids_needing_no_copy |= {
            cid for cid in self._history.versions if only_claims(self._history, cid, self._seen_ids)
        }
        # The page's new copy has their last text. It lacks hidden comments, and comments without an annex.
        has_annex = any(
            annex.record.author != me for annex in annexes_of(self._db, self._new_item_after_move)
        )
        # The old page's head only says that it has ended.
        earlier_ids = (self._seen_ids & self._history.versions.keys()).difference(self.state.heads)
        safe_lines = self._lines_of(self._history.newest(earlier_ids)) | self._lines_replaced_by_user()
        seen = (record for cid, record in self._deleted_records.items() if cid in self._seen_ids)
        return ids_needing_no_copy | {
            record.id
            for record in seen
            if (self._added_lines(record) <= safe_lines if record.is_item else has_annex)
            and not self._hidden_records(record.id)
        }

    def _added_lines(self, version: Record) -> set[str]:
        return self._lines_of([version.id]) - self._lines_of(version.replaces)

    def _lines_replaced_by_user(self) -> set[str]:
        """Collect the lines that the user took out of the text, and did not write again."""
        me = self._env.keys.author
        versions = (record for record in self._deleted_records.values() if record.is_item)
        lines = set[str]()
        for version in sorted(versions, key=lambda version: version.time):
            if version.author == me and version.replaces and self._text(version.id) is not None:
                # In a merge, a line that one side lacks may have been replaced by a colleague.
                parents = self._history.newest(version.replaces) or version.replaces
                common_lines = set.intersection(*(self._lines_of([cid]) for cid in parents))
                lines = (lines | common_lines) - self._lines_of([version.id])
        return lines

    def _lines_of(self, versions: Iterable[Cid]) -> set[str]:
        return {line.strip() for cid in versions for line in (self._text(cid) or "").split("\n")} - {""}

    def find_stranded_files(self, people: PeopleView) -> list[AttachmentPlan]:
        """List the attachments to make private because the page that they were uploaded for is gone.

        These are the files that are embedded only in edits which missed the page's erasure or move.
        """
        if not (self.state.ended or self.has_moved):
            return []
        db = self._db
        versions = self._history.versions
        lost = (record for cid, record in self._deleted_records.items() if cid not in self._seen_ids)
        missed = [record for record in lost if record.is_item and record.by == self._env.keys.device]
        bases = {cid for version in missed for cid in version.replaces} & self._seen_ids & versions.keys()
        ids_linked_from_bases = {cid for base in bases for cid in linked_ids(db, versions[base])}
        stranded_file_plans = []
        for file in orphaned_attachments(db, missed):
            if file.item in ids_linked_from_bases or file.ended or not is_only_attached(db, file):
                continue
            if file.owner == people.me and len(file.heads) == 1 and not has_other_authors(db, people, file):
                [head] = load_versions(db, file.heads)
                stranded_file_plans.append(
                    AttachmentPlan(head, body_of(head.record), PRIVATE, preconditions=(same_heads(file),))
                )
        return stranded_file_plans

    def _merged_content(self, versions: Sequence[Cid]) -> DraftContent | None:
        """Return the merged content of some versions, or None if they cannot be merged.

        If there is only one version, the user's hidden comments are put back into its text.
        """
        if not versions or any(self._text(cid) is None for cid in versions):
            return None
        if len(versions) == 1:
            body = body_of(self._history.versions[versions[0]])
            text = self._text(versions[0]) or ""
            data = inserted(text.encode(), read_insertions(self._hidden_records(versions[0])))
            return DraftContent(body.title, body.tags, data.decode("utf-8", "replace"))
        wording = self._history.merge_heads(
            versions, versions[0], lambda version: self._text(version.id) is not None
        )
        with suppress(TooDifferent):
            if not wording.unmerged:
                return DraftContent(
                    wording.title, wording.tags, run_merge(wording.plan, self._text).merged.text
                )
        return None

    def _text(self, cid: Cid) -> str | None:
        if (version := self._history.versions.get(cid)) is None or not mergeable_type(version):
            return None
        return read_text(self._db, self._env.store.files, version, max_bytes=MAX_SHOWN_TEXT_BYTES)

    def _hidden_records(self, about: Cid) -> list[Record]:
        copies = [
            copy.record
            for copy in self._backups
            if copy.record.kind == HIDDEN and about_of(copy.record) == about
        ]
        return copies or [stored.record for stored in hidden_records(self._db, self.state.item, about)]


def put_missed_drafts(db: sqlite3.Connection, drafts: Sequence[PrivateDraft]) -> None:
    """Store the drafts made from edits that missed an erasure or a move.

    An existing draft with the same id is not overwritten, since the user may have typed in it.
    """
    for draft in drafts:
        if private_draft(db, draft.id) is None:
            put_private_draft(db, draft)


def missed_edit_alerts(db: sqlite3.Connection) -> list[Alert]:
    missed = [draft for draft in private_drafts(db) if draft.cause in (DraftCause.LATE, DraftCause.MOVED)]
    if not missed:
        return []
    more = f" and of {len(missed) - 1} more" if len(missed) > 1 else ""
    text = f"your edit of {missed[0].content.title!r}{more} missed an erasure or a move, and is now a draft"
    return [AlertKind.MISSED_EDIT.fault(text)]
