"""Encoding of the messages for queries and their answers."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import (
    COUNT,
    HASH_BYTES,
    KEY_BYTES,
    KIB,
    Row,
    Stage,
    Table,
    flag,
    listed,
    texts,
)
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import (
    BadField,
    Fields,
    checked_bytes,
    checked_integer,
    checked_list,
    checked_record,
    checked_text,
)
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.limits import KIND_BYTES, TAG_BYTES, TAGS, TIME_MOST
from pkn_protocol.search.filter_types import MAX_FILTER_VALUE_BYTES, MAX_FILTER_VALUES

_QUERY_ID_BYTES = 16
_MAX_WORD_BYTES = 256
_MAX_QUERY_TEXT_BYTES = 4096
_MAX_CORRECTIONS = 3
_MAX_HOLDER_DOCUMENTS = 255
_MAX_PART_GAIN = 220
"""BM25's limit for one term, k1 + 1, in hundredths."""
_MAX_HIT_PAGE_OR_SECOND = 10_000_000
"""The limit on a hit's position: a page number in a scan, or a time in seconds in a recording."""


def _read_term(value: Value) -> m.QueryTerm:
    word, stems, frequency = checked_list(value, "terms", 3, 3)
    return m.QueryTerm(
        checked_text(word, "terms", _MAX_WORD_BYTES, 1),
        tuple(checked_integer(stem, "terms", 0, 2**24 - 1) for stem in checked_list(stems, "terms", 0, 32)),
        checked_integer(frequency, "terms", 0, COUNT),
    )


def _write_terms(terms: tuple[m.QueryTerm, ...]) -> Value:
    return [[term.word, list(term.stems), term.frequency] for term in terms]


def _read_phrases(fields: Fields, name: str) -> tuple[tuple[str, ...], ...]:
    return tuple(
        texts(part, name, m.MAX_TERMS, _MAX_WORD_BYTES) for part in listed(fields, name, m.MAX_TERMS)
    )


def _read_period(fields: Fields, name: str) -> str | None:
    text = fields.optional_text(name, len("2019-03-01"))
    if text is not None and not re.fullmatch("[0-9]{4}(-[0-9]{2}){0,2}", text):
        raise BadField(f"{name}: a year, month or day is expected")
    return text


def _read_query_message(fields: Fields) -> m.Ask:
    author = fields.optional_bytes("author", KEY_BYTES, KEY_BYTES)
    return m.Ask(
        query_id=fields.bytes("id", _QUERY_ID_BYTES),
        text=fields.text("text", _MAX_QUERY_TEXT_BYTES, least=0),
        terms=tuple(map(_read_term, listed(fields, "terms", m.MAX_TERMS * 8))),
        phrases=_read_phrases(fields, "phrases"),
        excluded_phrases=_read_phrases(fields, "excluded_phrases"),
        excluded=tuple(map(_read_term, listed(fields, "excluded", m.MAX_TERMS * 8))),
        documents=fields.integer("documents", 0, COUNT),
        mean_length=fields.integer("mean_length", 0, COUNT),
        limit=fields.integer("limit", 1, m.MAX_HITS),
        nodes=fields.integer("nodes", 0, 1024),
        most_bytes=fields.integer("bytes", 0, 2**24),
        hops=fields.integer("hops", 0, 16),
        timeout_ms=fields.integer("timeout_ms", 1, 60_000),
        tags=fields.texts("tags", TAGS, TAG_BYTES),
        author=None if author is None else AuthorId(author),
        kind=fields.optional_text("kind", KIND_BYTES),
        since=fields.optional_integer("since", 0, TIME_MOST),
        as_typed=flag(fields, "as_typed"),
        dated_from=_read_period(fields, "from"),
        dated_until=_read_period(fields, "until"),
        public=flag(fields, "public"),
        indexed=fields.optional_integer("indexed", 1, COUNT),
        elastic=flag(fields, "elastic"),
        filters=fields.texts("filters", MAX_FILTER_VALUES, MAX_FILTER_VALUE_BYTES),
        seen=tuple(
            checked_bytes(part, "seen", HASH_BYTES, HASH_BYTES)
            for part in listed(fields, "seen", m.MAX_SEEN_DEVICES)
        ),
    )


def _write_query_message(ask: m.Ask) -> dict[str, Value]:
    fields: dict[str, Value] = {
        "id": ask.query_id,
        "text": ask.text,
        "terms": _write_terms(ask.terms),
        "phrases": [list(phrase) for phrase in ask.phrases],
        "excluded": _write_terms(ask.excluded),
        "documents": ask.documents,
        "mean_length": ask.mean_length,
        "limit": ask.limit,
        "nodes": ask.nodes,
        "bytes": ask.most_bytes,
        "hops": ask.hops,
        "timeout_ms": ask.timeout_ms,
    }
    if ask.tags:
        fields["tags"] = list(ask.tags)
    if ask.excluded_phrases:
        fields["excluded_phrases"] = [list(phrase) for phrase in ask.excluded_phrases]
    if ask.filters:
        fields["filters"] = list(ask.filters)
    if ask.seen:
        fields["seen"] = list(ask.seen)
    fields |= _omit_none({"author": ask.author, "kind": ask.kind, "since": ask.since})
    fields |= _omit_none({"from": ask.dated_from, "until": ask.dated_until, "indexed": ask.indexed})
    flags = {"as_typed": ask.as_typed, "public": ask.public, "elastic": ask.elastic}
    return fields | {name: True for name, is_set in flags.items() if is_set}


def _omit_none(fields: dict[str, Value | None]) -> dict[str, Value]:
    return {name: value for name, value in fields.items() if value is not None}


def _read_marks(value: Value) -> tuple[int, ...]:
    return tuple(
        checked_integer(mark, "hits", 0, m.PASSAGE_BYTES) for mark in checked_list(value, "hits", 0, 128)
    )


def _read_hit(value: Value) -> m.AnswerHit:
    cid, score, passage, marks, confirmed = checked_list(value, "hits", 5, 5)
    if not isinstance(confirmed, bool):
        raise BadField("hits: true or false is expected")
    return m.AnswerHit(
        checked_record(cid, "hits"),
        checked_integer(score, "hits", 0, 2**40),
        checked_text(passage, "hits", m.PASSAGE_BYTES, 0),
        _read_marks(marks),
        confirmed,
    )


def _read_correction(value: Value) -> tuple[str, str]:
    word, replacement = checked_list(value, "corrected", 2, 2)
    return checked_text(word, "corrected", _MAX_WORD_BYTES, 1), checked_text(
        replacement, "corrected", _MAX_WORD_BYTES, 1
    )


def _read_line(value: Value) -> tuple[int, bool]:
    start, is_code = checked_list(value, "lines", 2, 2)
    if not isinstance(is_code, bool):
        raise BadField("lines: true or false is expected")
    return checked_integer(start, "lines", 0, m.PASSAGE_BYTES), is_code


def _read_span(value: Value | None) -> tuple[int, int] | None:
    if value is None:
        return None
    start, end = checked_list(value, "span", 2, 2)
    return checked_integer(start, "span", 0, COUNT), checked_integer(end, "span", 0, COUNT)


def _read_place(fields: Fields) -> dict[str, Any]:
    """Read the fields that a hit's detail and a further passage share."""
    return {
        "page": fields.optional_integer("page", 1, _MAX_HIT_PAGE_OR_SECOND),
        "seconds": fields.optional_integer("seconds", 0, _MAX_HIT_PAGE_OR_SECOND),
        "lines": tuple(map(_read_line, listed(fields, "lines", m.MAX_PASSAGE_LINES))),
        "section": fields.optional_text("section", m.SECTION_BYTES) or "",
        "span": _read_span(fields.take("span")),
    }


def _write_place(place: m.HitDetail | m.SentPassage) -> dict[str, Value]:
    return _omit_none(
        {
            "page": place.page,
            "seconds": place.seconds and min(place.seconds, _MAX_HIT_PAGE_OR_SECOND),
            "lines": [list(line) for line in place.lines] or None,
            "section": place.section or None,
            "span": list(place.span) if place.span else None,
        }
    )


def _read_further_passage(value: Value) -> m.SentPassage:
    fields = Fields(value)
    return m.SentPassage(
        fields.text("text", m.PASSAGE_BYTES),
        _read_marks(fields.take("marks") or []),
        fields.integer("share", 0, m.WHOLE_SHARE),
        **_read_place(fields),
    )


def _write_further_passage(passage: m.SentPassage) -> Value:
    return {
        "text": passage.text,
        "marks": list(passage.marks),
        "share": passage.share,
        **_write_place(passage),
    }


def _read_statistics(value: Value | None) -> m.HolderStatistics | None:
    if value is None:
        return None
    documents, mean_length, frequencies = checked_list(value, "statistics", 3, 3)
    return m.HolderStatistics(
        checked_integer(documents, "statistics", 0, _MAX_HOLDER_DOCUMENTS),
        checked_integer(mean_length, "statistics", 0, COUNT),
        tuple(
            checked_integer(frequency, "statistics", 0, _MAX_HOLDER_DOCUMENTS)
            for frequency in checked_list(frequencies, "statistics", 0, m.MAX_TERMS)
        ),
    )


def _write_statistics(statistics: m.HolderStatistics | None) -> Value | None:
    if statistics is None:
        return None
    return [statistics.documents, statistics.mean_length, list(statistics.frequencies)]


def _read_part(fields: Fields) -> tuple[int, ...]:
    return tuple(
        checked_integer(gain, "part", 0, _MAX_PART_GAIN) for gain in listed(fields, "part", m.MAX_TERMS)
    )


def _read_hits(fields: Fields) -> tuple[m.AnswerHit, ...]:
    """Read the hits, and attach their details.

    The details travel in a separate list, since earlier releases refuse a hit with more than five elements.
    """
    hits = [*map(_read_hit, listed(fields, "hits", m.MAX_HITS))]
    for detail_fields in map(Fields, listed(fields, "details", m.MAX_HITS)):
        position = detail_fields.integer("hit", 0, len(hits) - 1)
        detail = m.HitDetail(
            detail_fields.integer("relevance", 0, COUNT),
            part=_read_part(detail_fields),
            corrected=tuple(map(_read_correction, listed(detail_fields, "corrected", _MAX_CORRECTIONS))),
            statistics=_read_statistics(detail_fields.take("statistics")),
            further=tuple(
                map(_read_further_passage, listed(detail_fields, "further", m.MAX_FURTHER_PASSAGES))
            ),
            **_read_place(detail_fields),
        )
        hits[position] = replace(hits[position], detail=detail)
    return tuple(hits)


def _write_hit_details(answers: m.Answers) -> dict[str, Value]:
    details: list[Value] = [
        _omit_none(
            {
                "hit": position,
                "relevance": detail.relevance,
                **_write_place(detail),
                "corrected": [list(pair) for pair in detail.corrected] or None,
                "further": [*map(_write_further_passage, detail.further)] or None,
                "statistics": _write_statistics(detail.statistics),
                "part": list(detail.part) or None,
            }
        )
        for position, hit in enumerate(answers.hits)
        if (detail := hit.detail)
    ]
    return {"details": details} if details else {}


SEARCH: Table = (
    ("query", Row(m.Ask, 64 * KIB, Stage.OPEN, _read_query_message, _write_query_message)),
    (
        "answers",
        Row(
            m.Answers,
            256 * KIB,
            Stage.OPEN,
            lambda f: m.Answers(
                _read_hits(f),
                f.integer("asked", 0, 1024),
                flag(f, "more"),
                flag(f, "partial"),
                flag(f, "cut"),
                f.optional_integer("slack", 0, m.MAX_SLACK_MS) or 0,
            ),
            lambda x: {
                "hits": [[CidLink(h.id), h.score, h.passage, list(h.marks), h.confirmed] for h in x.hits],
                **_write_hit_details(x),
                "asked": x.asked,
                "more": x.more,
                **{name: True for name, is_set in (("partial", x.partial), ("cut", x.cut)) if is_set},
                **_omit_none({"slack": x.slack_ms or None}),
            },
        ),
    ),
)
