"""Readers and writers for the body fields of each record kind (SPEC, Records, Kinds)."""

from collections.abc import Callable, Iterable
from dataclasses import asdict
from operator import attrgetter
from typing import Any, NamedTuple

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records import limits
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import BadField, Fields, checked_link, checked_text
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, is_raw_cid, is_record_cid
from pkn_protocol.records.model import (
    ENDINGS,
    ITEM_KINDS,
    Body,
    Comment,
    Device,
    DeviceRetraction,
    Grant,
    Item,
    Payload,
    Profile,
    Quote,
    QuoteOccurrence,
    Rating,
    Referral,
    Retraction,
    Sealed,
    Setting,
    Share,
    Tagging,
    Unknown,
    Vector,
    Vouch,
)
from pkn_protocol.records.paths import is_rank, path_problem
from pkn_protocol.records.signing import SIGNATURE_BYTES
from pkn_protocol.records.targets import ENTRY_BYTES, HANDLE_BYTES

KEY_BYTES = 32
BOX_BYTES = 80
"""The size of a libsodium sealed box around a key: 32 bytes of ephemeral key, 16 of tag, 32 of ciphertext."""
TAG_BYTES = 16
NONCE_BYTES = 24
_GRANT_OWNER_FIELD = "!owner"
"""The field of a grant that names the circle's owner.

The `!` makes older programs disregard the whole record. If they ignored only the field, they would assume
that the granted key belongs to one of the sender's own circles.
"""
_STATUS_FIELD = "!status"
"""The field that makes a comment a progress report on a passed-on question.

The `!` makes older programs disregard the whole record. If they ignored only the field, they would show the
report as an answer.
"""
_NO_NAME = "z6Mk..."
"""The name in a profile with `unnamed`, since older programs refuse a profile without one.

It begins like a key, so they do not keep it as a petname.
"""
_FORMER_NAMES_FIELD_SIZES = range(HANDLE_BYTES, HANDLE_BYTES * limits.MAX_FORMER_NAMES + 1, HANDLE_BYTES)
_MAX_EARLIER_KEYS_BYTES = NONCE_BYTES + 32 * limits.EARLIER_KEYS + 16


def read_body(kind: str, fields: Fields) -> Body:
    """Read the body of a record of `kind`, and remove the body's fields from `fields`.

    For an unknown kind, `fields` stays unchanged.

    Raises:
        BadField: a field is missing or wrong.
    """
    reader = _BODY_READER_BY_KIND.get(kind)
    return Unknown() if reader is None else reader(fields)


def write_body(body: Body) -> dict[str, Value]:
    """Return a body's fields for encoding, without absent and empty ones."""
    return _BODY_WRITER_BY_TYPE[type(body)](body)


def read_payload(value: Value | None) -> Payload | None:
    if value is None:
        return None
    fields = Fields(value)
    media_type = fields.text("type", limits.MEDIA_TYPE_BYTES)
    size = fields.integer("size", 0, limits.PAYLOAD_BYTES)
    cid = checked_link(fields.take("cid"), "payload.cid")
    key = fields.optional_bytes("key", KEY_BYTES, KEY_BYTES)
    if fields.rest:
        raise BadField("payload: a field that is not known")
    if not (is_raw_cid(cid) or is_record_cid(cid)):
        raise BadField("payload.cid: a raw block or a manifest is expected")
    return Payload(media_type, size, cid, key)


def write_payload(payload: Payload) -> dict[str, Value]:
    value: dict[str, Value] = {"type": payload.type, "size": payload.size, "cid": CidLink(payload.cid)}
    if payload.key is not None:
        value["key"] = payload.key
    return value


def _read_item(fields: Fields) -> Item:
    values = {
        name: value
        for name, field in _ITEM_FIELDS.items()
        if name in fields.rest and (value := field.read(fields, name)) is not None
    }
    item = Item(fields.text("title", limits.TITLE_BYTES), **values)
    if item.sketch is not None and item.lang is None:
        raise BadField("lang: obligatory beside a sketch")
    return item


def _read_flag(fields: Fields, name: str) -> bool:
    return fields.rest.get(name) is True and fields.flag(name)


def _read_referral(item: Fields, name: str, max_bytes: int) -> Referral:
    fields = Fields(item.take(name) or {})
    return Referral(fields.text("asker", max_bytes), fields.text("readers", max_bytes))


def read_path(fields: Fields, name: str, max_bytes: int) -> str | None:
    path = fields.text(name, max_bytes)
    return None if path_problem(path) else path


def read_rank(fields: Fields, name: str, max_bytes: int) -> str | None:
    rank = fields.text(name, max_bytes)
    return rank if is_rank(rank) else None


def read_owner(fields: Fields) -> AuthorId | None:
    key = _read_lenient_bytes(fields, "owner", lambda size: size == KEY_BYTES)
    return None if key is None else AuthorId(key)


def read_ended(fields: Fields) -> str | None:
    return fields.text("ended", limits.NAME_BYTES) if fields.rest.get("ended") in ENDINGS else None


def read_time(fields: Fields, name: str) -> int | None:
    value = fields.rest.get(name)
    if type(value) is not int or not 0 <= value <= limits.TIME_MOST:
        return None
    fields.take(name)
    return value


def _is_speaker_hash_size(size: int) -> bool:
    return size == limits.SPEAKER_HASH_BYTES


def _read_lenient_bytes(fields: Fields, name: str, is_valid_size: Callable[[int], bool]) -> bytes | None:
    # Earlier programs accept any value here. One of another type or size stays an unknown field.
    value = fields.rest.get(name)
    if not isinstance(value, bytes) or not is_valid_size(len(value)):
        return None
    fields.take(name)
    return value


def _read_vectors(value: Value | None) -> tuple[Vector, ...]:
    if value is None:
        return ()
    fields = Fields(value)
    models = sorted(fields.rest)
    if not 1 <= len(models) <= limits.VECTORS:
        raise BadField(f"vectors: 1 to {limits.VECTORS} are allowed")
    return tuple(
        Vector(
            checked_text(model, "vectors", limits.MODEL_BYTES, 1), fields.bytes(model, 1, limits.VECTOR_BYTES)
        )
        for model in models
    )


def _write_item(body: Item) -> dict[str, Value]:
    fields: dict[str, Value] = {"title": body.title}
    for name, value, default in zip(_ITEM_FIELDS, _get_item_field_values(body), _ITEM_DEFAULTS, strict=True):
        if value != default:
            fields[name] = _ITEM_FIELDS[name].write(value)
    return fields


def inherited_fields(body: Item) -> dict[str, Any]:
    """Select the fields of a version that the next version inherits."""
    return {name: getattr(body, name) for name, field in _ITEM_FIELDS.items() if field.is_inherited}


def _read_comment(fields: Fields) -> Comment:
    return Comment(
        about=fields.record("about"),
        text=fields.text("text", limits.TEXT_BYTES),
        mentions=fields.added("mentions", Fields.authors, limits.MENTIONS) or (),
        base=fields.added("base", Fields.records, limits.REPLACES) or (),
        patch=_read_lenient_bytes(fields, "patch", lambda size: size > 0),
        mark=fields.added("mark", Fields.text, limits.NAME_BYTES),
        quote=fields.added("quote", _read_quote, limits.MAX_QUOTE_BYTES),
        onward=_read_flag(fields, "onward"),
        speaker=fields.added("speaker", Fields.text, limits.MAX_REFERRAL_NAME_BYTES),
        encloses=fields.added("encloses", lambda fields, name, _: fields.record(name), 0),
        introduces=_read_flag(fields, "introduces"),
        for_readers=_read_flag(fields, "for_readers"),
        via=fields.added("via", lambda fields, name, _: fields.record(name), 0),
        speaker_number=fields.added(
            "speaker_number",
            lambda fields, name, maximum: fields.integer(name, 1, maximum),
            limits.MAX_SPEAKER_NUMBER,
        ),
        speaker_hash=_read_lenient_bytes(fields, "speaker_hash", _is_speaker_hash_size),
        status=fields.added(_STATUS_FIELD, Fields.text, limits.NAME_BYTES),
        tells=fields.added("tells", _read_key, KEY_BYTES),
    )


def _read_key(fields: Fields, name: str, size: int) -> AuthorId:
    return AuthorId(fields.bytes(name, size, size))


def _read_quote(comment: Fields, name: str, max_bytes: int) -> Quote:
    fields = Fields(comment.take(name) or {})
    quoted_text = fields.text("exact", max_bytes)
    occurrence = None
    before, after = (fields.optional_text(key, limits.MAX_QUOTE_CONTEXT_BYTES) for key in ("before", "after"))
    if (count := fields.optional_integer("count", 2, limits.TIME_MOST)) is not None:
        duplicate_context_bytes = fields.integer("likeness", 0, 2 * limits.MAX_QUOTE_CONTEXT_BYTES)
        occurrence = QuoteOccurrence(fields.integer("index", 0, count - 1), count, duplicate_context_bytes)
    return Quote(quoted_text, before or "", after or "", occurrence)


def _write_quote(quote: Quote) -> dict[str, Value]:
    value = _omit_empty_fields(exact=quote.exact, before=quote.before, after=quote.after)
    if (occurrence := quote.twins) is not None:
        value |= {"index": occurrence.index, "count": occurrence.count, "likeness": occurrence.likeness}
    return value


def _write_comment(body: Comment) -> dict[str, Value]:
    fields: dict[str, Value] = {"about": CidLink(body.about), "text": body.text}
    if body.status is not None:
        fields[_STATUS_FIELD] = body.status
    return fields | _omit_empty_fields(
        mentions=list(body.mentions) or None,
        base=[CidLink(cid) for cid in body.base] or None,
        patch=body.patch,
        mark=body.mark,
        quote=None if body.quote is None else _write_quote(body.quote),
        onward=body.onward or None,
        speaker=body.speaker,
        encloses=None if body.encloses is None else CidLink(body.encloses),
        introduces=body.introduces or None,
        for_readers=body.for_readers or None,
        via=None if body.via is None else CidLink(body.via),
        speaker_number=body.speaker_number,
        speaker_hash=body.speaker_hash,
        tells=body.tells,
    )


def _read_profile(fields: Fields) -> Profile:
    name = fields.text("name", limits.NAME_BYTES)
    description = fields.optional_text("description", limits.DESCRIPTION_BYTES) or ""
    reset = fields.added("reset", lambda fields, key, most: fields.integer(key, 1, most), limits.TIME_MOST)
    is_unnamed = name == _NO_NAME and fields.added("unnamed", lambda fields, key, _: fields.flag(key), 0)
    return Profile("" if is_unnamed else name, description, reset or 0)


def _write_profile(body: Profile) -> dict[str, Value]:
    return _omit_empty_fields(
        name=body.name or _NO_NAME,
        description=body.description,
        reset=body.reset or None,
        unnamed=not body.name or None,
    )


def _read_retraction(fields: Fields) -> Retraction | DeviceRetraction:
    device = fields.optional_bytes("device", KEY_BYTES, KEY_BYTES)
    if device is None:
        return Retraction()
    return DeviceRetraction(DeviceId(device), read_payload(fields.take("payload")))


def _read_grant(fields: Fields) -> Grant:
    tag = fields.bytes("tag", TAG_BYTES)
    epoch = fields.bytes("epoch", KEY_BYTES)
    packed = fields.bytes("boxes", BOX_BYTES, BOX_BYTES * limits.GRANT_BOXES)
    if len(packed) % BOX_BYTES:
        raise BadField(f"boxes: a multiple of {BOX_BYTES} bytes is expected")
    boxes = tuple(split_bytes(packed, BOX_BYTES))
    sealed_earlier_keys = fields.optional_bytes("earlier", 1, _MAX_EARLIER_KEYS_BYTES) or b""
    part = fields.optional_integer("part", 1, 65535) or 0
    owner = fields.optional_bytes(_GRANT_OWNER_FIELD, KEY_BYTES, KEY_BYTES)
    return Grant(tag, epoch, boxes, sealed_earlier_keys, part, None if owner is None else AuthorId(owner))


def _write_grant(body: Body) -> dict[str, Value]:
    assert isinstance(body, Grant)  # noqa: S101
    fields: dict[str, Value] = {"tag": body.tag, "epoch": body.epoch, "boxes": b"".join(body.boxes)}
    if body.earlier:
        fields["earlier"] = body.earlier
    if body.part:
        fields["part"] = body.part
    if body.owner is not None:
        fields[_GRANT_OWNER_FIELD] = body.owner
    return fields


def _omit_empty_fields(**fields: Value | None) -> dict[str, Value]:
    return {name: value for name, value in fields.items() if value is not None and value != ""}


class _FieldCodec(NamedTuple):
    """The codec of an item's optional field. `read` returns None for a value that counts as absent."""

    read: Callable[[Fields, str], Any]
    write: Callable[[Any], Value] = lambda value: value
    is_inherited: bool = False


def _text_codec(max_bytes: int) -> _FieldCodec:
    return _FieldCodec(lambda fields, name: fields.optional_text(name, max_bytes))


def _bytes_codec(is_valid_size: Callable[[int], bool]) -> _FieldCodec:
    return _FieldCodec(lambda fields, name: _read_lenient_bytes(fields, name, is_valid_size))


def _lenient_reader(
    read: Callable[[Fields, str, int], object], limit: int = 0
) -> Callable[[Fields, str], Any]:
    return lambda fields, name: fields.added(name, read, limit)


def _write_links(ids: Iterable[Cid]) -> Value:
    return [CidLink(cid) for cid in ids]


_ITEM_FIELDS = {
    "tags": _FieldCodec(lambda fields, name: fields.texts(name, limits.TAGS, limits.TAG_BYTES), list),
    "lang": _text_codec(limits.LANG_BYTES),
    "excerpt": _text_codec(limits.EXCERPT_BYTES),
    "sketch": _FieldCodec(lambda fields, name: fields.optional_bytes(name, 1, limits.SKETCH_BYTES)),
    "payload": _FieldCodec(lambda fields, name: read_payload(fields.take(name)), write_payload),
    "derived_from": _FieldCodec(Fields.optional_record, CidLink, is_inherited=True),
    "links": _FieldCodec(lambda fields, name: fields.records(name, limits.LINKS), _write_links),
    "url": _text_codec(limits.URL_BYTES),
    "name": _text_codec(limits.NAME_BYTES),
    "vectors": _FieldCodec(
        lambda fields, name: _read_vectors(fields.take(name)),
        lambda vectors: {vector.model: vector.data for vector in vectors},
    ),
    "page_sketch": _bytes_codec(lambda _: True),
    "targets": _bytes_codec(lambda size: size % ENTRY_BYTES == 0),
    "handle": _bytes_codec(lambda size: size == HANDLE_BYTES),
    "path": _FieldCodec(_lenient_reader(read_path, limits.PATH_BYTES)),
    "was": _FieldCodec(_lenient_reader(Fields.records, limits.EARLIER_ITEMS), _write_links),
    "annex": _FieldCodec(
        _lenient_reader(lambda fields, name, _: fields.record(name)), CidLink, is_inherited=True
    ),
    "mentions": _FieldCodec(_lenient_reader(Fields.authors, limits.MENTIONS), list),
    "editors": _FieldCodec(_lenient_reader(Fields.text, limits.NAME_BYTES)),
    "owner": _FieldCodec(lambda fields, _: read_owner(fields)),
    "formerly": _bytes_codec(lambda size: size in _FORMER_NAMES_FIELD_SIZES),
    "rank": _FieldCodec(_lenient_reader(read_rank, limits.MAX_RANK_BYTES)),
    "placed": _FieldCodec(read_time),
    "source": _bytes_codec(lambda size: size == HANDLE_BYTES),
    "joined": _FieldCodec(_read_flag),
    "writers": _FieldCodec(_lenient_reader(Fields.authors, limits.MAX_CO_WRITERS), list),
    "draft": _bytes_codec(lambda size: size in limits.DRAFT_FIELD_SIZES),
    "cleaned": _FieldCodec(read_time),
    "ended": _FieldCodec(lambda fields, _: read_ended(fields)),
    "copied": _FieldCodec(_read_flag),
    "onward": _FieldCodec(_read_flag, is_inherited=True),
    "relays": _FieldCodec(_read_flag, is_inherited=True),
    "feed": _FieldCodec(_lenient_reader(Fields.text, limits.NAME_BYTES), is_inherited=True),
    "own_title": _FieldCodec(_read_flag, is_inherited=True),
    "episode": _FieldCodec(
        lambda fields, name: _read_lenient_bytes(fields, name, lambda size: size == limits.EPISODE_BYTES),
        is_inherited=True,
    ),
    "duration": _FieldCodec(read_time),
    "referral": _FieldCodec(
        _lenient_reader(_read_referral, limits.MAX_REFERRAL_NAME_BYTES), asdict, is_inherited=True
    ),
    "answers": _FieldCodec(
        _lenient_reader(lambda fields, name, _: fields.record(name)), CidLink, is_inherited=True
    ),
    "speaker": _FieldCodec(_lenient_reader(Fields.text, limits.MAX_REFERRAL_NAME_BYTES), is_inherited=True),
    "speaker_hash": _bytes_codec(_is_speaker_hash_size)._replace(is_inherited=True),
}
"""The codec for each attribute of `Item` except the title.

An attribute that has its default value is left out of the record.
"""
_get_item_field_values = attrgetter(*_ITEM_FIELDS)
_ITEM_DEFAULTS = _get_item_field_values(Item(""))

_BODY_READER_BY_KIND: dict[str, Callable[[Fields], Body]] = {
    **dict.fromkeys(ITEM_KINDS, _read_item),
    "comment": _read_comment,
    "rating": lambda fields: Rating(fields.record("about"), fields.integer("value", 1, 5)),
    "tagging": lambda fields: Tagging(
        fields.record("about"), fields.texts("tags", limits.TAGS, limits.TAG_BYTES)
    ),
    "share": lambda fields: Share(
        fields.record("about"), fields.optional_text("note", limits.TEXT_BYTES) or ""
    ),
    "retraction": _read_retraction,
    "profile": _read_profile,
    "vouch": lambda fields: Vouch(AuthorId(fields.bytes("person", KEY_BYTES)), fields.flag("vouched")),
    "device": lambda fields: Device(
        DeviceId(fields.bytes("device", KEY_BYTES)),
        fields.text("name", limits.NAME_BYTES),
        fields.bytes("countersig", SIGNATURE_BYTES),
    ),
    "setting": lambda fields: Setting(
        fields.text("key", limits.SETTING_KEY_BYTES), fields.bytes("value", 0, limits.SETTING_VALUE_BYTES)
    ),
    "grant": _read_grant,
    "sealed": lambda fields: Sealed(
        fields.bytes("tag", TAG_BYTES),
        fields.bytes("nonce", NONCE_BYTES),
        fields.bytes("commitment", KEY_BYTES),
        fields.bytes("box", 17, limits.RECORD_BYTES),
    ),
}

_BODY_WRITER_BY_TYPE: dict[type, Callable[..., dict[str, Value]]] = {
    Item: _write_item,
    Comment: _write_comment,
    Rating: lambda body: {"about": CidLink(body.about), "value": body.value},
    Tagging: lambda body: {"about": CidLink(body.about), "tags": list(body.tags)},
    Share: lambda body: _omit_empty_fields(about=CidLink(body.about), note=body.note),
    Retraction: lambda body: {},
    DeviceRetraction: lambda body: _omit_empty_fields(
        device=body.device, payload=None if body.remaining is None else write_payload(body.remaining)
    ),
    Profile: _write_profile,
    Vouch: lambda body: {"person": body.person, "vouched": body.vouched},
    Device: lambda body: {"device": body.device, "name": body.name, "countersig": body.countersignature},
    Setting: lambda body: {"key": body.key, "value": body.value},
    Grant: _write_grant,
    Sealed: lambda body: {
        "tag": body.tag,
        "nonce": body.nonce,
        "commitment": body.commitment,
        "box": body.box,
    },
    Unknown: lambda body: {},
}
