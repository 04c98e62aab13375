"""Messages of people who write one page at the same time."""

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


def _time(f: Fields, name: str) -> int:
    return f.integer(name, 0, limits.TIME_MOST)


def _sized(f: Fields, name: str, size: int, most: int) -> tuple[bytes, ...]:
    return tuple(checked_bytes(part, name, size, size) for part in listed(f, name, most))


def _writer(f: Fields) -> m.Contact:
    return m.Contact(DeviceId(f.bytes("device", KEY_BYTES)), AuthorId(f.bytes("author", KEY_BYTES)))


def _batch(value: Value) -> b.Batch:
    tab, seq, author, steps = checked_list(value, "batches", 4, 4)
    return b.Batch(
        checked_bytes(tab, "tab", b.TAB_BYTES, b.TAB_BYTES),
        checked_integer(seq, "seq", 1, b.MAX_SEQ),
        AuthorId(checked_bytes(author, "author", KEY_BYTES, KEY_BYTES)),
        checked_text(steps, "steps", b.MAX_STEP_BYTES, 0),
    )


def _batches(f: Fields) -> tuple[b.Batch, ...]:
    found = tuple(map(_batch, checked_list(f.take("batches"), "batches", 1, b.MAX_RUN_BATCHES)))
    if sum(one.size for one in found) > b.MAX_RUN_BYTES:
        raise BadField(f"batches: {b.MAX_RUN_BYTES} bytes of steps are allowed")
    return found


def _writing(f: Fields) -> m.Writing:
    circle = f.text("circle", limits.AUDIENCE_BYTES)
    return m.Writing(f.record("item"), circle, _writer(f), _time(f, "count"), flag(f, "left"))


def _write_writing(x: m.Writing) -> dict[str, Value]:
    return _write_writer(x) | {"circle": x.circle, "left": x.left}


def _write_writer(x: m.Writing | m.Cursor) -> dict[str, Value]:
    return {"item": CidLink(x.item), "device": x.writer.device, "author": x.writer.author, "count": x.count}


def _attend(f: Fields) -> m.Attend:
    path = tuple(map(DeviceId, _sized(f, "path", KEY_BYTES, b.MAX_HOPS)))
    return m.Attend(f.record("item"), _time(f, "since"), path, flag(f, "first"))


def _write_attend(x: m.Attend) -> dict[str, Value]:
    return {"item": CidLink(x.item), "since": x.since, "path": list(x.path), "first": x.first}


def _held(f: Fields) -> m.Held:
    key = f.optional_bytes("key", b.NAME_BYTES, b.NAME_BYTES) or b""
    return m.Held(
        f.record("item"), _time(f, "time"), key, _sized(f, "names", b.NAME_BYTES, b.MAX_SUMMARY_NAMES)
    )


def _write_held(x: m.Held) -> dict[str, Value]:
    fields: dict[str, Value] = {"item": CidLink(x.item), "time": x.time, "names": list(x.names)}
    return fields | {"key": x.key} if x.key else fields


def _begin(f: Fields) -> m.Begin:
    versions = checked_list(f.take("versions"), "versions", 1, limits.REPLACES)
    start = b.Start(
        tuple(checked_record(one, "versions") for one in versions),
        _time(f, "time"),
        f.text("title", limits.TITLE_BYTES),
        texts(listed(f, "tags", limits.TAGS), "tags", limits.TAGS, limits.TAG_BYTES),
        f.text("text", b.MAX_TEXT_BYTES, least=0),
    )
    return m.Begin(f.record("item"), start)


def _write_begin(x: m.Begin) -> dict[str, Value]:
    return {
        "item": CidLink(x.item),
        "versions": list(map(CidLink, x.start.versions)),
        "time": x.start.time,
        "title": x.start.title,
        "tags": list(x.start.tags),
        "text": x.start.text,
    }


def _steps(f: Fields) -> m.Steps:
    return m.Steps(f.record("item"), f.bytes("parent", b.NAME_BYTES), _batches(f))


def _write_steps(x: m.Steps | m.Submit) -> dict[str, Value]:
    batches: list[Value] = [[one.tab, one.seq, one.author, one.steps] for one in x.batches]
    return {"item": CidLink(x.item), "parent": x.parent, "batches": batches}


def _submit(f: Fields) -> m.Submit:
    run, hops = _steps(f), f.integer("hops", 0, b.MAX_HOPS)
    return m.Submit(run.item, f.bytes("tab", b.TAB_BYTES), run.parent, run.batches, hops)


def _write_submit(x: m.Submit) -> dict[str, Value]:
    return _write_steps(x) | {"tab": x.tab, "hops": x.hops}


def _cursor(f: Fields) -> m.Cursor:
    place = f.text("place", b.MAX_CURSOR_BYTES, least=0)
    return m.Cursor(f.record("item"), f.bytes("tab", b.TAB_BYTES), _writer(f), _time(f, "count"), place)


def _write_cursor(x: m.Cursor) -> dict[str, Value]:
    return _write_writer(x) | {"tab": x.tab, "place": x.place}


def _last_batch(value: Value) -> tuple[bytes, int]:
    tab, seq = checked_list(value, "tabs", 2, 2)
    return checked_bytes(tab, "tab", b.TAB_BYTES, b.TAB_BYTES), checked_integer(seq, "seq", 1, b.MAX_SEQ)


def _discarded(f: Fields) -> m.Discarded:
    tabs = checked_list(f.take("tabs"), "tabs", 1, b.MAX_DISCARDED_TABS)
    return m.Discarded(f.record("item"), tuple(map(_last_batch, tabs)))


def _write_discarded(x: m.Discarded) -> dict[str, Value]:
    return {"item": CidLink(x.item), "tabs": [[tab, seq] for tab, seq in x.tabs]}


LIVE: Table = (
    ("writing", Row(m.Writing, KIB, Stage.OPEN, _writing, _write_writing)),
    ("attend", Row(m.Attend, KIB, Stage.OPEN, _attend, _write_attend)),
    ("held", Row(m.Held, 16 * KIB, Stage.OPEN, _held, _write_held)),
    ("begin", Row(m.Begin, LARGEST_MESSAGE, Stage.OPEN, _begin, _write_begin)),
    ("steps", Row(m.Steps, LARGEST_MESSAGE, Stage.OPEN, _steps, _write_steps)),
    ("submit", Row(m.Submit, LARGEST_MESSAGE, Stage.OPEN, _submit, _write_submit)),
    ("cursor", Row(m.Cursor, KIB, Stage.OPEN, _cursor, _write_cursor)),
    ("discarded", Row(m.Discarded, 16 * KIB, Stage.OPEN, _discarded, _write_discarded)),
)
