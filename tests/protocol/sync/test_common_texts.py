"""Common texts are those of compared records by the two sides and their common colleagues."""

import pytest

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.sync.common_texts import CommonTexts
from pkn_protocol.sync.facts import Circle, RowName, RowsQuery
from pkn_protocol.sync.marks import Match
from pkn_protocol.sync.wants import PairKey

ME = AuthorId(b"me")
PEER = AuthorId(b"peer")
FRIEND = AuthorId(b"friend")
COLLEAGUE = AuthorId(b"colleague")
LEAVER = AuthorId(b"leaver")
LEAD = AuthorId(b"lead")
PROLIFIC = AuthorId(b"prolific")
UNWANTED = AuthorId(b"unwanted")
AUTHORS = dict.fromkeys((ME, PEER, FRIEND, COLLEAGUE, LEAVER, LEAD))
QUERY = RowsQuery(
    at=1000,
    authors=AUTHORS | {PROLIFIC: (100, Cid(b"floor"))},
    scopes={PEER: (b"trusted", b"disputed"), FRIEND: (b"hers",)},
    refused={RowName(b"disputed", PEER, 1): frozenset({Cid(b"refused")})},
    pair=PairKey(b"k" * 32),
    open_scopes=(b"team",),
)
MEMBERS = frozenset({PEER, COLLEAGUE, PROLIFIC, UNWANTED})
TEAM = Circle(EpochKey(bytes(32)), ME, MEMBERS, open=True, former=frozenset({LEAVER}))


@pytest.mark.parametrize(
    ("author", "scope", "is_common"),
    [
        (ME, b"", True),
        (PEER, b"trusted", True),
        (FRIEND, b"hers", False),
        (LEAVER, b"", False),
        (COLLEAGUE, b"", True),
        (LEAVER, b"team", True),
        (ME, b"private", False),
        (PEER, b"disputed", False),
        (LEAD, b"", False),
        (PROLIFIC, b"team", False),
        (UNWANTED, b"team", False),
    ],
)
def test_common_texts(author, scope, is_common):
    common = CommonTexts.of(Match(900, QUERY, 7), {b"team": TEAM}, (ME, PEER))
    assert common.includes(author, scope) is is_common
