"""Encoding of the messages for live editing, in which several people write one page at the same time."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import (
    KEY_BYTES,
    KIB,
    LARGEST_MESSAGE,
    Row,
    Stage,
    Table,
    flag,
    listed,
    texts,
)
from pkn_protocol.live import batches as b
from pkn_protocol.records import limits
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
from pkn_protocol.records.ids import AuthorId, DeviceId


def _read_time(fields: Fields, name: str) -> int:
    return fields.integer(name, 0, limits.TIME_MOST)


def _read_fixed_size_list(fields: Fields, name: str, size: int, limit: int) -> tuple[bytes, ...]:
    return tuple(checked_bytes(part, name, size, size) for part in listed(fields, name, limit))


def _read_writer_contact(fields: Fields) -> m.Contact:
    return m.Contact(DeviceId(fields.bytes("device", KEY_BYTES)), AuthorId(fields.bytes("author", KEY_BYTES)))


def _read_batch(value: Value) -> b.Batch:
    tab, seq, author, steps = checked_list(value, "batches", 4, 4)
    return b.Batch(
        checked_bytes(tab, "tab", b.TAB_BYTES, b.TAB_BYTES),
        checked_integer(seq, "seq", 1, b.MAX_SEQ),
        AuthorId(checked_bytes(author, "author", KEY_BYTES, KEY_BYTES)),
        checked_text(steps, "steps", b.MAX_STEP_BYTES, 0),
    )


def _read_batches(fields: Fields) -> tuple[b.Batch, ...]:
    batches = tuple(map(_read_batch, checked_list(fields.take("batches"), "batches", 1, b.MAX_RUN_BATCHES)))
    if sum(batch.size for batch in batches) > b.MAX_RUN_BYTES:
        raise BadField(f"batches: {b.MAX_RUN_BYTES} bytes of steps are allowed")
    return batches


def _read_writing_message(fields: Fields) -> m.Writing:
    circle = fields.text("circle", limits.AUDIENCE_BYTES)
    return m.Writing(
        fields.record("item"),
        circle,
        _read_writer_contact(fields),
        _read_time(fields, "count"),
        flag(fields, "left"),
    )


def _write_writing_message(message: m.Writing) -> dict[str, Value]:
    return _write_item_and_writer(message) | {"circle": message.circle, "left": message.left}


def _write_item_and_writer(message: m.Writing | m.Cursor) -> dict[str, Value]:
    return {
        "item": CidLink(message.item),
        "device": message.writer.device,
        "author": message.writer.author,
        "count": message.count,
    }


def _read_attend_message(fields: Fields) -> m.Attend:
    path = tuple(map(DeviceId, _read_fixed_size_list(fields, "path", KEY_BYTES, b.MAX_HOPS)))
    return m.Attend(fields.record("item"), _read_time(fields, "since"), path, flag(fields, "first"))


def _write_attend_message(message: m.Attend) -> dict[str, Value]:
    return {
        "item": CidLink(message.item),
        "since": message.since,
        "path": list(message.path),
        "first": message.first,
    }


def _read_held_message(fields: Fields) -> m.Held:
    key = fields.optional_bytes("key", b.NAME_BYTES, b.NAME_BYTES) or b""
    return m.Held(
        fields.record("item"),
        _read_time(fields, "time"),
        key,
        _read_fixed_size_list(fields, "names", b.NAME_BYTES, b.MAX_SUMMARY_NAMES),
    )


def _write_held_message(message: m.Held) -> dict[str, Value]:
    fields: dict[str, Value] = {
        "item": CidLink(message.item),
        "time": message.time,
        "names": list(message.names),
    }
    return fields | {"key": message.key} if message.key else fields


def _read_begin_draft_message(fields: Fields) -> m.Begin:
    versions = checked_list(fields.take("versions"), "versions", 1, limits.REPLACES)
    start = b.DraftStart(
        tuple(checked_record(version, "versions") for version in versions),
        _read_time(fields, "time"),
        fields.text("title", limits.TITLE_BYTES),
        texts(listed(fields, "tags", limits.TAGS), "tags", limits.TAGS, limits.TAG_BYTES),
        fields.text("text", b.MAX_TEXT_BYTES, least=0),
    )
    return m.Begin(fields.record("item"), start)


def _write_begin_draft_message(message: m.Begin) -> dict[str, Value]:
    return {
        "item": CidLink(message.item),
        "versions": list(map(CidLink, message.start.versions)),
        "time": message.start.time,
        "title": message.start.title,
        "tags": list(message.start.tags),
        "text": message.start.text,
    }


def _read_steps_message(fields: Fields) -> m.Steps:
    return m.Steps(fields.record("item"), fields.bytes("parent", b.NAME_BYTES), _read_batches(fields))


def _write_steps_message(message: m.Steps | m.Submit) -> dict[str, Value]:
    batches: list[Value] = [[batch.tab, batch.seq, batch.author, batch.steps] for batch in message.batches]
    return {"item": CidLink(message.item), "parent": message.parent, "batches": batches}


def _read_submit_message(fields: Fields) -> m.Submit:
    steps = _read_steps_message(fields)
    hops = fields.integer("hops", 0, b.MAX_HOPS)
    return m.Submit(steps.item, fields.bytes("tab", b.TAB_BYTES), steps.parent, steps.batches, hops)


def _write_submit_message(message: m.Submit) -> dict[str, Value]:
    return _write_steps_message(message) | {"tab": message.tab, "hops": message.hops}


def _read_cursor_message(fields: Fields) -> m.Cursor:
    place = fields.text("place", b.MAX_CURSOR_BYTES, least=0)
    return m.Cursor(
        fields.record("item"),
        fields.bytes("tab", b.TAB_BYTES),
        _read_writer_contact(fields),
        _read_time(fields, "count"),
        place,
    )


def _write_cursor_message(message: m.Cursor) -> dict[str, Value]:
    return _write_item_and_writer(message) | {"tab": message.tab, "place": message.place}


def _read_last_batch(value: Value) -> tuple[bytes, int]:
    tab, seq = checked_list(value, "tabs", 2, 2)
    return checked_bytes(tab, "tab", b.TAB_BYTES, b.TAB_BYTES), checked_integer(seq, "seq", 1, b.MAX_SEQ)


def _read_discarded_message(fields: Fields) -> m.Discarded:
    tabs = checked_list(fields.take("tabs"), "tabs", 1, b.MAX_DISCARDED_TABS)
    return m.Discarded(fields.record("item"), tuple(map(_read_last_batch, tabs)))


def _write_discarded_message(message: m.Discarded) -> dict[str, Value]:
    return {"item": CidLink(message.item), "tabs": [[tab, seq] for tab, seq in message.tabs]}


LIVE: Table = (
    ("writing", Row(m.Writing, KIB, Stage.OPEN, _read_writing_message, _write_writing_message)),
    ("attend", Row(m.Attend, KIB, Stage.OPEN, _read_attend_message, _write_attend_message)),
    ("held", Row(m.Held, 16 * KIB, Stage.OPEN, _read_held_message, _write_held_message)),
    (
        "begin",
        Row(m.Begin, LARGEST_MESSAGE, Stage.OPEN, _read_begin_draft_message, _write_begin_draft_message),
    ),
    ("steps", Row(m.Steps, LARGEST_MESSAGE, Stage.OPEN, _read_steps_message, _write_steps_message)),
    ("submit", Row(m.Submit, LARGEST_MESSAGE, Stage.OPEN, _read_submit_message, _write_submit_message)),
    ("cursor", Row(m.Cursor, KIB, Stage.OPEN, _read_cursor_message, _write_cursor_message)),
    ("discarded", Row(m.Discarded, 16 * KIB, Stage.OPEN, _read_discarded_message, _write_discarded_message)),
)
