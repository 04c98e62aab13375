"""The vectors of pages, and the readers of their fields under arbitrary values."""

import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.pages.rights import ItemContext
from pkn_protocol.pages.rules import compute_item_state
from pkn_protocol.records.batches import BATCH_FIELD, batch_of
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.codec import decode_record, verify_record
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.ids import cid_text, dag_cbor_cid, raw_cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.places import read_placement
from pkn_protocol.text.ancestry import run_merge
from pkn_protocol.text.merge import count_conflicts, merge_texts
from pknd.storage.store.records.deleting.seen_versions import read_seen
from tests.support.sizes import examples
from tests.vectors import pages

VECTORS = json.loads(Path(pages.__file__).with_suffix(".json").read_text("utf-8"))
_KINDS_AND_FIELDS = [*((kind, field) for kind, field, _, _ in pages.FIELDS), ("drop", "about")]
_LEAVES = st.one_of(
    st.booleans(),
    st.integers(-(2**53), 2**53),
    st.text("/.a0 é\n", max_size=70),
    st.sampled_from([0, 7, 8, 16, 32, 65]).map(bytes),
    st.sampled_from([CidLink(dag_cbor_cid(b"")), CidLink(dag_cbor_cid(b"a")), CidLink(raw_cid(b""))]),
)
_VALUES = st.recursive(
    _LEAVES, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.just("a"), inner), max_leaves=5
)


def field_of(record: Record, name: str) -> object:
    """Read a field as the program does. None means that it counts as absent."""
    if record.kind == "retraction":
        return read_seen(record)
    if record.kind == "place":
        return getattr(read_placement(record), name)
    if name == BATCH_FIELD:
        return batch_of(record)
    value = getattr(record.body if record.is_item else read_drop(record), name)
    return None if value is False or value == () else value


def test_the_file_is_up_to_date() -> None:
    assert pages.files() == VECTORS


@pytest.mark.parametrize("vector", VECTORS["states"], ids=lambda one: one["name"])
def test_records_give_their_state(vector: dict[str, Any]) -> None:
    records, texts = [decode_record(bytes.fromhex(one)) for one in vector["blocks"]], vector["texts"]
    known = ItemContext(
        None,
        None,
        lambda _: False,
        lambda record: record.author.hex() == VECTORS["admin"],
        lambda record: cid_text(record.id) in texts,
    )
    state, _ = compute_item_state(records[0].item_id, reversed(records), known)
    found = {
        "owner": state.owner and state.owner.hex(),
        "heads": list(map(cid_text, state.heads)),
        "merged": list(map(cid_text, state.text_merge.merged)),
        "beside": list(map(cid_text, state.text_merge.unmerged)),
        "text": run_merge(state.text_merge.plan, lambda cid: texts.get(cid_text(cid))).merged.text,
        "title": state.text_merge.title,
        "tags": list(state.text_merge.tags),
        "path": state.path,
        "rank": state.position.rank,
        "trashed": state.is_trashed,
        "hidden": state.is_hidden_from_readers,
        "level": state.level,
        "late": list(map(cid_text, state.late_versions)),
        "ended": state.ended,
    }
    assert found == {name: vector[name] for name in found}


@pytest.mark.parametrize("vector", VECTORS["merges"], ids=lambda one: one["name"])
def test_two_texts_give_their_merge(vector: dict[str, str]) -> None:
    merged = merge_texts(vector["base"], vector["older"], vector["newer"], ("", ""))
    assert (merged.text, merged.conflicts) == (vector["text"], count_conflicts(vector["text"]))


def test_a_malformed_field_counts_as_absent() -> None:
    for vector in VECTORS["fields"]:
        record = decode_record(bytes.fromhex(vector["block"]))
        verify_record(record)
        assert (field_of(record, vector["field"]) is not None) == vector["valid"], vector


@pytest.mark.slow
@examples(30, 600)
@given(_VALUES)
def test_no_value_of_a_field_breaks_a_record_or_its_state(value: Value) -> None:
    records = [decode_record(pages.with_field(*one, value).block) for one in _KINDS_AND_FIELDS]
    for record, (_, name) in zip(records, _KINDS_AND_FIELDS, strict=True):
        assert record.understood
        assert field_of(record, name) is not None or record.extra[name] == value
    known = ItemContext(None, None, lambda _: True, lambda _: True, lambda _: True)
    assert compute_item_state(records[0].item_id, records, known)[0].heads
