"""Devices that were met, in this run or before, and their worth as neighbours."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator

from cachetools import FIFOCache

from pkn_protocol.control.people import Trust
from pkn_protocol.gossip.neighbourhood import NeighbourCandidate
from pkn_protocol.records.ids import AuthorId, DeviceId
from pknd.network.channel.network import Network
from pknd.network.peers.dial_plan import Key
from pknd.network.sync.service import Sync
from pknd.social.people.service import People
from pknd.storage.store.social.peers import MAX_PEERS

MAX_DEVICES_WITH_AUTHORS = 256
"""Devices for which the authors of their records are remembered."""


class KnownDevices:
    """Bounded list of devices with their authors.

    When it is full, the device that was met longest ago goes. Those that `is_kept` go last, so a stranger
    with ever new keys pushes out only strangers.
    """

    def __init__(self, most: int, is_kept: Callable[[DeviceId, AuthorId | None], bool]) -> None:
        self._most = most
        self._is_kept = is_kept
        self._authors: dict[DeviceId, AuthorId | None] = {}
        """The device that was met last comes last."""

    def __iter__(self) -> Iterator[DeviceId]:
        return iter(self._authors)

    def __len__(self) -> int:
        return len(self._authors)

    def author(self, device: DeviceId) -> AuthorId | None:
        return self._authors.get(device)

    def met(self, device: DeviceId, author: AuthorId | None) -> None:
        self._authors.pop(device, None)
        if len(self._authors) >= self._most:
            oldest = next(iter(self._authors))
            others = (one for one, whose in self._authors.items() if not self._is_kept(one, whose))
            del self._authors[next(others, oldest)]
        self._authors[device] = author


class NeighbourCandidates:
    """Facts about known devices, by which the dialer chooses neighbours."""

    def __init__(
        self,
        people: People,
        sync: Sync,
        network: Network,
        uninformed: Callable[[], frozenset[AuthorId]] = frozenset,
    ) -> None:
        self._uninformed = uninformed
        """Members of a team that the user is out of, who may not have heard of a removal."""
        self._people = people
        self._sync = sync
        self._network = network
        self._devices = KnownDevices(MAX_PEERS, self._is_kept)
        self._held_by: FIFOCache[DeviceId, frozenset[AuthorId]] = FIFOCache(MAX_DEVICES_WITH_AUTHORS)
        """Authors whose records a device keeps, as far as it was a neighbour."""

    def devices(self) -> list[DeviceId]:
        return list(self._devices)

    def met(self, device: DeviceId, author: AuthorId | None) -> None:
        self._devices.met(device, author)

    def author(self, key: Key) -> AuthorId | None:
        return self._devices.author(DeviceId(key)) if isinstance(key, bytes) else None

    def describe(self, device: DeviceId) -> NeighbourCandidate[Key]:
        """Describe a device to the dialer. It has the records of its author and of common circles."""
        author, view = self._devices.author(device), self._people.view
        if author is None:
            return NeighbourCandidate(device)
        holds = self._held_by.get(device, frozenset()) | {author} | view.vouches.get(author, frozenset())
        for people in map(view.members, view.circles):
            if author in people:
                # No copy in the usual case, since the dialer describes hundreds of colleagues in each turn.
                holds = people if holds <= people else holds | people
        return NeighbourCandidate(
            device,
            trusted=view.trust(author) in (Trust.SELF, Trust.TRUSTED),
            near=author in view.neighbours or author in self._uninformed(),
            holds=holds,
            sections=view.shared_sections.get(author, frozenset()),
            picked=author in view.picked,
        )

    async def learn(self) -> None:
        """Remember whose records the present neighbours keep, for the next choice."""
        for device in self._sync.peers():
            held = self._sync.held_by(device)
            if held:
                self._held_by[device] = held
            await asyncio.sleep(0)

    def _is_kept(self, device: DeviceId, author: AuthorId | None) -> bool:
        return self._network.is_connected(device) or author in self._people.view.neighbours
