"""Formatting of sizes, times and counts for people to read."""

import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from pkn_protocol.amounts import count as count
from pkn_protocol.amounts import size as size

if TYPE_CHECKING:
    from pkn_protocol.control.status import Fetching

_TIME_UNITS = (("y", "year", 31_556_952), ("d", "day", 86_400), ("h", "hour", 3_600), ("min", "minute", 60))
_JUST_NOW_SECONDS = 60


def format_duration(seconds: float) -> str:
    """Format a duration in a single unit: 40 s, 5 min, 3 h, 12 d, 2 y."""
    for symbol, _, unit_seconds in _TIME_UNITS:
        if seconds >= unit_seconds:
            return f"{int(seconds // unit_seconds)} {symbol}"
    return f"{max(int(seconds), 0)} s"


def spell_duration(seconds: float) -> str:
    """Format a duration in a single unit that is written out: 40 seconds, 1 day."""
    for _, unit, unit_seconds in _TIME_UNITS:
        if seconds >= unit_seconds:
            return count(int(seconds // unit_seconds), unit)
    return count(max(int(seconds), 0), "second")


def format_age(time_ms: int, now_ms: int | None = None) -> str:
    """Format the time since a timestamp for a column: `3 h`, `in 3 h`, or on a terminal `just now`."""
    seconds = _seconds_since(time_ms, now_ms)
    if _is_just_now(seconds):
        return "just now"
    return format_duration(seconds) if seconds >= 0 else f"in {format_duration(-seconds)}"


def ago(time_ms: int) -> str:
    """Format a timestamp relative to now: `just now`, `3 days ago` or `in 3 hours`."""
    seconds = _seconds_since(time_ms)
    if _is_just_now(seconds):
        return "just now"
    duration = spell_duration(abs(seconds))
    return f"{duration} ago" if seconds >= 0 else f"in {duration}"


def describe_absence(time_ms: int, word_age: Callable[[int], str] = ago, verb: str = "seen ") -> str:
    """Say when an absent computer was last connected. "Seen just now" would sound like online."""
    return "left just now" if _is_just_now(_seconds_since(time_ms)) else verb + word_age(time_ms)


def _seconds_since(time_ms: int, now_ms: int | None = None) -> float:
    now = time.time_ns() // 1_000_000 if now_ms is None else now_ms  # noqa: TID251
    return (now - time_ms) / 1000


def _is_just_now(seconds: float) -> bool:
    return 0 <= seconds < _JUST_NOW_SECONDS


def format_time(time_ms: int) -> str:
    """Format a timestamp in local time, to the minute.

    A timestamp outside the range of dates is given as a number of milliseconds.
    """
    try:
        return time.strftime("%Y-%m-%d %H:%M", time.localtime(time_ms / 1000))
    except OverflowError, OSError, ValueError:
        return f"{time_ms} ms"


def format_date(time_ms: int) -> str:
    """Format a timestamp as a date if it is midnight in UTC, and otherwise as local date and time.

    Dates without a time are stored as midnight in UTC.
    """
    is_midnight = time_ms % 86_400_000 == 0
    try:
        return time.strftime("%Y-%m-%d", time.gmtime(time_ms / 1000)) if is_midnight else format_time(time_ms)
    except OverflowError, OSError, ValueError:
        return format_time(time_ms)


def format_fetch_progress(fetching: Fetching | None) -> str:
    """Format the progress of fetching as `1,200 of 10,000 changes`; empty if nothing is missing."""
    if fetching is None:
        return ""
    return f"{fetching.come:,} of {count(fetching.known, 'change')}"
