"""An answer depends only on what its asker may read."""

from contextlib import closing
from dataclasses import replace
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from bench.payloads import text_payload
from pkn_protocol.channel import messages as m
from pkn_protocol.records.model import Item
from pkn_protocol.search.documents import text_stems
from pkn_protocol.sync.common_texts import DOCUMENT_BYTES, CommonTexts
from pkn_protocol.sync.facts import RowsQuery
from pkn_protocol.sync.marks import Match
from pkn_protocol.sync.wants import PairKey
from pknd.search.matching.matcher import MatcherFactory
from pknd.search.peers.responder import answer_query
from pknd.storage.store.engine.database import open_database
from pknd.storage.store.index import restricted, vocabulary
from pknd.storage.store.index.catalogue import Catalogue
from pknd.storage.store.index.index import add_document
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.records.deleting.removal import remove_records
from pknd.storage.store.records.lookup import get_records
from tests.support.empty_store import new_database
from tests.support.homes import forget_deleted_rows
from tests.support.indexing import texts
from tests.support.people import NOW, Person
from tests.support.sizes import examples

OPEN, SECRET = Person("open"), Person("secret")
WORDS = (
    "time sheet",
    "timesheet",
    "gardener",
    "gardenia",
    "gardens",
    "gardner",
    "Urlaubsantrag",
    "Antrag",
    "Anträge",
    "to be",
    "log in",
    "AB-12",
    "счета",
    "wing",
)
QUERIES = (
    *WORDS,
    "gard*",
    "gardenr",
    "wing -gard*",
    '"to be"',
    '"wing gardens"',
    "login",
    "Urlaub",
    "wing gardnier",
)
phrases = st.lists(st.sampled_from(WORDS), min_size=1, max_size=4).map(" ".join)
notes = st.tuples(st.sampled_from([OPEN, SECRET]), phrases, phrases, st.sampled_from(["en", "de", "ru"]))


def is_open(group):
    return group.author == OPEN.author


def answers(path, written, limit=2, lacked=None):
    with closing(new_database(path)) as db:
        db.execute("BEGIN")
        catalogue = Catalogue()
        for person in OPEN, SECRET:
            person.join(db)
        for number, (record, text) in enumerate(written):
            row = ingest(db, record, now=NOW).rowid
            add_document(db, row, record, public=True, text=text_stems(record.body, text))
            if number % 3 == 1:
                vocabulary.count_oldest_lists(db)
                catalogue.readable_subset(db, is_open)
        text_of = texts({record.id: text for record, text in written})
        readable = catalogue.readable_subset(db, is_open)
        matcher = MatcherFactory().for_subset(db, readable, text_of)
        among = None
        if lacked is not None:
            among = readable._replace(mask=np.zeros_like(readable.mask))
            among.mask[[stored.rowid for stored in get_records(db, lacked).values()]] = True
        asks = (m.Ask(bytes(16), words, (), (), (), 0, 1, limit, 0, 65536, 0, 1000) for words in QUERIES)
        return {ask.text: answer_query(matcher, ask, NOW, among=among)[0] for ask in asks}


@pytest.mark.slow
@pytest.mark.parametrize("few", [0, 500], ids=["large", "small"])
@examples(15, 100)
@given(st.lists(notes, min_size=4, max_size=12))
def test_homes_that_differ_only_in_unreadable_notes_answer_alike(few, drawn):
    written = [
        (author.record("note", Item(title, lang=lang, payload=text_payload(text)), time=NOW - number), text)
        for number, (author, title, text, lang) in enumerate([*drawn, (OPEN, "Birds", "A wing", "en")])
    ]
    with TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
        patch.setattr(restricted, "_MAX_SMALL_VIEW_DOCS", few)
        # So that a hidden word could take the place of a readable one.
        patch.setattr(vocabulary, "MAX_COMPLETIONS", 1)
        alone = answers(Path(folder, "alone.db"), [pair for pair in written if is_open(pair[0])])
        assert alone["wing"]
        assert answers(Path(folder, "mixed.db"), written) == alone


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_the_lacked_notes_get_the_scores_and_corrections_of_a_whole_answer(seed, tmp_path):
    random = Random(seed)
    written = []
    for number in range(8):
        title, text = (" ".join(random.sample(WORDS, count)) for count in (2, 4))
        item = Item(title, lang=random.choice(["en", "de"]), payload=text_payload(text))
        written.append((OPEN.record("note", item, time=NOW - number), text))
    lacked = {record.id for record, _ in written[:3]}
    whole = answers(tmp_path / "whole.db", written, limit=20)
    narrowed = answers(tmp_path / "narrowed.db", written, limit=20, lacked=lacked)
    # Compounds and codes are left out, since they are placed relative to the other hits.
    for words in ("wing", "gardens", "gard*", "gardenr", "wing -gard*", '"to be"', "wing gardnier"):
        expected = {hit.id: hit.detail for hit in whole[words] if hit.id in lacked}
        assert {hit.id: hit.detail for hit in narrowed[words]} == expected, words
    assert any(hit.detail.corrected for hit in narrowed["wing gardnier"] + narrowed["gardenr"])


def test_common_documents_are_the_compared_texts_that_are_fetched_unasked(db):
    OPEN.join(db)
    text = text_payload("Wings")
    instant = (NOW // 3_600_000 + 1) * 3_600_000
    records = {
        "note": OPEN.note("Note", payload=text, time=instant),
        "document": OPEN.note("Document", kind="file", payload=replace(text, type="application/pdf")),
        "film": OPEN.note("Film", kind="file", payload=replace(text, type="video/mp4")),
        "without content": OPEN.note("Title"),
        "expiring": OPEN.note("Expiring", payload=text, expires=instant),
        "dated after the instant": OPEN.note("Early", payload=text, time=instant + 1),
        "too long": OPEN.note("Long", payload=text),
        "stored later": OPEN.note("Late", payload=text),
    }
    rows = {name: ingest(db, record, now=instant - 1).rowid for name, record in records.items()}
    db.execute("UPDATE payload SET size = ? WHERE record = ?", (DOCUMENT_BYTES + 1, rows["too long"]))
    query = RowsQuery(instant, {OPEN.author: None}, {}, {}, PairKey(bytes(32)))
    match = Match(NOW, query, 0, number=1, last_serial=rows["stored later"] - 1)
    mask = Catalogue().common_documents(db, CommonTexts.of(match, {}, [OPEN.author]))
    assert [name for name, row in rows.items() if mask[row]] == ["note", "document"]


def test_a_reused_row_keeps_its_readers_in_each_snapshot(db, tmp_path):
    catalogue = Catalogue()
    for person in OPEN, SECRET:
        person.join(db)
    row = ingest(db, SECRET.note("Diary"), now=NOW).rowid
    with closing(open_database(tmp_path / "pkn.db")) as earlier:
        earlier.execute("BEGIN")
        assert not catalogue.readable_subset(earlier, is_open).mask[row]
        remove_records(db, [row])
        forget_deleted_rows(db)
        assert ingest(db, OPEN.note("Wings"), now=NOW).rowid == row
        assert catalogue.readable_subset(db, is_open).mask[row]
        assert not catalogue.readable_subset(earlier, is_open).mask[row]


def test_a_new_note_costs_an_answer_the_same_in_any_home(db):
    catalogue, costs = Catalogue(), []
    db.execute("BEGIN")
    OPEN.join(db)
    for size in 2, 60:
        for number in range(size):
            ingest(db, OPEN.note(f"Note {number} of {size}"), now=NOW)
        catalogue.readable_subset(db, is_open)
        row, steps = ingest(db, OPEN.note(f"New {size}"), now=NOW).rowid, list[int]()
        db.set_progress_handler(lambda steps=steps: steps.append(1), 1)
        assert catalogue.readable_subset(db, is_open).mask[row]
        db.set_progress_handler(None, 1)
        costs.append(len(steps))
    assert costs[1] <= costs[0]
