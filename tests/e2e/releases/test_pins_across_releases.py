"""A member on release 0.3.0 keeps working in a team that pins pages, and sees nothing of the pins."""

from __future__ import annotations

from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from tests.support.chromium import Visit, chromium
from tests.support.harness import running, wait_for
from tests.support.inside_node import InsideNode
from tests.support.released import ReleasedNode

__all__ = ["chromium"]

pytestmark = [pytest.mark.long, pytest.mark.needs("release")]


def test_release_0_3_keeps_in_step_with_a_team_that_pins(chromium: Browser, tmp_path: Path) -> None:
    with running(anna := InsideNode("Anna", tmp_path), bruno := ReleasedNode("Bruno", tmp_path, "0.3.0")):
        anna.pkn("circle", "new", "aero")
        rota = anna.publish("# Rota\n\nMonday.\n", "--to", "aero", "--kind", "page")
        bruno.pkn("join", anna.pkn("invite", "--circle", "aero")["invitation"])
        visit = Visit(chromium, anna)
        page, site = visit.page, visit.page.url
        page.goto(f"{site}items/{rota}")
        page.locator(".bar").get_by_label("More").click()
        with page.expect_navigation():
            page.get_by_role("button", name="Pin to the home of aero").click()
        anna.publish("# Keys\n\nFriday.\n", "--to", "aero")
        wait_for("the later page", lambda: bool(bruno.titles("Friday", "--local")))
        assert {one["title"] for one in bruno.pkn("list")["items"]} == {"Rota", "Keys"}
        assert "pinned" not in bruno.run("list", "--tree", "--circle", "aero").stdout

        bruno.pkn("edit", rota, "-", text="# Rota\n\nSunday.\n")
        wait_for("his edit", lambda: bool(anna.titles("Sunday", "--local")))
        page.goto(f"{site}circle?name=aero")
        expect(page.locator("#pinned")).to_contain_text("Sunday")
        visit.close()
