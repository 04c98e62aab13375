"""Rules for recognising a file again. Erasures forbid it or need the user's consent, and corrections stay."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from hashlib import blake2b

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import Drop, read_drop
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import ENDED_MOVED, Record
from pkn_protocol.records.recognised import POSITIONS_PER_PAGE, SCAN, RecognisedText, recognition_kind_of
from pkn_protocol.teams.sections import followed_team
from pknd.base.advice import RECOGNISE_AGAIN_COMMAND
from pknd.library.links.companion_files import companion_files, is_transcript
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.audience_changes import earlier_items
from pknd.storage.store.records.drops import drops_of
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, get_record, stored_from_row
from pknd.storage.store.records.recognised import has_same_content, stored_words
from pknd.storage.store.records.versions import state_records_of

ERASED_MESSAGE = "an admin has erased words or comments of it, so only a new upload is recognised"
NEEDS_CONSENT_MESSAGE = (
    "an admin has erased words in its team, so reading it needs your yes;"
    f' choose "Recognise again" on its page, or name it to `{RECOGNISE_AGAIN_COMMAND}`'
)


def _may_erase_words(drop: Drop) -> bool:
    """Tell whether a drop may have erased recognised words.

    An erasure of words from comments alone looks like an erasure of whole comments.
    """
    return drop.ended != ENDED_MOVED and (drop.about is None or bool(drop.cleaned))


def _versions_with_same_content(db: sqlite3.Connection, version: Record) -> list[StoredRecord]:
    return [
        stored
        for stored in state_records_of(db, version.item_id)
        if has_same_content(db, stored.record.id, version)
    ]


def _was_erased_before_move(db: sqlite3.Connection, item: Cid) -> bool:
    return any(
        _may_erase_words(drop) for earlier_id in earlier_items(db, item) for drop in drops_of(db, earlier_id)
    )


def may_have_erased_words(db: sqlite3.Connection, version: Record) -> bool:
    """Tell whether recognised words of a version's content may have been erased. No record says which."""
    if any(part.erasures for part in stored_words(db, version).parts):
        return True
    if has_same_content(db, version.item_id, version) and _was_erased_before_move(db, version.item_id):
        return True
    drops = list(filter(_may_erase_words, drops_of(db, version.item_id)))
    version_times = (
        {stored.record.id: stored.record.time for stored in _versions_with_same_content(db, version)}
        if drops
        else {}
    )
    return any(
        drop.about in version_times or drop.record.time >= min(version_times.values(), default=0)
        for drop in drops
    )


def has_erasure(db: sqlite3.Connection, version: Record, words: RecognisedText) -> bool:
    """Tell whether recognised words of any version of a file may have been erased, also before a move.

    The answer does not depend on timestamps.
    """
    return (
        any(part.erasures for part in words.parts)
        or any(map(_may_erase_words, drops_of(db, version.item_id)))
        or _was_erased_before_move(db, version.item_id)
    )


def has_transcript(db: sqlite3.Connection, stored: StoredRecord) -> bool:
    return any(map(is_transcript, companion_files(db, stored)))


def repeat_refusal_reason(db: sqlite3.Connection, stored: StoredRecord, words: RecognisedText) -> str | None:
    """Return the reason why a file may not be recognised again, or None if it may."""
    if has_erasure(db, stored.record, words):
        return ERASED_MESSAGE
    if not any(uncorrected_ranges(words, recognition_kind_of(stored.record))):
        return "a new reading would undo the corrections of its words"
    return "it has a transcript" if has_transcript(db, stored) else None


class TeamErasures:
    """The erasures of words in all teams. Recognising an older file again may bring those words back."""

    def __init__(self, db: sqlite3.Connection, view: PeopleView) -> None:
        self._db = db
        self._view = view

    @cached_property
    def _drops(self) -> list[StoredRecord]:
        query = f"SELECT {COLUMNS} FROM record WHERE kind = ? AND understood AND instr(audience, '/')"  # noqa: S608
        drops = map(stored_from_row, self._db.execute(query, (DROP,)))
        return [drop for drop in drops if _may_erase_words(read_drop(drop.record))]

    @property
    def digest(self) -> str:
        """A text that changes with each further erasure."""
        return _digest_drops(self._drops).hex() or "none"

    def digest_after(self, version: Record) -> bytes:
        """Return a digest of the erasures that may be later than a file, or b"" if there are none."""
        first = get_record(self._db, version.item_id)
        earlier = [
            get_record(self._db, earlier_id) for earlier_id in body_of(first.record if first else version).was
        ]
        if None in earlier:
            # A moved file does not tell its age, or the team that it came from.
            return _digest_drops(self._drops)
        known = list(filter(None, (first, *earlier)))
        teams = {self._team_of(record) for record in (version, *(stored.record for stored in known))}
        if not any("/" in (team or "") for team in teams):
            return b""
        drops = [drop for drop in self._drops if self._team_of(drop.record) in teams]
        return _digest_drops(_drops_after(drops, known) if first else drops)

    def is_new_upload(self, version: Record) -> bool:
        """Tell whether a file got its content in a version that is later than its team's erasures."""
        same_content = _versions_with_same_content(self._db, version)
        drops = [drop for drop in self._drops if self._team_of(drop.record) == self._team_of(version)]
        # A dropped predecessor may have had the same content.
        earlier = [
            get_record(self._db, earlier_id)
            for stored in same_content
            for earlier_id in stored.record.replaces
        ]
        return (
            all(stored.record.item for stored in same_content)
            and None not in earlier
            and not _drops_after(drops, same_content)
        )

    def _team_of(self, record: Record) -> str | None:
        return followed_team(self._view.circles.get(record.audience or "")) or record.audience


def _drops_after(drops: Iterable[StoredRecord], versions: Sequence[StoredRecord]) -> list[StoredRecord]:
    # Either clock may be wrong, so the order of arrival counts too.
    return [
        drop
        for drop in drops
        if any(version.record.time <= drop.record.time or version.rowid < drop.rowid for version in versions)
    ]


def _digest_drops(drops: Iterable[StoredRecord]) -> bytes:
    ids = sorted(drop.record.id for drop in drops)
    return blake2b(b"".join(ids), digest_size=16).digest() if ids else b""


def uncorrected_ranges(words: RecognisedText, kind: str | None) -> Iterator[tuple[int, int | None]]:
    """Yield the start and end of each range of recognised words without corrections. None means the end.

    Ranges of a scan cover whole pages, since two recognitions number a page's paragraphs differently.
    """
    unit = POSITIONS_PER_PAGE if kind == SCAN else 1
    start = 0
    for part in words.parts:
        if part.edits:
            if start < (stop := part.start // unit * unit):
                yield start, stop
            if part.is_last:
                return
            start = -(-part.end // unit) * unit
    yield start, None
