"""Costs of a wiki as it grows old: many versions, comments, unread entries, changes of members and links.

All daemons of a team run in this process, and each figure is their CPU time until they rest.
"""

from __future__ import annotations

import gc
import math
import tempfile
import time
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path
from statistics import median

from bench.report import Figure
from tests.support import old_wiki, settling
from tests.support.old_wiki import Act

LEVEL = 1.5
VERSIONS = (10, 200, 2000)
LINKS, PAGES, SAVE_MS = 748, 3000, 300.0
_ROUNDS, _NEWCOMERS = 9, 2

Scene = Callable[..., Coroutine[object, object, None]]
Costs = dict[str, list[float]]


def run() -> list[Figure]:
    settling.install()
    # A busy machine takes longer, but no more CPU time.
    settling.DEADLINE_SECONDS = math.inf
    most = VERSIONS[-1]
    [index] = _costs(old_wiki.index_page, (PAGES,), links=LINKS).values()
    return [
        *_growth(old_wiki.old_page, VERSIONS, "versions"),
        *_growth(old_wiki.newcomer, (most // 10, 1), f"pages with {most} versions", versions=most),
        # Both fill one page of comments, and of the inbox.
        *_growth(old_wiki.many_comments, (100, 1000), "comments"),
        *_growth(old_wiki.full_inbox, (100, 5000), "unread"),
        *_growth(old_wiki.old_circle, (10, 100), "joins and removals"),
        Figure(f"saving {LINKS} links", median(index["saving"]), "ms", SAVE_MS, samples=index["saving"]),
        Figure("showing them then", median(index["showing it then"]), "ms"),
    ]


def _growth(scene: Scene, sizes: tuple[int, ...], unit: str, **options: int) -> list[Figure]:
    """Compare each act's cost at the last size with that at the first."""
    costs, figures = _costs(scene, sizes, **options), []
    first, *_, last = sizes
    for act in costs[first]:
        ms = {str(size): median(one[act]) for size, one in costs.items()}
        figures += [
            Figure(f"{act}, {first} {unit}", ms[str(first)], "ms", samples=costs[first][act]),
            Figure(f"{act}, {last} {unit}", ms[str(last)] / ms[str(first)], "× that", LEVEL, details=ms),
        ]
    return figures


def _costs(scene: Scene, sizes: tuple[int, ...], **options: int) -> dict[int, Costs]:
    found: dict[int, Costs] = {size: {} for size in sizes}
    stages = {size: partial(_measure, one) for size, one in found.items()}
    with tempfile.TemporaryDirectory(prefix="pkn-bench-") as temporary:
        settling.run(scene(Path(temporary), stages, **options))
    return found


async def _measure(found: Costs, name: str, act: Act, before: Act | None = None) -> None:
    """Note the milliseconds of each round but the first, which fills the caches."""
    gc.collect()
    times = []
    for _ in range(1 + (_NEWCOMERS if name == old_wiki.NEWCOMER else _ROUNDS)):
        if before is not None:
            await before()
        await settling.settle()
        began = time.process_time()
        await act()
        await settling.settle()
        times.append((time.process_time() - began) * 1000)
    found[name] = times[1:]
