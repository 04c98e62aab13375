"""Merging texts: every change of one side is in the result, and the order of the sides changes nothing."""

from itertools import combinations
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.text import matching
from pkn_protocol.text.ancestry import Ancestry, plan_merge, run_merge
from pkn_protocol.text.cuttings import with_left_out
from pkn_protocol.text.differences import unified_diff
from pkn_protocol.text.matching import TooDifferent
from pkn_protocol.text.merge import MergedText, marks_left, merge_tags, merge_texts, merge_values

BASE = "# Sourdough\n\nFeed it daily. Keep it warm. Use rye flour.\n\nBake at 230 degrees.\n"


def merge_versions(ancestry, versions, text_of, *, age, name):
    return run_merge(plan_merge(ancestry, versions, age), text_of, name)


@st.composite
def edits(draw: st.DrawFn, base: list[str], side: str) -> list[str]:
    """The lines of a text after somebody took out some, and wrote some of their own."""
    written: list[str] = []
    for place, line in enumerate(base):
        if draw(st.integers(0, 3)) == 0:
            written.append(f"{side} before {place}")
        if draw(st.integers(0, 3)) != 0:
            written.append(line)
    return [*written, *draw(st.sampled_from([(), (f"{side} at the end",)]))]


@st.composite
def two_sides(draw: st.DrawFn) -> tuple[list[str], list[str], list[str]]:
    base = [f"line {number}" for number in range(draw(st.integers(0, 12)))]
    return base, draw(edits(base, "Anna")), draw(edits(base, "Bruno"))


@given(two_sides())
def test_no_change_of_one_side_alone_is_lost(sides: tuple[list[str], list[str], list[str]]) -> None:
    base, one, other = sides
    merged = merge_texts("\n".join(base), "\n".join(one), "\n".join(other))
    lines = merged.text.split("\n")
    assert set(one) - set(base) <= set(lines) and set(other) - set(base) <= set(lines)
    assert set(one) & set(other) <= set(lines)
    if not merged.conflicts:
        assert set(lines) - {""} <= (set(one) | set(other)) - (set(base) - set(one)) - (
            set(base) - set(other)
        )
        # Only the order of two insertions at one place depends on which side is older.
        swapped = merge_texts("\n".join(base), "\n".join(other), "\n".join(one))
        assert sorted(swapped.text.split("\n")) == sorted(lines)
    assert marks_left(merged.text, ["\n".join(one), "\n".join(other)]) == 2 * merged.conflicts


@given(two_sides())
def test_whoever_merges_gets_the_same_text(sides: tuple[list[str], list[str], list[str]]) -> None:
    base, one, other = map("\n".join, sides)
    texts = {1: base, 2: one, 3: other}
    ancestry = Ancestry({2: {1}, 3: {1}})
    results = [
        merge_versions(ancestry, heads, texts.get, age=lambda v: (v, b""), name=str)
        for heads in ([2, 3], [3, 2])
    ]
    assert results[0] == results[1] and results[0].is_based


@st.composite
def pages(draw: st.DrawFn) -> tuple[dict[int, str], dict[int, set[int]]]:
    """Texts of versions, each written from one or two earlier ones; every line is written once."""
    texts, parents = {0: "\n".join(f"line {number}" for number in range(8))}, {0: set[int]()}
    for version in range(1, draw(st.integers(3, 9))):
        from_one, from_other = sorted((draw(st.integers(0, version - 1)), draw(st.integers(0, version - 1))))
        merged = merged_versions(texts, parents, [from_one, from_other])
        if from_one == from_other or merged.conflicts:
            lines, parents[version] = texts[from_other].split("\n"), {from_other}
        else:
            lines, parents[version] = merged.text.split("\n"), {from_one, from_other}
        texts[version] = "\n".join(draw(edits(lines, f"version {version}")))
    return texts, parents


def merged_versions(texts: dict[int, str], parents: dict[int, set[int]], heads: list[int]) -> MergedText:
    heads = Ancestry(parents).newest(heads)
    return run_merge(plan_merge(Ancestry(parents), heads, lambda v: (v, b"")), texts.get, str).merged


@pytest.mark.slow
@given(pages(), st.randoms())
def test_any_two_versions_give_the_same_text_on_two_machines_and_lose_no_line(
    page: tuple[dict[int, str], dict[int, set[int]]], random: Random
) -> None:
    texts, parents = page
    for one, other in combinations(texts, 2):
        arrived = random.sample(sorted(texts), len(texts))
        merged = merged_versions(texts, parents, [one, other])
        assert merged == merged_versions(texts, {v: parents[v] for v in arrived}, [other, one])
        lines = set(merged.text.split("\n"))
        for mine, theirs in ((one, other), (other, one)):
            known = {line for v in Ancestry(parents).upto([theirs]) for line in texts[v].split("\n")}
            assert set(texts[mine].split("\n")) - known <= lines


@pytest.mark.slow
def test_moved_lines_are_never_lost_and_hardly_ever_doubled() -> None:
    doubled = 0
    for random in map(Random, range(500)):
        base, gap = [f"line {number}" for number in range(random.randint(3, 9))], "\n" * random.randint(1, 2)
        one, other = list(base), list(base)
        for number, side in enumerate((one, one, other, other)):
            at = random.choice([0, random.randrange(len(side))])
            line = side.pop(at) if random.random() < 0.7 else f"line {number + 10}"
            side.insert(random.randint(0, len(side)), line)
        merged = merge_texts(gap.join(base), gap.join(one), gap.join(other))
        lines = [line for line in merged.text.split("\n") if line.startswith("line")]
        assert set(lines) == {*one, *other}
        doubled += not merged.conflicts and len(lines) > len(set(lines))
    assert doubled <= 1


def test_two_people_change_different_sentences_of_one_paragraph() -> None:
    one, other = BASE.replace("daily", "twice a day"), BASE.replace("rye", "spelt")
    merged = merge_texts(BASE, one, other)
    assert merged.conflicts == 0
    assert "Feed it twice a day. Keep it warm. Use spelt flour." in merged.text


def test_two_wordings_of_one_sentence_stay_between_marks() -> None:
    one, other = BASE.replace("230", "240"), BASE.replace("230", "220")
    merged = merge_texts(BASE, one, other, ("Anna", "Bruno"))
    assert merged.text == BASE.replace(
        "Bake at 230 degrees.",
        "<<<<<<< Anna\nBake at 240 degrees.\n=======\nBake at 220 degrees.\n>>>>>>> Bruno",
    )
    assert marks_left(merged.text, [one, other]) == 2
    # A note on merging has such lines of its own, and headings may be underlined.
    assert marks_left("Title\n=======\n<<<<<<< HEAD\n", ["<<<<<<< HEAD"]) == 0


def test_without_the_ancestor_every_difference_has_marks() -> None:
    merged = merge_texts(None, BASE, BASE.replace("daily", "weekly") + "More.\n")
    assert merged.conflicts == 2
    assert merged.text.startswith("# Sourdough\n\n<<<<<<<")


def test_line_ends_of_windows_are_no_change() -> None:
    one, other = BASE.replace("daily", "weekly").replace("\n", "\r\n"), BASE + "More.\n"
    assert merge_texts(BASE, one, other).text == BASE.replace("daily", "weekly") + "More.\n"


def test_what_one_side_takes_back_after_both_merged_the_same_stays_taken_back() -> None:
    """Anna and Bruno both merge versions 2 and 3; then Anna takes back what 3 had changed."""
    texts = {1: "a\nb\nc\nd\ne\n", 2: "A\nb\nc\nd\ne\n", 3: "a\nb\nc\nd\nE\n"}
    texts |= {4: "A\nb\nc\nd\nE\n", 5: "A\nb\nc\nd\nE\n", 6: "A\nb\nc\nd\ne\n", 7: "A\nb\nC\nd\nE\n"}
    parents = {2: {1}, 3: {1}, 4: {2, 3, 1}, 5: {2, 3, 1}, 6: {4, 2, 3, 1}, 7: {5, 2, 3, 1}}
    found = merge_versions(Ancestry(parents), [6, 7], texts.get, age=lambda v: (v, b""), name=str)
    assert found.merged.text == "A\nb\nC\nd\ne\n"


def test_more_than_two_versions_are_merged_at_once() -> None:
    texts = {1: "a\nb\nc\nd\ne\n", 2: "A\nb\nc\nd\ne\n", 3: "a\nb\nC\nd\ne\n", 4: "a\nb\nc\nd\nE\n"}
    ancestry = Ancestry({2: {1}, 3: {1}, 4: {1}})
    found = merge_versions(ancestry, [3, 4, 2], texts.get, age=lambda v: (v, b""), name=str)
    assert (found.merged.text, found.merged.conflicts) == ("A\nb\nC\nd\nE\n", 0)
    del texts[1]
    found = merge_versions(ancestry, [3, 4, 2], texts.get, age=lambda v: (v, b""), name=str)
    assert not found.is_based and found.merged.conflicts


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 9), st.sets(st.integers(0, 9))), max_size=9), st.randoms())
def test_versions_stand_behind_those_they_were_written_from(
    drawn: list[tuple[int, set[int]]], random: Random
) -> None:
    times = {number: (time, b"") for number, (time, _) in enumerate(drawn)}
    parents = {number: {one for one in before if one < number} for number, (_, before) in enumerate(drawn)}
    ordered = Ancestry(parents).in_order(times, times.__getitem__)
    assert sorted(ordered) == list(times)
    assert all(ordered.index(one) < ordered.index(number) for number in times for one in parents[number])
    shuffled = list(times)
    random.shuffle(shuffled)
    assert Ancestry(parents).in_order(shuffled, times.__getitem__) == ordered
    # A newer version leaves the others their numbers.
    times[len(times)] = (10, b"")
    assert Ancestry(parents).in_order(times, times.__getitem__) == [*ordered, len(ordered)]


def test_tags_and_titles_follow_who_changed_them() -> None:
    assert merge_tags(["bread", "rye"], [["bread", "rye", "oven"], ["rye", "yeast"]]) == (
        "rye",
        "oven",
        "yeast",
    )
    assert merge_values("Bread", ["Bread", "Sourdough"]) == ("Sourdough", False)
    assert merge_values("Bread", ["Loaf", "Sourdough"]) == ("Sourdough", True)
    assert merge_values(None, ["Bread", "Bread"]) == ("Bread", False)


def test_texts_made_to_take_minutes_are_given_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(matching.LineMatcher, "_steps_left", 100_000)
    lines = [f"line {number % 101}" for number in range(5_000)]
    with pytest.raises(TooDifferent):
        unified_diff("\n".join(lines), "\n".join(reversed(lines)), ("1", "2"))


@given(two_sides())
def test_a_diff_has_each_change(sides: tuple[list[str], list[str], list[str]]) -> None:
    _, one, other = sides
    lines = unified_diff("\n".join(one), "\n".join(other), ("1", "2")).split("\n")
    assert {line[1:] for line in lines[2:] if line.startswith("-")} >= set(one) - set(other)
    assert {line[1:] for line in lines[2:] if line.startswith("+")} >= set(other) - set(one)


def test_a_diff_is_one_that_patch_would_take() -> None:
    assert (
        unified_diff("a\nb\n", "a\nc\n", ("old", "new")) == "--- old\n+++ new\n@@ -1,2 +1,2 @@\n a\n-b\n+c\n"
    )
    assert unified_diff("a\n", "a", ("old", "new")) == ""


@given(st.lists(st.booleans(), min_size=1, max_size=15))
def test_what_a_cutting_left_out_does_not_go(kept: list[bool]) -> None:
    whole = [f"Line {word}{number}" if number % 3 else "" for number, word in enumerate("abcdefghijklmno")]
    part = [line for line, keep in zip(whole, kept, strict=False) if keep]
    assert with_left_out("\n".join(whole), "\n".join(part)) == "\n".join(whole)


def test_what_a_cutting_rewords_or_adds_is_taken() -> None:
    part = "Mine:\n\nBake at 240 degrees.\n\nLet it rest.\n"
    assert with_left_out(BASE, part) == ("Mine:\n\n" + BASE.replace("230", "240") + "\nLet it rest.\n")


def test_a_replaced_column_conflicts_together_with_its_head() -> None:
    table = "| Part | {} |\n| --- | --- |\n| Nut | {} |\n| Bolt | {} |\n| Pin | {} |\n".format
    replaced, edited = table("Stock", 70, 80, 90), table("Price", 5, 2, 3)
    merged = merge_texts(table("Price", 1, 2, 3), replaced, edited, ("", ""))
    assert merged.text == f"<<<<<<<\n{replaced}=======\n{edited}>>>>>>>\n"
