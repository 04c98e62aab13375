"""Roles, links for readers and `follows`, as the changes of a circle make them."""

import random

import pytest

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.changes import (
    Act,
    Add,
    Change,
    Follows,
    GuestRequest,
    Key,
    Link,
    Remove,
    Rename,
)
from pkn_protocol.teams.continuing import carried_over
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.teams.team import LogCircle
from tests.protocol.teams.history import CIRCLE, Machine

OTHER_TEAM = CIRCLE.replace("aero", "firm")


def write(at: Machine, *acts: Act) -> None:
    for act in acts:
        at.log = at.log.signed(act, author=at.person, key=at.signer, time=len(at.log.changes))


def founded(names: str, admins: str) -> list[Machine]:
    machines = [Machine(one) for one in names]
    write(machines[0], *(Add(one.person, admin=one.name in admins) for one in machines))
    for one in machines:
        one.log = machines[0].log
    return machines


def ancestors(log: ChangeLog, change: Change) -> set[bytes]:
    found, due = set[bytes](), list(change.parents)
    while due:
        if (one := due.pop()) not in found:
            found.add(one)
            due += log[one].parents
    return found


def stated_role(log: ChangeLog, person: AuthorId) -> str:
    """Apply the specification's words to the live seats."""
    seats = log.seats(person)
    if any(add.admin for _, add in seats):
        return "admin"
    known = set[bytes]().union(*(ancestors(log, seat) for seat, add in seats if add.role))
    return "reader" if any(add.role == "reader" and seat.id not in known for seat, add in seats) else "writer"


@pytest.mark.parametrize("seed", range(12))
def test_any_order_of_arrival_gives_the_same_roles(seed: int) -> None:
    chance, machines = random.Random(seed), founded("ABCDEF", admins="ABC")
    for _ in range(50):
        at, other = chance.sample(machines, 2)
        if chance.random() < 0.5:
            at.log = at.log.extended(other.log.changes)
        if at.person not in at.team.admins:
            continue
        role = chance.choice(["reader", "reader", "writer", None, "admin", "out"])
        if role == "out" or (other.person in at.team.admins and role in ("reader", "writer")):
            write(at, Remove(other.person))
        if role != "out":
            write(at, Add(other.person, admin=role == "admin", role=None if role == "admin" else role))
            # An admin who has all changes gets the role that they asked for.
            assert role is None or at.team.role_of(other.person) == role
        if chance.random() < 0.2:
            write(at, Link(chance.randbytes(32), 9, reader=True))
    changes, outcomes = list({one: None for at in machines for one in at.log.changes}), []
    for _ in range(6):
        chance.shuffle(changes)
        team = LogCircle(ChangeLog(CIRCLE).extended(changes), {})
        roles = {one: team.role_of(one) for one in team.people}
        assert roles == {one: stated_role(team.log, one) for one in team.people}
        outcomes.append((roles, team.readers, team.links, team.reader_links))
    assert all(one == outcomes[0] for one in outcomes)


def test_reader_wins_at_the_same_time_and_a_rename_keeps_it() -> None:
    anna, bruno, dario = founded("ABD", admins="AB")
    write(anna, Key(b"1" * 32), Add(dario.person, role="reader"), Key(b"2" * 32))
    keys = {act.hash[:1]: one.id for one, act in anna.log.acts(Key)}
    assert LogCircle(anna.log, keys).epochs_before_demotion(dario.person) == {b"1"}
    write(bruno, Add(dario.person, role="writer"))
    bruno.log = bruno.log.extended(anna.log.changes)
    write(bruno, Add(dario.person, "Dario D"))
    assert bruno.team.readers == {dario.person}
    write(bruno, Add(dario.person, role="writer"))
    assert not bruno.team.readers


def test_only_admins_count_links_and_record_guests() -> None:
    anna, chiara, dario = founded("ACD", admins="A")
    key, guest = b"k" * 32, Machine("B").person
    write(dario, Link(key, 9, 5), GuestRequest(key, guest))
    assert dario.team.links == {} and dario.team.request_state(key, guest) is None
    write(anna, Link(key, 9, 2, reader=True), Add(chiara.person, link=key), Add(chiara.person, link=key))
    assert anna.team.uses_left(key) == 1 and anna.team.reader_links == {key} and not anna.team.surplus
    assert anna.team.build_link_act(key, 0) == Link(key, 0, 2, reader=True)
    write(anna, GuestRequest(key, guest, "Sam"))
    assert list(anna.team.waiting_guests(0)) == [guest] and not anna.team.waiting_guests(2**40)
    write(anna, Remove(chiara.person))
    assert not anna.team.waiting_guests(0) and anna.team.uses_left(key) == 1


@pytest.mark.parametrize("unaware", ["promotion", "role", "removal"])
@pytest.mark.parametrize("answer", [Add, Remove])
def test_only_an_admin_who_knows_all_seats_of_a_link_decides_on_its_surplus(
    unaware: str, answer: type[Add | Remove]
) -> None:
    anna, bruno = founded("AB", admins="AB")
    key, dario, sam = b"k" * 32, Machine("D").person, Machine("C").person
    write(anna, Link(key, 9, 1))
    bruno.log = anna.log
    acts: dict[str, Act] = {
        "promotion": Add(dario, admin=True),
        "role": Add(dario, role="reader"),
        "removal": Remove(dario),
    }
    write(anna, Add(dario, link=key), acts[unaware])
    write(bruno, Add(sam, link=key))
    anna.log = anna.log.extended(bruno.log.changes)
    assert anna.team.surplus == ({sam} if unaware == "removal" else {dario, sam})
    write(anna, answer(sam))
    assert not anna.team.surplus


def test_only_admins_make_links_for_readers_and_sections_and_a_continuation_keeps_both() -> None:
    anna, chiara, dario = founded("ACD", admins="A")
    write(dario, Link(b"d" * 32, 9, reader=True), Follows(OTHER_TEAM))
    assert (dario.team.links, dario.team.followed_team_id) == ({}, None)
    write(anna, Link(b"r" * 32, 9, reader=True), Link(b"w" * 32, 9), Follows(OTHER_TEAM))
    write(anna, Add(dario.person, role="reader"))
    assert anna.team.open_links(0) == [b"r" * 32, b"w" * 32] and anna.team.reader_links == {b"r" * 32}
    assert anna.team.build_link_act(b"r" * 32, 0) == Link(b"r" * 32, 0, reader=True)
    acts = list(carried_over(anna.team, chiara.person, {}, {}))
    assert Follows(OTHER_TEAM) in acts
    assert [(one.person, one.role) for one in acts if isinstance(one, Add)] == [(dario.person, "reader")]
    write(anna, Remove(chiara.person))
    assert not anna.team.open_links(0)


def test_only_admins_rename_and_all_agree_on_the_name() -> None:
    anna, bruno, dario = founded("ABD", admins="AB")
    write(dario, Rename("mine"))
    assert dario.team.name == "aero"
    write(anna, Rename("wings"))
    write(bruno, Rename("flight"))
    for one, other in ((anna, bruno), (bruno, anna)):
        one.log = one.log.extended(other.log.changes)
    assert anna.team.all_names == bruno.team.all_names and len(anna.team.all_names) == 3
    assert Rename("wings") in carried_over(anna.team, dario.person, {}, {})
    write(anna, Rename("kites"), Remove(bruno.person))
    write(bruno, Rename("late"), Rename("later"), Rename("latest"))
    anna.log = anna.log.extended(bruno.log.changes)
    assert anna.team.name == "kites" and anna.team.id == CIRCLE
