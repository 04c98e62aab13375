"""The order in which files are signed: what is linked to comes before what links to it.

An item's id is the digest of its first version. Where notes link in circles, some name the others by handles,
which earlier programs do not read. This order makes them few.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Sequence


def signing_order(links: Mapping[int, Sequence[object]]) -> list[int]:
    """Order files by what they link to; `links` has those of each file that is to be signed."""
    waiting = {
        number: {to for to in targets if to in links and to != number}
        for number, targets in links.items()
        if targets
    }
    linked_by: dict[object, list[int]] = {}
    for number, targets in waiting.items():
        for target in targets:
            linked_by.setdefault(target, []).append(number)
    # The first of a circle is the one that most wait for.
    wanted = sorted(
        (number for number in waiting if number in linked_by), key=lambda n: (-len(linked_by[n]), n)
    )
    ready = deque(number for number in links if not waiting.get(number))
    ordered: dict[int, None] = {}
    first = iter(wanted)
    while len(ordered) < len(links):
        if not ready:
            ready.append(next(number for number in first if number not in ordered))
        number = ready.popleft()
        if number in ordered:
            continue
        ordered[number] = None
        for other in linked_by.get(number, ()):
            waiting[other].discard(number)
            if not waiting[other] and other not in ordered:
                ready.append(other)
    return list(ordered)
