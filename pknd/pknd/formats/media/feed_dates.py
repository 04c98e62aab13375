"""Dates of entries. feedparser knows rare forms, but makes up a day for those that it misreads."""

from __future__ import annotations

import calendar
import re
import time

from pknd.formats.capture.fields.dates import moment_of

_DAY_MS = 86_400_000
_LATEST_MS = 7_258_118_400_000
"""The year 2200. Programs write the years 1, 1970 and 9999 for "no date"."""
_CLOCK = re.compile(r"(?<![\d:+-])([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?\s*([ap]m\b)?", re.IGNORECASE)
_CLEAR = re.compile(r"\d{4}(?:-\d\d)?$|.*\b(?:jan|feb|ma[ry]|apr|ju[nl]|aug|sep|oct|nov|dec)", re.IGNORECASE)
"""Forms that only feedparser reads, and in which it cannot mix up day and month."""


def _has_zone(text: str, clock: re.Match[str]) -> bool:
    """Tell whether the time of day was read with its zone: then another time gives another moment."""
    return moment_of(f"{text[: clock.start()]}01:01{text[clock.end(2) :]}") != moment_of(text)


def entry_time(text: str, parsed: time.struct_time | None = None) -> int | None:
    """Read a date in ms since 1970, or None if it is not clear. `parsed` is what feedparser made of it."""
    found = moment_of(text)
    guess = calendar.timegm(parsed) * 1000 if parsed and 1970 <= parsed.tm_year <= 9999 else None
    if found is None:
        found = guess if _CLEAR.match(text.strip()) else None
    elif found % _DAY_MS == 0 and (clock := _CLOCK.search(text)) and not _has_zone(text, clock):
        # The time of day orders the entries, also without a zone.
        hour = int(clock[1]) % 12 + 12 * (clock[4].lower() == "pm") if clock[4] else int(clock[1])
        found += ((hour * 60 + int(clock[2])) * 60 + int(clock[3] or 0)) * 1000
    return found if found is not None and _DAY_MS <= found < _LATEST_MS else None
