"""In a real browser, a selection keeps its button in sight, and outlasts Back and an act."""

from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from tests.support.chromium import chromium as chromium
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import InsideNode
from tests.support.writing import tab

pytestmark = pytest.mark.slow


def test_ticks_stay_until_select_is_closed(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    notes = write(tmp_path / "notes", {f"{number}.md": f"# Note {number}\n" for number in range(40)})
    with running(anna):
        anna.pkn("import", str(notes), "--to", "private", "--folder", "/", "--yes")
        anna.publish("# Bread\n", "--to", "private", "--folder", "kitchen")
        with tab(chromium, anna, "mine") as page:
            ticked = page.locator(".tick:checked:visible")
            act = page.get_by_role("button", name="Tag, move, share or trash…")
            page.locator(".ticking summary").click()
            for number in (2, 37, 39):
                page.get_by_label(f"Select Note {number}", exact=True).check()
            expect(act).to_be_in_viewport()

            act.click()
            page.get_by_label("Folder", exact=True).fill("Kitchen")
            page.get_by_role("button", name="Move", exact=True).click()
            expect(page.get_by_text('3 items will move to the folder "kitchen"')).to_be_visible()
            page.go_back()
            expect(ticked).to_have_count(3)

            act.click()
            page.get_by_label("Tags").fill("old")
            page.get_by_role("button", name="Add tags").click()
            page.get_by_role("button", name="Change 3 pages").click()
            expect(page.locator("main").get_by_text("3 pages tagged")).to_be_visible()
            expect(ticked).to_have_count(3)

            page.locator(".ticking summary").click()
            page.reload()
            page.locator(".ticking summary").click()
            expect(ticked).to_have_count(0)
