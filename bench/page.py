"""The page in the browser, for a home with 10,000 notes in 500 folders: from the request to the last byte."""

from __future__ import annotations

import random
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from statistics import median
from urllib.parse import quote
from urllib.request import HTTPCookieProcessor, OpenerDirector, ProxyHandler, build_opener

from bench.daemons import cpu_seconds
from bench.documents import texts, write_folder
from bench.report import Figure
from pkn_protocol.control.work import IMPORT, ImportRequest
from tests.support.harness import Node, running

ITEMS = 10_000
FIRST_VIEW_MS, SEARCH_MS = 200.0, 100.0
_STARTS, _ROUNDS = 3, 30
_WORDS = 150
_TOP_FOLDERS, _SUBFOLDERS, _CPU_ROUNDS = 20, 25, 100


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
        _write_handbook(folder, notes)
        with running(node):
            node.pkn("circle", "new", "team")
            list(node.control.lines(IMPORT, ImportRequest(paths=(str(folder),), audience="team")))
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
            views = _views(node, browser, site, asked[0])
    return views + [
        Figure(name, median(samples), "ms", limit, samples=samples)
        for name, samples, limit in (
            ("first view after a start", first, FIRST_VIEW_MS),
            ("later views", later, FIRST_VIEW_MS),
            ("results for two words", found, SEARCH_MS),
            ("results while the second word is typed", typing, SEARCH_MS),
            ("results for three letters", begun, SEARCH_MS),
        )
    ]


def _write_handbook(folder: Path, notes: dict[str, str]) -> None:
    (_, front), *others = notes.items()
    write_folder(folder, {"README": front})
    count = _TOP_FOLDERS * _SUBFOLDERS
    for number in range(count):
        write_folder(
            folder / f"area {number % _TOP_FOLDERS}" / f"topic {number}", dict(others[number::count])
        )


def _views(node: Node, browser: OpenerDirector, site: str, words: str) -> list[Figure]:
    """Measure the daemon's CPU time for each kind of view, which other work on the machine changes little."""
    views = {
        "the start page": "/",
        "a circle": "/circle?name=team",
        "a person": f"/people/{node.id}",
        "a text": f"/items/{node.query(words)[0]['item']}",
        "results": f"/search?q={quote(words)}",
        "a folder": f"/folder?circle=team&path={quote('/area 0/topic 0')}",
        "recent changes": "/recent?circle=team",
    }
    figures = []
    for name, address in views.items():
        _times(browser, [site + address])
        before = cpu_seconds(node)
        _times(browser, [site + address] * _CPU_ROUNDS)
        figures.append(Figure(f"CPU for {name}", (cpu_seconds(node) - before) * 1000 / _CPU_ROUNDS, "ms"))
    return figures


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
