"""The browser's forms for the trash and for erasing."""

from __future__ import annotations

from pathlib import Path

from pkn_protocol.control.remarks import CommentRequest
from tests.support.authoring import seen, text_of
from tests.support.page import browser_of
from tests.support.settling import settle
from tests.support.wiki import change, page, wiki


async def test_an_admin_sees_what_goes_before_it_is_erased(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        item = await page(ben, "# Door\n\nRude\n")
        await change(ben, item, "Rude", "Say qqsesame.")
        said = await ben.daemon.library.remarks.comment(item, CommentRequest("Ruder"))
        await settle()

        await browser.send(f"/items/{item}/retract", sure="yes", trash="yes")
        assert f"/items/{item}/restore" in (await browser.get("/trash?circle=aero"))[1]
        assert f"/items/{said.id}/erase" in (await browser.send(f"/items/{item}/restore"))[1]
        assert "Nothing is in it" in (await browser.get("/trash?circle=aero"))[1]

        assert f"/items/{item}@1/erase" in (await browser.get(f"/items/{item}@1"))[1]
        for ref, plan in ((f"{item}@1", "the other versions stay"), (said.id, "Erases the comment by Ben")):
            assert plan in (await browser.get(f"/items/{ref}/erase"))[1]
            await browser.send(f"/items/{ref}/erase", sure="yes")
        assert "Erases 1 version by Ben" in (await browser.send("/erase?circle=aero", words="qqsesame"))[1]
        assert "qqsesame" in str(await text_of(ann.daemon, item))
        await browser.send("/erase?circle=aero", words="qqsesame", sure="yes")
        await settle()
        now = await seen(ben.daemon, item)
        assert (now.text, now.versions, now.comments) == ("# Door\n\nSay [erased].\n", 1, ())

        await browser.send(f"/items/{item}/erase", sure="yes")
        await settle()
        assert (await seen(ben.daemon, item)).title == "Erased"
