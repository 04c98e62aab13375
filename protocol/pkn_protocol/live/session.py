"""One daemon's part in writing one page together (SPEC, Live).

The device that has attended longest is the host. Each daemon follows the neighbour with the shortest path to
it. Offers go up these paths, and batches and cursors spread along them. A host only prevents branches: while
there are two hosts, nothing is lost.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import field, replace

from pkn_protocol.channel import messages as m
from pkn_protocol.live.batches import MAX_HOPS, Batch, Start
from pkn_protocol.live.tree import StepTree
from pkn_protocol.live.turns import Turns
from pkn_protocol.records.ids import Cid, DeviceId
from pkn_protocol.values import dataclass

RETRY_SECONDS = 2.0
"""An offer that has not moved the line by then was lost, or the way to the host is dead."""
_MAX_TABS = 128


@dataclass(slots=True)
class _Peer:
    """A connected device that attends."""

    route: m.Attend
    told: m.Attend | None = None
    has_summary: bool = False
    """This side has sent its `held`."""
    held: m.Held | None = None
    served: StepTree | None = None
    sent: int = 0
    """The peer has so many nodes of `served`, in their order."""
    cursors: dict[bytes, int] = field(default_factory=dict)
    """The count of each cursor that the peer has."""


class LiveSession:
    """Call `advance` after any other method, and at `due`. It returns the messages to send."""

    def __init__(self, item: Cid, me: m.Contact, since: int, tree: StepTree | None = None) -> None:
        self.item, self.me, self.tree = item, me, tree
        self.peers: dict[DeviceId, _Peer] = {}
        self.cursors: dict[bytes, m.Cursor] = {}
        self.route = self._alone = m.Attend(item, since, (me.device,))
        self.doubted: DeviceId | None = None
        """The followed neighbour, if the last `advance` had to repeat an offer."""
        self._count = since
        self._turns = Turns()
        self._passing: list[m.Submit] = []
        self._passed: deque[tuple[bytes, bytes]] = deque(maxlen=_MAX_TABS)
        self._own: dict[bytes, tuple[m.Submit, float | None]] = {}
        """The open offers of this machine's tabs, with the times to repeat them."""

    @property
    def followed(self) -> DeviceId | None:
        """The neighbour on the way to the host. The host has none."""
        return self.route.path[-2] if len(self.route.path) > 1 else None

    @property
    def is_idle_host(self) -> bool:
        return self.followed is None and not self._turns.waiting and not self._own

    @property
    def due(self) -> float | None:
        times = (self._turns.until, *(at for _, at in self._own.values()))
        return min((one for one in times if one is not None), default=None)

    def greeting(self) -> m.Attend:
        """Make the first message for a device that is not among `peers`."""
        return replace(self.route, first=True)

    def begin(self, start: Start) -> None:
        """Go on with another draft, if its start wins."""
        if self.tree is None or (start.time, start.key()) > self.tree.rank:
            self.tree = StepTree(start)

    def offer(self, tab: bytes, parent: bytes, batches: Sequence[Batch]) -> None:
        self._own[tab] = m.Submit(self.item, tab, parent, tuple(batches)), None

    def point(self, tab: bytes, place: str) -> None:
        """Move the cursor of one of this machine's tabs. An empty place removes it."""
        self._count += 1
        self._note(m.Cursor(self.item, tab, self.me, self._count, place))

    def lose(self, device: DeviceId) -> None:
        self.peers.pop(device, None)

    def receive(self, device: DeviceId, message: m.Message) -> None:
        peer = self.peers.get(device)
        match message:
            case m.Attend() if message.path[-1:] != (device,):
                self.lose(device)
            case m.Attend() if peer is None or message.first:
                self.peers[device] = _Peer(message)
            case _ if peer is None:
                pass  # It was sent before the peer heard that this side had left.
            case m.Attend():
                peer.route = message
            case m.Held():
                peer.held, peer.served = message, None
            case m.Begin():
                peer.held = m.Held(self.item, message.start.time, message.start.key())
                self.begin(message.start)
            case m.Steps() if self.tree is not None:
                self.tree.add(message.parent, message.batches, device)
            case m.Submit() if message.hops < MAX_HOPS:
                self._passing.append(replace(message, hops=message.hops + 1))
            case m.Cursor() if message.writer.device != self.me.device:
                self._note(message)
                if message.tab in peer.cursors:
                    peer.cursors[message.tab] = message.count

    def advance(self, now: float) -> list[tuple[DeviceId, m.Message]]:
        self._choose_route()
        offers, self._passing = [*self._passing, *self._own_offers(now)], []
        self.doubted = self.followed if any((one.tab, one.parent) in self._passed for one in offers) else None
        self._passed.extend((one.tab, one.parent) for one in offers)
        if self.followed is None and self.tree is not None:
            for offer in offers:
                self._turns.add(offer)
            self._turns.advance(self.tree, now)
            self._drop_answered()
        sends = [(device, one) for device, peer in self.peers.items() for one in self._news(device, peer)]
        return sends + [(self.followed, offer) for offer in offers if self.followed is not None]

    def _choose_route(self) -> None:
        me = self.me.device
        routes = (
            m.Attend(self.item, peer.route.since, (*peer.route.path, me))
            for peer in self.peers.values()
            if me not in peer.route.path and len(peer.route.path) < MAX_HOPS
        )
        best = min((self._alone, *routes), key=lambda one: (one.since, one.path[0], len(one.path), one.path))
        if best != self.route:
            self.route, self._turns = best, Turns()
            self._own = {tab: (offer, None) for tab, (offer, _) in self._own.items()}

    def _own_offers(self, now: float) -> Iterator[m.Submit]:
        """Yield the offers to send. An outdated one goes once, to take its place in the host's queue."""
        for tab, (offer, at) in list(self._own.items()):
            if at is None or (at <= now and self._is_open(offer)):
                self._own[tab] = offer, now + RETRY_SECONDS
                yield offer
        self._drop_answered()

    def _drop_answered(self) -> None:
        self._own = {tab: one for tab, one in self._own.items() if self._is_open(one[0])}

    def _is_open(self, offer: m.Submit) -> bool:
        if (tree := self.tree) is None or offer.parent != tree.head:
            return False
        return not offer.batches[0].is_in(tree.clock) and tree.has_room(offer.batches)

    def _news(self, device: DeviceId, peer: _Peer) -> Iterator[m.Message]:
        if peer.told != self.route:
            peer.told = self.route
            yield self.route
        if device != self.followed and peer.route.path[-2:-1] != (self.me.device,):
            return
        tree = self.tree
        if not peer.has_summary:
            peer.has_summary = True
            yield m.Held(self.item) if tree is None else m.Held(self.item, *tree.rank, tree.summary())
        if tree is None or peer.held is None or (theirs := (peer.held.time, peer.held.key)) > tree.rank:
            return
        if peer.served is tree:
            names = tree.order[peer.sent :]
        elif theirs == tree.rank:
            names = tree.beyond(peer.held.names)
        else:
            names = tree.order
            yield m.Begin(self.item, tree.start)
        # After a new `held`, the peer may lack even the nodes that it once sent.
        names = [one for one in names if peer.served is not tree or tree.nodes[one].source != device]
        peer.served, peer.sent = tree, len(tree.order)
        yield from (m.Steps(self.item, *run) for run in tree.runs(names))
        yield from (one for tab, one in self.cursors.items() if peer.cursors.get(tab, -1) < one.count)
        peer.cursors = {tab: one.count for tab, one in self.cursors.items()}

    def _note(self, cursor: m.Cursor) -> None:
        if (known := self.cursors.get(cursor.tab)) is None or known.count < cursor.count:
            self.cursors.pop(cursor.tab, None)
            self.cursors[cursor.tab] = cursor
        if len(self.cursors) > _MAX_TABS:
            del self.cursors[next(iter(self.cursors))]
