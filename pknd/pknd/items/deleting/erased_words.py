"""Recovery of the user's own writing from an erased item, so that the user can keep it privately.

The store backs up records just before it erases them. This module reads those backups.
The rules are in docs/spec/pages.md, under "Rescued words".
"""

import sqlite3
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from itertools import takewhile

from pkn_protocol.control.items import MAX_COPIED_BYTES
from pkn_protocol.control.verdicts import mark_note
from pkn_protocol.pages.history import VersionHistory, authors_of, body_of, mergeable_type
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.questions.thread import strip_fallback_text
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import Insertion, about_of, inserted, read_insertions
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Comment, DeviceRetraction, Payload, Record, Share
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.quotes import THREAD_MARK_TEXTS, text_without_quote
from pkn_protocol.records.referrals import (
    is_automatic,
    is_enclosure,
    is_kept_note,
    original_of,
    referral_in,
    referral_opening,
    status_of,
)
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.suggestions import DECISION_TEXTS, HEADING, patch_of
from pkn_protocol.sign_offs.marks import parse_sign_off
from pkn_protocol.text.ancestry import run_merge
from pkn_protocol.text.matching import TooDifferent
from pknd.items.contents.hidden_comments import syntax_of
from pknd.items.versions.item_text import current_text
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_payload, read_text
from pknd.storage.store.records.deleting.rescued_records import SavedRecord
from pknd.storage.store.records.deleting.retract import remark_retraction
from pknd.storage.store.records.deleting.seen_versions import read_seen
from pknd.storage.store.records.items.audience_changes import successor_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_record

_METADATA_LINE_COUNT = 2
"""Number of entries at the start of the result of `_lines` that hold the title and the file name."""
_FILE_LINE = 3
"""The first line of a text in the result of `_lines`. Among borrowed lines, it stands for a whole file."""


class ErasedWorkFinder:
    """Finder of the user's own text, comments and files in an erased item.

    `backups` has backups of the item's records, oldest first. Use an instance within one read transaction.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        backups: Sequence[SavedRecord],
        me: AuthorId,
        device: DeviceId,
        safe_ids: Collection[Cid] = (),
    ) -> None:
        self._db = db
        self._files = files
        self._me = me
        self._device = device
        self._backups = {backup.record.id: backup for backup in backups}
        self._texts: dict[Cid, str | None] = {}
        records = [backup.record for backup in backups]
        self.item = next(record.item_id for record in records if not is_device_removal(record))
        drops = [read_drop(record) for record in records if record.kind == DROP]
        self._history = VersionHistory([record for record in records if record.is_item], drops)
        self._copied_notes = [record for record in records if _is_copy_of_sent_note(record)]
        self._has_all_surviving_versions = all(
            drop.about is None or get_record(db, drop.about) for drop in drops
        )
        self.lost_records = [
            backup.record for backup in backups if self._is_lost(backup) and backup.record.id not in safe_ids
        ]
        """The user's deleted records.

        Records in `safe_ids` are left out, since their text survives elsewhere.
        """
        self._deleted_versions = [
            backup.record for backup in backups if backup.record.is_item and self._is_lost(backup)
        ]
        self._lost_versions = [record for record in self.lost_records if record.is_item]
        self._retracted_versions = [
            version
            for version in self._lost_versions
            if self.deletion_of(version).kind != DROP
            and not self._contains_my_erased_lines(version)
            and not self._keeps_only_own_lines(version)
            # The whole text of a passed-on question has the asker's words.
            and not referral_in(version)
        ]
        item_ids = [self.item, *successor_items(db, self.item)]
        # What is in the user's trash is about to go too.
        states = (state_of(db, item) for item in item_ids)
        self._states = [state for state in states if state.heads and not state.is_hidden_from_readers]
        texts = [text for state in self._states if (text := current_text(db, files, state.item))]
        self._remaining_lines = {line for text in texts for line in _stripped_lines(text.text.split("\n"))}
        self._heads = {head.record.id: head.record for text in texts for head in text.versions}

    def deletion_of(self, record: Record) -> Record:
        """Return the retraction or `drop` record that deleted `record`. If there is none, return `record`."""
        return self._backups[self._backups[record.id].cause or record.id].record

    def retracted_texts(self) -> list[tuple[str, str]]:
        """Return the last text of a retracted item, as a list of (text, syntax).

        Concurrent versions are merged. A version that cannot be merged gets its own entry.
        """
        if not self._retracted_versions:
            return []
        history = self._history
        current = [
            cid for cid, backup in self._backups.items() if backup.record.is_item and backup.is_current
        ]
        # A version that does not count, or that a notice replaced, is in no current text.
        current += history.newest(
            version.id for version in self._retracted_versions if version.id not in history.upto(current)
        )
        heads = sorted((cid for cid in current if self._text(cid)), key=history.sort_key, reverse=True)
        texts = {
            cid: self._with_hidden_comments(history.versions[cid], self._text(cid) or "") for cid in heads
        }
        if len(heads) > 1:
            wording = history.merge_heads(heads, heads[0], lambda version: self._text(version.id) is not None)
            with suppress(TooDifferent):
                merged_text = run_merge(wording.plan, self._text).merged.text
                texts = {heads[0]: merged_text} | {cid: texts[cid] for cid in wording.unmerged}
        return [
            (text, syntax_of(history.versions[cid]) or "")
            for cid, text in texts.items()
            if not _stripped_lines(text.split("\n")) <= self._remaining_lines
        ]

    def own_lines(self) -> str:
        """Collect the lines that the user wrote in erased versions and that the item no longer contains."""
        known_lines = set(self._remaining_lines)
        own_lines = [""]
        for version in reversed(self._lost_versions):
            if (
                version in self._retracted_versions
                or (foreign := self._lines_by_other_authors(version)) is None
            ):
                continue
            lines = self._lines(version)[_METADATA_LINE_COUNT:]
            for line in (*lines, ""):
                if line.strip() and line.strip() not in known_lines and line.strip() not in foreign:
                    own_lines.append(line)
                elif own_lines[-1]:
                    own_lines.append("")
            # A line that came back through a colleague's version may be the user's in an earlier one.
            known_lines |= _stripped_lines(lines) - foreign
        return "\n".join(own_lines).strip("\n")

    def own_titles(self) -> list[str]:
        """List the user's titles that are gone with an item outside circles, or with a removed device."""
        remaining = {state.text_merge.title for state in self._states}
        titles = (
            self.own_field(version, body_of(version).title)
            for version in self._lost_versions
            if self._keeps_only_own_lines(version)
            and (name_in(version.audience or "") is None or is_device_removal(self.deletion_of(version)))
        )
        return [title for title in dict.fromkeys(titles) if title and title not in remaining]

    def comments(self) -> list[str]:
        current = (
            record
            for record in self.lost_records
            if not record.is_item and self._backups[record.id].is_current and status_of(record) is None
        )
        # A go-between signs the copies that she forwards, but their words are other people's.
        own = (remark for remark in current if not parse_sign_off(remark) and original_of(remark) is None)
        return [text for remark in own if (text := self._remark_text(remark))]

    def hidden_comments(self) -> list[str]:
        """List the user's `<!-- -->` comments that only the deleted versions contain."""
        newest_retracted_ids = self._history.newest(version.id for version in self._retracted_versions)
        lost_ids = [
            version.id
            for version in self._lost_versions
            if version not in self._retracted_versions or version.id in newest_retracted_ids
        ]
        remaining = self._hidden_comments_in(
            cid for cid in self._history.versions if get_record(self._db, cid)
        )
        return [comment for comment in self._hidden_comments_in(lost_ids) if comment not in remaining]

    def files(self) -> list[Record]:
        """List the deleted versions in which the user uploaded a file, one for each distinct content."""
        heads = (get_record(self._db, cid) for state in self._states for cid in state.heads)
        known_payloads = {body_of(head.record).payload for head in heads if head}
        uploads = []
        for version in reversed(self._lost_versions):
            payload = body_of(version).payload
            is_file = self._backups[version.id].has_content and not mergeable_type(version)
            if is_file and not self._has_others_file(version) and payload not in known_payloads:
                uploads.append(version)
                known_payloads.add(payload)
        return uploads

    def read_file(self, payload: Payload) -> bytes | None:
        """Read one of the `files`. Return None if it is too large to copy, or can no longer be read."""
        if payload.size > MAX_COPIED_BYTES:
            return None
        try:
            return read_payload(self._db, self._files, payload)
        except LookupError, OriginalChanged, BadManifest, BadChunk:
            return None

    def _has_others_file(self, version: Record) -> bool:
        """Tell whether a version only repeats a file that another person uploaded."""
        payload = body_of(version).payload
        if payload is None or mergeable_type(version):
            return False
        sources = [ancestor for ancestor in self._ancestors(version) if body_of(ancestor).payload == payload]
        return any(source.author != self._me for source in sources) or any(
            _FILE_LINE in (self._backups[source.id].borrowed_lines or ()) for source in (version, *sources)
        )

    def own_field(self, version: Record, value: str | None) -> str | None:
        """Return `value`, a version's title or file name, if the user certainly wrote it, or else None."""
        others_lines = self._lines_by_other_authors(version)
        return value if value and others_lines is not None and value.strip() not in others_lines else None

    def choose_title(self, rescued_text: str) -> str | None:
        """Choose a title for the private note that keeps the user's erased text, `rescued_text`.

        The title must not reveal other people's erased words. Return None if no title is safe.
        """
        current_titles = [
            state.text_merge.title
            for state in self._states
            if self._has_all_surviving_versions and not state.ended
        ]
        own_titles = [
            self.own_field(version, body_of(version).title) for version in reversed(self._lost_versions)
        ]
        safe_titles = (*current_titles, *self._titles_before_move(), *own_titles)
        titles = (body_of(version).title for version in reversed(self._history.versions.values()))
        return next(
            filter(None, (*safe_titles, *(title for title in titles if title in rescued_text))),
            None,
        )

    def _titles_before_move(self) -> list[str]:
        """List the last titles of an item that a notice has ended, and whose versions are still stored."""
        notices = filter(is_move_notice, map(self.deletion_of, self.lost_records))
        versions = (get_record(self._db, cid) for notice in notices for cid in notice.replaces)
        return [body_of(version.record).title for version in versions if version and version.record.is_item]

    def find_borrowed_lines(self) -> dict[Cid, list[int]]:
        """Find the lines that other people wrote, in each remaining version that also has the user's lines.

        Return the line numbers by version id. They are stored, so that these lines are not saved as the
        user's after a later erasure.
        """
        deleted_ids = {cid for cid in self._history.versions if get_record(self._db, cid) is None}
        return self._find_versions_with_my_lines() | {
            cid: [number for number, line in enumerate(self._lines(version)) if line.strip() in others_lines]
            + ([_FILE_LINE] if self._has_others_file(version) else [])
            for cid, version in self._history.versions.items()
            if self._me in authors_of(version)
            and cid not in deleted_ids
            and not deleted_ids.isdisjoint(version.replaces)
            if (others_lines := self._lines_by_other_authors(version)) is not None
        }

    def _find_versions_with_my_lines(self) -> dict[Cid, list[int]]:
        """Find other people's current versions that contain lines from the user's erased versions.

        Such a version is called an heir. Map each heir's id to the numbers of its lines that the user did not
        write. Without this map, pkn could not tell at a later erasure that the user wrote part of the heir.
        """
        heads = [head for head in self._heads.values() if self._me not in authors_of(head)]
        own_lines = set[str]()
        for version in (
            (*self._deleted_versions, *filter(self._contains_my_erased_lines, heads)) if heads else ()
        ):
            surviving_lines = (
                _stripped_lines(self._lines(version)[_METADATA_LINE_COUNT:]) & self._remaining_lines
            ) - own_lines
            if surviving_lines and (others_lines := self._lines_by_other_authors(version)) is not None:
                own_lines |= surviving_lines - others_lines
        return {
            head.id: [number for number, line in enumerate(lines) if line.strip() not in own_lines]
            for head in heads
            if own_lines & _stripped_lines(lines := self._lines(head))
        }

    def _keeps_only_own_lines(self, version: Record) -> bool:
        """Tell whether only the user's own lines of a retracted version are kept, and not its whole text.

        That is so if another person moved the item to other readers, or retracted an item of no circle.
        It is so too for a withdrawn copy of another person's note, and after a device's removal.
        """
        deleting_record = self.deletion_of(version)
        if is_device_removal(deleting_record) or (is_automatic(deleting_record) and self._copied_notes):
            return True
        if is_move_notice(deleting_record):
            return True
        is_outside_circles = name_in(version.audience or "") is None
        return deleting_record.author != self._me and (is_outside_circles or "ended" in deleting_record.extra)

    def _contains_my_erased_lines(self, version: Record) -> bool:
        """Tell whether another person's version is known to contain lines of the user's erased versions."""
        backup = self._backups.get(version.id)
        return (
            backup is not None and backup.borrowed_lines is not None and self._me not in authors_of(version)
        )

    def _is_lost(self, backup: SavedRecord) -> bool:
        record = backup.record
        is_generated = record.is_item and (body_of(record).joined or is_move_notice(record))
        if backup.cause not in self._backups or (is_generated and not self._contains_my_erased_lines(record)):
            return False
        cause = self.deletion_of(record)
        if cause.author != self._me or is_automatic(cause) or is_device_removal(cause):
            return True
        if not record.is_item:
            # The comment's own retraction may have arrived after that of its item.
            return record.by == self._device and remark_retraction(self._db, record) is None
        # This machine may only lack a later version of another device, so each device keeps its own.
        seen = (self._history.versions.get(cid) for cid in read_seen(cause) or ())
        return record.by == self._device and not any(
            seen_version and self._has_same_content(seen_version, record) for seen_version in seen
        )

    def _has_same_content(self, first: Record, second: Record) -> bool:
        """Tell whether two versions have the same title and text, including hidden comments.

        Such versions arise when two of the user's machines publish changes from the same folder.
        """
        return (
            self._text(first.id) is not None
            and self._lines(first) == self._lines(second)
            and self._hidden_comments_in([first.id]) == self._hidden_comments_in([second.id])
        )

    def _lines_by_other_authors(self, version: Record) -> set[str] | None:
        """Collect the lines that people other than the user wrote in `version` or its ancestors.

        Return None if another device wrote `version`, and this machine lacks the earlier texts that show who
        wrote each line. The other device then recovers the user's lines itself.
        """
        if version.by != self._device and not self._can_attribute_lines(version):
            return None
        foreign_lines = _stripped_lines(line for note in self._copied_notes for line in self._lines(note))
        # An heir's ancestors may have inherited the same lines.
        for source in (
            (version,) if self._contains_my_erased_lines(version) else (version, *self._ancestors(version))
        ):
            if self._me not in authors_of(source) and not self._contains_my_erased_lines(source):
                foreign_lines |= _stripped_lines(self._lines(source))
            elif numbers := set(self._backups[source.id].borrowed_lines or ()):
                foreign_lines |= _stripped_lines(
                    line for number, line in enumerate(self._lines(source)) if number in numbers
                )
            foreign_lines |= self._lines_by_asker(source)
        return foreign_lines

    def _lines_by_asker(self, version: Record) -> set[str]:
        """Collect the title and the lines that a passed-on question took from its original.

        Only the oldest text is searched, since what later versions add is by their writers.
        """
        referral = referral_in(version)
        if referral is None or any(self._text(parent) for parent in version.replaces):
            return set()
        lines = (self._text(version.id) or "").split("\n")
        if version.replaces:
            # The first version is gone, and edits may have divided the quotation.
            quoted = [line for line in lines if line.startswith(">")]
        else:
            quoted = list(takewhile(str.strip, lines[2:]))
        return _stripped_lines([body_of(version).title, referral_opening(referral.asker), *quoted])

    def _can_attribute_lines(self, version: Record) -> bool:
        """Tell whether this machine has enough earlier texts to tell who wrote each line of `version`."""
        ids_to_visit = [version.id]
        visited = set[Cid]()
        while ids_to_visit:
            if (cid := ids_to_visit.pop()) in visited:
                continue
            visited.add(cid)
            if (backup := self._backups.get(cid)) is None:
                return False
            if self._me in authors_of(backup.record) and backup.borrowed_lines is None:
                ids_to_visit += backup.record.replaces
            elif backup.record.is_item and mergeable_type(backup.record) and self._text(cid) is None:
                return False
        return True

    def _ancestors(self, version: Record) -> list[Record]:
        versions = self._history.versions
        return [versions[cid] for cid in self._history.ancestors_of([version.id]) if cid in versions]

    def _lines(self, version: Record) -> list[str]:
        body = body_of(version)
        return [body.title, body.name or "", body.url or "", *(self._text(version.id) or "").split("\n")]

    def _text(self, cid: Cid) -> str | None:
        if cid not in self._texts:
            version = self._history.versions.get(cid) or self._heads.get(cid)
            self._texts[cid] = (
                read_text(self._db, self._files, version, max_bytes=MAX_SHOWN_TEXT_BYTES)
                if version is not None and mergeable_type(version)
                else None
            )
        return self._texts[cid]

    def _remark_text(self, remark: Record) -> str:
        """Return the text that the author of a comment, suggestion or share wrote, without quotations."""
        body = remark.body
        if not isinstance(body, Comment):
            return body.note if isinstance(body, Share) else ""
        text = text_without_quote(body, self._with_hidden_comments(remark, body.text))
        text = strip_fallback_text(body, text)
        if (patch := patch_of(remark)) is None:
            text = text.removeprefix(DECISION_TEXTS.get(body.mark or "", ""))
            return "" if text in THREAD_MARK_TEXTS.values() else mark_note(text, body.mark)
        # The rest of a suggestion quotes the page.
        message = f"\n{text}".rpartition(f"\n{HEADING}\n")[0]
        added, removed = ([line[1:] for line in patch.diff.split("\n") if line[:1] == sign] for sign in "+-")
        return "\n".join(
            [message, patch.title or "", *(line for line in added if line not in removed)]
        ).strip()

    def _with_hidden_comments(self, record: Record, text: str) -> str:
        return inserted(text.encode(), self._read_hidden_comments(record.id)).decode("utf-8", "replace")

    def _hidden_comments_in(self, versions: Iterable[Cid]) -> Collection[str]:
        comments = (text for cid in versions for _, text in self._read_hidden_comments(cid))
        return list(dict.fromkeys(comment.decode("utf-8", "replace").strip() for comment in comments))

    def _read_hidden_comments(self, about: Cid) -> list[Insertion]:
        records = (backup.record for backup in self._backups.values() if backup.record.kind == HIDDEN)
        return read_insertions(record for record in records if about_of(record) == about)


def is_device_removal(cause: Record) -> bool:
    return isinstance(cause.body, DeviceRetraction)


def _is_copy_of_sent_note(record: Record) -> bool:
    """Tell whether a record is the first version of a forwarded or kept note, with its sender's words."""
    is_copy = (is_enclosure(record) or is_kept_note(record)) and body_of(record).derived_from is not None
    return is_copy and not record.replaces


def _stripped_lines(lines: Iterable[str]) -> set[str]:
    return {line.strip() for line in lines} - {""}
