"""Scoring what peers answer: the daemon goes on with everything else meanwhile."""

import asyncio
import random
import time
from types import SimpleNamespace

import pytest

from pkn_protocol.records.ids import AuthorId, raw_cid
from pkn_protocol.records.model import Item, Payload
from pkn_protocol.search.query import parse_query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.analysis import ANALYSER, analyse
from pkn_protocol.text.sketch import MAX_STEMS, Sketch, encode_sketch, length_code, length_of_code
from pknd.network.contents.undelivered_texts import UndeliveredTexts
from pknd.search.matching.judging.ranking_context import Scoring
from pknd.search.matching.parsing.query_parsing import ParsedQuery
from pknd.search.matching.reading.texts import no_text
from pknd.search.peers.peer_answers import PeerHitMerger
from pknd.search.peers.peer_query import PeerHit
from pknd.search.query_state import QueryState
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import ItemFilter
from tests.support.people import NOW, Person

pytestmark = pytest.mark.slow

ANSWERS = 200


def answers() -> list[PeerHit]:
    """As many as a peer may send, with the longest sketches that there are."""
    words = set(analyse("boundary", "en"))
    stems = sorted({*random.Random(1).sample(range(1 << 24), MAX_STEMS - len(words)), *words})
    sketch = encode_sketch(Sketch(ANALYSER, length_of_code(length_code(6000)), dict.fromkeys(stems, 1)))
    payload = Payload("text/plain", 9, raw_cid(b"Some text"))
    anna = Person("anna")
    return [
        PeerHit(anna.record("note", Item("Note", lang="en", sketch=sketch, payload=payload), time=time), None)
        for time in range(NOW - ANSWERS, NOW)
    ]


async def test_while_many_answers_are_scored_others_are_served(env: Environment) -> None:
    view = PeopleView(AuthorId(env.keys.author), {}, {}, {}, {}, {}, {})
    config = ConfigFile(env.home / "config.toml", {})
    incoming = PeerHitMerger(env, config, SimpleNamespace(view=view), UndeliveredTexts(1.0))
    query = parse_query("boundary layer", {"en"})
    figures = Statistics(1000, 300.0, (100,) * len(query.terms))
    scoring = Scoring(ParsedQuery(query), figures, no_text)
    state = QueryState(query, figures, None, ItemFilter(now=NOW), ParsedQuery(query), scoring)
    found = answers()
    merging = asyncio.create_task(incoming.merge_hits(state, found, found[0].record.author))
    began = turn = time.perf_counter()
    longest = 0.0
    while not merging.done():
        await asyncio.sleep(0.001)
        turn, before = time.perf_counter(), turn
        longest = max(longest, turn - before)
    assert len(merging.result()) == ANSWERS
    # Of the time that it takes no large part is one in which nobody else gets a turn.
    assert longest < (turn - began) / 2
