"""The best part of a text, against a plain search through all its parts."""

from random import Random

import pytest

from pkn_protocol.search.best_part import PART_STEMS, Part, find_best_parts, judge_coverage
from pkn_protocol.search.occurrences import find_occurrences
from pkn_protocol.search.query import parse_query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.term_vector import TermVector, packed_stems

QUERY = parse_query("train ticket refund", {"en"})
STEMS = [min(term.stems) for term in QUERY.terms]
STATISTICS = Statistics(100, 50.0, (3, 5, 9))


def vector(term_by_position):
    stem_by_position = {position: STEMS[term] for position, term in term_by_position.items()}
    # The other words have the low bits of a query word.
    stems = [
        stem_by_position.get(at, STEMS[0] ^ 1 << 16) for at in range(max(term_by_position, default=0) + 1)
    ]
    return TermVector(len(stems), 0, packed_stems(stems), b"")


def best_parts(texts, everywhere=()):
    found = find_occurrences(map(vector, texts), QUERY)
    return find_best_parts([(text, everywhere) for text in found], QUERY, STATISTICS)


def best_part(term_by_position, everywhere=()):
    return best_parts([term_by_position], everywhere)[0]


def test_a_text_has_the_same_part_among_others_as_alone():
    chance = Random(1)
    sizes = [chance.choice([0, 1, 5, 40, 300]) for _ in range(80)]
    texts = [{chance.randrange(400): chance.randrange(3) for _ in range(size)} for size in sizes]
    assert best_parts(texts) == [*map(best_part, texts)]


def test_no_part_has_weightier_terms_than_the_best():
    chance = Random(1)
    for _ in range(200):
        text = {chance.randrange(1500): chance.randrange(3) for _ in range(chance.randrange(15))}
        parts = ({text[at] for at in text if start <= at < start + PART_STEMS} for start in (0, *text))
        assert best_part(text).terms == max(
            parts, key=lambda part: sum(STATISTICS.weights()[term] for term in part)
        )


@pytest.mark.parametrize("start", [0, 4050, 9900])
def test_a_part_is_found_among_thousands_of_occurrences(start):
    assert best_part(dict.fromkeys(range(10_000), 0) | {start: 1, start + 99: 2}).terms == {0, 1, 2}


def test_words_in_one_sentence_score_as_a_note_does_and_above_those_in_one_paragraph():
    in_sentence = best_part({500: 0, 503: 1, 507: 2}).score(STATISTICS)
    assert in_sentence == pytest.approx(sum(STATISTICS.weights()))
    assert in_sentence > best_part({500: 0, 540: 1, 580: 2}).score(STATISTICS)
    assert in_sentence == best_part({503: 1, 507: 2}, everywhere={0}).score(STATISTICS)


@pytest.mark.parametrize(
    ("length", "in_part", "is_best_part", "is_scattered", "may_answer"),
    [
        (300, set(), False, False, True),
        (5000, {0, 1, 2}, True, False, True),
        (5000, {0, 1}, True, True, False),
        (5000, {0}, False, None, False),
        (5000, {0, 1, 2}, False, False, True),
    ],
)
def test_only_words_that_are_seen_together_answer(length, in_part, is_best_part, is_scattered, may_answer):
    coverage = judge_coverage(
        QUERY, STATISTICS, length=length, anywhere={0, 1, 2}, in_part=in_part, is_best_part=is_best_part
    )
    assert coverage.is_scattered is is_scattered
    assert (coverage.answer_relevance(1.0) > 0.87) == may_answer


def test_a_part_travels_by_its_words_also_where_one_word_has_several_terms():
    sent = parse_query("kiln 機械学習", {"en"})
    held = parse_query("機械学習", {"en"})
    gains = tuple(float(term % 2) for term in range(len(held.terms)))
    wire = Part(gains).to_wire(held, [term.word for term in sent.terms], 1.0)
    assert Part.from_wire(wire, sent, sent) == Part((0.0, *gains))
    assert Part.from_wire(wire[1:], sent, sent) is None
