"""Pictures of the page in the browser, with a team and the handbook of the demo.

`python -m tools.docs.screenshots` takes them again. It needs chromium, and speaks to this machine alone.
"""

from __future__ import annotations

import io
import os
import shutil
import sys
from pathlib import Path

from PIL import Image
from playwright.sync_api import Page, sync_playwright

from pkn_cli.demo.people import Person, demo_people, wait_for

FOLDER = Path(__file__).resolve().parents[2] / "docs"
WIDTH = 1280
_COLOURS = 160
# Chromium itself would speak to its maker's hosts.
_QUIET = ("--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic")


def main() -> int:
    with demo_people("Ada", "Bruno", "Chiara", on_step=lambda _: None) as people:
        prepare(*people)
        take(people[0].json("web", "--no-browser")["url"])
    return 0


def prepare(ada: Person, bruno: Person, chiara: Person) -> None:
    """Start three daemons, and let them work on one handbook."""
    for person in (ada, bruno, chiara):
        person.start()
    bruno.pkn("team", "new", "aero")
    bruno.pkn("import", str(FOLDER.parent / "demo" / "handbook"), "--to", "aero", "--kind", "page", "--yes")
    link = bruno.pkn("invite", "--team", "aero").strip()
    for person in (ada, chiara):
        person.pkn("join", link)
    wait_for("the handbook", lambda: all(title in chiara.pkn("list") for title in ("Wind tunnel", "Keys")))
    chiara.pkn("comment", "Wind tunnel", "--still-true")
    chiara.pkn("comment", "Keys", "@Ada is the blue book still on your desk?")
    chiara.pkn("ask", "Which glue holds on a foam wing?", "--to", "aero")
    wait_for("the question", lambda: "Which glue" in ada.pkn("list"))


def take(invitation: str) -> None:
    """Write docs/page-editor.png, docs/page-home.png and docs/page-item.png."""
    with sync_playwright() as playwright:
        # Chromium's sandbox does not start for root.
        flags = [*_QUIET, *(["--no-sandbox"] if os.geteuid() == 0 else [])]
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags)
        view = browser.new_page(viewport={"width": WIDTH, "height": 800}, color_scheme="light")
        view.goto(invitation)
        view.get_by_role("link", name="aero", exact=True).first.click()
        view.locator("#masthead").wait_for()
        save(view, "home", 880)
        view.get_by_role("link", name="Wind tunnel", exact=True).first.click()
        view.get_by_role("heading", name="Wind tunnel", level=1).wait_for()
        save(view, "item", 860)
        view.get_by_role("link", name="Edit", exact=True).click()
        view.locator(".visual img[src]").first.wait_for()
        save(view, "editor", 800)
        browser.close()


def save(view: Page, name: str, height: int) -> None:
    view.wait_for_load_state()
    view.mouse.move(0, 0)
    view.set_viewport_size({"width": WIDTH, "height": height})
    view.evaluate("document.activeElement.blur()")
    with Image.open(io.BytesIO(view.screenshot())) as picture:
        few = picture.convert("RGB").quantize(_COLOURS, dither=Image.Dither.NONE)
        few.save(FOLDER / f"page-{name}.png", optimize=True)


if __name__ == "__main__":
    sys.exit(main())
