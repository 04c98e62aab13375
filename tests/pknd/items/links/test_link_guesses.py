"""Links in the records of released programs, which have only a list of items."""

import pytest

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pknd.items.links.guesses import guess_link_targets


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (["b.md", "c d.png"], {"sub/b.md#top": 0, "/top/sub/b": 0, "../img/c%20d.png": 1, "e.md": None}),
        (["b.md", "b.md"], {"x/b.md": 0, "[[y/b|it]]": 1, "./x/b.md#end": 0}),
        (["README.md", "index.md"], {"x/": 0, "y": 1, "x/README.md": 0}),
        (["b.md"], {"private/b.md": None, "shared/b.md": None}),
    ],
)
def test_names_and_order_tell_the_target(names: list[str], expected: dict[str, int | None]) -> None:
    items = {Cid(bytes([number])): Item("A title", name=name) for number, name in enumerate(names)}
    found = guess_link_targets(list(expected), items, in_order=True)
    assert {href: found[href][0] if href in found else None for href in expected} == expected
