"""The setting `public_address`: friends and colleagues are told it, and keep it (SPEC, Reach)."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.reach.addresses import may_keep
from pkn_protocol.values import value_class
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.channel.route import Way
from pknd.network.peers.address_book import PUBLIC, AddressEntry
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.service import join_address, parse_address, saved_book
from pknd.network.reach.friends import Friends
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import DEFAULT_PORT
from pknd.storage.environment import Environment
from pknd.storage.store.social.peers import save_public_address


def public_address_of(connection: Connection, told: m.Present) -> m.Endpoint | None:
    return told.public if told.public and may_keep(*told.public, named_at=connection.address) else None


@value_class
class PublicAddresses:
    """`heard` has the last word of each connected peer, until it is taken."""

    env: Environment
    config: ConfigFile
    network: Network
    friends: Friends
    dialer: Dialer
    heard: dict[Connection, m.Present]

    def own(self) -> m.Endpoint | None:
        text = self.config.config.public_address
        return parse_address(text, self.network.port or DEFAULT_PORT) if text else None

    def for_peer(self, connection: Connection) -> m.Endpoint | None:
        is_open = self.config.config.reach == "direct" or connection.route.way is Way.DIALLED
        return own if (own := self.own()) and is_open and self.friends.relies_on(connection) else None

    async def take(self) -> None:
        """Keep what peers have named. A message may come before the news that its sender is a colleague."""
        if self.config.config.reach != "direct":
            return  # A dial to the address would show its owner where this computer is.
        for connection in list(filter(self.friends.relies_on, self.heard)):
            if told := self.heard.pop(connection, None):
                await self._keep(connection, public_address_of(connection, told))

    async def _keep(self, connection: Connection, address: m.Endpoint | None) -> None:
        device = connection.peer.device
        if address != self.dialer.book(device).public:
            self.dialer.add(device, [AddressEntry(address, PUBLIC)] if address else [], "introduced")
            self.dialer.book(device).set_public(address)
            text, book = join_address(*address) if address else None, saved_book(self.dialer.book(device))
            await self.env.store.write(lambda db: save_public_address(db, device, text, book))
