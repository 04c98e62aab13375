"""Whole loads of a view in Chromium, beside MediaWiki's.

A figure is the CPU time of the main thread, from a blank page until the view's scripts rest. Caches are warm.
Each wiki has a lasting profile, as its users do, since only that keeps Chromium's compiled scripts.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from tempfile import TemporaryDirectory

from playwright.sync_api import BrowserType, Page, sync_playwright

from bench.clicks import VIEWPORT, main_thread_clock
from bench.report import Figure, median_of
from bench.sizes import sized
from bench.visitor import Visitor
from tests.support.chromium import PROGRAM, launch_flags

_WARMING, _LOADS = sized((1, 1), (4, 9), (4, 25))
_REST_MS = 400


def measure(visitors: Sequence[Visitor], views: Mapping[str, Sequence[str]]) -> Iterator[Figure]:
    """Load each view in turn. It has one path for each visitor: pkn's, and perhaps MediaWiki's."""
    with sync_playwright() as playwright, ExitStack() as stack:
        loaders = [_make_loader(stack, playwright.chromium, visitor) for visitor in visitors]
        for name, paths in views.items():
            turns = [
                [load(path) for load, path in zip(loaders, paths, strict=True)]
                for _ in range(_WARMING + _LOADS)
            ]
            own, *others = zip(*turns[_WARMING:], strict=True)
            yield median_of(f"Chromium loading {name}", own, "ms", "MediaWiki", *others)


def _make_loader(stack: ExitStack, chromium: BrowserType, visitor: Visitor) -> Callable[[str], float]:
    profile = stack.enter_context(TemporaryDirectory(prefix="pkn-bench-"))
    context = stack.enter_context(
        chromium.launch_persistent_context(
            profile, executable_path=PROGRAM, args=launch_flags(), viewport=VIEWPORT
        )
    )
    context.add_cookies(
        [
            {"name": cookie.name, "value": cookie.value or "", "url": visitor.site}
            for cookie in visitor.cookies
        ]
    )
    page = context.new_page()
    clock = main_thread_clock(page)

    def load(path: str) -> float:
        page.goto("about:blank")
        page.goto(visitor.site + path)
        return _read_at_rest(page, clock)

    return load


def _read_at_rest(page: Page, clock: Callable[[], float]) -> float:
    used_ms = clock()
    while True:
        page.wait_for_timeout(_REST_MS)
        earlier_ms, used_ms = used_ms, clock()
        if used_ms - earlier_ms < 1:
            return used_ms
