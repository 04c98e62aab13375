"""What the dials to absent friends' onions cost in a day."""

from __future__ import annotations

from collections import Counter
from types import SimpleNamespace
from typing import Any

from pkn_protocol.channel.messages import Contact
from pkn_protocol.records.ids import AuthorId, DeviceId
from pknd.base.tasks import Tasks
from pknd.network.reach.tor.dialer import OnionDialer

BYTES_OF_A_FAILED_DIAL = 66_000
"""Measured with tor 0.4.9 in a private network, with the traffic in the background."""
DAY_SECONDS = 24 * 3600
stub: Any = SimpleNamespace


async def test_thirty_absent_friends_cost_under_50_mb_a_day():
    keys = [bytes([number]) * 32 for number in range(30)]
    onions = {Contact(DeviceId(key), AuthorId(key)): key for key in keys}
    friends = {contact.author for contact in onions}
    now = 0.0
    dials = Counter[bytes]()

    async def dial_in_vain(onion, **_):
        dials[onion] += 1
        raise ConnectionError("no answer")

    tasks = Tasks()
    dialer = OnionDialer(
        lambda: now,
        stub(view=stub(me=b"", trusted=friends, neighbours=friends)),
        stub(connections={}, is_connected=lambda _: False, dial_onion=dial_in_vain),
        stub(onions=onions),
        tasks,
        wake=lambda: None,
    )
    while now < DAY_SECONDS:
        delay = dialer.start_due_dials()
        assert len(tasks) <= 4
        if not tasks:
            now += delay or DAY_SECONDS
        await tasks.stop(grace=10)

    assert len(dials) == 30
    assert min(dials.values()) >= 12
    assert dials.total() * BYTES_OF_A_FAILED_DIAL < 50_000_000
