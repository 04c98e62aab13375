"""The visual editor in a real browser, with real keys."""

import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, FilePayload, Page, expect

from pknd.frontends.web.editors import editor
from tests.support.chromium import PASTE, Visit, go
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.photos import photo
from tests.support.writing import caret_behind, choose, markdown, paste, select, visual

pytestmark = pytest.mark.slow

NEW = """\
Ask @Bruno **first**, and read [[Safety rules]]. It costs 2 * 3_000 at [the shop](https://example.org/shop).

## Duties

- [x] Plants
- [ ] Post
  - [ ] Parcels

> [!warning]
> Mind the step

| Who | Day |
| --: | --- |
| Tom | Friday |
| Ida | Monday |

![flock](pkn:{picture})
"""
OLD = """\
# Oven

Heat it  __slowly__, and
read [the manual][m]. %%ask Ben%%

* [ ] Clean
* [ ] Test

|Resin|Hours|
|-|-:|
|Slow|24|
|Fast|12|

<<<<<<<
Bake at 250 degrees.
=======
Bake at 210 degrees.
>>>>>>>

```mermaid
graph LR
  A --> B
```

<p align="center">Made by <b>us</b></p>

Area: $r^2$ ![[Rules]]

[m]: https://example.org/manual
"""


@contextmanager
def writer(chromium: Browser, node: InsideNode, path: str, **options: Any) -> Iterator[Page]:
    with closing(Visit(chromium, node, **options)) as visit:
        go(visit.page, visit.page.url + path)
        expect(visual(visit.page)).to_be_visible()
        yield visit.page


def published(page: Page, node: InsideNode, button: str) -> dict[str, Any]:
    page.get_by_role("button", name=button, exact=True).click()
    page.wait_for_url(lambda url: "/items/" in url and not re.search(r"/(edit|suggest|merge|cut)\b", url))
    return dict(node.pkn("show", page.url.rpartition("/")[2].partition("#")[0]))


def test_a_colleague_writes_a_page_without_markdown(chromium: Browser, tmp_path: Path) -> None:
    anna, bruno = InsideNode("Anna", tmp_path), InsideNode("Bruno", tmp_path)
    with running(anna, bruno):
        anna.pkn("circle", "new", "aero")
        bruno.pkn("join", anna.run("invite", "--circle", "aero").stdout.strip())
        anna.publish("# Safety rules", "--to", "aero")
        settle()
        with writer(chromium, anna, "write?to=aero") as page:
            keys = page.keyboard
            keys.type("Kitchen\nAsk @Br")
            expect(page.get_by_role("option", name="Bruno")).to_be_visible()
            keys.type("\nfirst, and read [[Saf")
            choose(page, "Safety rules")
            keys.type(". It costs 2 * 3_000 at the shop.\n/head\nDuties\n/task\nPlants\nPost\n")
            keys.press("Tab")
            keys.type("Parcels\n\n\n/warn\nMind the step\n\n/table\n")
            for words in ("Day", "Who", "What", "Monday", "Ida", "Tea", "Friday"):
                keys.type(words)
                keys.press("Tab")
            keys.type("Tom")
            page.get_by_role("button", name="Move or change this row").click()
            assert Axe().run(page).response["violations"] == []
            choose(page, "Move the row up")
            keys.type(" /align r\n")
            handle = page.get_by_role("button", name="Move or change this column")
            handle.drag_to(visual(page).get_by_text("Day", exact=True))
            caret_behind(page, "Tea")
            keys.type(" /delete the c\n")
            page.get_by_role("button", name="Add a row").click()
            keys.press("Enter")
            visual(page).evaluate(PASTE, list(photo("PNG")))
            expect(visual(page).locator("img[src^=blob]")).to_be_visible()
            keys.type("Typo")
            keys.press("ControlOrMeta+z")
            visual(page).get_by_role("checkbox").first.click()
            select(page, "first")
            page.get_by_role("button", name="Bold").click()
            select(page, "the shop")
            keys.press("ControlOrMeta+k")
            keys.type("example.org/shop\n")

            made = published(page, anna, "Publish for aero")
            [picture] = (one["id"] for one in made["linked"] if one["name"] == "flock.png")
            assert (made["title"], made["audience"]) == ("Kitchen", "aero")
            assert made["text"] == NEW.format(picture=picture)
            expect(page.locator(".prose")).to_contain_text("It costs 2 * 3_000")
            scripts = page.evaluate("performance.getEntriesByType('resource').map((one) => one.name)")
            assert not [one for one in scripts if "/built/" in one], "readers load none of the editor"

            go(page, f"{page.url}/cut")
            expect(visual(page).locator("img[alt=flock]")).to_be_visible()
            caret_behind(page, "Plants")
            keys.type(" too")
            copy = published(page, anna, "Publish for aero")
            assert (copy["title"], copy["audience"]) == ("Copy of Kitchen", "aero")
            assert copy["text"] == made["text"].replace("Plants", "Plants too")


def test_an_edit_changes_only_what_was_touched(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        anna.publish("# Rules\n\nGloves on.")
        item = anna.publish(OLD)
        with writer(chromium, anna, f"items/{item}/edit", color_scheme="dark") as page:
            keys, text = page.keyboard, visual(page)
            expect(text.get_by_role("heading")).to_have_count(0)
            for part in ("img[alt=Diagram]", "math", ".embed:has-text('Gloves on.')", "b:text-is('us')"):
                expect(text.locator(part)).to_be_visible()
            assert Axe().run(page).response["violations"] == []
            expect(markdown(page)).to_have_value(OLD)
            page.get_by_text("Visual", exact=True).click()
            # The switch takes a moment, and only the visual editor lets the heading follow the title.
            expect(text).to_be_visible()

            page.get_by_label("Title").fill("Big oven")
            caret_behind(page, "Slow")
            keys.type("er")
            caret_behind(page, "Test")
            keys.type("\nUse **it**")
            text.get_by_role("button", name="Keep this").last.click()
            text.locator("img[alt=Diagram]").click()
            keys.type(" --> C")
            text.locator("math").click()
            keys.type("\nr^3\n")
            expect(page.locator(".saved").get_by_text("Draft", exact=True)).to_be_visible()
            new = OLD.replace("# Oven", "# Big oven").replace("Slow|", "Slower|").replace("r^2", "r^3")
            new = new.replace("Test\n", "Test\n* [ ] Use **it**\n").replace("> B\n", "> B --> C\n")
            new = new.replace("<<<<<<<\nBake at 250 degrees.\n=======\n", "").replace(">>>>>>>\n", "")

            # An open fence would make code of the rest.
            text.get_by_text("us", exact=True).click()
            keys.type("\n\n```")
            keys.press("ControlOrMeta+Enter")
            expect(page.get_by_role("alert").get_by_text("Nothing was published.")).to_be_visible()
            keys.press("ControlOrMeta+z")

            # The last keys reach the draft although the page is left at once.
            caret_behind(page, "Clean")
            keys.type(" up")
            page.reload()
            expect(text).to_contain_text("Clean up")
            expect(markdown(page)).to_have_value(new := new.replace("Clean", "Clean up"))
            page.reload()
            # The page loads once more if it has to hand over a draft. Only then it chooses its editor.
            expect(page.locator("form[data-mode]")).to_have_attribute("data-mode", "markdown")
            page.get_by_label("Text (Markdown)").fill(new := new.replace("24", "36"))
            page.get_by_text("Visual", exact=True).click()
            expect(text.get_by_role("cell", name="36")).to_be_visible()
            made = published(page, anna, "Done")
            assert (made["title"], made["hidden_comments"]) == ("Big oven", ["%%ask Ben%%"])
            assert made["text"] == new


def test_no_words_are_lost_shown_or_run_unnoticed(
    chromium: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        item = anna.publish(
            "# Oven\n\n<<<<<<<\nHot. %%ask Ben%%\n=======\nWarm.\n>>>>>>>\n\n"
            "[Run](javascript:window.ran=1) ![Map](https://example.invalid/a.png)\n\n"
            '<p>Raw <img name="elements" src="https://example.invalid/b.png" onerror="window.ran=1"></p>\n'
        )
        with writer(chromium, anna, f"items/{item}/edit") as page:
            keys, text, address = page.keyboard, visual(page), page.url
            expect(text.locator(".drawn p", has_text="Raw")).to_be_visible()
            text.get_by_text("Run").click()
            assert page.evaluate("window.ran") is None
            expect(text.locator("[src^=http], [href^=javascript], [name], [onerror]")).to_have_count(0)
            text.get_by_role("button", name="Keep this").last.click()
            caret_behind(page, "Warm.")
            keys.type("\n%%see [[Pay]]%%\n100%%\n%%two\nparagraphs, 70%%\n<!-- left open")
            expect(page.locator("[data-warnings]")).to_contain_text("Readers will see")
            keys.type("\n%%by\nEnter %%\n%%by\nleaving %%")

            # The heading no longer repeats the title, so readers would see it.
            markdown(page)
            page.get_by_label("Title").fill("Stove")
            page.get_by_text("Visual", exact=True).click()
            expect(text.get_by_role("heading", name="Oven")).to_be_visible()

            (tmp_path / "oven.md").write_text(anna.pkn("show", item)["text"] + "\nMeanwhile.\n")
            anna.pkn("edit", item, str(tmp_path / "oven.md"))
            made = published(page, anna, "Done")
            assert made["hidden_comments"] == [
                "%%see [[Pay]]%%",
                "<!--two\n\nparagraphs, 70-->",
                "%%by\n\nEnter %%",
                "%%by\n\nleaving %%",
                "%%ask Ben%%",
            ]
            assert "Meanwhile." in made["text"] and "Hot." not in made["text"]

            go(page, address.partition("items/")[0] + "write?to=trusted")
            paste(text, "---\naudience: private\n---\n\nMy pay.")
            keys.press("ControlOrMeta+a")
            keys.press("ControlOrMeta+Shift+1")
            keys.press("ControlOrMeta+Enter")
            page.wait_for_url("**/items/*")
            assert anna.pkn("show", page.url.rpartition("/")[2])["audience"] == "private"

            monkeypatch.setattr(editor, "VISUAL_EDITOR_SCRIPT", tmp_path / "not built")
            go(page, address)
            expect(page.get_by_role("radiogroup", name="Editor")).to_have_count(0)
            markdown(page).fill("Cold.")
            assert published(page, anna, "Done")["text"] == "Cold."


@pytest.mark.long
def test_a_suggestion_is_written_and_merged_with_a_later_edit(chromium: Browser, tmp_path: Path) -> None:
    anna, bruno = InsideNode("Anna", tmp_path), InsideNode("Bruno", tmp_path)
    with running(anna, bruno):
        anna.pkn("circle", "new", "aero")
        bruno.pkn("join", anna.run("invite", "--circle", "aero").stdout.strip())
        item = anna.publish(
            "# Oven\n\nHeat it.\n\nSweep.\n\nBake at 200 degrees.\n", "--to", "aero", "--kind", "note"
        )
        settle()
        with writer(chromium, bruno, f"items/{item}/suggest") as page:
            select(page, "200")
            page.keyboard.type("210")
            [suggestion] = published(page, bruno, "Send the suggestion")["comments"]
        (tmp_path / "oven.md").write_text("# Oven\n\nHeat it.\n\nSweep.\n\nBake at 250 degrees.\n")
        anna.pkn("edit", item, str(tmp_path / "oven.md"))
        settle()
        with closing(Visit(chromium, anna)) as visit:
            page = visit.page
            go(page, f"{page.url}items/{item}")
            page.locator(f"form[action$=merge]:has([value='{suggestion['id']}']) button").first.click()
            page.get_by_role("button", name="Edit the text instead").click()
            expect(visual(page).locator(".wordings small").last).to_have_text("Suggested")
            page.get_by_role("button", name="Keep both").click()
            visual(page).get_by_text("Heat it.").hover()
            page.locator(".gutter [draggable]").hover()
            page.mouse.down()
            for x in (200, 300):
                visual(page).get_by_text("Sweep.").hover(position={"x": x, "y": 20})
            page.mouse.up()
            both = "Bake at 250 degrees.\n\nBake at 210 degrees.\n"
            assert published(page, anna, "Merge them")["text"] == f"# Oven\n\nSweep.\n\nHeat it.\n\n{both}"


@pytest.mark.slow
def test_keep_both_is_offered_only_where_the_whole_text_stays_sound(
    chromium: Browser, tmp_path: Path
) -> None:
    under_another_entry = "- Oven\n<<<<<<<\n- Pump\n=======\n  - Door\n>>>>>>>\n"
    doubled = "Sweep.\n\n<<<<<<<\nSweep.\n=======\nMop.\n>>>>>>>\n"
    sound = "<<<<<<<\nHot. %%ask Ben%%\n=======\nWarm.\n>>>>>>>\n"
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        item = anna.publish(f"# Oven\n\n{under_another_entry}\n{doubled}\n{sound}")
        with writer(chromium, anna, f"items/{item}/edit") as page:
            conflicts = visual(page).locator(".wordings")
            keep_both = conflicts.last.get_by_role("button", name="Keep both")
            expect(keep_both).to_be_visible()
            assert [one.get_by_text("Keep both").count() for one in conflicts.all()] == [0, 0, 1]
            keep_both.click()
            expect(conflicts).to_have_count(2)
            assert published(page, anna, "Done")["text"].endswith(f"{doubled}\nHot. %%ask Ben%%\n\nWarm.\n")


@pytest.mark.slow
@pytest.mark.parametrize("is_refused_first", [False, True])
def test_a_chosen_file_that_is_taken_out_of_the_text_is_not_published(
    chromium: Browser, tmp_path: Path, is_refused_first: bool
) -> None:
    anna = InsideNode("Anna", tmp_path)
    files = [
        FilePayload(name=name, mimeType="image/png", buffer=photo("PNG"))
        for name in ("pay(1).png", "oven:(1).png")
    ]
    with running(anna):
        item = anna.publish("# Oven\n\nWear gloves.\n")
        with closing(Visit(chromium, anna)) as visit:
            page = visit.page
            go(page, f"{page.url}items/{item}/edit")
            pictures = visual(page).locator("img[src]")
            caret_behind(page, "gloves.")
            page.set_input_files("#files", files)
            expect(pictures).to_have_count(2)
            if is_refused_first:
                page.locator("[name=tags]").evaluate("field => field.value = 'a'.repeat(5000)")
                with page.expect_navigation():
                    page.get_by_role("button", name="Done").click()
                expect(pictures).to_have_count(2)
                visit.complaints.clear()
                page.locator("[name=tags]").fill("")
            pictures.first.click()
            page.keyboard.press("Backspace")
            expect(pictures).to_have_count(1)
            assert [one["name"] for one in published(page, anna, "Done")["linked"]] == ["oven-(1).png"]
        assert len(anna.pkn("list", "--kind", "file")["items"]) == 1


def test_a_phone_takes_cells_files_and_other_alphabets(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    phone = {"viewport": {"width": 390, "height": 800}, "has_touch": True, "is_mobile": True}
    with running(anna), writer(chromium, anna, "write?to=private", **phone) as page:
        address, keys = page.url, page.keyboard
        names = ("Rota (1).csv", "a_b&c.csv")
        page.set_input_files(
            "#files", [FilePayload(name=one, mimeType="text/csv", buffer=one.encode()) for one in names]
        )
        made = published(page, anna, "Keep it for myself")
        assert made["title"] == "Rota (1).csv and a_b&c.csv"
        assert sorted(one["name"] for one in made["linked"]) == list(names)
        assert made["text"].count("![") == 2

        go(page, address)
        visual(page).tap()
        keys.insert_text("שלום עולם")
        line = visual(page).evaluate("() => getSelection().getRangeAt(0).getBoundingClientRect().x")
        assert line > 200, "the line begins at the right"
        keys.press("Enter")
        page.get_by_role("button", name="Insert", exact=True).tap()
        choose(page, "Numbered list")
        page.get_by_role("button", name="Bold").tap()
        method = page.context.new_cdp_session(page)
        for half in ("に", "にほ", "にほん"):
            method.send(
                "Input.imeSetComposition",
                {"text": half, "selectionStart": len(half), "selectionEnd": len(half)},
            )
        method.send("Input.insertText", {"text": "日本"})
        keys.type("\n\n")
        cells = "<table><tr><td>Day</td><td>Who</td></tr><tr><td>Monday</td><td>Ida</td></tr></table>"
        paste(visual(page), "Day\tWho\r\nMonday\tIda\r\n", cells)
        assert page.evaluate("document.documentElement.scrollWidth") == 390
        made = published(page, anna, "Keep it for myself")
        assert made["text"].startswith("שלום עולם\n\n1. **日本**\n\n|")
        expect(page.locator(".prose td")).to_have_text(["Monday", "Ida"])

        go(page, address)
        markdown(page).fill("Rota:")
        paste(markdown(page), "Day\tWho\r\nMonday\tIda\r\n", cells)
        published(page, anna, "Keep it for myself")
        expect(page.locator(".prose td")).to_have_text(["Monday", "Ida"])


def test_a_click_at_the_edge_of_the_window_stays_in_its_cell(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        item = anna.publish("# Duties\n\n" + "Line.\n\n" * 8 + "|Who|What|\n|-|-|\n| | |\n")
        with writer(chromium, anna, f"items/{item}/edit") as page:
            cells = visual(page).locator("td")
            box = cells.first.bounding_box()
            assert box
            page.set_viewport_size({"width": 1280, "height": int(box["y"]) + 10})
            page.mouse.click(box["x"] + 40, box["y"] + 7)
            for key in ("B", "Tab", "F"):
                page.keyboard.press(key)
            expect(cells).to_have_text(["B", "F"])


def test_done_asks_when_the_readers_page_would_lack_words(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        rules = anna.publish("# Rules")
        item = anna.publish(f"# Oven\n\nSee <pkn:{rules}> :tada:\n\n<p>Raw</p>\n\nWear gloves.\n")
        with writer(chromium, anna, f"items/{item}/edit") as page:
            address = page.url
            visual(page).locator(".drawn p").click()
            page.keyboard.insert_text('<style media="all">')
            page.get_by_role("button", name="Done").click()
            expect(page.locator("[data-read-back]")).to_contain_text("“Wear gloves.” would look different")
            assert "<style" in published(page, anna, "Publish anyway")["text"]

            # The next writer is not asked about it.
            go(page, address)
            caret_behind(page, "See")
            page.keyboard.type(" also")
            assert "See also" in published(page, anna, "Done")["text"]


def test_the_editor_copes_with_the_ways_of_safari(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna), writer(chromium, anna, "write?to=private") as page:
        page.add_init_script(
            "CSS.supports = () => false; Object.defineProperty(navigator, 'platform', { value: 'MacIntel' })"
        )
        page.reload()
        expect(visual(page)).to_be_visible()
        title = page.get_by_label("Title")
        title.evaluate("field => field.style.fieldSizing = 'fixed'")
        title.fill("A long title " * 9)
        assert title.evaluate("field => field.scrollHeight - field.clientHeight") <= 1
        title.dispatch_event("keydown", {"key": "Enter", "keyCode": 229})
        expect(title).to_be_focused()

        make = "bytes => URL.createObjectURL(new Blob([new Uint8Array(bytes)], { type: 'image/png' }))"
        blob = page.evaluate(make, list(photo("PNG")))
        paste(visual(page), "Plan", f'<p><img src="{blob}"></p><p>Plan</p>')
        expect(visual(page).locator("img[src^=blob]")).to_be_visible()
        select(page, "Plan")
        for key in ("Meta+Alt+1", "Control+Shift+ArrowUp"):
            page.keyboard.press(key)
        made = published(page, anna, "Keep it for myself")
        assert made["text"].startswith("## Plan\n\n![")
        assert [one["name"] for one in made["linked"]] == ["picture.png"]


@pytest.mark.slow
def test_pasting_as_plain_text_keeps_comments_hidden_until_one_is_shown(
    chromium: Browser, tmp_path: Path
) -> None:
    anna = InsideNode("Anna", tmp_path)
    clipboard = {"permissions": ["clipboard-read", "clipboard-write"]}
    with running(anna):
        item = anna.publish("# Offer\n\nPrice\n")
        with writer(chromium, anna, f"items/{item}/edit", **clipboard) as page:
            caret_behind(page, "Price")
            for text in (" 90 %%or 70%% net", " **firm**<br/> <!-- bluff --> today", " <!-- logo --> here"):
                page.evaluate("text => navigator.clipboard.writeText(text)", text)
                page.keyboard.press("ControlOrMeta+Shift+v")
                expect(visual(page)).to_contain_text(text.split()[-1])
            expect(visual(page).locator(".hidden-comment")).to_have_text(["or 70", "bluff", "logo"])
            visual(page).get_by_text("logo").dblclick()
            page.get_by_role("button", name="Show to readers").click()
            made = published(page, anna, "Done")
        assert made["hidden_comments"] == ["%%or 70%%", "<!-- bluff -->"]
        assert "today \\<!-- logo --> here" in made["text"]


def test_the_writer_hears_of_hidden_words_and_of_a_missing_check(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        item = anna.publish("# Oven\n\nWear gloves.\n")
        with writer(chromium, anna, f"items/{item}/edit") as page:
            notice = page.locator("[data-read-back]")
            caret_behind(page, "Wear")
            paste(visual(page), " thick %%or thin%%")
            expect(notice).to_contain_text("which only you see")
            page.route("**/preview", lambda route: route.fulfill(body=""))
            page.get_by_role("button", name="Done").click()
            expect(notice).to_contain_text("was not compared")
            assert "Wear thick" in published(page, anna, "Publish anyway")["text"]
