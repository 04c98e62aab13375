"""A team's week with default settings. Anna and Bruno use the terminal, Chiara and Dario only the browser."""

from __future__ import annotations

import io
import re
from pathlib import Path
from urllib.parse import urljoin

import pytest
from axe_playwright_python.sync_playwright import Axe
from PIL import Image
from playwright.sync_api import Browser, Page, expect

from tests.support.chromium import PASTE, Visit, chromium, go
from tests.support.harness import running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.writing import choose_readers, markdown

__all__ = ["chromium"]

pytestmark = pytest.mark.needs("chromium")
HANDBOOK = Path(__file__).parents[2] / "demo" / "handbook"
AERO = "/circle?name=aero"


def test_a_team_keeps_its_handbook(chromium: Browser, tmp_path: Path) -> None:
    nodes = [InsideNode(name, tmp_path) for name in ("Anna", "Bruno", "Chiara", "Dario")]
    anna, bruno = nodes[:2]
    with running(*nodes):
        anna.pkn("circle", "new", "aero")
        anna.pkn("import", str(HANDBOOK), "--to", "aero", "--kind", "page", "--yes")
        link = anna.run("invite", "--circle", "aero").stdout.strip()
        bruno.pkn("join", link)
        wide = Visit(chromium, nodes[2], permissions=["clipboard-read", "clipboard-write"])
        narrow = Visit(chromium, nodes[3], viewport={"width": 390, "height": 800}, color_scheme="dark")
        chiara, dario = wide.page, narrow.page
        for page in (chiara, dario):
            page.get_by_label("Were you invited?").fill(link)
            press(page, "Join")
            visit(page, AERO, "up to 50 euros")
        assert {len(one.pkn("list")["items"]) for one in nodes} == {len(list(HANDBOOK.rglob("*.md")))}

        edit_at_once(chiara, dario, anna)
        write_and_mention(chiara, dario)
        suggest_and_ask(dario, bruno)
        share_and_delete(chiara, dario)

        visit(dario, f"/people/{anna.id}", "Anna is in aero with you")
        assert "Rename" not in dario.inner_text("main"), "naming a colleague would trust them"

        anna.pkn("circle", "remove", "aero", "Chiara")
        visit(dario, "/", "is no longer in the team")
        visit(dario, "/folder?circle=aero&path=/Workshop", "Wing repair")
        follow(dario, "Wing repair")
        assert "stranger" not in dario.inner_text("main"), "Chiara wrote it as a member"
        visit(dario, "/search?q=epoxy", "formerly in aero")
        for command in ("who", "query"):
            assert "formerly in aero" in nodes[3].run(command, "epoxy").stdout
        # The console reports the refused folder and the deleted picture.
        wide.complaints[:] = [one for one in wide.complaints if not re.search("422|410", one)]
        wide.close()
        narrow.close()


def edit_at_once(chiara: Page, dario: Page, anna: InsideNode) -> None:
    for page, old, new in ((chiara, "9:30", "10:00"), (dario, "Sweep", "Vacuum")):
        visit(page, "/search?q=wind+tunnel")
        follow(page, "Wind tunnel")
        expect(page.get_by_role("link", name="Edit", exact=True)).to_be_in_viewport()
        follow(page, "Edit")
        markdown(page).fill(markdown(page).input_value().replace(old, new))
    paste_picture(dario)
    for page in (chiara, dario):
        press(page, "Done")
    for page in (chiara, dario):
        visit(page, page.url, "10:00", "Vacuum")
        assert "“" not in page.inner_text(".byline"), "colleagues are named like strangers"
    see_pictures(chiara, 2)
    chiara.get_by_label("Count the tools").click()
    chiara.locator("#link > summary").click()
    expect(chiara.locator("#link")).to_contain_text("Copied.")
    address = chiara.evaluate("navigator.clipboard.readText()")
    wait_for("the tick", lambda: "[x] Count the tools" in anna.run("show", address).stdout)
    anna.pkn("comment", "Wind tunnel", "--still-true")
    visit(dario, dario.url, "Still true: Anna")
    assert Axe().run(dario).response["violations"] == []


def write_and_mention(chiara: Page, dario: Page) -> None:
    follow(chiara, "New page")
    chiara.fill("#title", "Wing repair")
    markdown(chiara).fill("![[Glue]]\n\n```mermaid\nno diagram\n```\n\n[Plans](../../plans.pdf) for @Dario. ")
    markdown(chiara).press_sequentially("[[Expen")
    chiara.get_by_role("option", name="Expenses").click()
    chiara.get_by_label("Folder").fill("../Workshop")
    press(chiara, "Publish for aero")
    read(chiara, "cannot be a folder")
    chiara.get_by_label("Folder").fill("Workshop")
    press(chiara, "Publish for aero")
    follow(chiara, "Glue+")
    markdown(chiara).fill("Use epoxy.\n\n![[Wing repair]]")
    press(chiara, "Publish for aero")

    expect(dario).to_have_title(re.compile(r"^\(\d\)"))
    visit(dario, "/inbox", "mentioned you in Wing repair")
    follow(dario, "Wing repair")
    visit(dario, dario.url, "Use epoxy.", "these pages embed each other", "This diagram is not drawn")
    expect(dario.get_by_title("This path leads to no page or file")).to_have_text("Plans")
    follow(dario, "Expenses")
    read(dario, "within a month")


def suggest_and_ask(dario: Page, bruno: InsideNode) -> None:
    note = bruno.publish("# Wifi\n\nThe pasword is on the fridge.", "--to", "aero")
    visit(dario, AERO, "Wifi")
    follow(dario, "Wifi")
    follow(dario, "Suggest a change")
    markdown(dario).fill(markdown(dario).input_value().replace("pasword", "password"))
    press(dario, "Send the suggestion")
    settle()
    bruno.pkn("merge", bruno.pkn("show", note)["comments"][0]["id"])
    visit(dario, dario.url, "The password is")

    visit(dario, AERO)
    follow(dario, "Ask")
    dario.fill("#title", "Who takes receipts?")
    read(dario, "Submit your receipts")
    press(dario, "Publish for aero")
    settle()
    assert "Who takes receipts?" in bruno.titles("receipts", "--local")
    bruno.pkn("answer", "Who takes receipts?", "I do.")
    press(dario, "This solved it")
    read(dario, "Solved by Bruno")


def share_and_delete(chiara: Page, dario: Page) -> None:
    visit(chiara, "/write")
    chiara.fill("#title", "Budget")
    paste_picture(chiara)
    choose_readers(chiara, "Only me")
    press(chiara, "Keep it for myself")
    chiara.get_by_label("More", exact=True).click()
    follow(chiara, "Share with…")
    chiara.get_by_label("Share with").select_option("aero")
    press(chiara, "Continue")
    press(chiara, "Share")
    visit(dario, AERO, "Budget")
    follow(dario, "Budget")
    see_pictures(dario, 1)
    expect(dario.get_by_role("link", name="Edit", exact=True)).to_be_visible()
    picture = dario.locator(".prose img").evaluate("one => one.src")
    visit(dario, "/inbox")
    assert "flock" not in dario.inner_text("main")

    chiara.get_by_label("More", exact=True).click()
    follow(chiara, "Erase for good")
    press(chiara, "Erase, without undo")
    settle()
    assert not dario.request.get(picture).ok
    visit(chiara, "/write")
    markdown(chiara).fill(f"Costs: ![last year](pkn:{picture.split('/')[-2]})")
    read(chiara, "Picture not available: last year")


def press(page: Page, button: str) -> None:
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    with page.expect_navigation():
        page.get_by_role("button", name=button, exact=True).click()


def follow(page: Page, link: str) -> None:
    with page.expect_navigation():
        page.get_by_role("link", name=re.compile(f"^{re.escape(link)}")).first.click()


def read(page: Page, words: str) -> None:
    expect(page.locator("main")).to_contain_text(words, use_inner_text=True)


def visit(page: Page, address: str, *phrases: str) -> None:
    settle()
    go(page, urljoin(page.url, address).partition("#")[0])
    for one in phrases:
        read(page, one)


def paste_picture(page: Page) -> None:
    Image.new("RGB", (40, 20), "teal").save(picture := io.BytesIO(), "PNG")
    markdown(page).evaluate(PASTE, list(picture.getvalue()))
    read(page, "flock.png")


def see_pictures(page: Page, count: int) -> None:
    pictures = page.locator(".prose img")
    expect(pictures).to_have_count(count)
    for picture in pictures.all():
        picture.scroll_into_view_if_needed()
        expect(picture).not_to_have_js_property("naturalWidth", 0)
