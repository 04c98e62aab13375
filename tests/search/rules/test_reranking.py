"""The order of hits and passages by given logits, and which hits are folded away."""

from dataclasses import replace
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.control.query import FurtherPassage
from pkn_protocol.search.reranking import RERANKED_HITS, rerank, suits_reranker, texts_to_read
from pkn_protocol.search.weak_hits import with_weak_marks
from tests.cli.shapes import HIT


def hit(name, score, **more):
    fields = {"passage": "passage", "excerpt": "excerpt", "size": 10_000, "lang": "en", **more}
    return replace(HIT, id=name, title=name, score=score, **fields)


def reranked(hits, logits, hearsay=()):
    """Rerank by logits that are given for a hit's passage, or for a whole text. Other texts get -10."""
    texts = texts_to_read(hits, hearsay)
    known = {text: logits.get(text, logits.get(text.removesuffix(". passage"), -10.0)) for text in texts}
    return rerank(hits, hearsay, known)


def order(*arguments):
    return "".join(found.title for found in reranked(*arguments).hits)


THREE = [hit("a", 10), hit("b", 9), hit("c", 8)]


@pytest.mark.parametrize(
    ("logits", "hearsay", "expected"),
    [
        pytest.param({"c": 8, "b": 2}, "", "cba", id="an answer rises"),
        pytest.param({"c": 11}, "c", "abc", id="hearsay lifts nothing"),
        pytest.param({"c": 11, "c. excerpt": 5}, "c", "cab", id="a signed excerpt does"),
        pytest.param({"a": 4, "b": 9}, "a", "abc", id="hearsay that answers does not sink"),
        pytest.param({"a": -8, "b": 9}, "a", "bac", id="hearsay that does not answer sinks"),
        pytest.param({"b": 5, "c": 9}, "b", "cba", id="hearsay is not dragged down"),
    ],
)
def test_hits_move_by_what_is_proven(logits, hearsay, expected):
    assert order(THREE, logits, set(hearsay)) == expected


def test_trust_outweighs_any_logit_of_a_passer_by():
    assert order([hit("a", 10), hit("b", 1e-8)], {"a": -1e6, "b": 1e6}) == "ab"


def test_among_short_texts_the_logits_count_less():
    hits = [hit("a", 10), hit("b", 6)]
    assert order(hits, {"a": 0, "b": 6}) == "ba"
    assert order([replace(found, size=500) for found in hits], {"a": 0, "b": 6}) == "ab"


def test_other_languages_are_neither_read_nor_moved():
    hits = [hit("a", 10), hit("b", 9, lang="ru"), hit("c", 8)]
    assert not any(text.startswith("b") for text in texts_to_read(hits, ()))
    assert order(hits, {"c": 5}) == "cba"
    assert suits_reranker(hits) and not suits_reranker(hits[:2]) and not suits_reranker([])


def test_a_hit_that_came_too_late_for_the_reranker_keeps_its_place():
    hits, _ = rerank(THREE, (), {"a. passage": -5.0, "c. passage": 5.0})
    assert [found.title for found in hits] == ["c", "b", "a"]


def test_the_answering_passage_comes_first_with_its_place():
    further = (FurtherPassage("near"), FurtherPassage("answer", section="Failover", page=7))
    logits = {"a": 1.0, "a. near": 1.5, "a. Failover. answer": 7.0}
    [found], has_answer = reranked([hit("a", 10, further_passages=further, page=1)], logits)
    assert (found.passage, found.section, found.page, has_answer) == ("answer", "Failover", 7, True)
    assert [more.passage for more in found.further_passages] == ["passage", "near"]
    assert not reranked(THREE, {"a": -0.1}).has_answer


def test_no_hit_is_folded_while_a_worse_one_is_shown():
    lacking = {"missing_words": ("kiln",)}
    hits = [hit("a", 10), hit("b", 9), hit("c", 3, **lacking), hit("d", 2), hit("e", 1, **lacking)]
    assert [found.weak for found in with_weak_marks(hits)] == [False, False, False, False, True]
    marked = with_weak_marks([hit("contents", 12, only_links=True), *hits])
    assert [found.title for found in marked if found.weak] == ["contents", "e"]
    assert marked[4].title == "contents" and marked[4].score < marked[3].score


@given(
    st.lists(
        st.tuples(
            st.floats(1e-9, 100), st.floats(-20, 20), st.sampled_from(["own", "hearsay", "de", "weak"])
        ),
        min_size=1,
        max_size=14,
    )
)
def test_any_list_keeps_its_hits_in_falling_order_and_no_hearsay_rises(rows):
    rows.sort(reverse=True)
    hits = [
        hit(
            f"n{place}",
            score,
            lang="de" if kind == "de" else "en",
            weak=kind == "weak",
            explain={"text": score},
        )
        for place, (score, _, kind) in enumerate(rows)
    ]
    hearsay = {found.id for found, row in zip(hits, rows, strict=True) if row[2] == "hearsay"}
    logits = {found.title: row[1] for found, row in zip(hits, rows, strict=True)}
    result = reranked(hits, logits, hearsay).hits
    ids = [found.id for found in result]
    assert sorted(ids) == sorted(logits) and ids[RERANKED_HITS:] == [*logits][RERANKED_HITS:]
    assert all(a.score >= b.score * 0.999999 > 0 and a.weak <= b.weak for a, b in pairwise(result))
    assert all(
        found.score == pytest.approx(found.explain["text"] * found.explain["reranker"]) for found in result
    )
    # A better claim moves a hit up to its old place at most.
    boasting = reranked(hits, logits | dict.fromkeys(hearsay, 12.0), hearsay).hits
    silent = reranked(hits, logits | dict.fromkeys(hearsay, -10.0), hearsay).hits
    for name in hearsay if len(hearsay) == 1 else ():
        places = [[found.id for found in listed].index(name) for listed in (boasting, silent, hits)]
        assert places[0] >= min(places[1:])
