"""An example of each message of the channel."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId, DeviceId, ShortId, dag_cbor_cid, raw_cid
from tests.vectors import live, reach

CID = dag_cbor_cid(b"x")
KEY = b"k" * 32
HASH = b"h" * 8
HANDSHAKE: list[m.Message] = [
    m.Hello(1, 2, DeviceId(KEY), AuthorId(KEY), b"n" * 32, "pkn/1", b"c" * 32, 7867),
    m.Proof(b"s" * 64, b"record", b"t" * 32),
    m.Proof(b"s" * 64, b"record", b"t" * 32, knows=True),
    m.Welcome(b"s" * 64, b"record", b"t" * 32),
    m.Welcome(b"s" * 64, b"", b"t" * 32),
]
OPEN: list[m.Message] = [
    m.Ping(),
    m.Pong(),
    m.Want(1, 0, (m.WantEntry(HASH), m.WantEntry(HASH, (5, CID))), (HASH,), more=True),
    m.Circles((KEY,)),
    m.Compare(1, 3_600_000, 1, 2, KEY[:16]),
    m.Same(1),
    m.Stale(1),
    m.Rows(1, 20, m.Form.CODE, b"c" * 34, more=True),
    m.Rows(1, 2, m.Form.SHORT, b"r" * 16),
    m.MoreRows(1, 12),
    m.Groups(1, b"name", (m.Group(b"", HASH, (0,), 3, m.Form.CODE, b"c" * 34),), more=True),
    m.Groups(1, b"", (m.Group(b"s" * 16, HASH, (671, 672), 2, m.Form.WHOLE, KEY * 2),)),
    m.MoreIds(1, (m.IdsAsk(0, m.Form.CODE, 7), m.IdsAsk(1, m.Form.PRINT)), more=True),
    m.Parts(1, (m.Part(0, m.Form.CODE, b"c" * 17), m.Part(1, m.Form.PRINT, b"p" * 16)), more=True),
    m.Lacks(1, (m.Part(0, m.Form.SHORT, HASH),), (m.RowIds(b"", HASH, 671, m.Form.WHOLE, KEY),), more=True),
    m.Fetch((CID,), devices=True),
    m.Fetch(shorts=(m.ShortIds(HASH, (ShortId(HASH), ShortId(b"g" * 8))),)),
    m.Records((b"block",), (CID,), more=True),
    m.Push(HASH, (b"block", b"other")),
    m.Push(HASH, (b"block",), hops=3),
    m.Announce((m.Announced(HASH, (ShortId(HASH), ShortId(b"g" * 8)), hops=2),)),
    m.Graft(HASH, (), m.Tree.EVERYBODY),
    m.Graft(HASH, (ShortId(HASH),), m.Tree.NOBODY),
    m.Prune(HASH, m.Tree.EVERYBODY),
    m.Grants((b"block",)),
    m.Refused((CID,), "too new"),
    m.Have((CID, raw_cid(b"y"))),
    m.Arrived((dag_cbor_cid(b"y"),)),
    m.Get((raw_cid(b"y"),)),
    m.Blocks((b"y", b"")),
    m.Holds(b"\x01\x00"),
    m.Ask(
        b"q" * 16,
        "drag -lift",
        (m.QueryTerm("drag", (1, 2), 40),),
        (("boundary", "layer"),),
        (m.QueryTerm("lift", (3,), 0),),
        1400,
        60,
        10,
        32,
        65536,
        2,
        5000,
        ("flow",),
        AuthorId(KEY),
        "note",
        77,
        (("not", "this"),),
        (HASH,),
    ),
    m.Answers((m.AnswerHit(CID, 1234, "a passage", (2, 5), confirmed=True),), asked=3, more=True),
    m.Own((b"block",), more=True),
    m.Changed("a" * 26 + "/aero"),
    m.Pull("a" * 26 + "/aero", (CID,), (b"t" * 16,)),
    m.Changes((b"block",), ((CID, b"b" * 80),), member=True, more=True, refused=True),
    m.Seat("a" * 26 + "/aero", back=True),
    m.Join(KEY, "Bruno", b"data"),
    m.Joined(m.JoinState.EXPIRED, "Anna", b"data"),
    *(envelope.message for envelope in reach.ENVELOPES),
    *live.MESSAGES,
    m.Cancel(7),
    m.Unsupported("novelty"),
]
