"""A clock that is hours off: nobody is banned for it, the user is told, and their own notes stay visible."""

from __future__ import annotations

from pathlib import Path

import pytest

from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.records.ids import did_key
from tests.support.inside import Inside
from tests.support.settling import settle

HOURS = 3 * 3_600_000


@pytest.mark.parametrize("off", [HOURS, -HOURS])
async def test_a_wrong_clock_is_told_and_is_no_fault(tmp_path: Path, off: int) -> None:
    wrong, right = Inside("Wrong", tmp_path), Inside("Right", tmp_path)
    wrong.offset = off
    async with wrong.running() as here, right.running() as there:
        await here.social.people.trust(did_key(there.social.people.view.me), petname="Right")
        await there.social.people.trust(did_key(here.social.people.view.me), petname="Wrong")
        await here.network.channel.dial("127.0.0.1", there.network.channel.port)
        published = await here.library.items.publish(PublishRequest(text="# Tides\n\nTwelfths."))
        assert any("3 h 0 min" in warning and "clock" in warning for warning in published.warnings)
        private = await here.library.items.publish(
            PublishRequest(text="# Diary\n\nMine.", audience="private")
        )
        assert private.warnings == ()
        await settle()
        assert there.network.clocks.off_ms() is not None
        assert (here.network.clocks.off_ms() or 0) * off > 0 > (there.network.clocks.off_ms() or 0) * off
        for daemon, other in ((here, right), (there, wrong)):
            assert list(daemon.network.channel.connections) == [other.env.keys.device]
            assert daemon.network.conduct.refusal(other.env.keys.device) is None
        # The clock is set right: what was written before is not hidden, and there is nothing left to tell.
        wrong.offset = 0
        assert here.network.clocks.off_ms() is None
        listed = await here.library.items.listed(ListFilter())
        assert {item.title for item in listed.items} == {"Tides", "Diary"}
