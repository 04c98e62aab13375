"""Recovery of the user's own writing from an erased item, so that the user can keep it privately.

The store backs up records just before it erases them. This module reads those backups.
The rules are in docs/spec/pages.md, under "Kept words".
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from pkn_protocol.control.verdicts import mark_note
from pkn_protocol.pages.history import VersionHistory, authors_of, body_of, mergeable_type
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import Insertion, about_of, inserted, read_insertions
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Comment, Record, Share
from pkn_protocol.records.quotes import THREAD_MARK_TEXTS, text_without_quote
from pkn_protocol.records.suggestions import ACCEPTED, DECLINED, HEADING, patch_of
from pkn_protocol.sign_offs.marks import parse_sign_off
from pkn_protocol.text.ancestry import run_merge
from pkn_protocol.text.matching import TooDifferent
from pknd.library.versions.item_text import current_text
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.audience_changes import later_items
from pknd.storage.store.records.kept import Saved
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.seen import read_seen
from pknd.storage.store.records.states import state_of

_FIELDS = 2
"""Number of leading entries in `_lines` that hold a version's title and file name."""


class ErasedWords:
    """Finder of the user's own text, comments and files in an erased item.

    `saved` has backups of the item's records, oldest first. Use an instance within one read transaction.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        saved: Sequence[Saved],
        me: AuthorId,
        device: DeviceId,
        safe: Collection[Cid] = (),
    ) -> None:
        self._db, self._files, self._me, self._device = db, files, me, device
        self._saved = {one.record.id: one for one in saved}
        self._texts: dict[Cid, str | None] = {}
        records = [one.record for one in saved]
        self.item = records[0].item_id
        drops = [read_drop(one) for one in records if one.kind == DROP]
        self._history = VersionHistory([one for one in records if one.is_item], drops)
        self._is_complete = all(one.about is None or get(db, one.about) for one in drops)
        self.lost = [one.record for one in saved if self._is_lost(one) and one.record.id not in safe]
        """The user's deleted records, except those whose words are `safe` elsewhere."""
        self._deleted = [one.record for one in saved if one.record.is_item and self._is_lost(one)]
        self._versions = [one for one in self.lost if one.is_item]
        self._retracted = [
            one
            for one in self._versions
            if self.cause_of(one).kind != DROP and not self._is_heir(one) and not self._has_moved_away(one)
        ]
        present = [self.item, *later_items(db, self.item)]
        self._states = [state for item in present if (state := state_of(db, item)).heads]
        texts = [text for one in self._states if (text := current_text(db, files, one.item))]
        self._remaining = {line for one in texts for line in _stripped(one.text.split("\n"))}
        self._heads = {held.record.id: held.record for one in texts for held in one.versions}

    def cause_of(self, lost: Record) -> Record:
        return self._saved[self._saved[lost.id].cause or lost.id].record

    def whole_texts(self) -> list[tuple[str, str]]:
        """Return the last text of a retracted item, as a list of (text, media type).

        Concurrent versions are merged. A version that cannot be merged gets its own entry.
        """
        if not self._retracted:
            return []
        history = self._history
        current = [cid for cid, one in self._saved.items() if one.record.is_item and one.is_current]
        # A version that does not count, or that a notice replaced, is in no current text.
        current += history.newest(one.id for one in self._retracted if one.id not in history.upto(current))
        heads = sorted((cid for cid in current if self._text(cid)), key=history.sort_key, reverse=True)
        texts = {cid: self._as_written(history.versions[cid], self._text(cid) or "") for cid in heads}
        if len(heads) > 1:
            wording = history.merge_heads(heads, heads[0], lambda one: self._text(one.id) is not None)
            with suppress(TooDifferent):
                merged = run_merge(wording.plan, self._text).merged.text
                texts = {heads[0]: merged} | {cid: texts[cid] for cid in wording.unmerged}
        return [
            (text, mergeable_type(history.versions[cid]) or "")
            for cid, text in texts.items()
            if not _stripped(text.split("\n")) <= self._remaining
        ]

    def own_lines(self) -> str:
        """Collect the lines that the user wrote in erased versions and that the item no longer contains."""
        known, found = set(self._remaining), [""]
        for version in reversed(self._versions):
            if version in self._retracted or (foreign := self._foreign(version)) is None:
                continue
            lines = self._lines(version)[_FIELDS:]
            for line in (*lines, ""):
                if line.strip() and line.strip() not in known and line.strip() not in foreign:
                    found.append(line)
                elif found[-1]:
                    found.append("")
            # A line that came back through a colleague's version may be the user's in an earlier one.
            known |= _stripped(lines) - foreign
        return "\n".join(found).strip("\n")

    def comments(self) -> list[str]:
        current = (one for one in self.lost if not one.is_item and self._saved[one.id].is_current)
        return [text for one in current if not parse_sign_off(one) and (text := self._said(one))]

    def hidden_comments(self) -> list[str]:
        """List the user's `<!-- -->` comments that were in deleted versions and are in no remaining one."""
        newest = self._history.newest(one.id for one in self._retracted)
        lost = [one.id for one in self._versions if one not in self._retracted or one.id in newest]
        stay = self._hidden(cid for cid in self._history.versions if get(self._db, cid))
        return [one for one in self._hidden(lost) if one not in stay]

    def files(self) -> list[Record]:
        """List the deleted versions in which the user uploaded a file, one for each distinct content."""
        heads = (get(self._db, cid) for state in self._states for cid in state.heads)
        known = {body_of(one.record).payload for one in heads if one}
        found = []
        for version in reversed(self._versions):
            payload, before = body_of(version).payload, self._ancestors(version)
            is_own = all(one.author == self._me or body_of(one).payload != payload for one in before)
            is_file = self._saved[version.id].has_content and not mergeable_type(version)
            if is_file and is_own and payload not in known:
                found.append(version)
                known.add(payload)
        return found

    def own_field(self, version: Record, value: str | None) -> str | None:
        """Return a version's title or file name (`value`) if the user surely wrote it, otherwise None."""
        foreign = self._foreign(version)
        return value if value and foreign is not None and value.strip() not in foreign else None

    def title(self, kept_text: str) -> str | None:
        """Choose a title for the private note that keeps the user's erased text, `kept_text`.

        The title must not reveal other people's erased words. Return None if no title is safe.
        """
        live = [one.text_merge.title for one in self._states if self._is_complete and not one.ended]
        own = [self.own_field(one, body_of(one).title) for one in reversed(self._versions)]
        titles = (body_of(one).title for one in reversed(self._history.versions.values()))
        return next(filter(None, (*live, *own, *(one for one in titles if one in kept_text))), None)

    def borrowed(self) -> dict[Cid, list[int]]:
        """Find other people's lines in the remaining versions that have lines by the user.

        Return line numbers by version id. After a later erasure, these lines must not be kept as the user's.
        """
        gone = {cid for cid in self._history.versions if get(self._db, cid) is None}
        return self._heirs() | {
            cid: [number for number, line in enumerate(self._lines(one)) if line.strip() in foreign]
            for cid, one in self._history.versions.items()
            if self._me in authors_of(one) and cid not in gone and not gone.isdisjoint(one.replaces)
            if (foreign := self._foreign(one)) is not None
        }

    def _heirs(self) -> dict[Cid, list[int]]:
        """Find others' current versions that have lines of the user's erased ones. Number their other lines.

        Nothing else would tell a later erasure that the user wrote part of such an heir.
        """
        heads = [one for one in self._heads.values() if self._me not in authors_of(one)]
        own = set[str]()
        for version in (*self._deleted, *filter(self._is_heir, heads)) if heads else ():
            staying = (_stripped(self._lines(version)[_FIELDS:]) & self._remaining) - own
            if staying and (foreign := self._foreign(version)) is not None:
                own |= staying - foreign
        return {
            one.id: [number for number, line in enumerate(lines) if line.strip() not in own]
            for one in heads
            if own & _stripped(lines := self._lines(one))
        }

    def _has_moved_away(self, version: Record) -> bool:
        """Tell whether another person has restricted the item, so that only the user's lines are kept."""
        cause = self.cause_of(version)
        return cause.author != self._me and "ended" in cause.extra

    def _is_heir(self, version: Record) -> bool:
        saved = self._saved.get(version.id)
        return saved is not None and saved.borrowed is not None and self._me not in authors_of(version)

    def _is_lost(self, saved: Saved) -> bool:
        record = saved.record
        is_automatic = record.is_item and (body_of(record).joined or is_move_notice(record))
        if saved.cause not in self._saved or (is_automatic and not self._is_heir(record)):
            return False
        if (cause := self.cause_of(record)).author != self._me:
            return True
        # This machine may only lack a later version of another device, so each device keeps its own.
        seen = (self._history.versions.get(cid) for cid in read_seen(cause) or ())
        return record.by == self._device and not any(one and self._is_same(one, record) for one in seen)

    def _is_same(self, one: Record, other: Record) -> bool:
        """Tell whether two versions have the same title and text, including hidden comments.

        That happens when two machines follow the same folder.
        """
        return (
            self._text(one.id) is not None
            and self._lines(one) == self._lines(other)
            and self._hidden([one.id]) == self._hidden([other.id])
        )

    def _foreign(self, version: Record) -> set[str] | None:
        """Collect the lines that people other than the user wrote in `version` or its ancestors.

        Return None if another device wrote `version` and this machine lacks the texts to tell.
        That device then recovers the user's lines itself.
        """
        if version.by != self._device and not self._knows_sources(version):
            return None
        found = set[str]()
        # An heir's ancestors may have inherited the same lines.
        for one in (version,) if self._is_heir(version) else (version, *self._ancestors(version)):
            if self._me not in authors_of(one) and not self._is_heir(one):
                found |= _stripped(self._lines(one))
            elif numbers := set(self._saved[one.id].borrowed or ()):
                found |= _stripped(line for at, line in enumerate(self._lines(one)) if at in numbers)
        return found

    def _knows_sources(self, version: Record) -> bool:
        """Tell whether this machine has enough earlier texts to tell who wrote each line of `version`."""
        waiting, done = [version.id], set[Cid]()
        while waiting:
            if (cid := waiting.pop()) in done:
                continue
            done.add(cid)
            if (one := self._saved.get(cid)) is None:
                return False
            if self._me in authors_of(one.record) and one.borrowed is None:
                waiting += one.record.replaces
            elif one.record.is_item and mergeable_type(one.record) and self._text(cid) is None:
                return False
        return True

    def _ancestors(self, version: Record) -> list[Record]:
        held = self._history.versions
        return [held[cid] for cid in self._history.ancestors_of([version.id]) if cid in held]

    def _lines(self, version: Record) -> list[str]:
        body = body_of(version)
        return [body.title, body.name or "", body.url or "", *(self._text(version.id) or "").split("\n")]

    def _text(self, cid: Cid) -> str | None:
        if cid not in self._texts:
            version = self._history.versions.get(cid) or self._heads.get(cid)
            self._texts[cid] = (
                read_text(
                    self._db,
                    self._files,
                    StoredRecord(0, version, 0, False, False, b""),
                    most=SHOWN_TEXT_BYTES,
                )
                if version is not None and mergeable_type(version)
                else None
            )
        return self._texts[cid]

    def _said(self, remark: Record) -> str:
        body = remark.body
        if not isinstance(body, Comment):
            return body.note if isinstance(body, Share) else ""
        text = text_without_quote(body, self._as_written(remark, body.text))
        if (patch := patch_of(remark)) is None:
            return (
                ""
                if body.mark in (ACCEPTED, DECLINED) or text in THREAD_MARK_TEXTS.values()
                else mark_note(text, body.mark)
            )
        # The rest of a suggestion quotes the page.
        message = f"\n{text}".rpartition(f"\n{HEADING}\n")[0]
        added, removed = ([one[1:] for one in patch.diff.split("\n") if one[:1] == sign] for sign in "+-")
        return "\n".join([message, patch.title or "", *(one for one in added if one not in removed)]).strip()

    def _as_written(self, record: Record, text: str) -> str:
        return inserted(text.encode(), self._insertions(record.id)).decode("utf-8", "replace")

    def _hidden(self, versions: Iterable[Cid]) -> Collection[str]:
        found = (text for cid in versions for _, text in self._insertions(cid))
        return list(dict.fromkeys(one.decode("utf-8", "replace").strip() for one in found))

    def _insertions(self, about: Cid) -> list[Insertion]:
        records = (one.record for one in self._saved.values() if one.record.kind == HIDDEN)
        return read_insertions(one for one in records if about_of(one) == about)


def _stripped(lines: Iterable[str]) -> set[str]:
    return {line.strip() for line in lines} - {""}
