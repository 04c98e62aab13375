"""Dropping a folder on an empty team, and a newer file on a file, in Chromium."""

from contextlib import closing
from pathlib import Path

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Locator, expect

from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import InsideNode

pytestmark = pytest.mark.slow

OLD, NEW = bytes(range(256)), bytes(range(200))
BOOK: dict[str, str | bytes] = {
    "leave.md": "# Leave\n\n[Pay](hr/pay.md)\n",
    "hr/pay.md": "# Pay\n",
    "plan.bin": OLD,
}


def drop(target: Locator, path: Path) -> None:
    """Drop a file or folder of the disk, as a file manager does."""
    target.page.wait_for_load_state()
    target.scroll_into_view_if_needed()
    box, session = target.bounding_box(), target.page.context.new_cdp_session(target.page)
    assert box is not None
    at = {"x": box["x"] + box["width"] / 2, "y": box["y"] + box["height"] / 2}
    data = {"items": [], "files": [str(path)], "dragOperationsMask": 1}
    for step in ("dragEnter", "dragOver", "drop"):
        session.send("Input.dispatchDragEvent", {"type": step, "data": data, **at})


def test_dropped_files_become_pages_and_versions(chromium: Browser, tmp_path: Path) -> None:
    book, newer = write(tmp_path / "book", BOOK), write(tmp_path / "newer", {"plan 2.bin": NEW})
    with running(anna := InsideNode("Anna", tmp_path)):
        anna.pkn("circle", "new", "aero")
        with closing(Visit(chromium, anna, viewport={"width": 1400, "height": 900})) as visit:
            page = visit.page
            page.goto(f"{page.url.partition('/circle')[0].rstrip('/')}/circle?name=aero")
            assert Axe().run(page).response["violations"] == []
            drop(page.get_by_text("Drop files or a whole folder here"), book)
            expect(page.get_by_text("Everyone in aero can read 2 of them")).to_be_visible()
            assert Axe().run(page).response["violations"] == []
            page.get_by_label("Share this file too").check()
            page.get_by_role("button", name="Import for aero").click()
            page.get_by_role("link", name="Open aero").click()

            tree = page.locator("#places")
            drop(tree.get_by_role("link", name="plan.bin"), newer / "plan 2.bin")
            page.get_by_role("button", name="Save the new version").click()
            expect(page.get_by_text("The new version is saved.")).to_be_visible()
            assert page.request.get(f"{page.url}/content").body() == NEW

            drop(tree.get_by_role("link", name="HR", exact=True), newer)
            expect(page.get_by_label("Folder in aero")).to_have_value("hr/newer")
            page.get_by_role("button", name="Cancel").click()
            page.get_by_label("More", exact=True).click()
            page.get_by_role("link", name="Import", exact=True).click()
            page.get_by_label("Choose a folder").set_input_files(book)
            expect(page.get_by_text("Already in pkn")).to_be_visible()
