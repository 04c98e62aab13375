"""Whole daemons write one page together."""

from __future__ import annotations

from pathlib import Path

from tests.support.authoring import seen
from tests.support.live import editor
from tests.support.settling import settle
from tests.support.wiki import change, page, wiki

TEXT = "# Minutes\n\nPresent: all\n\nWe agreed\n"


async def test_a_meeting_ends_in_versions_that_name_its_writers(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ada", "Ben", "Cleo") as (ada, ben, cleo):
        item = await page(ada, TEXT.replace("all", "all<!-- but late -->"))
        async with editor(ada, item) as first, editor(ben, item) as second, editor(ben, item) as third:
            await settle()
            assert first.last["draft"]["text"] == TEXT
            assert {one.name for one in cleo.daemon.library.live.writing(item)} == {"Ada", "Ben"}
            first.type("a1", "a2")
            second.type("b1")
            third.type("b2")
            second.tab.point("7")
            await settle()
            assert first.words == second.words == third.words
            assert sorted(first.words) == ["a1", "a2", "b1", "b2"]
            assert [(one["name"], one["cursor"]) for one in first.last["people"]["cursors"]] == [("Ben", "7")]

            # An edit from outside, then Done while the others go on.
            await change(cleo, item, "Present: all", "Present: three")
            second.type("b3")
            await settle()
            await first.done()
            second.type("b4")
            await settle()
            await second.done()
            await settle()
            assert (await seen(cleo.daemon, item)).text == first.text.replace(": all", ": three")

        await settle()
        assert not cleo.daemon.library.live.writing(item)
