"""A member on release 0.4.0 sees a folder come, go to the trash and return."""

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


def test_release_0_4_follows_a_folder(chromium: Browser, tmp_path: Path) -> None:
    with running(anna := InsideNode("Anna", tmp_path), bruno := ReleasedNode("Bruno", tmp_path, "0.4.0")):
        anna.pkn("team", "new", "aero")
        bruno.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
        visit = Visit(chromium, anna)
        page, site = visit.page, visit.page.url

        def choose(entry: str) -> None:
            page.locator(".bar").get_by_label("More").click()
            page.locator(".bar").get_by_role("link", name=entry).click()

        def his() -> list[str]:
            return [one["title"] for one in bruno.pkn("list", "--tree", "--circle", "aero")["folders"]]

        page.goto(f"{site}circle?name=aero")
        choose("New folder")
        page.get_by_label("Name", exact=True).fill("Q1/Q2")
        page.get_by_role("button", name="Create folder").click()
        wait_for("the new folder", lambda: his() == ["Q1/Q2"])
        bruno.publish("# Rota\n\nMonday.\n", "--to", "aero", "--folder", "Q1-Q2")
        expect(page.locator("#pages")).to_contain_text("Rota")
        choose("Move to trash")
        page.get_by_role("button", name="Move to trash").click()
        wait_for("an empty tree", lambda: not his())
        choose("Open the trash")
        page.get_by_role("button", name="Restore folder").click()
        expect(page.locator("#pages")).to_contain_text("Rota")
        wait_for("the restored folder", lambda: his() == ["Q1/Q2"])
        visit.close()
