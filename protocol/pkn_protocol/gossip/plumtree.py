"""Broadcast of new records, whole along a tree and as ids on other links (SPEC, Gossip).

A link is *eager* or *lazy* for each author. Eager links carry whole records as pushes, and form the author's
tree. Lazy links carry ids as announcements.

- A node stores a record (`stored`), pushes it on eager links, and announces it on a few random lazy ones.
- A push of a new record makes its link eager. A duplicate is answered with a prune, which makes the link
  lazy. So each node keeps one path to each author.
- After an announcement a node waits briefly for the tree. Then it requests the record with a graft, and tries
  other announcers if that fails.

A graft requests records, a place in the tree, or both. One late record changes no tree. A link joins if the
author had no path, or if the tree failed repeatedly (`TreeHealth`).

This is Plumtree ("Epidemic Broadcast Trees", Leitão, Pereira, Rodrigues 2007) with these differences:

- **The tree grows along ids.** The paper floods the first record and then prunes. Here the publisher pushes
  to a few, and new links carry ids at once. A node without a path grafts the first announcer.
- **The tree gets shorter.** Records carry a hop count. A lazy link with a shorter path replaces the eager one
  (section 3.8 of the paper).
- **Interests differ.** An author gets a separate tree only where the shared one does not fit. A duplicate
  cuts a link from its author's tree. It also cuts it from the shared tree if all neighbours there want the
  author, or if a second author's duplicate follows.
- **Batches.** Records, ids and grafts travel in batches. A comparison recovers anything beyond the bounds.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence

from pkn_protocol.channel.messages import Tree
from pkn_protocol.gossip.announcements import Announcements, Parcels
from pkn_protocol.gossip.effects import (
    Charge,
    CompareDue,
    Effect,
    Effects,
    Fresh,
    Interests,
    WakeAt,
)
from pkn_protocol.gossip.history import Entry, History, Name, State
from pkn_protocol.gossip.limits import BroadcastLimits
from pkn_protocol.gossip.missing import Grafts, MissingRecords
from pkn_protocol.gossip.neighbours import Neighbour, Neighbours
from pkn_protocol.gossip.trees import Trees
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, ShortId, short_id
from pkn_protocol.sync.spreading import ArrivalMode
from pkn_protocol.values import value_class


@value_class
class Counts:
    """Sizes of the broadcast's state."""

    remembered: int
    missing: int
    queued: int
    neighbours: int
    eager: int


class Broadcast:
    """The state machine of the broadcast. Each event returns the effects to carry out.

    `chance` returns random numbers in [0, 1). Times are in ms.
    """

    def __init__(
        self,
        interests: Interests,
        *,
        chance: Callable[[], float],
        limits: BroadcastLimits | None = None,
    ) -> None:
        self._interests = interests
        self._random = chance
        self._limits = limits or BroadcastLimits()
        self._neighbours = Neighbours(interests, self._limits)
        self._history = History(self._limits)
        self._missing = MissingRecords(self._limits)
        self._trees = Trees(self._neighbours, interests, self._limits)
        self._announcements = Announcements(self._neighbours, self._history, interests, chance, self._limits)
        self._grafts = Grafts(
            self._neighbours, self._history, self._missing, self._trees, chance, self._limits
        )
        self._scheduled_wake: int | None = None
        self.next_wake: int | None = None
        """Time of the next `timer` call."""

    def _next_due(self) -> int | None:
        times = (self._announcements.next_due(), self._missing.next_due(), self._trees.health.next_due())
        return min((time for time in times if time is not None), default=None)

    @property
    def counts(self) -> Counts:
        return Counts(
            len(self._history),
            len(self._missing),
            sum(len(n.queue) for n in self._neighbours),
            len(self._neighbours),
            sum(n.branch.shared for n in self._neighbours),
        )

    def neighbour_up(self, device: DeviceId, now: int, *, speaks: bool = True) -> Effects:
        """Add a neighbour that has sent its want.

        `speaks` is false if it does not support gossip, and then it gets only pushes.
        """
        if self._neighbours.get(device) is not None:
            self.neighbour_down(device, now)
        # The bit may be reused.
        self._history.forget_neighbour(self._neighbours.add(device, speaks=speaks).bit)
        return ()

    def neighbour_down(self, device: DeviceId, now: int) -> Effects:
        neighbour = self._neighbours.remove(device)
        if neighbour is None:
            return ()
        if neighbour.branch.shared:
            self._trees.health.lost_link()
        self._missing.gone(neighbour, now, lambda name: not self._neighbours.has_way(name.author))
        return self._finish_effects([])

    def stored(
        self, records: Sequence[Fresh], source: DeviceId | None, how: ArrivalMode, now: int
    ) -> Effects:
        """Relay stored records that `source` sent."""
        sender = self._neighbours.get(source)
        to_relay: list[tuple[Name, Entry, Fresh]] = []
        for fresh in records:
            name = Name(fresh.author, short_id(fresh.id))
            entry = self._history.get(name, now)
            if entry is None:
                entry = Entry(fresh.id, State.ARRIVING, now, hops=0 if how is ArrivalMode.PUBLISHED else None)
                self._history.add(name, entry)
            elif entry.fresh is not None or entry.id != fresh.id:
                continue
            if entry.state is State.ASKED and sender is not None and not sender.is_eager(fresh.author):
                self._trees.health.doubt(name, sender.device, now)
            is_outside_tree = how is ArrivalMode.FETCHED or entry.state is State.ASKED
            entry.state = State.FETCHED if is_outside_tree else State.PASSED_ON
            entry.fresh = fresh
            if (missing := self._missing.came(name)) is not None:
                entry.known_by |= missing.tellers
            if sender is not None:
                entry.known_by |= sender.bit
            to_relay.append((name, entry, fresh))
        effects: list[Effect] = []
        parcels = Parcels()
        for name, entry, fresh in to_relay:
            self._relay_record(name, entry, fresh, how, parcels, now, effects)
        return self._finish_effects([*parcels.pushes(), *effects])

    def settled(self, author: AuthorId, ids: Iterable[Cid], source: DeviceId | None, now: int) -> Effects:
        """Note records that were refused, or that are stored but not relayed."""
        sender = self._neighbours.get(source)
        for cid in ids:
            name = Name(author, short_id(cid))
            entry = self._history.get(name, now)
            if entry is None:
                entry = Entry(cid, State.KEPT, now)
                self._history.add(name, entry)
            if entry.id == cid and entry.fresh is None:
                entry.state = State.KEPT
            self._missing.came(name)
            if sender is not None:
                entry.known_by |= sender.bit
        return self._finish_effects([])

    def push_received(
        self, device: DeviceId, author: AuthorId, ids: Sequence[Cid], hops: int, now: int
    ) -> Effects:
        """Handle a push of unchecked records. A call of `stored` or `settled` follows."""
        neighbour = self._neighbours.get(device)
        if neighbour is None:
            return ()
        by_tree = requested = late = duplicates = 0
        nearest: tuple[int, DeviceId] | None = None
        for cid in ids:
            name = Name(author, short_id(cid))
            missing = self._missing.came(name)
            entry = self._history.get(name, now)
            if entry is not None:
                if entry.state in (State.ASKED, State.FETCHED) or entry.answering & neighbour.bit:
                    late += 1
                    entry.is_late |= hops > 0 and neighbour.is_eager(author)
                else:
                    duplicates += 1
                entry.known_by |= neighbour.bit
                continue
            state = State.ARRIVING
            if missing is not None and device in missing.beside:
                state = State.ASKED
                requested += 1
            else:
                by_tree += 1
            entry = Entry(cid, state, now, hops=hops or None, known_by=neighbour.bit)
            if state is State.ARRIVING:
                entry.by = device
            if missing is not None:
                entry.known_by |= missing.tellers
                entry.answering = self._neighbours.bits(missing.beside)
                nearest = missing.nearest if entry.by is not None else nearest
            self._history.add(name, entry)
        effects: list[Effect] = []
        if by_tree:
            self._trees.brought(neighbour, author)
        if by_tree or requested or late:
            self._grafts.learn_patience(in_vain=late > by_tree + requested)
        if duplicates > by_tree and neighbour.speaks:
            effects += self._trees.prune(neighbour, author, now)
        elif nearest is not None:
            effects += self._trees.shorten(neighbour, author, hops, nearest)
        # A late record without hops reached the sender outside the tree too.
        if (by_tree or (late and hops)) and neighbour.is_eager(author):
            self._trees.health.brought(author, device)
        return self._finish_effects(effects)

    def heeds(self, device: DeviceId, author: AuthorId, now: int) -> bool:
        """Tell whether this node acts on a neighbour's announcements of an author, or ignores them."""
        neighbour = self._neighbours.get(device)
        if neighbour is None or now < neighbour.ignored_until:
            return False
        return self._interests.brings(device, author)

    def unknown(self, author: AuthorId, shorts: Sequence[ShortId], now: int) -> tuple[ShortId, ...]:
        """Return the ids that the history lacks. The store may have them."""
        return tuple(short for short in shorts if self._history.get(Name(author, short), now) is None)

    def announce_received(
        self,
        device: DeviceId,
        author: AuthorId,
        shorts: Sequence[ShortId],
        hops: int,
        now: int,
        held: Collection[ShortId] = (),
    ) -> Effects:
        """Handle an announcement. `held` lists the ids that the history lacks but the store has."""
        neighbour = self._neighbours.get(device)
        if neighbour is None:
            return ()
        # An eager neighbour announces only records that it had to request, so the tree is late.
        has_tree_path = self._neighbours.has_way(author) and not neighbour.is_eager(author)
        is_heeded = self.heeds(device, author, now)
        effects: list[Effect] = []
        excess = ignored = 0
        tree_entry: Entry | None = None
        for short in shorts:
            name = Name(author, short)
            entry = self._history.get(name, now)
            if entry is not None:
                entry.known_by |= neighbour.bit
                tree_entry = entry if entry.by is not None else tree_entry
            elif not is_heeded:
                ignored += 1
            elif short not in held:
                wait = self._grafts.wait() if has_tree_path else 0
                due = now + wait
                excess += not self._missing.announce(name, neighbour, hops, now, due)
        if (
            tree_entry is not None
            and is_heeded
            and (parent := self._neighbours.get(tree_entry.by)) is not None
        ):
            effects += self._trees.shorten(parent, author, tree_entry.hops or 0, (hops, device))
        if ignored:
            effects.append(Charge(device, "announced what nobody asks it for", ignored))
        if excess:
            effects += [Charge(device, "announced more than it gave", excess), CompareDue(device)]
        self._grafts.ask(now, effects)
        return self._finish_effects(effects)

    def graft_received(
        self, device: DeviceId, author: AuthorId, shorts: Sequence[ShortId], tree: Tree, now: int
    ) -> Effects:
        """Handle a request for announced records and future pushes."""
        neighbour = self._neighbours.get(device)
        if neighbour is None:
            return ()
        joins_tree = tree is not Tree.NOBODY and not neighbour.is_eager(author)
        neighbour.branch.set_eager(author, True, tree)
        parcels = Parcels()
        refused = 0
        for short in shorts:
            entry = self._history.get(Name(author, short), now)
            if (
                entry is None
                or entry.fresh is None
                or not entry.told & neighbour.bit
                or entry.asked_again & neighbour.bit
                or not self._interests.takes(device, entry.fresh)
            ):
                refused += 1
                continue
            if entry.asked & neighbour.bit:
                entry.asked_again |= neighbour.bit
            entry.asked |= neighbour.bit
            entry.known_by |= neighbour.bit
            parcels.add(device, entry.fresh, entry.hops)
        effects: list[Effect] = list(parcels.pushes())
        if joins_tree:
            self._announcements.tell_missed(neighbour, now, effects)
        if refused:
            effects.append(Charge(device, "asked for what it was not told", refused))
        return self._finish_effects(effects)

    def prune_received(self, device: DeviceId, author: AuthorId, tree: Tree, now: int) -> Effects:
        """Make a link lazy, for one author or all."""
        neighbour = self._neighbours.get(device)
        if neighbour is not None and neighbour.speaks:
            neighbour.branch.set_eager(author, False, tree)
        return ()

    def timer(self, now: int) -> Effects:
        """Send queued ids, and request overdue records."""
        effects: list[Effect] = []
        self._announcements.tell(now, effects)
        self._grafts.ask(now, effects)
        self._grafts.look_at_doubts(now, effects)
        self._scheduled_wake = None
        return self._finish_effects(effects)

    def _relay_record(
        self,
        name: Name,
        entry: Entry,
        fresh: Fresh,
        how: ArrivalMode,
        parcels: Parcels,
        now: int,
        effects: list[Effect],
    ) -> None:
        recipients = self._neighbours.takers(fresh, entry.known_by)
        eager: list[Neighbour] = []
        if entry.state is State.FETCHED:
            # Its hop count in the tree is unknown.
            entry.hops = None
            if not recipients:
                return
            parent = None if how is ArrivalMode.FETCHED else self._trees.health.parent(fresh.author)
            # Others probably have the record or will get it from the tree, so announce it. Push it only to
            # children in the tree, which missed it as long as this node.
            eager = [
                n
                for n in recipients
                if not n.speaks or (parent not in (None, n.device) and n.is_eager(fresh.author))
            ]
        else:
            eager = [n for n in recipients if n.is_eager(fresh.author)]
            if how is ArrivalMode.PUBLISHED and not any(n.speaks for n in eager):
                eager += self._begin_tree(fresh.author, [n for n in recipients if n.speaks])
        for neighbour in eager:
            neighbour.branch.used(fresh.author)
            entry.known_by |= neighbour.bit
            parcels.add(neighbour.device, fresh, entry.hops)
        rest = [n for n in recipients if not entry.known_by & n.bit]
        for neighbour in self._announcements.chosen(rest, fresh.author, parcels, now):
            is_awaited = how is not ArrivalMode.FETCHED and (
                neighbour.is_eager(fresh.author) or not self._trees.health.is_known(fresh.author)
            )
            self._announcements.put(neighbour, name, is_awaited, now, effects)

    def _begin_tree(self, author: AuthorId, recipients: list[Neighbour]) -> list[Neighbour]:
        """Start a tree with a few random neighbours."""
        chosen: list[Neighbour] = []
        rest = list(recipients)
        while rest and len(chosen) < self._limits.eager_at_first:
            chosen.append(rest.pop(int(self._random() * len(rest))))
        self._trees.begin(author, chosen)
        return chosen

    def _finish_effects(self, effects: list[Effect]) -> Effects:
        """Add a `WakeAt` if the next deadline has changed, and return the effects."""
        wake = self.next_wake = self._next_due()
        if wake is not None and wake != self._scheduled_wake:
            self._scheduled_wake = wake
            effects.append(WakeAt(wake))
        return tuple(effects)
