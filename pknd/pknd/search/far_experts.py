"""The friends' friends whom `who` names below the known people (SPEC, Search, Who knows what)."""

import sqlite3
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from pkn_protocol.control.discovering import FarExpert
from pkn_protocol.records.ids import AuthorId, Cid, did_key
from pkn_protocol.search.experts import MAX_ITEMS_PER_EXPERT, expert_score
from pknd.items.reading.summaries import SourceDevices, summary_of
from pknd.search.experts.evidence import Evidence
from pknd.search.matching.judging.answering import shows_knowledge
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import StoredRecord

MAX_PER_GO_BETWEEN = 3
"""Limit on the people who are named through one person, who could have invented any number of them."""


class FarWriter(NamedTuple):
    """A friend's friend. Without an `author`, she is known only by the word of her one go-between.

    Writers are the same only if all fields are, so such a writer is never merged with a lead of her name.
    """

    author: AuthorId | None
    name: str
    go_betweens: tuple[AuthorId, ...]


class FarMatch(NamedTuple):
    """A matching item that counts for a friend's friend. The scores of one reply must have one scale."""

    writer: FarWriter
    version: StoredRecord
    evidence: Evidence


def lead_matches(evidence: Iterable[Evidence], view: PeopleView) -> list[FarMatch]:
    """Credit each item of a lead to its author."""
    matches = []
    for entry in evidence:
        author = entry.stored.record.author
        if author in view.leads and shows_knowledge(entry.stored.record):
            writer = FarWriter(author, view.name(author)[0], view.leads[author])
            matches.append(FarMatch(writer, entry.stored, entry))
    return matches


def describe_far_experts(
    db: sqlite3.Connection, matches: Iterable[FarMatch], view: PeopleView, holders: SourceDevices, limit: int
) -> tuple[FarExpert, ...]:
    """Rank the writers of `matches`, and describe the best `limit` of them."""
    experts: list[FarExpert] = []
    named_through = Counter[AuthorId]()
    for score, writer, own_matches in _rank_writers(matches):
        free = (person for person in writer.go_betweens if named_through[person] < MAX_PER_GO_BETWEEN)
        go_between = next(free, None)
        if go_between is None:
            continue
        named_through[go_between] += 1
        through_name, is_name_claimed = view.name(go_between)
        counted = [match for match in own_matches if match.evidence.covers_subject]
        expert = FarExpert(
            author=did_key(writer.author) if writer.author else None,
            author_name=writer.name if writer.author else view.passed_on_name(writer.name, go_between),
            through=did_key(go_between),
            through_name=through_name,
            through_claimed=is_name_claimed,
            score=score,
            matching=len(counted),
            items=tuple(
                summary_of(db, match.version, view, holders)
                for match in (counted or own_matches)[:MAX_ITEMS_PER_EXPERT]
            ),
        )
        experts.append(expert)
        if len(experts) == limit:
            break
    return tuple(experts)


def _rank_writers(matches: Iterable[FarMatch]) -> list[tuple[float, FarWriter, list[FarMatch]]]:
    """List each writer's score and matches, the best first. An item counts once, by its best match."""
    by_writer: dict[FarWriter, dict[Cid, FarMatch]] = {}
    for match in sorted(matches, key=lambda match: -match.evidence.score):
        by_writer.setdefault(match.writer, {}).setdefault(match.version.record.item_id, match)
    ranked = []
    for writer, best in by_writer.items():
        score = expert_score(match.evidence.score for match in best.values())
        ranked.append((score, writer, list(best.values())))
    return sorted(ranked, key=lambda entry: -entry[0])
