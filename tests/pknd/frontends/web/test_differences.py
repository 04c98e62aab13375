"""Changes and choices as the page shows them."""

from difflib import unified_diff

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.text.conflicts import find_two_way_conflicts, resolve_conflicts, split_lines
from pknd.frontends.web.pages.differences import parse_diff_blocks

LINES = st.lists(st.sampled_from(["", "one", "two words", "- a", "+ b", "@@ x", "-- c"]), max_size=8)


def text_after(diff: str) -> str:
    return "\n".join(
        "".join(piece.unchanged + piece.added for piece in place.pieces)
        for place in parse_diff_blocks(diff)
        if place.changed
    )


def test_changed_words_are_told_from_those_that_stayed() -> None:
    diff = "--- a\n+++ b\n@@ -1 +1 @@\n-a fan at the near end\n+a fan at the far end\n"
    [place] = parse_diff_blocks(diff)
    assert [(piece.removed, piece.added) for piece in place.pieces if not piece.unchanged] == [
        ("near", "far")
    ]


@given(LINES, LINES)
def test_every_added_line_is_shown(before: list[str], after: list[str]) -> None:
    diff = "\n".join(unified_diff(before, after, "a", "b", lineterm=""))
    shown = text_after(diff)
    for line in set(after) - set(before):
        assert line in shown


@pytest.mark.parametrize(
    "rest", ["End", "<<<<<<< begins a conflict\nEnd", "<<<<<<<\n=======\nEnd", ">>>>>>> a"]
)
def test_a_place_is_chosen_and_the_rest_stays(rest: str) -> None:
    lines = split_lines(f"{rest}\n<<<<<<< Anna\nhers\n=======\nhis\n>>>>>>> Bruno\n{rest}")
    [(place, names)] = find_two_way_conflicts(lines)
    assert names == ["Anna", "Bruno"]
    for kept, words in ((0, "hers"), (1, "his"), (None, "hers\nhis")):
        assert resolve_conflicts(lines, [(place, kept)]) == f"{rest}\n{words}\n{rest}"


def test_an_underlined_heading_is_not_taken_for_a_mark() -> None:
    assert not find_two_way_conflicts(
        split_lines("<<<<<<< Anna\nTides\n=======\nhers\n=======\nhis\n>>>>>>> Bruno")
    )
