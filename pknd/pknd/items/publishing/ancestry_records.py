"""Writing of ancestry records: drops that delete nothing, and name what is past (SPEC, Pages, The past).

A version names only its 16 nearest ancestors. Without an ancestry record, a reader who holds an older one
would take it for current. The owner's ancestry records also tell later readers who owns the item, and which
comments repeat a replaced line.
"""

import sqlite3
from bisect import bisect
from collections.abc import Callable, Sequence
from functools import cache
from typing import cast

from pkn_protocol.control.status import LogLevel
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.drops import ANCESTRY_FIELD, in_drops
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.suggestions import DECISION_TEXTS
from pkn_protocol.text.replaced_lines import ReplacedLines, copies_absent_words
from pknd.base import log
from pknd.base.errors import ComputerRemoved, DomainError
from pknd.items.publishing.write_checks import UnsignedRecord, WriteChecks, sign_draft
from pknd.items.repairs import NEXT_BATCH, Retry
from pknd.items.versions.item_text import load_full_history, load_versions, read_merged_text
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.discussion.remarks import first_version_id
from pknd.storage.store.records.items.states import owner_of, state_of
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.sync import ancestry_records, past
from pknd.storage.store.settings import KEEPS_PAST
from pknd.storage.store.social.people import devices_without_past

_BATCH_ITEMS = 20
_MAX_COMPARED_VERSIONS = 64


class AncestryWriter:
    """Writer of the ancestry records that are due, within one transaction."""

    def __init__(self, db: sqlite3.Connection, env: Environment, checks: WriteChecks) -> None:
        self._db = db
        self._env = env
        self._checks = checks
        self._me = env.keys.author

    def after_edit(self, version: Record) -> None:
        """Write the ancestry record of a new own version: at the first edit, then at every 16th."""
        if version.item is None or not past.may_become_past(version):
            return
        if not may_write_ancestry_records(self._db, self._env):
            past.queue_for_ancestry_records(self._db, version.item)
            return
        self._write_for_versions(version, ancestry_records.lost_ancestors(self._db, version))
        self.write_for_comments(version.item)

    def catch_up(self, item: Cid) -> None:
        """Write all that an item needs, also for edits by another device or before an upgrade."""
        for version in past.present_versions(self._db, item):
            if version.author == self._me and version.item and past.may_become_past(version):
                ancestors = load_full_history(self._db, item).ancestors_of([version.id])
                self._write_for_versions(version, sorted(ancestors.difference(version.replaces)))
                self._checks.renew_words(version)
        self.write_for_comments(item)

    def write_for_comments(self, item: Cid) -> None:
        """Make the comments on the user's item past that repeat a replaced line."""
        db = self._db
        if owner_of(db, item) != self._me or not (comments := ancestry_records.present_comments(db, item)):
            return
        state = state_of(db, item)
        heads = load_versions(db, state.heads)
        if not heads or heads[0].record.item is None or not past.may_become_past(state):
            return
        present_text = self._read_present_text(state, heads[0].record)
        if present_text is None:
            return
        ids = self._find_repeating_comments(comments, heads, present_text)
        # "Accepted this change." says nothing without its suggestion.
        bodies = {comment.record.id: cast(Comment, comment.record.body) for comment in comments}
        decisions = {cid: body.about for cid, body in bodies.items() if body.text in DECISION_TEXTS.values()}
        past_ids = ids | past.past_among(db, list(decisions.values()))
        ids.update(cid for cid, suggestion in decisions.items() if suggestion in past_ids)
        # Replies name a comment's first wording.
        first_ids = [first_version_id(comment.record) for comment in comments if comment.record.id in ids]
        ids |= past.past_among(db, first_ids)
        if ids:
            own_versions = (old for old in past.present_versions(db, item) if old.author == self._me)
            if own_version := next(own_versions, None):
                self._write(own_version, sorted(ids), {})

    def _read_present_text(self, state: ItemState, head: Record) -> str | None:
        """Read an item's title and text as readers see them. Return None if a text is missing."""
        files = self._env.store.files
        if state.text_merge.awaited or state.text_merge.unmerged:
            return None
        if merged := read_merged_text(self._db, files, state.text_merge):
            return f"{merged.title}\n{merged.text}"
        if head.kind in ("note", "page") and body_of(head).payload:
            return None
        return read_title_and_text(self._db, files, head)

    def _find_repeating_comments(
        self, comments: Sequence[StoredRecord], heads: Sequence[StoredRecord], present_text: str
    ) -> set[Cid]:
        """Compare each comment with the texts that were current at its arrival, or later.

        A comparison with older texts would let a later reader test guesses at the replaced words.
        """
        db = self._db
        item = heads[0].record.item_id
        bodies = [cast(Comment, comment.record.body) for comment in comments]
        ids = [cid for head in heads for cid in (head.record.id, *head.record.replaces)]
        ids += [cid for body in bodies for cid in (body.about, *body.base)]
        stored = load_versions(db, list(dict.fromkeys(ids)))
        versions = [old for old in stored if old.record.is_item and old.record.item_id == item]
        versions = sorted(versions[:_MAX_COMPARED_VERSIONS], key=lambda version: version.rowid)
        rowids = [version.rowid for version in versions]

        @cache
        def lines_from(start: int) -> ReplacedLines:
            texts = (read_title_and_text(db, self._env.store.files, old.record) for old in versions[start:])
            return ReplacedLines(texts, present_text)

        repeating_ids = set()
        for comment, body in zip(comments, bodies, strict=True):
            is_own = comment.record.author == self._me
            start = 0 if is_own else max(bisect(rowids, comment.rowid) - 1, 0)
            is_late = any(old.record.id in (body.about, *body.base) for old in versions[:start])
            if lines_from(start).are_repeated_by(body) or (
                is_late and copies_absent_words(body, present_text)
            ):
                repeating_ids.add(comment.record.id)
        return repeating_ids

    def _write_for_versions(self, version: Record, lost_ids: Sequence[Cid]) -> None:
        """Name the ancestors that a version has no room for, and the first version if the user wrote it."""
        item = version.item_id
        ids = [cid for cid in lost_ids if cid != item]
        # A drop that names the first version claims the item.
        if item in (*lost_ids, *version.replaces) and owner_of(self._db, item) == self._me:
            ids.append(item)
        ids = ancestry_records.unnamed_among(self._db, ids, self._me)
        if ids and ids != [item]:
            # Filling the ancestry record spares the next edits one.
            oldest_first = (cid for cid in reversed(version.replaces) if cid != item)
            ids += ancestry_records.unnamed_among(self._db, oldest_first, self._me)[: -len(ids) % REPLACES]
        self._write(version, ids, {"about": CidLink(version.id)})

    def _write(self, version: Record, ids: Sequence[Cid], fields: dict[str, Value]) -> None:
        extra = {**fields, ANCESTRY_FIELD: True}
        for chunk in in_drops(ids):
            draft = UnsignedRecord(
                DROP, version.audience, version.item_id, chunk, extra, version.expires, preconditions=()
            )
            self._checks.store(sign_draft(self._env, draft))


def may_write_ancestry_records(db: sqlite3.Connection, env: Environment) -> bool:
    return not devices_without_past(db, env.keys.author, env.keys.device)


def read_title_and_text(db: sqlite3.Connection, files: BlockFiles, version: Record) -> str:
    """Read a version's title as the first line, and then its text, or else its excerpt."""
    body = body_of(version)
    text = read_text(db, files, version, max_bytes=MAX_SHOWN_TEXT_BYTES)
    return f"{body.title}\n{body.excerpt if text is None else text}"


class QueuedAncestryRecords:
    """Repair that writes the ancestry records that no edit on this device has written."""

    def __init__(
        self, env: Environment, people: CurrentView, announce: Callable[[Sequence[Record]], None]
    ) -> None:
        self._env = env
        self._people = people
        self._announce = announce

    async def is_due(self) -> bool:
        return await self._env.store.read(self._has_work)

    async def repair(self) -> Retry | None:
        self._announce(await self._env.store.write(self._write_batch))
        return NEXT_BATCH if await self.is_due() else None

    def _has_work(self, db: sqlite3.Connection) -> bool:
        return ancestry_records.has_items_lacking_ancestry(db) and may_write_ancestry_records(db, self._env)

    def _write_batch(self, db: sqlite3.Connection) -> list[Record]:
        if not self._has_work(db):
            return []
        checks = WriteChecks(db, self._env, self._people.view)
        writer = AncestryWriter(db, self._env, checks)
        for item in ancestry_records.take_items_lacking_ancestry(db, _BATCH_ITEMS):
            try:
                writer.catch_up(item)
            except ComputerRemoved:
                raise
            except DomainError as error:
                # One item whose readers are gone must not hold up the others.
                log.event("ancestry.not_written", LogLevel.WARNING, item=cid_text(item), error=error.code)
        return checks.to_announce


async def state_that_past_is_kept(env: Environment) -> None:
    """Tell the user's other computers that this one keeps what is past, for which they wait."""
    statement = KEEPS_PAST.of(env.keys.device)
    if not await env.store.read(statement.exists):
        # A backup has it too, so a restored home does not wait for the computer that wrote the backup.
        await env.store.write(lambda db: statement.put(db, b""))
