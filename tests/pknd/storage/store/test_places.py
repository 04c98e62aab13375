"""An item's folder follows from its versions, in whichever order they arrive."""

from __future__ import annotations

from contextlib import closing
from itertools import permutations

import pytest

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.model import Item
from pknd.storage.store.records.ingest import ingest
from pknd.storage.store.records.lookup import Filter
from pknd.storage.store.records.trees import TreeReader
from tests.support.empty_store import new_database
from tests.support.people import NOW, Person

ANNA, STRANGER = Person("Anna"), Person("Stranger")
YEAR = 365 * 86_400_000


def version(path, time, first=None, before=None, by=ANNA):
    later = {} if first is None else {"item": first.id, "replaces": ((before or first).id,)}
    return decode_record(by.record("page", Item(title="Leave", path=path), time=time, **later).block)


@pytest.fixture
def db(tmp_path):
    with closing(new_database(tmp_path / "pkn.db")) as opened:
        for one in (ANNA, STRANGER):
            ingest(opened, one.device_record(), now=NOW)
        yield opened


def tree_with(db, records):
    for record in records:
        ingest(db, record, now=NOW + YEAR)
    return TreeReader(db, Filter(now=NOW + YEAR), ANNA.author)


def test_a_move_outlasts_concurrent_edits_older_programs_and_wrong_clocks(db):
    for number, order in enumerate(permutations(range(4))):
        first = version("/hr", NOW + YEAR - number)
        moved = version("/people", NOW, first)
        records = [first, moved, version("/hr", NOW + 2, first), version(None, NOW + 1, first, moved)]
        foreign = version("/spam", NOW + 3, first, by=STRANGER)
        assert tree_with(db, [foreign, *(records[at] for at in order)]).counts("/") == {"/people": number + 1}


def test_odd_paths_of_peers_count_as_absent(db):
    odd = [
        "/..",
        "/a/../b",
        "a",
        "//a",
        "/a/",
        "/a\\b",
        "/a\nb",
        "/\u202ea",
        "/ a",
        "/a" * 33,
        "/" + "a" * 1024,
        7,
    ]
    records = [ANNA.record("note", Item(title="Odd"), extra={"path": path}) for path in odd]
    assert tree_with(db, [decode_record(one.block) for one in records]).counts("/") == {"/": len(odd)}


def test_subfolders_are_all_listed_as_people_sort_them(db):
    names = ["!", "2 x", "10 x", "a", "a b", "a-b", "a0", "Äpfel", "B", "日本"]
    tree = tree_with(db, [version(f"/é/{name}{end}", NOW) for name in names for end in ("", "/below")])
    assert tree.subfolders("/é") == names
    assert tree.subfolders("/") == ["é"]
