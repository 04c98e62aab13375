"""Pictures of the page in the browser, with the gardens of the demo.

`python -m tools.docs.screenshots` takes them again. It needs chromium, and speaks to this machine alone.
"""

from __future__ import annotations

import contextlib
import io
import os
import shutil
import sys
import tempfile
from pathlib import Path
from typing import cast

from demo.run import GARDENS, PEOPLE, Person, converse, holds, wait_for, write_together
from PIL import Image
from playwright.sync_api import Page, sync_playwright

FOLDER = Path(__file__).resolve().parents[2] / "docs"
WIDTH = 1200
_COLOURS = 160
# Chromium itself would speak to its maker's hosts.
_QUIET = ("--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic")


def main() -> int:
    folder = Path(tempfile.mkdtemp(prefix="pkn-screenshots-"))
    people = [Person(name, folder) for name in PEOPLE]
    try:
        with contextlib.redirect_stdout(io.StringIO()):
            page = prepare(*people)
        take(str(people[0].asked("web", "--no-browser")["url"]), page)
    finally:
        for person in people:
            person.pkn("down", show=False, may_fail=True)
        shutil.rmtree(folder, ignore_errors=True)
    return 0


def prepare(ada: Person, bruno: Person, chiara: Person) -> str:
    """Start three daemons that have something to show; return the page that Ada and Bruno wrote."""
    for person in (ada, bruno, chiara):
        person.pkn("up", "--name", person.name, "--listen", "127.0.0.1:0", "--no-mdns")
        person.pkn("import", str(GARDENS / person.name.lower()), "--yes")
    for friend in (bruno, chiara):
        ada.pkn("connect", *cast("list[str]", friend.asked("status")["listen"]))
        for one, other in ((ada, friend), (friend, ada)):
            one.pkn("trust", str(other.asked("id")["id"]), other.name, "--yes")
    converse(ada, chiara)
    page = write_together(ada, bruno)
    wait_for("the page to arrive", lambda: holds(chiara, page))
    chiara.pkn("comment", page, "The wind on our cliffs carries gulls in the same way.")
    wait_for("the comment to arrive", lambda: bool(ada.asked("show", page)["comments"]))
    chiara.pkn("ask", "Which clouds promise good thermals?")
    wait_for("the question to arrive", lambda: "good thermals" in ada.pkn("list"))
    return page


def take(invitation: str, item: str) -> None:
    """Write docs/page-search.png, docs/page-home.png and docs/page-item.png."""
    with sync_playwright() as playwright:
        # Chromium's sandbox does not start for root.
        flags = [*_QUIET, *(["--no-sandbox"] if os.geteuid() == 0 else [])]
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags)
        view = browser.new_page(viewport={"width": WIDTH, "height": 800}, color_scheme="light")
        view.goto(invitation)
        address = view.url.rstrip("/")
        save(view, "home", 850)
        view.goto(f"{address}/search?q=lift:+wing,+sail,+seed")
        save(view, "search", 800)
        view.goto(f"{address}/items/{item}")
        save(view, "item", 1130)
        browser.close()


def save(view: Page, name: str, height: int) -> None:
    view.set_viewport_size({"width": WIDTH, "height": height})
    view.evaluate("document.activeElement.blur()")
    with Image.open(io.BytesIO(view.screenshot())) as picture:
        few = picture.convert("RGB").quantize(_COLOURS, dither=Image.Dither.NONE)
        few.save(FOLDER / f"page-{name}.png", optimize=True)


if __name__ == "__main__":
    sys.exit(main())
