"""A view shows its most urgent notice, and links the others."""

import pytest

from pkn_protocol.alerts import AlertKind, Urgency
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import Notice, NoticeCode
from pknd.frontends.web.notices.board import NoticeBoard, PageNotice
from pknd.frontends.web.notices.computer import fault_notices
from tests.support.inside import Inside
from tests.support.machines import befriend
from tests.support.page import Browser, anna, browser, part_of, published

__all__ = ["anna", "browser"]


def test_a_warning_about_readers_stays_beside_the_most_urgent_notice() -> None:
    offline = PageNotice("offline", Urgency.INFORMATION, "Nobody is online.")
    removal = PageNotice("removal", Urgency.FAULT, "A removal is pending.", always_shown=True)
    disk = PageNotice("disk", Urgency.LOSS, "The disk is full.")
    board = NoticeBoard([offline, removal, disk], "/notices")
    assert board.shown == [disk, removal]
    assert [board.links_of(notice) for notice in board.shown] == [[("1 more notice", "/notices")], []]


def test_a_question_keeps_the_notices_above_the_news() -> None:
    disclosure = PageNotice("leads", Urgency.DISCLOSURE, "pkn names your friends.")
    reminder = PageNotice("safety", Urgency.DECISION, "There is no backup.", is_reminder=True)
    question = PageNotice("circle-return", Urgency.DECISION, "A former member asks to come back.")
    assert NoticeBoard([disclosure, reminder], "/notices").only_discloses
    assert not NoticeBoard([disclosure, question], "/notices").only_discloses


@pytest.mark.slow
async def test_a_member_is_still_told_who_gets_her_searches(anna, browser: Browser) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest())
    for address in ("/circles", "/people"):
        assert "answer your searches, and see your name" in (await browser.get(address))[1]


@pytest.mark.parametrize("code", ["folder-new-rule", "kept-note-stays", "circle-blocked"])
def test_a_failed_backup_hides_no_leak_and_a_dispute_stays(code: str) -> None:
    alerts = [
        Alert("backup", "it failed", "retry"),
        Alert(code, "a leak"),
        Alert("circle-disputed", "a dispute"),
    ]
    board = NoticeBoard(fault_notices([], alerts, back="/"), "/notices")
    assert [notice.code for notice in board.shown] == [code, "circle-disputed"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", [AlertKind.MAILBOX_WORK_VANISHED, AlertKind.MAILBOX_REMOVAL_VANISHED])
async def test_home_shows_a_possible_loss_before_the_notice_on_privacy(
    anna, browser: Browser, tmp_path, kind: AlertKind
) -> None:
    async def check() -> list[Alert]:
        return [AlertKind.PHONES.fault("phones are cut off"), kind.fault("it vanished")]

    for friend in (Inside("Ben", tmp_path), Inside("Cleo", tmp_path)):
        assert 'data-alert="leads"' not in (await browser.get("/notices"))[1]
        async with friend.running():
            await befriend(anna, friend)
    anna.daemon.frontends.report.add_check(check)
    [notice] = part_of((await browser.get("/"))[1], "live-notices")
    assert notice.get("data-alert") == kind.code
    _, listing = await browser.get(notice.xpath(".//a[contains(., 'more notice')]/@href")[0])
    assert (
        listing.index("It vanished")
        < listing.index('data-alert="leads"')
        < listing.index("Phones are cut off")
    )


def test_a_lasting_leak_does_not_hide_a_full_disk() -> None:
    alerts = [Alert("circle-blocked", "a leak"), Alert("disk", "it is full", "delete something")]
    board = NoticeBoard(fault_notices([], alerts, back="/"), "/notices")
    assert [notice.code for notice in board.shown] == ["disk"]


@pytest.mark.slow
async def test_home_has_one_notice_and_consent_comes_with_its_facts(anna, browser: Browser, tmp_path) -> None:
    for friend in (Inside("Ben", tmp_path), Inside("Cleo", tmp_path)):
        assert 'data-alert="leads"' not in (await browser.get("/notices"))[1]
        async with friend.running():
            await befriend(anna, friend)
    await published(anna, "# Kites", "trusted")
    await browser.send("/backup/later")

    _, home = await browser.get("/")
    [notice] = part_of(home, "live-notices")
    assert home.index('id="news"') < home.index('id="live-notices"')
    assert (
        "can find each other's" in notice.text_content() and "which of your friends" in notice.text_content()
    )
    assert notice.xpath(".//button/text()") == ["That’s fine", "Turn it off"]
    [address] = notice.xpath(".//a[.='1 more notice']/@href")
    _, listing = await browser.get(address)
    assert "on this computer only" in listing
    assert "which of your friends publish" in part_of(listing, "leads").text_content()

    [notice] = part_of((await browser.send("/machine/leads", give="false"))[1], "live-notices")
    assert "on this computer only" in notice.text_content() and "more notice" not in notice.text_content()


@pytest.mark.slow
async def test_a_team_with_only_a_question_offers_a_new_page(anna, browser: Browser) -> None:
    await anna.daemon.social.circles.create("aero", CircleRequest())
    await anna.daemon.items.service.publish(
        PublishRequest(text="Which glue?", kind=Kind.QUESTION, audience="aero")
    )
    _, home = await browser.get("/circle?name=aero")
    assert "Which glue?" in home and '<span class="broad">New page' in home


@pytest.mark.slow
async def test_the_longest_list_of_results_says_that_it_is_cut(anna, browser: Browser, monkeypatch) -> None:
    monkeypatch.setattr("pknd.frontends.web.search.addresses.SHOW_MORE_HIT_LIMIT", 2)
    for title in ("Kites of silk", "Flying kites", "Kites in winter"):
        await published(anna, f"# {title}", "private")
    assert "These are the first 2 results" in (await browser.get("/search?q=kites&more=1"))[1]
    assert "These are the first" not in (await browser.get("/search?q=silk&more=1"))[1]


def test_a_backtick_in_a_name_hides_no_advice() -> None:
    named = AlertKind.CLOCK.fault("a clock is wrong", "ask `o´ to correct it")
    command = AlertKind.RECOGNITION.fault(
        "a program is missing", Notice("run `apt`", code=NoticeCode.NAMES_COMMAND)
    )
    notices = fault_notices((), [named, command], back="/")
    assert [(notice.advice, notice.command) for notice in notices] == [
        ("Ask `o´ to correct it.", ""),
        ("", "run `apt`"),
    ]
