"""Each author's share of the disk (SPEC, Trust).

Above a quota, an author's oldest records are deleted. Above a cap, the author's new records are refused, and
syncing of that author pauses.
"""

import sqlite3
from collections.abc import Callable, Collection

from cachetools import FIFOCache, LRUCache

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.people import Trust
from pkn_protocol.control.status import Alert, LogLevel
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.trust.quotas import (
    Caps,
    Quota,
    circles_room,
    close_cap,
    distant_cap,
    member_quota,
    stranger_quota,
)
from pknd.base import log
from pknd.social.circles.quota import circle_quota
from pknd.social.trust.leads import lead_quota
from pknd.social.trust.view import CurrentView
from pknd.storage.store.records.quotas.circle_quota import CircleQuota
from pknd.storage.store.records.quotas.lead_quota import LeadQuota
from pknd.storage.store.records.quotas.retention import lift_floors

MAX_STRANGERS = 1024
"""Limit on remembered strangers. With more, each stranger's share of the disk would be uselessly small.

The stranger who was seen longest ago is forgotten first. That stranger's records are also deleted first when
room is needed.
"""
OVER_CAP_PAUSE_MS = 3_600_000
"""Time for which an author's records are not requested after the author exceeded a cap.

After the pause, one sync fetches the records that fit, such as the removal of a stolen device.
"""
STRANGER_PAUSE_MS = 24 * OVER_CAP_PAUSE_MS


class RecentStrangers:
    """The strangers who share the disk space that is set aside for strangers' records.

    Their number is limited, since anybody can make new keys.
    """

    def __init__(self) -> None:
        self._authors: LRUCache[AuthorId, None] = LRUCache(MAX_STRANGERS)

    def __len__(self) -> int:
        return len(self._authors)

    def add(self, author: AuthorId) -> None:
        self._authors[author] = None

    def forget(self, known_authors: Collection[AuthorId]) -> None:
        """Remove the authors who are no longer strangers."""
        for author in [author for author in self._authors if author in known_authors]:
            del self._authors[author]


class DiskShares:
    """Each author's limits on disk space, computed from the current view of people.

    Above a quota, an author's oldest records are deleted. Above a cap, the author's new records are refused.

    An author who exceeds a cap is also paused: their records are no longer requested. Without the pause,
    every sync would fetch the rejected records again, and thousands of rejections close a connection.
    """

    def __init__(self, people: CurrentView, max_disk: Callable[[], int], now: Callable[[], int]) -> None:
        self.strangers = RecentStrangers()
        self._people = people
        self._max_disk = max_disk
        self._now = now
        self._pauses: FIFOCache[AuthorId, tuple[int, object]] = FIFOCache(MAX_STRANGERS)
        """For each paused author, when the pause began, and the value of `_pause_conditions` at that time.

        The pause ends early if that value changes.
        """

    def quota(self, author: AuthorId) -> Quota | None:
        """Return how much of an author's newest records is kept, or None if they have no separate quota."""
        view = self._people.view
        if (
            author == view.me
            or author in view.blocked  # Only their work in teams is kept.
            or author in view.former_contacts
            or author in view.all_time_members
            or author in view.leads
        ):
            return None
        return self._base_quota(author)

    def lead_quota(self) -> LeadQuota:
        return lead_quota(self._people.view, self._max_disk())

    def circle_quota(self) -> CircleQuota:
        return circle_quota(self._people.view, self._max_disk())

    def has_gained_room(self, db: sqlite3.Connection) -> bool:
        """Tell whether there is room again for colleagues' old records that were deleted to save space."""
        return bool(self.circle_quota().liftable_authors(db, self._people.view.all_time_members))

    def lift_floors(self, db: sqlite3.Connection) -> None:
        """Keep the older records of authors again, if there is now room for them.

        This removes each such author's floor, the point in time before which no records are kept.
        """
        view = self._people.view
        lift_floors(db, self.quota, excluded=view.all_time_members.union(view.leads))
        self.circle_quota().lift_floors(db, view.all_time_members)

    def caps(self, author: AuthorId) -> Caps | None:
        """Return the sizes above which an author's new records are refused, or None for the user."""
        view = self._people.view
        max_disk = self._max_disk()
        if author == view.me:
            return None
        if view.trust(author) is Trust.TRUSTED:
            return Caps(close_cap(max_disk, max_disk=max_disk))
        share_bytes = self._base_quota(author).bytes
        if author in view.former_contacts and author in view.all_time_members:
            return Caps(
                close_cap(share_bytes, max_disk=max_disk), max(share_bytes, circles_room(max_disk) // 2)
            )
        if author in view.former_contacts or self._is_member(author):
            return Caps(
                close_cap(share_bytes, max_disk=max_disk),
                share_bytes if author in view.former_contacts else None,
            )
        return Caps(
            distant_cap(
                share_bytes, len(view.quotas) + len(view.leads) + len(self.strangers), max_disk=max_disk
            )
        )

    def pause_authors(self, authors: Collection[AuthorId]) -> bool:
        """Stop requesting the records of authors who exceeded a cap. Return whether any is newly paused."""
        newly_paused = [author for author in authors if author not in self._pauses]
        for author in newly_paused:
            self._pauses[author] = (self._now(), self._pause_conditions(author))
            log.event("sync.author_paused", LogLevel.WARNING, author=did_key(author))
        return bool(newly_paused)

    @property
    def paused_authors(self) -> frozenset[AuthorId]:
        return frozenset(self._pauses)

    def end_expired_pauses(self) -> bool:
        """End the pauses that are over, and return whether there were any."""
        authors_to_resume = [author for author in self._pauses if self._is_pause_over(author)]
        for author in authors_to_resume:
            del self._pauses[author]
        return bool(authors_to_resume)

    async def alerts(self) -> list[Alert]:
        """Return an alert for each paused author who is trusted or a writer in one of the user's circles."""
        view = self._people.view
        return [
            AlertKind.SHARE_FULL.fault(
                f"{view.label(author)} has filled their share of your disk,"
                " so their pages come late or not at all"
            )
            for author in self._pauses
            if view.trust(author) is Trust.TRUSTED or self._is_member(author)
        ]

    def _is_pause_over(self, author: AuthorId) -> bool:
        started_at, conditions_at_start = self._pauses[author]
        is_near = author in self._people.view.distances or self._is_member(author)
        is_running = 0 <= self._now() - started_at < (OVER_CAP_PAUSE_MS if is_near else STRANGER_PAUSE_MS)
        return not is_running or conditions_at_start != self._pause_conditions(author)

    def _pause_conditions(self, author: AuthorId) -> object:
        view = self._people.view
        removed_count = sum(owner == author for owner, _ in view.removed_devices)
        return view.trust(author), self._is_member(author), self._max_disk(), removed_count

    def _is_member(self, author: AuthorId) -> bool:
        return author in self._people.view.all_time_members

    def _base_quota(self, author: AuthorId) -> Quota:
        view = self._people.view
        max_disk = self._max_disk()
        quotas = [view.quotas[author]] if author in view.quotas else []
        if author in view.former_contacts:
            quotas.append(member_quota(len(view.former_contacts), max_disk=max_disk))
        elif not quotas and self._is_member(author):
            quotas.append(member_quota(len(view.circle_only_people), max_disk=max_disk))
        fallback = stranger_quota(len(self.strangers), max_disk=max_disk)
        return max(quotas, key=lambda quota: quota.bytes, default=fallback)
