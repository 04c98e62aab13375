"""Writing and checking of the exported file of signatures that proves sign-offs (SPEC, Sign-offs).

Checking a file needs no key and no store.
"""

import json
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from hashlib import sha256
from itertools import zip_longest
from typing import Any

from pkn_protocol.chunks import split_bytes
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
from pkn_protocol.sign_offs.marks import parse_sign_off
from pkn_protocol.values import value_class

FORMAT = "pkn signatures 1"
PROOF_SUFFIX = ".jsonl"
MAX_CONTENT_BYTES = 32 * 1024 * 1024
"""Size limit of the signed content, since the file is made and checked in memory."""
MAX_FILE_BYTES = 8 * MAX_CONTENT_BYTES
"""Size limit of the whole file.

It is much larger than the content's limit, because JSON may write one control character as six bytes.
"""
_SIGNATURE_DOMAIN = b"pkn signatures v1\n"
_DIGEST_BYTES = 32
_LINE_DESCRIPTIONS = {
    "format": "the heading",
    "version": "the text or its version",
    "device": "the key of a computer",
}
_ALLOWED_LINE_FIELD_SETS = (
    {"version"},
    {"version", "text"},
    {"version", "content"},
    {"mark", "name"},
    {"device"},
)
_MAX_SHOWN_NAME_CHARS = 60


class BadProof(ValueError):
    """An invalid file of signatures. `line` is the number of the faulty line, counted from 1."""

    def __init__(self, line: int, problem: str) -> None:
        super().__init__(f"line {line}: {problem}")
        self.line = line


@value_class
class CheckedProof:
    """A file of signatures that passed the check, with the content of each of its versions."""

    file: CheckedFile
    contents: tuple[bytes, ...]


def proof_lines(
    versions: Sequence[tuple[Record, bytes | None]],
    marks: Sequence[Record],
    devices: Sequence[Record],
    names: Mapping[AuthorId, str],
) -> list[dict[str, str]]:
    """Build the lines of a file of signatures, each as the fields of a JSON object.

    The closing lines, which `seal_proof` adds, are not included.
    """
    return [
        {"format": FORMAT},
        *({"version": _to_base64(version.block), **_content_field(content)} for version, content in versions),
        *({"name": names.get(mark.author, ""), "mark": _to_base64(mark.block)} for mark in marks),
        *({"device": _to_base64(device.block)} for device in devices),
    ]


def seal_proof(
    lines: Sequence[Mapping[str, object]], *, exporter: AuthorId, name: str, key: SigningKey, time: int
) -> bytes:
    """Return the complete file: the given lines, a seal and the exporter's signature.

    The seal is a line that names the exporter and has the digest of each line before it.
    """
    encoded_lines = [_encode_line(line) for line in lines]
    digests = b"".join(sha256(line).digest() for line in encoded_lines)
    keys = {"exporter": _to_base64(exporter), "by": _to_base64(key.public)}
    seal = _encode_line({**keys, "name": name, "time": time, "digests": _to_base64(digests)})
    return b"".join(
        (*encoded_lines, seal, _encode_line({"signature": _to_base64(key.sign(_SIGNATURE_DOMAIN + seal))}))
    )


def check_proof(data: bytes) -> CheckedProof:
    """Check a file of signatures. Raises BadProof with the first line that is wrong."""
    *lines, rest = data.split(b"\n")
    lines = [line + b"\n" for line in lines] + ([rest] if rest else [])
    if lines and lines[0].endswith(b"\r\n"):
        raise BadProof(1, "the line ends were changed to CR LF, as by an editor or a mail program")
    seal = _check_seal(lines)
    body: list[dict[str, Any]] = []
    for number, line in enumerate(lines[:-2], 1):
        with _errors_at_line(number):
            body.append(dict(json.loads(line, object_pairs_hook=_reject_duplicate_keys)))
    if not body or body[0] != {"format": FORMAT}:
        raise BadProof(1, f"the format is not {FORMAT!r}; a newer pkn may know it")
    records = _verify_records(body)
    known_devices = {
        (record.author, record.body.device) for record in records.values() if isinstance(record.body, Device)
    }
    for number, record in records.items():
        if not isinstance(record.body, Device) and (record.author, record.by) not in known_devices:
            raise BadProof(number, "no line ties the computer that signed to its person")
    if (seal.exporter, seal.device_key) not in known_devices:
        raise BadProof(len(lines) - 1, "no line ties the exporter's computer to its person")
    versions = {number: record for number, record in records.items() if "version" in body[number - 1]}
    if not 1 <= len(versions) <= limits.REPLACES:
        raise BadProof(2, "a version is expected here")
    first_version = next(iter(versions.values()))
    version_ids = {version.id for version in versions.values()}
    texts = list[tuple[CheckedVersion, bytes]]()
    marks = list[CheckedMark]()
    for number, record in records.items():
        fields = body[number - 1]
        if "device" in fields:
            continue
        if (record.item_id, record.audience) != (first_version.item_id, first_version.audience):
            raise BadProof(number, "the record is of another page or team")
        with _errors_at_line(number):
            if number in versions:
                texts.append(_check_version(number, record, fields))
                continue
            sign_off = parse_sign_off(record)
            if sign_off is None or not (sign_off.starts_request or sign_off.mark in (READ, APPROVED)):
                raise BadProof(number, "the record is no signature")
            if set(sign_off.base) != version_ids:
                raise BadProof(number, f"the signature of {sign_off.signer!r} is on another version")
            key = did_key(record.author)
            name = _require_text(fields["name"])
            marks.append(CheckedMark(sign_off.mark, key, sign_off.signer, name, record.time, sign_off.due))
    circle = name_in(first_version.audience or "") or ""
    checked_versions = tuple(version for version, _ in texts)
    return CheckedProof(
        CheckedFile(circle, checked_versions, tuple(marks), did_key(seal.exporter), seal.name, seal.time),
        tuple(content for _, content in texts),
    )


@value_class
class _Seal:
    """The line that says who exported the file, with which device and when."""

    exporter: bytes
    device_key: bytes
    name: str
    time: int


def _check_seal(lines: Sequence[bytes]) -> _Seal:
    """Check the exporter's signature of the seal, and check each earlier line against the seal's digests."""
    last_number = max(len(lines), 1)
    with _errors_at_line(
        last_number, "the file does not end in the exporter's signature: it was changed or cut off"
    ):
        signature = _from_base64(json.loads(lines[-1])["signature"])
        if lines[-1] != _encode_line({"signature": _to_base64(signature)}):
            raise ValueError
    with _errors_at_line(
        max(last_number - 1, 1), "the exporter's seal was changed, or their signature in the next line"
    ):
        fields = json.loads(lines[-2])
        seal = _Seal(
            _from_base64(fields["exporter"]),
            _from_base64(fields["by"]),
            _require_text(fields["name"]),
            fields["time"],
        )
        digests = _from_base64(fields["digests"])
        has_valid_time = isinstance(seal.time, int) and 0 <= seal.time <= limits.TIME_MOST
        if not (has_valid_time and verify(seal.device_key, _SIGNATURE_DOMAIN + lines[-2], signature)):
            raise ValueError
    sealed_digests = split_bytes(digests, _DIGEST_BYTES)
    for number, (line, digest) in enumerate(zip_longest(lines[:-2], sealed_digests), 1):
        if line is None or (
            sha256(line).digest() != digest and sha256(line).digest() in sealed_digests[number:]
        ):
            raise BadProof(number, "a line that stood here was taken out")
        if sha256(line).digest() != digest:
            raise BadProof(number, f"{_describe_line(line)} was changed or added after the export")
    return seal


def _reject_duplicate_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Build a JSON object, but refuse duplicate keys.

    With a duplicate key, a person who reads the file could believe the value that was not checked.
    """
    if len(fields := dict(pairs)) < len(pairs):
        raise ValueError
    return fields


def _describe_line(line: bytes) -> str:
    try:
        fields = dict(json.loads(line))
    except ValueError, TypeError, RecursionError:
        return "this line"
    if "mark" in fields:
        return f"the name or signature of {str(fields.get('name'))[:_MAX_SHOWN_NAME_CHARS]!r}"
    return next(
        (description for key, description in _LINE_DESCRIPTIONS.items() if key in fields), "this line"
    )


def _verify_records(body: Sequence[Mapping[str, Any]]) -> dict[int, Record]:
    """Verify the record in each line except the first, and return the records by line number."""
    records: dict[int, Record] = {}
    seen_ids = set()
    for number, fields in enumerate(body[1:], 2):
        with _errors_at_line(number):
            [key] = fields.keys() & {"version", "mark", "device"}
            records[number] = record = decode_record(_from_base64(fields[key]))
            verify_record(record)
            is_well_formed = set(fields) in _ALLOWED_LINE_FIELD_SETS and (key == "device") == isinstance(
                record.body, Device
            )
            if not (is_well_formed and record.understood):
                raise ValueError
        if record.id in seen_ids:
            raise BadProof(number, "the record stands in the file twice")
        seen_ids.add(record.id)
    return records


def _check_version(number: int, version: Record, fields: Mapping[str, Any]) -> tuple[CheckedVersion, bytes]:
    if not isinstance(item := version.body, Item):
        raise BadProof(number, "the record is no version")
    content = (
        _require_text(fields["text"]).encode()
        if "text" in fields
        else _from_base64(fields.get("content", ""))
    )
    if item.payload is None:
        is_intact = not content
    else:
        leaves = [ManifestEntry(raw_cid(chunk), len(chunk)) for chunk in cut(content, key=item.payload.key)]
        is_intact = (len(content), build_tree(leaves)[0]) == (item.payload.size, item.payload.cid)
    if not is_intact:
        raise BadProof(number, "the text is not the one that its author signed")
    digest = sha256(content).hexdigest()
    author = did_key(version.author)
    return CheckedVersion(
        cid_text(version.id), item.title, author, version.time, len(content), digest
    ), content


@contextmanager
def _errors_at_line(number: int, problem: str = "this is no valid signed record") -> Iterator[None]:
    """Turn errors from malformed values inside the block into a `BadProof` for this line."""
    try:
        yield
    except BadProof:
        raise
    except ValueError, TypeError, LookupError, RecursionError, BadEncoding, RecordError:
        raise BadProof(number, problem) from None


def _content_field(content: bytes | None) -> dict[str, str]:
    try:
        return {} if content is None else {"text": content.decode()}
    except UnicodeDecodeError:
        return {"content": _to_base64(content or b"")}


def _encode_line(fields: Mapping[str, object]) -> bytes:
    return json.dumps(fields, ensure_ascii=False).encode() + b"\n"


def _to_base64(data: bytes) -> str:
    return b64encode(data).decode()


def _from_base64(value: object) -> bytes:
    return b64decode(_require_text(value), validate=True)


def _require_text(value: object) -> str:
    """Accept only a text that is valid Unicode."""
    if not isinstance(value, str):
        raise TypeError("a text is expected")
    return value.encode().decode()
