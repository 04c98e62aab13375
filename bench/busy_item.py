"""`pkn show` of an item with 100 comments and 1,000 ratings, against an item without any."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import closing
from statistics import median

from bench.daemons import filled, folder_of_documents
from bench.report import Figure
from pkn_protocol.control.items import ITEM
from pkn_protocol.records.ids import Cid, parse_cid
from pkn_protocol.records.model import Comment, Rating, Vouch
from pknd.storage.store.engine.database import open_database
from pknd.storage.store.records.ingest import ingest
from pknd.storage.store.social.people import set_opinion
from tests.support.harness import Node
from tests.support.people import NOW, Person

COMMENTS, RATINGS = 100, 1000
LIMIT = 1.5
_TRUSTED = 50
"""They write the comments, so that none is folded, and vouch for the others who rate."""
_ROUNDS = 21


def run() -> list[Figure]:
    with folder_of_documents() as (folder, documents, _, _), filled(folder, documents) as node:
        text = min(documents.iterdir()).read_text("utf-8")
        quiet, busy = (node.publish(f"{text}\n{end}", "--to", "public") for end in ("One.", "Two."))
        node.stop()
        _remark_on(node, parse_cid(busy))
        shown = node.start().pkn("show", busy)
        if (len(shown["comments"]), shown["ratings"]["count"]) != (COMMENTS, RATINGS):
            raise RuntimeError("the item does not show all remarks")
        commands = _pairs(lambda item: node.run("show", item).check_returncode(), quiet, busy)
        answers = _pairs(lambda item: node.control.json(ITEM.of(item)), quiet, busy)
    ratios = [many / none for none, many in commands]
    return [
        Figure("pkn show with the remarks", median(ratios), "× without", LIMIT, samples=ratios),
        Figure("the daemon's answer without them", median(none for none, _ in answers), "ms"),
        Figure("the daemon's answer with them", median(many for _, many in answers), "ms"),
    ]


def _remark_on(node: Node, item: Cid) -> None:
    people = [Person(f"reader {number}") for number in range(RATINGS)]
    with closing(open_database(node.home / "pkn.db")) as db:
        db.execute("BEGIN")
        for number, person in enumerate(people):
            person.join(db)
            friend = people[number % _TRUSTED]
            if person is friend:
                set_opinion(db, person.author, "trusted", person.name, NOW)
            else:
                ingest(db, friend.record("vouch", Vouch(person.author)), now=NOW)
            ingest(db, person.record("rating", Rating(item, 1 + number % 5), item=item), now=NOW)
            if number < COMMENTS:
                said = Comment(item, f"In run {number} the flow let go earlier than the text says. " * 3)
                ingest(db, friend.record("comment", said, item=item), now=NOW)
        db.execute("COMMIT")


def _pairs(show: Callable[[str], object], quiet: str, busy: str) -> list[tuple[float, float]]:
    """Show both items in turn, and return the milliseconds."""

    def timed(item: str) -> float:
        began = time.perf_counter()
        show(item)
        return (time.perf_counter() - began) * 1000

    return [(timed(quiet), timed(busy)) for _ in range(_ROUNDS)]
