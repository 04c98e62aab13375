"""A team's life in a real browser, on a narrow screen."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, Page, expect

from tests.support.chromium import Visit, chromium, go
from tests.support.harness import Node, running, wait_for

__all__ = ["chromium"]

pytestmark = [pytest.mark.needs("chromium"), pytest.mark.long]
AERO = "/circle?name=aero"


def press(page: Page, button: str) -> None:
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    page.get_by_role("button", name=button, exact=True).click()


def visit(page: Page, path: str, words: str) -> None:
    def is_there() -> bool:
        go(page, urljoin(page.url, path))
        return words in page.inner_text("main")

    wait_for(words, is_there)


def change(page: Page, summary: str, button: str, person: str | None = None) -> None:
    visit(page, AERO, summary)
    page.locator("summary", has_text=summary).click()
    if person is not None:
        page.locator("details[open] select").select_option(label=person)
    press(page, button)


def test_a_team_is_founded_handed_over_and_continued(chromium: Browser, tmp_path: Path) -> None:
    nodes = [Node(name, tmp_path) for name in ("Anna", "Bruno", "Chiara", "Dario")]
    with running(*nodes):
        narrow, allowed = {"width": 390, "height": 800}, ["clipboard-read", "clipboard-write"]
        visits = [Visit(chromium, one, viewport=narrow, permissions=allowed) for one in nodes]
        anna, bruno, chiara, dario = (one.page for one in visits)
        visit(anna, "/circles", "Make a circle")
        anna.fill("#name", "aero")
        press(anna, "Make the circle")
        nodes[0].publish("# The wind tunnel\n\nBook it a day ahead.", "--to", "aero")
        visit(anna, AERO, "On one machine only")
        press(anna, "Make a link")
        press(anna, "Copy")
        link = anna.evaluate("navigator.clipboard.readText()")
        for guest in (bruno, chiara, dario):
            visit(guest, "/circles", "Join with a link")
            guest.fill("#link", link)
            press(guest, "Join")
            visit(guest, AERO, "The wind tunnel")
        change(anna, "Name an admin", "Make them an admin", "Bruno")
        press(anna, "Yes, go ahead")
        expect(anna.get_by_role("status")).to_contain_text("Admins are equal")
        change(bruno, "End 1 open link", "End all links")
        change(anna, "Leave the circle", "Leave it")
        visit(chiara, AERO, "3 people")
        change(chiara, "If all admins have gone for good", "Continue the circle")
        press(chiara, "Yes, go ahead")
        visit(dario, "/", "asks you to come along")
        visit(dario, AERO, "Chiara continues this circle")
        press(dario, "Come along")
        press(dario, "Yes, go ahead")
        visit(dario, AERO, "2 people")
        change(chiara, "Remove a person", "Remove them", "Dario")
        visit(dario, "/circles", "You are in no circle")
        visit(chiara, AERO, "The wind tunnel")
        for one in visits:
            one.close()
