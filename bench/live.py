"""The time from a key in one browser to its letter in a colleague's, through two daemons on loopback."""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path
from statistics import median, quantiles

from playwright.sync_api import expect

from bench.report import Figure
from tests.support.chromium import Visit, go, launched
from tests.support.harness import Node, running
from tests.support.writing import caret_behind, team_page, visual

MOST_MS = 100
PAGE_BYTES = 10_000
_ROOT = Path(__file__).resolve().parent.parent
_PLACE = "The typing goes here."
_KEYS, _KEY_MS = 100, 150
# Both tabs read the machine's one clock.
_PRESSES = """place => {
    window.presses = [];
    place.addEventListener("beforeinput", () => presses.push(Date.now()), true);
}"""
_ARRIVALS = """(place, sign) => {
    window.times = [];
    new MutationObserver(() => {
        const count = place.textContent.split(sign).length - 1;
        while (times.length < count) times.push(Date.now());
    }).observe(place, { subtree: true, childList: true, characterData: true });
}"""


def run() -> list[Figure]:
    manual = _ROOT.joinpath("docs", "pages.md").read_text("utf-8")
    text = f"# Minutes\n\n{_PLACE}\n\n{manual[:PAGE_BYTES]}"
    with tempfile.TemporaryDirectory(prefix="pkn-bench-") as temporary:
        nodes = [Node(name, Path(temporary)) for name in ("Anna", "Bruno")]
        with running(*nodes), launched(shutil.which("chromium")) as browser:
            item = team_page(text, *nodes)
            pages = [Visit(browser, node).page for node in nodes]
            for page in pages:
                go(page, f"{page.url}items/{item}/edit")
                caret_behind(page, _PLACE)
            expect(visual(pages[0]).locator(".cursor")).to_have_count(1)
            figures = []
            # The first to open the page is the host.
            for name, sign, (typist, reader) in (("the host", "þ", pages), ("a guest", "ð", pages[::-1])):
                visual(typist).evaluate(_PRESSES)
                visual(reader).evaluate(_ARRIVALS, sign)
                typist.keyboard.type(sign * _KEYS, delay=_KEY_MS)
                reader.wait_for_function(f"() => times.length >= {_KEYS}")
                pairs = zip(typist.evaluate("presses"), reader.evaluate("times"), strict=True)
                waits = [float(seen - pressed) for pressed, seen in pairs]
                figures += [
                    Figure(f"a key of {name}, median", median(waits), "ms", MOST_MS, samples=waits),
                    Figure(f"a key of {name}, 95th percentile", quantiles(waits, n=20)[-1], "ms"),
                ]
    return figures
