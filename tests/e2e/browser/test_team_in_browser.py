"""A team's life in a real browser, on a narrow screen."""

from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, Page, expect

from tests.support.chromium import Visit, chromium, go
from tests.support.harness import Node, running, wait_for

__all__ = ["chromium"]

pytestmark = pytest.mark.long
AERO, PEOPLE = "/circle?name=aero", "/circle/people?name=aero"
SETTINGS = "/circle/settings?name=aero"


def press(page: Page, button: str) -> None:
    found = page.get_by_role("button", name=button, exact=True)
    # The view that has the button may itself be loading.
    found.wait_for()
    page.wait_for_load_state()
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    found.click()


def visit(page: Page, path: str, words: str) -> None:
    def is_there() -> bool:
        go(page, urljoin(page.url, path))
        return words in page.inner_text("main")

    wait_for(words, is_there)


def change(page: Page, *buttons: str, path: str = PEOPLE) -> None:
    def is_offered() -> bool:
        go(page, urljoin(page.url, path))
        return page.get_by_role("button", name=buttons[0], exact=True).count() > 0

    wait_for(buttons[0], is_offered)
    for one in buttons:
        press(page, one)


def test_a_team_is_founded_handed_over_and_continued(chromium: Browser, tmp_path: Path) -> None:
    nodes = [Node(name, tmp_path) for name in ("Anna", "Bruno", "Chiara", "Dario")]
    with running(*nodes):
        narrow, allowed = {"width": 390, "height": 800}, ["clipboard-read", "clipboard-write"]
        visits = [Visit(chromium, one, viewport=narrow, permissions=allowed) for one in nodes]
        anna, bruno, chiara, dario = (one.page for one in visits)
        visit(anna, "/circles", "Start a team")
        anna.fill("#name", "aero")
        press(anna, "Start the team")
        nodes[0].publish("# The wind tunnel\n\nBook it a day ahead.", "--to", "aero")
        visit(anna, PEOPLE, "On one computer only")
        press(anna, "New link")
        anna.get_by_label("Number of people to let in").fill("3")
        press(anna, "Make a link")
        anna.get_by_text("The invitation alone").click()
        press(anna, "Copy")
        link = anna.evaluate("navigator.clipboard.readText()")
        for guest in (bruno, chiara, dario):
            visit(guest, "/circles", "Join a team or a friend")
            guest.fill("#link", link)
            press(guest, "Join")
            visit(guest, AERO, "The wind tunnel")
        visit(anna, PEOPLE, "4 members")
        with anna.expect_navigation():
            anna.get_by_label("Role of Bruno").select_option("admin")
        press(anna, "Yes, go ahead")
        expect(anna.locator("main [role=status]")).to_contain_text("Admins are equal")
        change(bruno, "End all links")
        change(anna, "Leave the team…", "Leave it", path=SETTINGS)
        visit(chiara, AERO, "3 people")
        change(chiara, "If all admins have gone for good…", "Continue the team", path=SETTINGS)
        press(chiara, "Yes, go ahead")
        visit(dario, "/", "asks you to come along")
        visit(dario, AERO, "Chiara continues this team")
        press(dario, "Come along")
        press(dario, "Yes, go ahead")
        visit(dario, AERO, "2 people")
        change(chiara, "Remove Dario…", "Remove Dario")
        visit(dario, "/circles", "You are in no team")
        visit(chiara, AERO, "The wind tunnel")
        for one in visits:
            one.close()
