"""When to look at a feed next: pure decisions."""

from __future__ import annotations

from dataclasses import replace
from http import HTTPStatus

from pknd.storage.store.sources.feeds import StoredFeed

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
MIN_INTERVAL_MS = 5 * MINUTE_MS
MANY_FAILURES = 5
"""After so many failures in a row there is at most one request an hour, whoever asks for it."""
_MAX_WAIT_MS = 24 * HOUR_MS
_SPREAD = 0.1
"""Feeds that were added together are not looked at together for ever."""


def after_success(feed: StoredFeed, *, now: int, every: int, random: float) -> StoredFeed:
    """`every` in ms; `random` is from 0 to 1."""
    due = now + round((feed.every or every) * (1 + _SPREAD * (2 * random - 1)))
    return replace(feed, looked=now, due=due, not_before=0, failures=0, problem=None)


def after_failure(
    feed: StoredFeed, problem: str, *, now: int, every: int, status: int | None, retry_after: int | None
) -> StoredFeed:
    """Wait longer after each failure, and as long as the server asks for (`retry_after` in seconds)."""
    if status == HTTPStatus.GONE:
        return replace(feed, looked=now, due=None, failures=feed.failures + 1, problem=problem)
    failures = feed.failures + 1
    usual = feed.every or every
    if failures < MANY_FAILURES:
        wait, least = min(usual, MIN_INTERVAL_MS * 2 ** (failures - 1)), 0
    else:
        least = HOUR_MS
        wait = min(max(usual, HOUR_MS) * 2 ** min(failures - MANY_FAILURES, 5), max(usual, _MAX_WAIT_MS))
    if status == HTTPStatus.TOO_MANY_REQUESTS:
        wait = max(wait, min(usual * 2 ** min(failures - 1, 5), max(usual, _MAX_WAIT_MS)))
    least = max(least, host_pause(usual=min(usual, every), status=status, retry_after=retry_after))
    return replace(
        feed,
        looked=now,
        due=now + max(wait, least),
        not_before=now + least if least else 0,
        failures=failures,
        problem=problem,
    )


def host_pause(*, usual: int, status: int | None, retry_after: int | None) -> int:
    """Return the ms for which no feed of a host is requested. A 429 may lack Retry-After (RFC 6585, 4)."""
    asked = (retry_after or 0) * 1000
    return max(asked, usual) if status == HTTPStatus.TOO_MANY_REQUESTS else asked


def is_due(feed: StoredFeed, now: int) -> bool:
    return feed.due is not None and feed.due <= now and feed.not_before <= now
