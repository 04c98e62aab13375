"""A view shows its most urgent notice, and links the others."""

from __future__ import annotations

import pytest

from pknd.faces.web.notices.board import NoticeBoard, PageNotice, Urgency
from tests.support.inside import Inside
from tests.support.machines import befriend
from tests.support.page import Browser, anna, browser, part_of, published

__all__ = ["anna", "browser"]


def test_a_warning_about_readers_stays_beside_the_most_urgent_notice() -> None:
    offline = PageNotice("offline", Urgency.INFORMATION, "Nobody is online.")
    removal = PageNotice("removal", Urgency.FAULT, "A removal is pending.", always_shown=True)
    disk = PageNotice("disk", Urgency.DANGER, "The disk is full.")
    board = NoticeBoard([offline, removal, disk], "/notices")
    assert board.shown == [disk, removal]
    assert [board.links_of(notice) for notice in board.shown] == [[("1 more notice", "/notices")], []]


@pytest.mark.slow
async def test_home_has_one_notice_and_consent_comes_with_its_facts(anna, browser: Browser, tmp_path) -> None:
    ben = Inside("Ben", tmp_path)
    async with ben.running():
        await befriend(anna, ben)
    await published(anna, "# Kites", "trusted")

    [notice] = part_of((await browser.get("/"))[1], "live-notices")
    assert notice.get("data-alert") == "leads" and not notice.xpath(".//button")
    [address] = notice.xpath(".//a[.='1 more notice']/@href")
    _, listing = await browser.get(address)
    assert "on this computer only" in listing
    assert "which of your friends publish" in part_of(listing, "leads").text_content()

    [notice] = part_of((await browser.send("/machine/leads", give="false"))[1], "live-notices")
    assert "on this computer only" in notice.text_content() and "more notice" not in notice.text_content()
