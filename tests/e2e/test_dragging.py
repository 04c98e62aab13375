"""Dragging pages and folders in a real browser."""

from __future__ import annotations

from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, expect

from tests.support.chromium import Visit, chromium, go
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import InsideNode

__all__ = ["chromium"]

pytestmark = [pytest.mark.needs("chromium"), pytest.mark.long]
FILES = {"bikes.md": "# Bikes", "hr/leave.md": "# Leave", "it/vpn.md": "# VPN", "zoo.md": "# Zoo"}


def test_pages_and_folders_are_dragged_to_a_position_and_into_a_folder(chromium: Browser, tmp_path) -> None:
    with running(anna := InsideNode("Anna", tmp_path)):
        anna.pkn("circle", "new", "team")
        anna.pkn("import", str(write(tmp_path / "book", FILES)), "--to", "team", "--yes")
        visit = Visit(chromium, anna, viewport={"width": 1400, "height": 900})
        page = visit.page
        go(page, urljoin(page.url, "/circle?name=team"))

        def drag(name: str, onto: str, y: int, *rows: str) -> None:
            source, target = (page.locator(".tree").get_by_text(one, exact=True) for one in (name, onto))
            source.drag_to(target, target_position={"x": 40, "y": y})
            expect(page.locator(".tree li > a")).to_have_text(list(rows))
            page.wait_for_load_state()

        drag("Zoo", "Bikes", 2, "Zoo", "Bikes", "hr", "it")
        drag("it", "Zoo", 24, "Zoo", "it", "Bikes", "hr")
        drag("Zoo", "hr", 14, "it", "Bikes", "hr")
        drag("hr", "it", 14, "it", "Bikes")
        entries = anna.pkn("list", "--tree", "--circle", "team")["entries"]
        assert [one["title"] for one in entries if one["folder"] == "/it/hr"] == ["Leave", "Zoo"]
        visit.close()
