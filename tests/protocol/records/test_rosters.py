"""Rosters of named circles: whatever the order in which they come, the circle is the same."""

import unicodedata
from dataclasses import replace
from itertools import permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.records.cbor import Value
from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.membership import Membership, mark
from pkn_protocol.records.model import Grant, Record, Unknown
from pkn_protocol.records.names import is_circle_name, may_write_circle_name, member_name, read_member_name
from pkn_protocol.records.rosters import (
    ROSTER_FIELD,
    Roster,
    name_in,
    named_circle,
    named_circles,
    open_roster,
)
from pkn_protocol.records.signing import Ed25519Key
from tests.support.rosters import seal_roster

OWNER, ANN, BEN, CAT = (AuthorId(bytes((n,)) * 32) for n in range(1, 5))
DEVICE = Ed25519Key.from_seed(b"d" * 32)
FIRST, SECOND = EpochKey(b"1" * 32), EpochKey(b"2" * 32)


def grant(epoch: EpochKey, sealed: bytes, *, author: AuthorId = OWNER) -> Record:
    body = Grant(epoch.tag, epoch.epoch_id, (b"x" * 80,))
    extra: dict[str, Value] = {ROSTER_FIELD: sealed}
    return sign_record(author=author, key=DEVICE, time=7, kind="grant", body=body, extra=extra)


def sealed(epoch: EpochKey, number: int, members: dict[AuthorId, int]) -> bytes:
    return seal_roster("garden", number, members, owner=OWNER, epoch=epoch, nonce=b"n" * 24)


def test_only_the_epochs_key_opens_a_roster_and_only_of_its_owner() -> None:
    record = grant(FIRST, sealed(FIRST, 3, {ANN: 0, BEN: 2}))
    roster = open_roster(record, FIRST)
    assert roster is not None
    assert (roster.name, roster.number, roster.members) == ("garden", 3, {ANN: 0, BEN: 2})
    assert open_roster(record, SECOND) is None
    assert open_roster(grant(FIRST, sealed(FIRST, 3, {}), author=ANN), FIRST) is None
    assert open_roster(grant(FIRST, b"short"), FIRST) is None
    for secret in (b"garden", bytes(ANN), bytes(BEN)):
        assert secret not in record.block


MEMBERS = st.tuples(st.sampled_from((ANN, BEN, CAT)), st.integers(0, 3))
RECORDS = st.lists(
    st.builds(
        lambda number, members, epoch, time, cid: Roster(
            OWNER, "garden", number, dict(members), bytes((epoch,)), time, Cid(bytes((cid,)) * 36)
        ),
        st.integers(0, 3),
        st.lists(MEMBERS, unique_by=lambda one: one[0]),
        st.integers(0, 3),
        st.integers(0, 3),
        st.integers(0, 9),
    ),
    min_size=1,
    max_size=6,
    unique_by=lambda one: one.id,
)


@pytest.mark.slow
@given(RECORDS, st.randoms(use_true_random=False))
def test_the_state_of_a_circle_does_not_depend_on_the_order_of_its_rosters(rosters, random) -> None:
    expected = named_circles(rosters)
    for _ in range(4):
        random.shuffle(rosters)
        assert named_circles(rosters) == expected
        assert named_circles([*rosters, *rosters]) == expected


def test_members_come_and_go() -> None:
    def roster(number: int, members: dict[AuthorId, int], epoch: EpochKey, time: int) -> Roster:
        return Roster(OWNER, "garden", number, members, epoch.tag, time, Cid(bytes((time,)) * 36))

    rosters = (
        roster(0, {ANN: 0, BEN: 0}, FIRST, 1),
        # Ben leaves; Cat joins without the past, and then somebody with it.
        roster(1, {ANN: 0, CAT: 1}, SECOND, 2),
        roster(1, {ANN: 0, CAT: 1, AuthorId(b"d" * 32): 0}, SECOND, 3),
    )
    for order in permutations(rosters):
        [circle] = named_circles(order).values()
        assert circle.readable_by(OWNER) == circle.readable_by(ANN) == [SECOND.tag, FIRST.tag]
        assert circle.readable_by(BEN) == []
        assert circle.readable_by(CAT) == [SECOND.tag]
        assert circle.readable_by(AuthorId(b"d" * 32)) == [SECOND.tag, FIRST.tag]


def test_an_audience_names_the_circle_and_binds_it_to_its_owner() -> None:
    longest = "g" * 32
    assert len(named_circle(OWNER, longest).encode()) <= 64
    assert name_in(named_circle(OWNER, longest)) == longest
    assert named_circle(OWNER, "garden") != named_circle(ANN, "garden")
    for other in ("trusted", "private", "a/b", ""):
        assert name_in(other) is None


@pytest.mark.parametrize("name", ["", "a/b", "a\nb", " a", "a  b", "g" * 33, "e\u0301"])
def test_some_names_are_none(name: str) -> None:
    assert not is_circle_name(name)


@pytest.mark.parametrize("times", [Membership(), Membership({ANN: 5}), Membership(left={mark(BEN): 6})])
def test_members_read_when_people_joined_and_left(times: Membership) -> None:
    box = seal_roster("garden", 0, {ANN: 0}, owner=OWNER, epoch=FIRST, nonce=b"n" * 24, membership=times)
    roster = open_roster(grant(FIRST, box), FIRST)
    assert roster is not None
    assert roster.membership == times


def test_a_circle_is_forked_when_its_last_roster_misses_a_change() -> None:
    first, second = (
        Roster(OWNER, "garden", 0, {one: 0}, FIRST.tag, time, Cid(bytes(36)), Membership({one: time}))
        for time, one in ((1, ANN), (2, BEN))
    )
    [alone], [both] = named_circles([second]).values(), named_circles([first, second]).values()
    assert (set(alone.members), alone.is_forked) == ({BEN}, False)
    assert (set(both.members), both.is_forked) == ({ANN, BEN}, True)
    assert both.has_epoch_ended(both.last.tag) and not alone.has_epoch_ended(alone.last.tag)


def test_a_roster_counts_only_in_a_grant_of_its_epoch() -> None:
    box = sealed(FIRST, 0, {})
    good = grant(FIRST, box)
    for record in (grant(SECOND, box), replace(good, extra={}), replace(good, body=Unknown())):
        assert open_roster(record, FIRST) is None


def test_a_name_with_a_newer_character_is_read_but_not_written() -> None:
    for newer in ("\U0001facd", "\U0001faeb"):  # of Unicode 17, and of none so far
        assert is_circle_name(f"pod {newer}") and not may_write_circle_name(f"pod {newer}")
        assert (read_member_name(f"Ann {newer}"), member_name(f"Ann {newer}")) == (f"Ann {newer}", "Ann")


def test_whatever_this_python_prints_stays_valid_and_nothing_else_is_written() -> None:
    for char in map(chr, [*range(0x21, 0x3400), *range(0xD700, 0x1E000), *range(0xE0000, 0xE0200)]):
        was_valid = char.isprintable() and char != "/" and unicodedata.is_normalized("NFC", char)
        assert may_write_circle_name(char) <= was_valid <= is_circle_name(char), hex(ord(char))
