"""The log of a circle's changes, and the memberships that follow from it (SPEC, Several admins, Rules).

A seat is one admission of a person. A change "knows" all its ancestors. A seat that has ended or is void
never counts again. So each change only sets marks, and any order of arrival gives the same marks.

A set of changes is a bit mask, with one bit for each change by its position (`place`) in the order of
arrival.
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
"""The `root` of the log that the circle's owner began, as opposed to a continuation."""
MAX_PEOPLE = 500
"""Limit beyond which an admin adds nobody. Each epoch costs a proof on every connection."""
MAX_CHANGES = 20_000
"""Enough for decades of a full circle. The masks of all changes' ancestors then take 27 MB."""
MAX_PLAIN_PER_SENDER = 256
"""Limit on a sender's own changes as a non-admin, so that one member cannot fill the log."""
MAX_PLAIN_CHANGES = 2_000
"""Limit on all changes under non-admin ("plain") seats. The rest of the log is kept for admins."""
MAX_LINK_GUESTS = 2 * MAX_PEOPLE
"""New seats after which a link is suspended. Guests who come and go would make admins fill the log."""
MAX_SUMMARY_IDS = 64
"""Maximum number of change ids with which a peer describes its log."""


class NotEntitled(ValueError):
    """A change that its author may not make, or for which the log has no room."""


class ChangeLog:
    """An immutable set of a circle's valid changes and all their ancestors. `changes` has parents first."""

    def __init__(self, circle: str, root: bytes = ORIGINAL) -> None:
        self.circle = circle
        self.root = root
        """The id of a continuation's first change, or `ORIGINAL`."""
        self.changes: list[Change] = []
        self.heads: set[Cid] = set()
        self.lost: set[tuple[AuthorId, DeviceId]] = set()
        self._places: dict[Cid, int] = {}
        """The position of each change in `changes`, by its id."""
        self._knows: list[int] = []
        """The mask of each change's ancestors, by its position."""
        self._acts: dict[type, int] = {}
        self._seats: dict[AuthorId, int] = {}
        self._removals: dict[AuthorId, int] = {}
        self._losses: dict[tuple[AuthorId, DeviceId], int] = {}
        self._voidable: dict[int | tuple[AuthorId, DeviceId], int] = {}
        """Masks of the changes that can become void, by the position of their seat and by their device."""
        self._ended: dict[int, int] = {}
        """The position of each ended seat, mapped to that of the first removal that ended it."""
        self._void: dict[int, int] = {}
        """The position of each void change, mapped to that of the first removal or loss that voided it."""
        self._admin_seats = 0
        self._plain = 0
        """Mask of the changes under seats that are not an admin's."""
        self._final_losses = 0
        self._ending_keys = 0
        """Mask of the changes that retire every key which does not know them."""
        self._ending_links = 0
        """Mask of the changes that suspend every invitation link which does not know them."""

    def __contains__(self, change: object) -> bool:
        return change in self._places

    def __getitem__(self, change: Cid) -> Change:
        return self.changes[self._places[change]]

    def extended(self, changes: Iterable[Change]) -> ChangeLog:
        """Return the log with verified changes added. They may be given in any order.

        Invalid changes, and those with a missing parent, are left out.
        """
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
        """Return the log with a peer's changes, if the peer is a member before or after them (rule 7)."""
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
        """Sign an act, and return the log with it as the newest change. Raises NotEntitled.

        The new change knows all others. If there are too many heads for that, merges are signed first.
        """
        seats = sorted(self.seats(author), key=lambda seat: not seat[1].admin)
        if self.changes and not seats:
            raise NotEntitled("the author is no member")
        log = self
        seat = seats[0][0].id if seats else None
        while True:
            is_last = len(log.heads) <= REPLACES
            parents = sorted(log.heads)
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
        """List the changes with one type of act, each paired with its act. Void ones are included."""
        return self._changes_in_mask(self._acts.get(kind, 0), kind)

    def admin_acts(self, kind: type[A]) -> list[tuple[Change, A]]:
        """List those results of `acts` that were made under an admin's seat. Void ones are included."""
        return self._changes_in_mask(self._acts.get(kind, 0) & ~self._plain, kind)

    def all_seats(self, person: AuthorId) -> list[tuple[Change, Add]]:
        """List the seats that a person has or had."""
        return self._changes_in_mask(self._seats.get(person, 0), Add)

    def seats(self, person: AuthorId) -> list[tuple[Change, Add]]:
        """List a person's live seats, the admissions that make them a member (rule 4)."""
        return [seat for seat in self.all_seats(person) if self.cause(seat[0].id) is None]

    def removals(self, person: AuthorId) -> list[tuple[Change, Remove]]:
        return self._changes_in_mask(self._removals.get(person, 0), Remove)

    def cause(self, seat: Cid) -> Cid | None:
        """Return the id of a change that ended a seat or made it void, or None if the seat is live."""
        place = self._ended.get(self._places[seat], self._void.get(self._places[seat]))
        return None if place is None else self.changes[place].id

    def first_end_cause(self, seat: Cid) -> Cid | None:
        """Return the id of the first change to arrive that ended a seat or made it void, if any."""
        place = self._places[seat]
        causes = [marks[place] for marks in (self._ended, self._void) if place in marks]
        return self.changes[min(causes)].id if causes else None

    def arrived_before(self, change: Cid, other: Cid) -> bool:
        return self._places[change] < self._places[other]

    def made_under(self, changes: Iterable[Cid]) -> set[Cid]:
        """Return the given ids, plus those of all seats granted under them, directly or indirectly."""
        change_ids = set(changes)
        for seat, _ in self.acts(Add):
            if seat.seat in change_ids:
                change_ids.add(seat.id)
        return change_ids

    def is_void(self, change: Cid) -> bool:
        """Tell whether a change has no effect, because its author or device was removed (rule 2)."""
        return self._places[change] in self._void

    def has_ended(self, seat: Cid) -> bool:
        return self._places[seat] in self._ended

    def knows(self, change: Cid, other: Cid) -> bool:
        """Tell whether `other` is an ancestor of `change`."""
        return bool(self._knows[self._places[change]] >> self._places[other] & 1)

    def order(self, change: Cid) -> tuple[int, Cid]:
        """Return a sort key that is the same on all machines, and puts a change after its ancestors."""
        return self._knows[self._places[change]].bit_count(), change

    def may_write_under(self, key: Cid) -> bool:
        """Tell whether a key may seal new records: all members may have it, and nobody else (rule 5)."""
        change = self[key]
        is_fresh = not self._ending_keys & ~self._knows[self._places[key]]
        return is_fresh and bool(self.seats(change.author)) and (change.author, change.by) not in self.lost

    def may_read(self, person: AuthorId, key: Cid) -> bool:
        """Tell whether a person gets the key of a `key` or `epoch` change (rule 6)."""
        return any(self.entitles(seat.id, key) for seat, _ in self.seats(person))

    def entitles(self, seat: Cid, key: Cid) -> bool:
        """Tell whether a seat, as long as it is live, gives its person the right to a key."""
        add = self[seat].act
        act = self[key].act
        if not isinstance(add, Add):
            return False
        if isinstance(act, OldEpoch):
            return add.past or (add.first is not None and add.first <= act.number)
        return add.past or self.knows(key, seat)

    def is_suspended(self, link: Cid) -> bool:
        """Tell whether an invitation link is suspended, since an unwelcome person may have its text."""
        unknown = ~self._knows[self._places[link]]
        is_used_up = (self._acts[Add] & unknown).bit_count() >= MAX_LINK_GUESTS
        return self.is_void(link) or is_used_up or bool(self._ending_links & unknown)

    def summary(self) -> tuple[Cid, ...]:
        """Return change ids that tell a peer what this log has.

        They are the heads, and ever older changes in case the peer does not have the heads.
        """
        older = [self.changes[-(1 << step)].id for step in range(len(self.changes).bit_length())]
        return tuple(dict.fromkeys([*older, *sorted(self.heads)]))[:MAX_SUMMARY_IDS]

    def heads_for(self, person: AuthorId) -> frozenset[Cid]:
        """Return the newest changes to send a person: all heads, or a non-member's own removals."""
        if self.seats(person):
            return frozenset(self.heads)
        return frozenset(filter(None, (self.cause(seat.id) for seat, _ in self.all_seats(person))))

    def between(self, held: Iterable[Cid], heads: Iterable[Cid]) -> list[Change]:
        """List `heads` and their ancestors, except for `held` and their ancestors. Parents come first."""
        return [
            self.changes[place]
            for place in _bit_positions(self._ancestor_mask(heads) & ~self._ancestor_mask(held))
        ]

    def _exceeds_plain_limits(self, earlier_log: ChangeLog, sender: AuthorId) -> bool:
        """Tell whether the changes added since `earlier_log` pass a limit on non-admin changes."""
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
        """Return the mask of the given changes and all their ancestors. Unknown ids are skipped."""
        mask = 0
        for change in changes:
            if (place := self._places.get(change)) is not None:
                mask |= self._knows[place] | 1 << place
        return mask

    def _append(self, change: Change) -> bool:
        place = len(self.changes)
        ancestors = self._ancestor_mask(change.parents)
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
        seat = self._places.get(change.seat)
        act = change.act
        if seat is None or not (self._seats.get(change.author, 0) & ancestors) >> seat & 1:
            return False
        if self._removals.get(change.author, 0) & ancestors & ~self._knows[seat]:
            return False
        is_leaving = isinstance(act, Remove) and act.quit and act.person == change.author
        is_for_members = is_leaving or isinstance(act, Key | Lost | Merge | ReaderLink | Follows | SetMailbox)
        return is_for_members or bool(self._admin_seats >> seat & 1)

    def _index_voidable(self, change: Change, place: int) -> None:
        """Index a change that can become void, and void it now if its seat or device no longer counts.

        No stored removal or loss can know a change that arrives after it.
        """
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
        """Void the changes in `mask` that the cause does not know, and all changes made under them."""
        pending = list(_bit_positions(mask & ~self._knows[cause]))
        while pending:
            if (place := pending.pop()) not in self._void:
                self._void[place] = cause
                pending += _bit_positions(self._voidable.get(place, 0))


def root_begun_by(first: Change) -> bytes:
    """Return the root of the log that a first change begins: its id for a continuation, else `ORIGINAL`."""
    return first.id if isinstance(first.act, Add) and first.act.continues else ORIGINAL


def _set_bit(masks: dict[K, int], key: K, place: int) -> None:
    masks[key] = masks.get(key, 0) | 1 << place


def _bit_positions(mask: int) -> Iterator[int]:
    while mask:
        lowest = mask & -mask
        yield lowest.bit_length() - 1
        mask ^= lowest


add_aliases(globals())
