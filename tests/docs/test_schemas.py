"""The schemas of SPEC describe what this program writes, and nothing that it refuses."""

import json
import re
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.codec import Stage, decode_message, encode_message
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.records.cbor import decode, encode
from pkn_protocol.teams.changes import (
    Act,
    Add,
    Follows,
    Former,
    GuestRequest,
    Key,
    Link,
    Merge,
    OldEpoch,
    Remove,
    Rename,
)
from tests.docs.cddl import Mismatch, Schema
from tests.protocol.teams.history import CIRCLE, Machine
from tests.support.messages import HANDSHAKE, OPEN
from tests.support.record_limits import TAKEN_AND_REFUSED, block

ROOT = Path(__file__).resolve().parents[2]
MESSAGES, RECORDS = (
    (ROOT / "docs/spec" / name).read_text("utf-8") for name in ("messages.cddl", "records.cddl")
)
MAX_BYTES = 2**20
EDGES = (
    *(2**bits + more for bits in (0, 2, 8, 10, 16, 24, 32, 40, 48) for more in (-1, 0, 1)),
    *(kind(size) for kind in (bytes, "t".__mul__) for size in (0, 1, 8, 16, 32, 33, 64, 65, 256, 257)),
)
PACKED = {"a", "d", "data", "form", "rows"}
"""Fields of several things one after another, whose size depends on more than a schema can say."""


def vectors(name: str) -> Any:
    return json.loads((ROOT / "tests/vectors" / name).read_text("utf-8"))


schema = cache(Schema)


def check_message(frame: bytes) -> None:
    fields = decode(frame, most_bytes=MAX_BYTES)
    found = re.search(rf'^([\w-]+) = {{ t: "{fields["t"]}"', MESSAGES, re.MULTILINE)  # type: ignore[call-overload,index]
    assert found, f"no rule for {fields}"
    schema(MESSAGES).validate(found[1], frame)


def check_record(written: bytes) -> None:
    fields: Any = decode(written, most_bytes=MAX_BYTES)
    rules = re.findall(rf'^([\w-]+) = {{ kind: (?:"\w+" / )*"{fields["kind"]}"', RECORDS, re.MULTILINE)
    rule = rules[-1 if "device" in fields else 0] if rules else "unknown-record"
    schema(RECORDS).validate(rule, written)


def written(message: m.Message) -> bytes:
    requests = (
        m.Ping,
        m.Fetch,
        m.Have,
        m.Get,
        m.Arrived,
        m.Ask,
        m.Join,
        m.Seat,
        m.Host,
        m.Changed,
        m.Pull,
        m.Introduce,
        m.Meet,
        m.Relay,
        m.Come,
        m.ParcelRequest,
    )
    request = 3 if isinstance(message, requests) else None
    reply = (
        3
        if isinstance(
            message,
            m.Pong
            | m.Records
            | m.Holds
            | m.Blocks
            | m.Answers
            | m.Unsupported
            | m.Joined
            | m.Hosted
            | m.Changes
            | m.Arranged
            | m.ParcelList
            | m.Done,
        )
        else None
    )
    return encode_message(m.Envelope(message, request, reply))


def is_taken(frame: bytes, judge: Callable[[bytes], object]) -> bool:
    try:
        judge(frame)
    except ChannelError, Mismatch:
        return False
    return True


@pytest.mark.slow
@pytest.mark.parametrize("message", [*HANDSHAKE, *OPEN], ids=lambda message: type(message).__name__)
def test_messages_and_their_limits_are_as_the_schema_says(message: m.Message) -> None:
    stage = Stage.HANDSHAKE if message in HANDSHAKE else Stage.OPEN
    frame = written(message)
    check_message(frame)
    fields: Any = decode(frame, most_bytes=MAX_BYTES)
    for name in fields.keys() - PACKED - {"t"}:
        for edge in EDGES:
            if type(edge) is type(fields[name]):
                changed = encode({**fields, name: edge})
                by_code = is_taken(changed, lambda frame: decode_message(frame, stage))
                assert is_taken(changed, check_message) == by_code, (name, edge)


@pytest.mark.slow
def test_messages_have_the_sizes_of_the_chapter() -> None:
    chapter = (ROOT / "docs/spec/channel.md").read_text("utf-8")
    rows = re.findall(r"^\| `(\w+)` \| [a-z]* ?\| (\d+) \|", chapter, re.MULTILINE)
    assert {name for name, _ in rows} == set(re.findall(r'{ t: "(\w+)"', MESSAGES))
    for name, most in rows:
        for size, is_too_large in ((int(most), False), (int(most) + 1, True)):
            [frame] = (
                frame
                for pad in range(size - 30, size)
                if len(frame := encode({"t": name, "pad": bytes(pad)})) == size
            )
            # Nothing is allowed at both stages, so each is refused, the larger one for its size.
            with pytest.raises(ChannelError) as refused:
                decode_message(frame, Stage.HANDSHAKE | Stage.OPEN)
            assert (refused.value.code is CloseCode.TOO_LARGE) == is_too_large, name


def frames(value: Any) -> Iterator[bytes]:
    """All frames in a vector file, which are the maps with a type."""
    if isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield from frames(part)
    elif isinstance(value, str) and re.fullmatch(r"a[1-9a-f](?:..)*6174(?:..)*", value):
        yield bytes.fromhex(value)


def test_the_vectors_are_as_the_schema_says() -> None:
    channel = vectors("channel.json")
    written_down = [
        channel["messages"],
        channel["also_read"],
        channel["handshake"],
        vectors("reconciliation.json")["comparison"]["frames"],
        vectors("connection.json")["frames"],
    ]
    for frame in frames(written_down):
        check_message(frame)
    circles, recovery = vectors("circles.json"), vectors("recovery.json")
    records = [*(vector["block"] for vector in vectors("records-valid.json")), recovery["block"]]
    for written in (*records, circles["inner"], circles["sealed"], circles["grant"]):
        check_record(bytes.fromhex(written))
    schema(RECORDS).validate("state", bytes.fromhex(recovery["state"]))
    for payload in vectors("payloads.json"):
        for manifest in payload["manifests"]:
            schema(RECORDS).validate("manifest", bytes.fromhex(manifest))


@pytest.mark.parametrize(
    ("kind", "others", "name", "taken", "refused"),
    TAKEN_AND_REFUSED,
    ids=[f"{kind}-{name}" for kind, _, name, _, _ in TAKEN_AND_REFUSED],
)
def test_fields_of_records_have_the_limits_of_the_schema(
    kind: str, others: dict[str, Any], name: str, taken: list[Any], refused: list[Any]
) -> None:
    for value in taken:
        check_record(block(kind, **{**others, name: value}))
    too_long = (v for v in refused if isinstance(v, str | bytes) and type(v) is type(taken[0]))
    for value in too_long:
        if name != "boxes" or len(value) % 80 == 0:
            with pytest.raises(Mismatch):
                check_record(block(kind, **{**others, name: value}))


def test_each_act_of_a_change_has_its_rule() -> None:
    at, other = Machine("A"), Machine("B")
    acts: dict[str, Act] = {
        "add": Add(other.person, "Bruno", past=False, first=2, role="reader", link=bytes(32)),
        "remove": Remove(other.person, asked=True, floor=9),
        "key": Key(bytes(32)),
        "link": Link(bytes(32), 9),
        "epoch": OldEpoch(bytes(16), 0),
        "former": Former(other.person, floor=9),
        "merge": Merge(),
        "reader-link": Link(bytes(32), 9, reader=True),
        "counted-link": Link(bytes(32), 9, 15, reader=True),
        "guest": GuestRequest(bytes(32), other.person, "Bruno"),
        "follows": Follows(CIRCLE),
        "rename": Rename("flight"),
    }
    log = at.log.signed(Add(at.person, admin=True), author=at.person, key=at.signer, time=0)
    for rule, act in acts.items():
        change = log.signed(act, author=at.person, key=at.signer, time=1).changes[-1]
        schema(RECORDS).validate(f"{rule}-change", change.block)
        with pytest.raises(Mismatch):
            schema(RECORDS).validate("lost-change", change.block)
