"""Common texts are those of compared records by people who share a circle with both sides."""

import pytest

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.sync.common_texts import CommonTexts
from pkn_protocol.sync.facts import Circle, RowName, RowsQuery
from pkn_protocol.sync.marks import Match
from pkn_protocol.sync.wants import PairKey

AUTHORS = dict.fromkeys((b"me", b"peer", b"friend", b"colleague", b"leaver", b"lead"))
QUERY = RowsQuery(
    at=1000,
    authors=AUTHORS | {b"prolific": (100, b"floor")},
    scopes={b"peer": (b"trusted", b"disputed"), b"friend": (b"hers",)},
    refused={RowName(b"disputed", b"peer", 1): frozenset({b"refused"})},
    pair=PairKey(b"k" * 32),
    open_scopes=(b"team",),
)
MEMBERS = frozenset({b"peer", b"colleague", b"prolific", b"unwanted"})
TEAM = Circle(EpochKey(bytes(32)), b"me", MEMBERS, open=True, former=frozenset({b"leaver"}))


@pytest.mark.parametrize(
    ("author", "scope", "is_common"),
    [
        (b"me", b"", True),
        (b"peer", b"trusted", True),
        (b"friend", b"hers", True),
        (b"colleague", b"", True),
        (b"leaver", b"team", True),
        (b"me", b"private", False),
        (b"peer", b"disputed", False),
        (b"lead", b"", False),
        (b"prolific", b"team", False),
        (b"unwanted", b"team", False),
    ],
)
def test_common_texts(author, scope, is_common):
    common = CommonTexts.of(Match(900, QUERY, 7), {b"team": TEAM}, (b"me", b"peer"))
    assert common.includes(author, scope) is is_common
