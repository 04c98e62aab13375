"""The page in the browser, for a home with 10,000 items: from the request to the last byte."""

from __future__ import annotations

import random
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from statistics import median
from urllib.parse import quote
from urllib.request import HTTPCookieProcessor, OpenerDirector, ProxyHandler, build_opener

from bench.documents import texts, write_folder
from bench.report import Figure
from pkn_protocol.control.work import IMPORT, ImportRequest
from tests.support.harness import Node, running

ITEMS = 10_000
FIRST_VIEW_MS, SEARCH_MS = 200.0, 100.0
_STARTS, _ROUNDS = 3, 30
_WORDS = 150


def run() -> list[Figure]:
    chance = random.Random(1)
    words = [word for text in texts()[1].values() for word in text.split() if word.isalpha()]
    notes = {
        str(number): f"{' '.join(chance.choices(words, k=5))}\n{' '.join(chance.choices(words, k=_WORDS))}"
        for number in range(ITEMS)
    }
    asked = [" ".join(chance.choices([w for w in words if len(w) > 4], k=2)) for _ in range(_ROUNDS)]
    with tempfile.TemporaryDirectory(prefix="pkn-bench-") as temporary:
        folder, node = Path(temporary) / "notes", Node("Anna", Path(temporary))
        write_folder(folder, notes)
        with running(node):
            list(node.control.lines(IMPORT, ImportRequest(paths=(str(folder),))))
            if node.pkn("status")["items"] != ITEMS:
                raise RuntimeError("the notes were not imported")
            browser = build_opener(ProxyHandler({}), HTTPCookieProcessor())
            first = []
            for _ in range(_STARTS):
                node.stop()
                entrance = node.start().pkn("web", "--no-browser")["url"]
                first += _times(browser, [entrance])
            site = entrance.partition("/enter/")[0]
            later = _times(browser, [site] * _ROUNDS)
            found = _times(browser, (f"{site}/search?q={quote(one)}" for one in asked))
            typing = _times(browser, (f"{site}/search?part=list&q={quote(one[:-2])}" for one in asked))
            begun = _times(browser, (f"{site}/search?part=list&q={quote(one[:3])}" for one in asked))
    return [
        Figure(name, median(samples), "ms", limit, samples=samples)
        for name, samples, limit in (
            ("first view after a start", first, FIRST_VIEW_MS),
            ("later views", later, FIRST_VIEW_MS),
            ("results for two words", found, SEARCH_MS),
            ("results while the second word is typed", typing, SEARCH_MS),
            ("results for three letters", begun, SEARCH_MS),
        )
    ]


def _times(browser: OpenerDirector, addresses: Iterable[str]) -> list[float]:
    """Load each address, and return the milliseconds."""
    times, listing = [], 0
    for address in addresses:
        began = time.perf_counter()
        with browser.open(address) as answer:
            page = answer.read()
        times.append((time.perf_counter() - began) * 1000)
        listing += b'href="/items/' in page
    if listing < len(times) / 2:
        raise RuntimeError("most pages show no item")
    return times
