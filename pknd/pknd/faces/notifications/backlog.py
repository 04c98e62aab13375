"""The entries of the inbox that one screen has yet to notify of. The store remembers the others by keys."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from datetime import date, datetime
from hashlib import blake2b

from pkn_protocol.control.sign_offs import ReadRequest
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.rosters import name_in
from pkn_protocol.search.news import Reason
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.values import value_class
from pknd.faces.notifications.wording import Notification, word_burst, word_news, word_request
from pknd.finding.news.service import LineReader, NewsFeed
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.news.unread import NewsEntry
from pknd.storage.store.records.lookup import get_by_rowid
from pknd.storage.store.records.remarks import first_version_id
from pknd.storage.store.records.states import current_version
from pknd.storage.store.settings import NOTIFIED_ENTRIES

_NAMED = 3
"""Entries that the notification of a burst names."""
_FORMER_KEYS = 500
"""Keys kept of entries that have left the inbox. One may return, as from the trash."""
_MORNING_HOUR = 7
"""Reminders wait for it, since a computer that is always on would show them at midnight."""
_DAY_MS = 24 * 3600 * 1000


@value_class
class Pending:
    """A notification, and the keys to store once it is shown."""

    notification: Notification
    keys: list[bytes]


class Backlog:
    def __init__(self, env: Environment, people: CurrentView, news: NewsFeed, screen: str) -> None:
        self._env, self._people, self._news = env, people, news
        self._notified = NOTIFIED_ENTRIES.of(screen)
        self._keys: dict[int, bytes] = {}
        """The keys of unread entries by their numbers, which saves reading each record again."""

    async def pending(self) -> Pending | None:
        requests, read_line = await self._news.list_read_requests(), self._news.line_reader()
        return await self._env.store.read(lambda db: self._pending(db, requests, read_line))

    async def mark_shown(self, pending: Pending) -> None:
        await self._env.store.write(lambda db: self._notified.put(db, pending.keys))

    def _pending(
        self, db: sqlite3.Connection, requests: Sequence[ReadRequest], read_line: LineReader
    ) -> Pending | None:
        stored: list[bytes] = self._notified.get(db) or []
        known, present, worded = set(stored), set[bytes](), list[Notification]()
        now = datetime.fromtimestamp(self._env.now() / 1000)
        for request in requests:
            asked, dated = _request_keys(request), _date_keys(request, now.date())
            is_repeated = asked <= known
            if is_repeated and now.hour < _MORNING_HOUR:
                dated &= known
            present |= asked | dated
            if not asked | dated <= known:
                hides = self._is_restricted(db, request.item)
                worded.append(word_request(request, now.date(), is_restricted=hides, is_repeated=is_repeated))
        unread = {one.piece.seq: one for one in self._news.inbox_entries(db)}
        self._keys = {seq: self._keys.get(seq) or _news_key(db, one) for seq, one in unread.items()}
        present.update(self._keys.values())
        fresh = [one for seq, one in unread.items() if self._keys[seq] not in known]
        if not (count := len(worded) + len(fresh)):
            return None
        for one in fresh[:_NAMED]:
            line = read_line(db, one)
            # A remark may have fewer readers than its item, as the note of a share does.
            hides = self._is_restricted(db, line.item.item) or self._may_be_section(one.audience or PUBLIC)
            worded.append(word_news(line, is_restricted=hides))
        former = [key for key in stored if key not in present][:_FORMER_KEYS]
        return Pending(word_burst(worded[:_NAMED], count), [*present, *former])

    def _is_restricted(self, db: sqlite3.Connection, item: str) -> bool:
        held = current_version(db, parse_cid(item))
        return held is None or self._may_be_section(held.record.audience or PUBLIC)

    def _may_be_section(self, audience: str) -> bool:
        """Tell whether a record may have a section's words. A private copy of erased words may."""
        if (circle := self._people.view.circles.get(audience)) is not None:
            return bool(followed_team(circle))
        return audience == PRIVATE or name_in(audience) is not None


def _request_keys(request: ReadRequest) -> set[bytes]:
    if request.shut_out or request.asker.own:
        return {_key(request.id, person.author) for person in request.shut_out}
    return {_key(request.id, request.reminded)}


def _date_keys(request: ReadRequest, today: date) -> set[bytes]:
    """A date has one key from the day before it, and another once it has passed."""
    if not (request.waits and request.due):
        return set()
    days = (date.fromisoformat(request.due) - today).days
    return {_key(request.id, request.due, days < 0)} if days <= 1 else set()


def _news_key(db: sqlite3.Connection, entry: NewsEntry) -> bytes:
    """An edited comment keeps its key. One person's edits of a page share a key for a day."""
    piece = entry.piece
    is_mention = piece.reason is Reason.MENTION
    if piece.remark and (held := get_by_rowid(db, entry.rowid)):
        return _key(first_version_id(held.record), is_mention)
    return (
        _key(piece.item) if is_mention else _key(piece.item, piece.author, piece.event, piece.time // _DAY_MS)
    )


def _key(*facts: object) -> bytes:
    return blake2b(ascii(facts).encode(), digest_size=8).digest()
