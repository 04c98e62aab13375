"""The facts for the diagnosis that the daemon has in memory, so that each view can afford them."""

from cachetools import TTLCache

from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.control.status import Alert
from pkn_protocol.reach.addresses import is_loopback
from pkn_protocol.records.ids import DeviceId
from pknd.network.channel.connection import CONNECTION_LOST, Connection
from pknd.network.channel.network import Network
from pknd.network.peers.diagnosis import ComputerFacts, Neighbour, find_trouble
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.discovery_timer import RECHECK_SECONDS, USER_WAIT_SECONDS, DiscoveryTimer
from pknd.network.peers.interfaces import lies_in
from pknd.network.peers.mdns import LocalDiscovery
from pknd.network.peers.service import PeerDirectory, join_address, parse_address
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment

_STALLS_FOR_ALERT = 2
_STALL_MEMORY_SECONDS = 90.0
"""A stalled link breaks several times a minute. Rarer breaks are those of a laptop that is closed."""
_MAX_STALLED_DEVICES = 256


class NetworkObserver:
    """Gatherer of what this computer sees of its network, its neighbours and its links."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        sync: Sync,
        directory: PeerDirectory,
        dialer: Dialer,
        discovery: LocalDiscovery,
        discovery_timer: DiscoveryTimer,
    ) -> None:
        self._clock = env.monotonic
        self._config = config
        self._people = people
        self._network = network
        self._sync = sync
        self._directory = directory
        self._dialer = dialer
        self._discovery = discovery
        self._discovery_timer = discovery_timer
        self._stall_counts = TTLCache[DeviceId, int, float](
            _MAX_STALLED_DEVICES, _STALL_MEMORY_SECONDS, env.monotonic
        )
        """For each device, the connections in a row that broke without having been in step."""
        self._matched_devices: set[DeviceId] = set()
        self.checked_facts: ComputerFacts | None = None
        """What the last check for alerts has observed. A status reuses it, since observing sends probes."""

    async def alerts(self) -> list[Alert]:
        """List the alert about what now keeps people apart, if anything does."""
        self.checked_facts = None
        stale_before = self._clock() - USER_WAIT_SECONDS
        if any(
            not target.is_blocked or (target.announced_at or 0) < stale_before
            for target in self._dialer.unreached_targets().values()
        ):
            # Only further questions can show whether the neighbour is still there.
            self._discovery_timer.renew(RECHECK_SECONDS)
        self.checked_facts = self.observe_computer()
        trouble = self.find_trouble(self.checked_facts)
        return [] if trouble is None else [trouble]

    def find_trouble(self, computer: ComputerFacts) -> Alert | None:
        view = self._people.view
        stalled_people = set(map(self._directory.author_of, self.stalled_devices()))
        stalled_names = [view.peer_label(person) for person in view.friends_and_colleagues & stalled_people]
        return find_trouble(computer, sorted(stalled_names), self._list_unreached())

    def observe_computer(self) -> ComputerFacts:
        discovery = self._discovery
        addresses = self._directory.listen_addresses()
        pending_address = self._network.pending_address
        denied_hosts = discovery.find_denied_hosts()
        return ComputerFacts(
            listen=addresses,
            address=next(
                (address for address in addresses if not is_loopback(parse_address(address)[0])), ""
            ),
            awaited_address=(pending_address.host or "") if pending_address else "",
            is_offline=discovery.is_offline,
            allowed_hosts=tuple(host for host in discovery.external_ipv4 if host not in denied_hosts),
            denied_hosts=denied_hosts,
            clone_host=discovery.find_clone(),
            is_mdns_port_taken=discovery.is_port_taken,
            mdns_error=discovery.start_error,
            announcement=discovery.announcement_state,
            is_hidden=bool(self._config.config.hidden),
            unknown_nearby=len(self._dialer.uncalled_hosts()),
            silent_nearby=self._dialer.count_refusing(),
            has_neighbour=any(
                self.is_local(connection.address) for connection in self._network.connections.values()
            ),
        )

    def is_local(self, host: str) -> bool:
        """Tell whether a host lies in a network that this computer is in now."""
        return is_loopback(host) or lies_in(host, self._discovery.subnets)

    def _list_unreached(self) -> list[Neighbour]:
        view = self._people.view
        neighbours = []
        for key, target in self._dialer.unreached_targets().items():
            author = self._directory.author_of(key)
            name = view.label(author) if author else "a computer"
            address = join_address(*target.address_book.entries[0].address)
            is_kept_out = target.is_blocked and author in view.friends_and_colleagues
            neighbours.append(Neighbour(f"{name} at {address}", is_kept_out))
        return neighbours

    def note_match(self, connection: Connection) -> None:
        """Note that a connection which is ending has been in step."""
        self._matched_devices.add(connection.peer.device)

    def on_disconnected(self, connection: Connection) -> None:
        device = connection.peer.device
        end = connection.ended
        if device in self._matched_devices:
            self._matched_devices.remove(device)
            self._stall_counts.pop(device, None)
        elif end is not None and (end.code is CloseCode.TOO_SLOW or end == CONNECTION_LOST):
            self._stall_counts[device] = self._stall_counts.get(device, 0) + 1

    def stalled_devices(self) -> frozenset[DeviceId]:
        """Return the devices whose connections keep breaking before anything is in step."""
        suspects = (device for device, count in self._stall_counts.items() if count >= _STALLS_FOR_ALERT)
        return frozenset(device for device in suspects if not self._has_recovered(device))

    def _has_recovered(self, device: DeviceId) -> bool:
        connection = self._network.connections.get(device)
        return connection is not None and self._sync.step_state(connection).last_match is not None
