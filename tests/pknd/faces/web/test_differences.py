"""Changes and choices as the page shows them."""

from difflib import unified_diff

from hypothesis import given
from hypothesis import strategies as st

from pknd.faces.web.pages.differences import choices, chosen, places

LINES = st.lists(st.sampled_from(["", "one", "two words", "- a", "+ b", "@@ x", "-- c"]), max_size=8)


def text_after(diff: str) -> str:
    return "\n".join(
        "".join(piece.same + piece.now for piece in place.pieces) for place in places(diff) if place.changed
    )


def test_changed_words_are_told_from_those_that_stayed() -> None:
    diff = "--- a\n+++ b\n@@ -1 +1 @@\n-a fan at the near end\n+a fan at the far end\n"
    [place] = places(diff)
    assert [(piece.was, piece.now) for piece in place.pieces if not piece.same] == [("near", "far")]


@given(LINES, LINES)
def test_every_added_line_is_shown(before: list[str], after: list[str]) -> None:
    diff = "\n".join(unified_diff(before, after, "a", "b", lineterm=""))
    shown = text_after(diff)
    for line in set(after) - set(before):
        assert line in shown


def test_a_place_is_chosen_and_the_rest_stays() -> None:
    merged = "Top\n<<<<<<< Anna\nhers\n=======\nhis\n>>>>>>> Bruno\nEnd"
    parts = choices(merged)
    assert parts is not None
    assert [part.names for part in parts if part.open] == [("Anna", "Bruno")]
    assert chosen(parts, ["one"]) == "Top\nhers\nEnd"
    assert chosen(parts, ["other"]) == "Top\nhis\nEnd"
    assert chosen(parts, ["both"]) == "Top\nhers\nhis\nEnd"


def test_an_underlined_heading_is_not_taken_for_a_mark() -> None:
    assert choices("<<<<<<< Anna\nTides\n=======\nhers\n=======\nhis\n>>>>>>> Bruno") is None
