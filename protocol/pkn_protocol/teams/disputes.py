"""Removals by admins who were removed themselves (SPEC, Several admins, Late removals).

The changes cannot show which of two removals was first. So a machine goes by the order of arrival, and takes
a late removal of an admin only from a witness, never from its author.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.teams.changes import Add, Change, Lost, Remove
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.values import value_class

WITNESS_MS = 30 * 24 * 3_600_000
"""Time for which a person who is out is a witness. It outlasts a holiday of the members who must hear."""


@value_class
class Judgement:
    """The log after a peer's answer. `refused` has the stale removals if they were grave."""

    log: ChangeLog
    refused: tuple[Change, ...] = ()


def judge(
    held: ChangeLog, changes: Sequence[Change], sender: AuthorId, device: DeviceId, *, is_witness: bool
) -> Judgement:
    """Decide what to take from an answer of another person (rules 7 to 9). See `is_witness`."""
    if not any(isinstance(one.act, Remove) and one.id not in held for one in changes):
        return Judgement(held.received(changes, sender, device))
    if not held.changes:
        # A newcomer holds nothing to judge by, and would carry a demoted admin's removals to the members.
        log = held.received(changes, sender, device)
        if not (doubtful := {one.id for one, _ in _unsupported(log, sender)}):
            return Judgement(log)
        held = without(log, doubtful)
    merged = held.extended(changes)
    if (sender, device) in merged.lost:
        return Judgement(held)
    removals = [one for one, _ in merged.admin_acts(Remove) if one.id not in held]
    stale_seats = _stale_seats(held, merged, sender)
    stale = tuple(one for one in removals if one.seat in stale_seats)
    refused = stale if _if_grave(held, merged, stale) is not held else ()
    if not refused and (taken := held.received(changes, sender, device)) is not held:
        return Judgement(taken)
    evidence = [one for one in removals if is_witness and one.seat not in stale_seats]
    log = _if_grave(held, merged, evidence)
    return Judgement(log, tuple(one for one in refused if one.id not in log))


def is_witness(log: ChangeLog, person: AuthorId, arrivals: Mapping[Cid, int], now: int) -> bool:
    """Tell whether this machine counted a person as a member lately. One answer has one time of arrival."""
    return any(
        (end := log.first_cause(seat.id)) is None
        or (
            log.came_before(seat.id, end)
            and arrivals[seat.id] != arrivals[end]
            and abs(now - arrivals[end]) <= WITNESS_MS
        )
        for seat, _ in log.all_seats(person)
    )


def must_tell(log: ChangeLog, me: AuthorId, arrivals: Mapping[Cid, int], now: int) -> bool:
    """Tell whether a machine that is out goes on telling the members (rule 10)."""
    return any(abs(now - arrivals.get(one.id, 0)) <= WITNESS_MS for one in disputed_causes(log, me))


def void_host(log: ChangeLog, person: AuthorId) -> AuthorId | None:
    """Find the admin who added a person while being removed, if the person is out for that alone."""
    seats = [seat for seat, _ in log.all_seats(person) if not log.has_ended(seat.id)]
    return seats[-1].author if seats and not log.seats(person) else None


def removers_of(log: ChangeLog, person: AuthorId) -> set[AuthorId]:
    """Find the authors of a person's latest removals. There are none if the person asked to leave."""
    removals, seats = log.removals(person), log.all_seats(person)
    known = {one.id for one, _ in removals for seat, _ in seats if log.knows(seat.id, one.id)}
    latest = [(one, act) for one, act in removals if one.id not in known] or removals[-1:]
    return {one.author for one, act in latest if not (act.quit or act.asked)}


def is_disputed(log: ChangeLog, removal: Change) -> bool:
    """Tell whether a removal's author lost their seat without the remover knowing of it."""
    act, seat = removal.act, removal.seat
    if not isinstance(act, Remove) or act.quit or act.asked or seat is None:
        return False
    return log.is_void(seat) or any(
        one.id != removal.id and not log.knows(one.id, removal.id) for one in _endings(log, log[seat])
    )


def disputed_causes(log: ChangeLog, person: AuthorId) -> list[Change]:
    """List the disputed removals without which a person who is out would be a member."""
    found: list[Change] = []
    for seat, _ in () if log.seats(person) else log.all_seats(person):
        causes = _endings(log, seat)
        if log.is_void(seat.id) and (first := log.first_cause(seat.id)) is not None:
            causes.append(log[first])
        if all(is_disputed(log, one) for one in causes):
            found += causes
    return list(dict.fromkeys(found))


def disputed_people(log: ChangeLog) -> dict[AuthorId, frozenset[AuthorId]]:
    """Map the people whom only disputed removals put out to the authors of those."""
    if not any(is_disputed(log, one) for one, _ in log.acts(Remove)):
        return {}
    people = dict.fromkeys(add.person for _, add in log.acts(Add))
    causes = {one: frozenset(cause.author for cause in disputed_causes(log, one)) for one in people}
    return {one: removers for one, removers in causes.items() if removers}


def open_dispute(log: ChangeLog) -> list[tuple[Change, Remove]]:
    """List the disputed removals of admins, unless an admin has added or removed somebody since."""
    disputed = [
        (one, act)
        for one, act in log.acts(Remove)
        if is_disputed(log, one) and any(add.admin for _, add in log.all_seats(act.person))
    ]
    answers = [
        one.id
        for one, _ in ((*log.admin_acts(Add), *log.admin_acts(Remove)) if disputed else ())
        if one.seat is not None and log.cause(one.seat) is None
    ]
    return [(one, act) for one, act in disputed if not any(log.knows(later, one.id) for later in answers)]


def own_disputed(log: ChangeLog, me: AuthorId) -> list[tuple[Change, Remove]]:
    """List the removals that a person may forget once members have refused them."""
    return [(one, act) for one, act in _unsupported(log, me) if one.author == me]


def without(log: ChangeLog, forgotten: Collection[Cid]) -> ChangeLog:
    """Leave out some changes, and all that know them."""
    return ChangeLog(log.circle, log.root).extended(one for one in log.changes if one.id not in forgotten)


def _unsupported(log: ChangeLog, person: AuthorId) -> list[tuple[Change, Remove]]:
    """List the disputed removals by a person, or under void seats, on which no other member has built."""

    def is_theirs(change: Change) -> bool:
        return change.author == person or (change.seat is not None and log.is_void(change.seat))

    found = [(one, act) for one, act in log.acts(Remove) if is_theirs(one) and is_disputed(log, one)]
    others = [one.id for one in (log.changes if found else ()) if not is_theirs(one)]
    known = {one.id for one in log.between((), others)}
    return [(one, act) for one, act in found if one.id not in known]


def _endings(log: ChangeLog, seat: Change) -> list[Change]:
    removals = log.removals(seat.act.person) if isinstance(seat.act, Add) else ()
    return [one for one, _ in removals if not log.knows(seat.id, one.id)]


def _stale_seats(held: ChangeLog, merged: ChangeLog, sender: AuthorId) -> set[Cid]:
    """Find the seats under which a sender's changes are stale. Only the held changes make a seat dead."""
    final = {loss.device for _, loss in held.acts(Lost) if loss.final}
    dead: set[Cid | None] = set()
    stale: set[Cid] = set()
    for seat, add in merged.acts(Add):
        if seat.id in held:
            is_void, has_ended = held.is_void(seat.id), held.has_ended(seat.id)
        else:
            is_void = seat.seat in dead or (seat.author, seat.by) in final
            has_ended = any(not merged.knows(seat.id, one.id) for one, _ in held.removals(add.person))
        if is_void or has_ended:
            dead.add(seat.id)
            if add.person == sender or (is_void and seat.seat in stale):
                stale.add(seat.id)
    return stale


def _if_grave(held: ChangeLog, merged: ChangeLog, removals: Iterable[Change]) -> ChangeLog:
    """Add removals with all that they know if somebody then ceases to be an admin; else return `held`."""
    log = held.extended(merged.between(held.heads, [one.id for one in removals]))
    return log if log is not held and _admins(held) - _admins(log) else held


def _admins(log: ChangeLog) -> set[AuthorId]:
    return {add.person for seat, add in log.acts(Add) if add.admin and log.cause(seat.id) is None}
