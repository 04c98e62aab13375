"""Delivery of the user's blocks, untrusts and removals to the other own computers, before a shutdown."""

import sqlite3

from pkn_protocol.amounts import join_with_and
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.values import value_class
from pknd.network.channel.network import Network
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.sync.marks import met_devices
from pknd.storage.store.social.device_names import device_names
from pknd.storage.store.social.peers import known_helpers
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.social.revocations import Revocation, last_revocations

_WAIT_SECONDS = 6.0
"""Longest wait at a shutdown. It covers the pause between two comparisons, and a slow line."""
_REMEMBERED_MS = 30 * 24 * 3_600_000
"""Time after which a computer that never came back is no longer named at each shutdown."""


@value_class
class RevocationDelivery:
    """Checker of whether each other own computer, or else a helper, has the user's last revocations."""

    env: Environment
    people: CurrentView
    network: Network

    async def drain_before_shutdown(self) -> list[str]:
        """Wait for the connected computers that can take a revocation. Return warnings about the rest."""
        store = self.env.store
        if store.is_damaged:
            return []

        async def is_done() -> bool:
            undelivered = await self._find_undelivered()
            return not any(
                self._can_deliver(revocation, devices) for revocation, devices in undelivered.items()
            )

        await store.changes.wait_until(is_done, Topic.COMMITS, Topic.CONNECTIONS, seconds=_WAIT_SECONDS)
        names = await store.read(device_names)
        view = self.people.view
        return [
            _describe_undelivered(
                view, revocation, [names.get(device, "your other computer") for device in devices]
            )
            for revocation, devices in (await self._find_undelivered()).items()
        ]

    def _can_deliver(self, revocation: Revocation, devices: list[DeviceId]) -> bool:
        view = self.people.view
        return any(
            device in devices
            or (connection.is_helper and connection.peer.author in _carriers(view, revocation))
            for device, connection in self.network.connections.items()
        )

    async def _find_undelivered(self) -> dict[Revocation, list[DeviceId]]:
        """Map each recent revocation that no helper has to the own computers that lack it, if any."""
        view = self.people.view
        connections = self.network.connections
        connected_helpers = {device for device, connection in connections.items() if connection.is_helper}

        def read(db: sqlite3.Connection) -> dict[Revocation, list[DeviceId]]:
            own_devices = [device for device in devices_of(db, view.me) if device != self.env.keys.device]
            helpers = connected_helpers | known_helpers(db).keys()
            marked = [(peer.device, peer.author, peer.mark.serial) for peer in met_devices(db) if peer.mark]
            undelivered = {}
            for revocation in last_revocations(db):
                carriers = _carriers(view, revocation)
                informed = {
                    device
                    for device, author, serial in marked
                    if author in carriers and serial >= revocation.serial
                }
                is_recent = self.env.now() - revocation.time < _REMEMBERED_MS
                uninformed = [device for device in own_devices if device not in informed]
                if is_recent and uninformed and informed.isdisjoint(helpers):
                    undelivered[revocation] = uninformed
            return undelivered

        return await self.env.store.read(read)


def _carriers(view: PeopleView, revocation: Revocation) -> frozenset[AuthorId]:
    """Return the people whose computers take a revocation. Only members get a team's changes."""
    return view.members(revocation.circle) | {view.me} if revocation.circle else view.friends_and_colleagues


def _describe_undelivered(view: PeopleView, revocation: Revocation, computers: list[str]) -> str:
    act = "block, untrust or removal of a computer"
    if revocation.circle:
        act = f"removal from {audience_label(view, revocation.circle)}"
    return (
        f"your last {act} is not known to have reached {join_with_and(sorted(set(computers)))} or a helper,"
        " so sharing may go on there as before; start pkn again while one of them is on"
    )
