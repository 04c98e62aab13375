"""The changes of one circle, and the seats that they leave (SPEC, Several admins, Rules).

A dead seat stays dead. So each change only sets marks, and any order of arrival gives the same ones.
A set of changes is an integer with one bit for each, by its place in the order of arrival.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from typing import TypeVar

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.signing import SigningKey
from pkn_protocol.teams.changes import (
    Act,
    Add,
    Change,
    Follows,
    Former,
    Key,
    Link,
    Lost,
    Merge,
    OldEpoch,
    ReaderLink,
    Remove,
    SetMailbox,
    sign_change,
)

A = TypeVar("A", bound=Act)
K = TypeVar("K")

ORIGINAL = b""
"""The root of the changes that the owner of a circle's audience began."""
MAX_PEOPLE = 500
"""An admin adds nobody beyond them. Each epoch costs a proof on every connection."""
MAX_CHANGES = 20_000
"""Decades of a full circle. The sets of what each change knows then take 27 MB."""
MAX_PLAIN_PER_SENDER = 256
"""Own changes that a plain member may bring, so that one alone cannot fill the log."""
MAX_PLAIN_CHANGES = 2_000
"""Changes under plain seats, whoever brings them. The rest of the log is kept for admins."""
MAX_LINK_GUESTS = 2 * MAX_PEOPLE
"""Seats after which a link is suspended. Guests who come and go would make the admins fill the log."""
MAX_SUMMARY_IDS = 64
"""Ids by which a peer says what it holds."""


class NotEntitled(ValueError):
    """A change that its author may not make, or for which the log has no room."""


class ChangeLog:
    """An immutable set of valid changes, with all that they know. `changes` has parents first."""

    def __init__(self, circle: str, root: bytes = ORIGINAL) -> None:
        self.circle = circle
        self.root = root
        """The id of the first change of a continuation."""
        self.changes: list[Change] = []
        self.heads: set[Cid] = set()
        self.lost: set[tuple[AuthorId, DeviceId]] = set()
        self._places: dict[Cid, int] = {}
        self._knows: list[int] = []
        self._acts: dict[type, int] = {}
        self._seats: dict[AuthorId, int] = {}
        self._removals: dict[AuthorId, int] = {}
        self._losses: dict[tuple[AuthorId, DeviceId], int] = {}
        self._voidable: dict[int | tuple[AuthorId, DeviceId], int] = {}
        """The changes that can become void, by the place of their seat and by their device."""
        self._ended: dict[int, int] = {}
        self._void: dict[int, int] = {}
        """Both have the place of the first removal or loss that caused the mark."""
        self._admin_seats = 0
        self._plain = 0
        """The changes under seats that are not an admin's."""
        self._final_losses = 0
        self._ending_keys = 0
        self._ending_links = 0

    def __contains__(self, change: object) -> bool:
        return change in self._places

    def __getitem__(self, change: Cid) -> Change:
        return self.changes[self._places[change]]

    def extended(self, changes: Iterable[Change]) -> ChangeLog:
        """Add verified changes in any order. Invalid ones, and those with a missing parent, are left out."""
        log = ChangeLog(self.circle)
        vars(log).update({name: copy(value) for name, value in vars(self).items()})
        ready = deque(changes)
        waiting: dict[Cid, list[Change]] = {}
        while ready:
            change = ready.popleft()
            if missing := next((parent for parent in change.parents if parent not in log), None):
                waiting.setdefault(missing, []).append(change)
            elif log._append(change):
                ready.extend(waiting.pop(change.id, ()))
        return log if len(log.changes) > len(self.changes) else self

    def received(self, changes: Sequence[Change], sender: AuthorId, device: DeviceId) -> ChangeLog:
        """Add the changes of a peer who is a member without them or with them (rule 7)."""
        log = self.extended(changes)
        if log._exceeds_plain_limits(self, sender):
            by_admins = (change.id for place, change in enumerate(log.changes) if not log._plain >> place & 1)
            log = self.extended(log.between(self.heads, by_admins))
        if log is self or (sender, device) in log.lost:
            return self
        if self.seats(sender):
            return log
        # Until the loss is final, a thief could come back as a person whom the lost device adds.
        doubtful = {
            change.id for change in log.changes[len(self.changes) :] if (change.author, change.by) in log.lost
        }
        return log if {seat.id for seat, _ in log.seats(sender)} - log.made_under(doubtful) else self

    def signed(self, act: Act, *, author: AuthorId, key: SigningKey, time: int) -> ChangeLog:
        """Add an own change that knows all others, after the merges that this takes. Raises NotEntitled."""
        seats = sorted(self.seats(author), key=lambda seat: not seat[1].admin)
        if self.changes and not seats:
            raise NotEntitled("the author is no member")
        log, seat = self, seats[0][0].id if seats else None
        while True:
            is_last, parents = len(log.heads) <= REPLACES, sorted(log.heads)
            if seat is not None and not is_last:
                parents = list(dict.fromkeys([seat, *parents]))[:REPLACES]
            change = sign_change(
                act if is_last else Merge(),
                circle=self.circle,
                author=author,
                key=key,
                time=time,
                seat=seat,
                parents=parents,
            )
            log = log.extended([change])
            if change.id not in log:
                raise NotEntitled("the change is not valid")
            if log._exceeds_plain_limits(self, author):
                raise NotEntitled("only an admin can make more changes")
            if is_last:
                return log

    def acts(self, kind: type[A]) -> list[tuple[Change, A]]:
        """List the changes of one act, void ones too."""
        return self._changes_in_mask(self._acts.get(kind, 0), kind)

    def admin_acts(self, kind: type[A]) -> list[tuple[Change, A]]:
        """List those changes of one act that were made under an admin's seat, void ones too."""
        return self._changes_in_mask(self._acts.get(kind, 0) & ~self._plain, kind)

    def all_seats(self, person: AuthorId) -> list[tuple[Change, Add]]:
        """List the seats that a person has or had."""
        return self._changes_in_mask(self._seats.get(person, 0), Add)

    def seats(self, person: AuthorId) -> list[tuple[Change, Add]]:
        """List the seats that make a person a member (rule 4)."""
        return [seat for seat in self.all_seats(person) if self.cause(seat[0].id) is None]

    def removals(self, person: AuthorId) -> list[tuple[Change, Remove]]:
        return self._changes_in_mask(self._removals.get(person, 0), Remove)

    def cause(self, seat: Cid) -> Cid | None:
        """Return a change that ended a seat or made it void."""
        place = self._ended.get(self._places[seat], self._void.get(self._places[seat]))
        return None if place is None else self.changes[place].id

    def first_end_cause(self, seat: Cid) -> Cid | None:
        """Return the change that arrived first among those that ended a seat or made it void."""
        place = self._places[seat]
        causes = [marks[place] for marks in (self._ended, self._void) if place in marks]
        return self.changes[min(causes)].id if causes else None

    def arrived_before(self, change: Cid, other: Cid) -> bool:
        return self._places[change] < self._places[other]

    def made_under(self, changes: Iterable[Cid]) -> set[Cid]:
        """Find the seats that go back to some changes, and those changes themselves."""
        change_ids = set(changes)
        for seat, _ in self.acts(Add):
            if seat.seat in change_ids:
                change_ids.add(seat.id)
        return change_ids

    def is_void(self, change: Cid) -> bool:
        return self._places[change] in self._void

    def has_ended(self, seat: Cid) -> bool:
        return self._places[seat] in self._ended

    def knows(self, change: Cid, other: Cid) -> bool:
        return bool(self._knows[self._places[change]] >> self._places[other] & 1)

    def order(self, change: Cid) -> tuple[int, Cid]:
        """Rank a change, alike on all machines and above all that it knows."""
        return self._knows[self._places[change]].bit_count(), change

    def may_write_under(self, key: Cid) -> bool:
        """Tell whether only the present members can have a key, and all of them may (rule 5)."""
        change = self[key]
        is_fresh = not self._ending_keys & ~self._knows[self._places[key]]
        return is_fresh and bool(self.seats(change.author)) and (change.author, change.by) not in self.lost

    def may_read(self, person: AuthorId, key: Cid) -> bool:
        """Tell whether a person gets the key of a `key` or `epoch` change (rule 6)."""
        return any(self.entitles(seat.id, key) for seat, _ in self.seats(person))

    def entitles(self, seat: Cid, key: Cid) -> bool:
        """Tell whether a seat, while it lives, reads under a key."""
        add, act = self[seat].act, self[key].act
        if not isinstance(add, Add):
            return False
        if isinstance(act, OldEpoch):
            return add.past or (add.first is not None and add.first <= act.number)
        return add.past or self.knows(key, seat)

    def is_suspended(self, link: Cid) -> bool:
        """Tell whether a person who is no longer welcome may have a link's text."""
        unknown = ~self._knows[self._places[link]]
        is_used_up = (self._acts[Add] & unknown).bit_count() >= MAX_LINK_GUESTS
        return self.is_void(link) or is_used_up or bool(self._ending_links & unknown)

    def summary(self) -> tuple[Cid, ...]:
        """Name the heads, and ever older changes for a peer that lacks the heads."""
        older = [self.changes[-(1 << step)].id for step in range(len(self.changes).bit_length())]
        return tuple(dict.fromkeys([*older, *sorted(self.heads)]))[:MAX_SUMMARY_IDS]

    def heads_for(self, person: AuthorId) -> frozenset[Cid]:
        """Return the newest changes for a person: all for a member, else those that put them out."""
        if self.seats(person):
            return frozenset(self.heads)
        return frozenset(filter(None, (self.cause(seat.id) for seat, _ in self.all_seats(person))))

    def between(self, held: Iterable[Cid], heads: Iterable[Cid]) -> list[Change]:
        """List the changes up to `heads` that a holder of others may lack, parents first."""
        return [
            self.changes[place]
            for place in _bit_positions(self._ancestor_mask(heads) & ~self._ancestor_mask(held))
        ]

    def _exceeds_plain_limits(self, earlier_log: ChangeLog, sender: AuthorId) -> bool:
        if self._plain == earlier_log._plain:
            return False
        sender_places = [
            place for place in _bit_positions(self._plain) if self.changes[place].author == sender
        ]
        brings_too_many = len(sender_places) > MAX_PLAIN_PER_SENDER and sender_places[-1] >= len(
            earlier_log.changes
        )
        return brings_too_many or self._plain.bit_count() > MAX_PLAIN_CHANGES

    def _changes_in_mask(self, mask: int, kind: type[A]) -> list[tuple[Change, A]]:
        changes = (self.changes[place] for place in _bit_positions(mask))
        return [(change, change.act) for change in changes if isinstance(change.act, kind)]

    def _ancestor_mask(self, changes: Iterable[Cid]) -> int:
        mask = 0
        for change in changes:
            if (place := self._places.get(change)) is not None:
                mask |= self._knows[place] | 1 << place
        return mask

    def _append(self, change: Change) -> bool:
        place, ancestors = len(self.changes), self._ancestor_mask(change.parents)
        if change.id in self or place >= MAX_CHANGES or not self._is_valid(change, ancestors):
            return False
        self.changes.append(change)
        self._places[change.id] = place
        self._knows.append(ancestors)
        self.heads.difference_update(change.parents)
        self.heads.add(change.id)
        act = change.act
        _set_bit(self._acts, type(act), place)
        if change.seat is not None and not self._admin_seats >> self._places[change.seat] & 1:
            self._plain |= 1 << place
        if isinstance(act, Add | Link | ReaderLink | Follows | SetMailbox | OldEpoch | Former):
            self._index_voidable(change, place)
        if isinstance(act, Add):
            self._apply_seat(act, place)
        elif isinstance(act, Remove):
            self._apply_removal(act, place)
        elif isinstance(act, Lost):
            self._apply_loss(act, place)
        return True

    def _is_valid(self, change: Change, ancestors: int) -> bool:
        if change.circle != self.circle or self._losses.get((change.author, change.by), 0) & ancestors:
            return False
        if change.seat is None:
            return root_begun_by(change) == self.root
        seat, act = self._places.get(change.seat), change.act
        if seat is None or not (self._seats.get(change.author, 0) & ancestors) >> seat & 1:
            return False
        if self._removals.get(change.author, 0) & ancestors & ~self._knows[seat]:
            return False
        is_leaving = isinstance(act, Remove) and act.quit and act.person == change.author
        is_for_members = is_leaving or isinstance(act, Key | Lost | Merge | ReaderLink | Follows | SetMailbox)
        return is_for_members or bool(self._admin_seats >> seat & 1)

    def _index_voidable(self, change: Change, place: int) -> None:
        """No held removal or loss can know a change that arrives after it."""
        _set_bit(self._voidable, (change.author, change.by), place)
        for loss in _bit_positions(self._losses.get((change.author, change.by), 0) & self._final_losses):
            self._void.setdefault(place, loss)
        if change.seat is not None:
            _set_bit(self._voidable, self._places[change.seat], place)
            if (cause := self.cause(change.seat)) is not None:
                self._void.setdefault(place, self._places[cause])

    def _apply_seat(self, add: Add, place: int) -> None:
        _set_bit(self._seats, add.person, place)
        self._admin_seats |= add.admin << place
        self._ending_keys |= (not add.past) << place
        for removal in _bit_positions(self._removals.get(add.person, 0) & ~self._knows[place]):
            self._ended.setdefault(place, removal)

    def _apply_removal(self, removal: Remove, place: int) -> None:
        _set_bit(self._removals, removal.person, place)
        self._ending_keys |= 1 << place
        self._ending_links |= (not removal.quit) << place
        for seat in _bit_positions(self._seats.get(removal.person, 0)):
            self._ended.setdefault(seat, place)
            self._mark_void(self._voidable.get(seat, 0), place)

    def _apply_loss(self, loss: Lost, place: int) -> None:
        self.lost.add(loss.device)
        _set_bit(self._losses, loss.device, place)
        self._ending_keys |= 1 << place
        if self._seats.get(loss.retraction.author, 0) & self._admin_seats & self._knows[place]:
            self._ending_links |= 1 << place
        if loss.final:
            self._final_losses |= 1 << place
            self._mark_void(self._voidable.get(loss.device, 0), place)

    def _mark_void(self, mask: int, cause: int) -> None:
        """Mark those that the cause does not know, and all that were made under them."""
        pending = list(_bit_positions(mask & ~self._knows[cause]))
        while pending:
            if (place := pending.pop()) not in self._void:
                self._void[place] = cause
                pending += _bit_positions(self._voidable.get(place, 0))


def root_begun_by(first: Change) -> bytes:
    return first.id if isinstance(first.act, Add) and first.act.continues else ORIGINAL


def _set_bit(masks: dict[K, int], key: K, place: int) -> None:
    masks[key] = masks.get(key, 0) | 1 << place


def _bit_positions(mask: int) -> Iterator[int]:
    while mask:
        lowest = mask & -mask
        yield lowest.bit_length() - 1
        mask ^= lowest


add_aliases(globals())
