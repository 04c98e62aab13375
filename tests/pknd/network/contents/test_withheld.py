"""When a text counts as withheld by its author."""

import sqlite3

import pytest

from pkn_protocol.records.ids import Cid, raw_cid
from pkn_protocol.records.model import Payload
from pknd.network.contents import undelivered_texts
from pknd.network.contents.undelivered_texts import STRIKE_LIMIT, UndeliveredTexts, find_resolved_records
from pknd.storage.store.contents.blocks import set_complete
from pknd.storage.store.records.admission.ingest import ingest
from tests.support.people import NOW, Person

MINUTE, HOUR = 60.0, 3600.0


def record(number: int) -> Cid:
    return raw_cid(number.to_bytes(4, "big"))


def test_it_takes_several_answers_some_time_apart() -> None:
    asked = UndeliveredTexts(MINUTE)
    for number in range(STRIKE_LIMIT):
        assert asked.demoted_records == {}
        for later in (0.0, 1.0, MINUTE - 1):
            asked.record_absence(record(7), 70, number * MINUTE + later)
    assert asked.demoted_records == {70: record(7)}


def test_what_its_author_contradicts_is_withheld_at_once_and_until_it_comes() -> None:
    asked = UndeliveredTexts(MINUTE)
    asked.record_contradiction(record(7), 70, 0.0)
    before = asked.demoted_records
    asked.forget({record(8)})
    assert asked.demoted_records is before == {70: record(7)}
    asked.forget({record(7)})
    assert asked.demoted_records == {}
    asked.record_absence(record(7), 70, MINUTE)
    assert asked.demoted_records == {}


def test_a_record_that_comes_back_in_another_row_leaves_the_old_one() -> None:
    asked = UndeliveredTexts(MINUTE)
    asked.record_contradiction(record(7), 70, 0.0)
    asked.record_contradiction(record(7), 71, 1.0)
    assert asked.demoted_records == {71: record(7)}


def test_a_row_that_was_given_to_another_record_is_that_ones() -> None:
    asked = UndeliveredTexts(MINUTE)
    asked.record_contradiction(record(7), 70, 0.0)
    asked.record_contradiction(record(8), 70, 1.0)
    asked.forget({record(7)})
    assert asked.demoted_records == {70: record(8)}


def test_where_there_is_no_room_only_what_was_not_asked_for_lately_makes_some(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(undelivered_texts, "MAX_TRACKED_RECORDS", 3)
    asked = UndeliveredTexts(MINUTE)
    # More than there is room for, in turn: they do not push each other out before any has all its rounds.
    for number in range(STRIKE_LIMIT):
        for one in range(1, 6):
            asked.record_absence(record(one), one, number * MINUTE)
    assert asked.demoted_records == {one: record(one) for one in (1, 2, 3)}


def test_what_was_forgotten_for_want_of_room_begins_anew(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(undelivered_texts, "MAX_TRACKED_RECORDS", 3)
    asked = UndeliveredTexts(MINUTE)
    for number in range(STRIKE_LIMIT - 1):
        asked.record_absence(record(0), 9, number * MINUTE)
    for one in range(1, 4):
        asked.record_absence(record(one), one, STRIKE_LIMIT * MINUTE + HOUR)
    asked.record_absence(record(0), 9, STRIKE_LIMIT * MINUTE + 3 * HOUR)
    assert asked.demoted_records == {}


def test_rows_of_others_and_texts_that_came_are_forgotten(db: sqlite3.Connection, anna: Person) -> None:
    anna.join(db)
    noted, payload = {}, Payload("text/plain", 9, raw_cid(b"some text"))
    for number in range(3):
        note = anna.note(f"N{number}", time=NOW + number, payload=payload)
        noted[ingest(db, note, now=NOW).rowid] = note.id
    _, came, gone = noted
    set_complete(db, came)
    assert find_resolved_records(db, {**noted, gone: record(7)}) == {noted[came], record(7)}
