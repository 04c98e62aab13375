"""Typed times across a change of daylight saving time."""

import time
from datetime import datetime

import pytest

from pknd.items.reading.periods import checked_moment


@pytest.fixture
def in_berlin():
    if not hasattr(time, "tzset"):
        pytest.skip("a process cannot change its time zone here")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        yield
    time.tzset()


def milliseconds(moment):
    return round(datetime.fromisoformat(moment).timestamp() * 1000)


@pytest.mark.parametrize("moment", ["2026-03-29T08:00Z", "2026-10-25T01:30Z", "2026-10-25T08:00Z"])
def test_hours_are_real_hours_and_a_date_begins_at_its_own_midnight(in_berlin, moment):
    now = milliseconds(moment)
    assert checked_moment("12h", now) == now - 12 * 3_600_000
    assert checked_moment("2026-01-01", now) == milliseconds("2026-01-01T00:00+01:00")
