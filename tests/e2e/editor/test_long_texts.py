"""A long text is laid out only near the window, and keys and jumps still reach the right words."""

import re

import pytest
from playwright.sync_api import expect

from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode
from tests.support.writing import caret_behind, markdown, tab, visual

pytestmark = [pytest.mark.slow, pytest.mark.needs("editor")]

TEXT = "\n".join(
    f"## Part {number}\n\n" + f"Words of part {number}. " * 30 + f"End {number}.\n" for number in range(150)
)


@pytest.fixture
def page(chromium, tmp_path):
    with running(anna := InsideNode("Anna", tmp_path)):
        item = anna.publish(TEXT, "--title", "Long", "--to", "private")
        with tab(chromium, anna, f"items/{item}/edit") as page:
            caret_behind(page, "End 0.")
            yield page


def test_the_last_words_are_reached_by_a_key(page):
    page.keyboard.press("Control+End")
    page.keyboard.type(" More.")
    expect(visual(page).get_by_text("End 149. More.")).to_be_in_viewport()
    expect(markdown(page)).to_have_value(TEXT.replace("End 149.", "End 149. More."))


def test_typing_replaces_a_selection_over_unseen_parts(page):
    page.keyboard.press("Control+Shift+End")
    page.keyboard.type("X")
    expect(markdown(page)).to_have_value(TEXT.partition("End 0.")[0] + "End 0.X\n")


@pytest.mark.parametrize(
    ("key", "words", "expected"),
    [
        ("ArrowRight", "End 90.", "XPart 91"),
        ("ArrowDown", "Part 91", "Words of part 91"),
        ("ArrowUp", "Part 91", "Words of part 90"),
        ("Delete", "End 90.", "End 90.XPart 91"),
    ],
)
def test_a_caret_far_from_the_window_reaches_the_next_block(page, key, words, expected):
    caret_behind(page, words)
    page.keyboard.press(key)
    page.keyboard.type("X")
    changed = visual(page).get_by_text(re.compile("X"))
    expect(changed).to_contain_text(expected)
    expect(changed).to_be_in_viewport()


def test_the_contents_lead_to_a_heading_and_a_reload_returns_there(page):
    heading = visual(page).get_by_text("Part 100", exact=True)
    page.locator("#margin").get_by_role("link", name="Part 100").click()
    expect(heading).to_be_in_viewport()
    heading.click()
    before = heading.bounding_box()
    page.reload()
    expect(heading).to_be_in_viewport()
    assert heading.bounding_box() == pytest.approx(before, abs=30)
