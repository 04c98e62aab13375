"""Writing and checking of the file of signatures (SPEC, Sign-offs). The check needs no key and no store."""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from hashlib import sha256
from itertools import zip_longest
from typing import Any

from pkn_protocol.control.sign_offs import APPROVED, READ, CheckedFile, CheckedMark, CheckedVersion
from pkn_protocol.records import limits
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.codec import decode_record, verify_record
from pkn_protocol.records.fields import RecordError
from pkn_protocol.records.ids import AuthorId, cid_text, did_key, raw_cid
from pkn_protocol.records.model import Device, Item, Record
from pkn_protocol.records.payload import ManifestEntry, build_tree, cut
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.signing import SigningKey, verify
from pkn_protocol.sign_offs.marks import sign_off_of
from pkn_protocol.values import value_class

FORMAT = "pkn signatures 1"
SUFFIX = ".jsonl"
MAX_CONTENT_BYTES = 32 * 1024 * 1024
"""The file is made and checked in memory."""
MAX_FILE_BYTES = 8 * MAX_CONTENT_BYTES
"""JSON writes a control character as six bytes."""
_DOMAIN = b"pkn signatures v1\n"
_DIGEST_BYTES = 32
_LINES = {"format": "the heading", "version": "the text or its version", "device": "the key of a machine"}
_KEYS = ({"version"}, {"version", "text"}, {"version", "content"}, {"mark", "name"}, {"device"})
_NAME_CHARS = 60


class BadProof(ValueError):
    """Failure of the check at a `line`, counted from 1."""

    def __init__(self, line: int, problem: str) -> None:
        super().__init__(f"line {line}: {problem}")
        self.line = line


@value_class
class Proven:
    """The result of a check, with the content of each version."""

    file: CheckedFile
    contents: tuple[bytes, ...]


def proof_lines(
    versions: Sequence[tuple[Record, bytes | None]],
    marks: Sequence[Record],
    devices: Sequence[Record],
    names: Mapping[AuthorId, str],
) -> list[dict[str, str]]:
    """List the lines before the seal."""
    return [
        {"format": FORMAT},
        *({"version": _text(one.block), **_content_field(content)} for one, content in versions),
        *({"name": names.get(one.author, ""), "mark": _text(one.block)} for one in marks),
        *({"device": _text(one.block)} for one in devices),
    ]


def sealed_proof(
    lines: Sequence[Mapping[str, object]], *, exporter: AuthorId, name: str, key: SigningKey, time: int
) -> bytes:
    """Write the file, signed by the exporter's device."""
    written = [_line(one) for one in lines]
    digests = b"".join(sha256(one).digest() for one in written)
    keys = {"exporter": _text(exporter), "by": _text(key.public)}
    seal = _line({**keys, "name": name, "time": time, "digests": _text(digests)})
    return b"".join((*written, seal, _line({"signature": _text(key.sign(_DOMAIN + seal))})))


def check_proof(data: bytes) -> Proven:
    """Check a file of signatures. Raises BadProof with the first line that is wrong."""
    *lines, rest = data.split(b"\n")
    lines = [one + b"\n" for one in lines] + ([rest] if rest else [])
    if lines and lines[0].endswith(b"\r\n"):
        raise BadProof(1, "the line ends were changed to CR LF, as by an editor or a mail program")
    seal = _checked_seal(lines)
    body: list[dict[str, Any]] = []
    for number, line in enumerate(lines[:-2], 1):
        with _at(number):
            body.append(dict(json.loads(line, object_pairs_hook=_once)))
    if not body or body[0] != {"format": FORMAT}:
        raise BadProof(1, f"the format is not {FORMAT!r}; a newer pkn may know it")
    records = _records(body)
    joined = {(one.author, one.body.device) for one in records.values() if isinstance(one.body, Device)}
    for number, one in records.items():
        if not isinstance(one.body, Device) and (one.author, one.by) not in joined:
            raise BadProof(number, "no line ties the machine that signed to its person")
    if (seal.exporter, seal.by) not in joined:
        raise BadProof(len(lines) - 1, "no line ties the exporter's machine to its person")
    versions = {number: one for number, one in records.items() if "version" in body[number - 1]}
    if not 1 <= len(versions) <= limits.REPLACES:
        raise BadProof(2, "a version is expected here")
    first, ids = next(iter(versions.values())), {one.id for one in versions.values()}
    texts, marks = list[tuple[CheckedVersion, bytes]](), list[CheckedMark]()
    for number, one in records.items():
        fields = body[number - 1]
        if "device" in fields:
            continue
        if (one.item_id, one.audience) != (first.item_id, first.audience):
            raise BadProof(number, "the record is of another page or team")
        with _at(number):
            if number in versions:
                texts.append(_checked_version(number, one, fields))
                continue
            said = sign_off_of(one)
            if said is None or not (said.is_first or said.mark in (READ, APPROVED)):
                raise BadProof(number, "the record is no signature")
            if set(said.base) != ids:
                raise BadProof(number, f"the signature of {said.signer!r} is on another version")
            key, name = did_key(one.author), _name(fields["name"])
            marks.append(CheckedMark(said.mark, key, said.signer, name, one.time, said.due))
    circle, described = name_in(first.audience or "") or "", tuple(one for one, _ in texts)
    return Proven(
        CheckedFile(circle, described, tuple(marks), did_key(seal.exporter), seal.name, seal.time),
        tuple(content for _, content in texts),
    )


@value_class
class _Seal:
    exporter: bytes
    by: bytes
    name: str
    time: int


def _checked_seal(lines: Sequence[bytes]) -> _Seal:
    """Check the exporter's signature, and compare each line with the digest that it covers."""
    last = max(len(lines), 1)
    with _at(last, "the file does not end in the exporter's signature: it was changed or cut off"):
        signature = _bytes(json.loads(lines[-1])["signature"])
        if lines[-1] != _line({"signature": _text(signature)}):
            raise ValueError
    with _at(max(last - 1, 1), "the exporter's seal was changed, or their signature in the next line"):
        fields = json.loads(lines[-2])
        seal = _Seal(_bytes(fields["exporter"]), _bytes(fields["by"]), _name(fields["name"]), fields["time"])
        digests = _bytes(fields["digests"])
        is_timed = isinstance(seal.time, int) and 0 <= seal.time <= limits.TIME_MOST
        if not (is_timed and verify(seal.by, _DOMAIN + lines[-2], signature)):
            raise ValueError
    sealed = [digests[at : at + _DIGEST_BYTES] for at in range(0, len(digests), _DIGEST_BYTES)]
    for number, (line, digest) in enumerate(zip_longest(lines[:-2], sealed), 1):
        if line is None or (sha256(line).digest() != digest and sha256(line).digest() in sealed[number:]):
            raise BadProof(number, "a line that stood here was taken out")
        if sha256(line).digest() != digest:
            raise BadProof(number, f"{_called(line)} was changed or added after the export")
    return seal


def _once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Refuse a key that stands twice. A person who reads the file could believe the unchecked value."""
    if len(fields := dict(pairs)) < len(pairs):
        raise ValueError
    return fields


def _called(line: bytes) -> str:
    try:
        fields = dict(json.loads(line))
    except (ValueError, TypeError, RecursionError):
        return "this line"
    if "mark" in fields:
        return f"the name or signature of {str(fields.get('name'))[:_NAME_CHARS]!r}"
    return next((words for key, words in _LINES.items() if key in fields), "this line")


def _records(body: Sequence[Mapping[str, Any]]) -> dict[int, Record]:
    """Verify the record of each line after the first, and map the lines' numbers to them."""
    found: dict[int, Record] = {}
    ids = set()
    for number, fields in enumerate(body[1:], 2):
        with _at(number):
            [key] = fields.keys() & {"version", "mark", "device"}
            found[number] = record = decode_record(_bytes(fields[key]))
            verify_record(record)
            is_fitting = set(fields) in _KEYS and (key == "device") == isinstance(record.body, Device)
            if not (is_fitting and record.understood):
                raise ValueError
        if record.id in ids:
            raise BadProof(number, "the record stands in the file twice")
        ids.add(record.id)
    return found


def _checked_version(number: int, version: Record, fields: Mapping[str, Any]) -> tuple[CheckedVersion, bytes]:
    if not isinstance(item := version.body, Item):
        raise BadProof(number, "the record is no version")
    content = _name(fields["text"]).encode() if "text" in fields else _bytes(fields.get("content", ""))
    if item.payload is None:
        fits = not content
    else:
        leaves = [ManifestEntry(raw_cid(one), len(one)) for one in cut(content, key=item.payload.key)]
        fits = (len(content), build_tree(leaves)[0]) == (item.payload.size, item.payload.cid)
    if not fits:
        raise BadProof(number, "the text is not the one that its author signed")
    digest, author = sha256(content).hexdigest(), did_key(version.author)
    return CheckedVersion(
        cid_text(version.id), item.title, author, version.time, len(content), digest
    ), content


@contextmanager
def _at(number: int, problem: str = "this is no valid signed record") -> Iterator[None]:
    """Turn any malformed value into the failure of a line."""
    try:
        yield
    except BadProof:
        raise
    except (ValueError, TypeError, LookupError, RecursionError, BadEncoding, RecordError):
        raise BadProof(number, problem) from None


def _content_field(content: bytes | None) -> dict[str, str]:
    try:
        return {} if content is None else {"text": content.decode()}
    except UnicodeDecodeError:
        return {"content": _text(content or b"")}


def _line(fields: Mapping[str, object]) -> bytes:
    return json.dumps(fields, ensure_ascii=False).encode() + b"\n"


def _text(data: bytes) -> str:
    return b64encode(data).decode()


def _bytes(value: object) -> bytes:
    return b64decode(_name(value), validate=True)


def _name(value: object) -> str:
    """Accept only a text that is valid Unicode."""
    if not isinstance(value, str):
        raise TypeError("a text is expected")
    return value.encode().decode()
