"""Directory of peers for the control API, which also keeps the database's table of peers up to date."""

from __future__ import annotations

import asyncio
import ipaddress
import re
import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import summarise_names
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.people import (
    Announcement,
    ConnectRequest,
    Found,
    Peer,
    PeerAddress,
    Peers,
    PeerState,
    Trust,
    UnreachedPeer,
)
from pkn_protocol.control.reach import Reachability
from pkn_protocol.control.status import Alert, Fetching
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.invitations.invitation import Address
from pkn_protocol.reach.addresses import is_loopback
from pkn_protocol.reach.onions import onion_key
from pkn_protocol.records.ids import AuthorId, BadId, DeviceId, did_key, parse_did_key
from pkn_protocol.sync.facts import Progress
from pkn_protocol.sync.marks import StepState
from pknd.base.errors import DomainError
from pknd.formats.http_client.routes import Traffic
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.channel.route import RouteKind
from pknd.network.channel.tunnels import ProxyFailed
from pknd.network.peers.address_book import INVITATION, PUBLIC, AddressBook, AddressEntry
from pknd.network.peers.call_rule import is_refused
from pknd.network.peers.dial_outcome import explain_failure
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.discovery_timer import RECHECK_SECONDS, USER_WAIT_SECONDS, DiscoveryTimer
from pknd.network.peers.interfaces import interface_addresses
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.peers.mdns import LocalDiscovery
from pknd.network.sync.service import Sync
from pknd.social.people.service import People
from pknd.social.trust.references import find_person, strip_name_marks
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import DEFAULT_PORT
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.places import count_notes_by_author
from pknd.storage.store.records.sync.marks import match_times, trust_shown
from pknd.storage.store.social.device_names import device_names
from pknd.storage.store.social.peers import (
    PeerRow,
    SavedAddressBook,
    add_address,
    peers,
    record_connection,
    record_disconnection,
    save_address_book,
)
from pknd.storage.store.social.people import author_of, devices_of

_MIN_DEVICE_PREFIX_CHARS = 8
_MAX_NAMED_PEERS = 3
CONNECT_TIMEOUT_SECONDS = 15.0
"""Time for connecting to a typed address. That takes five round trips, of up to 2.5 s on a slow line."""
_ONION_TIMEOUT_SECONDS = 55.0
"""Replaces `CONNECT_TIMEOUT_SECONDS` through Tor. Clients wait a minute for the reply."""


class PeerDirectory:
    """Directory of connected and remembered devices."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: People,
        sync: Sync,
        network: Network,
        dialer: Dialer,
        discovery: LocalDiscovery,
        candidates: NeighbourCandidates,
        discovery_timer: DiscoveryTimer,
        *,
        reachability: Callable[[], Reachability],
        meeting_problem: Callable[[DeviceId], str | None],
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._sync = sync
        self._network = network
        self._dialer = dialer
        self._discovery = discovery
        self._neighbour_candidates = candidates
        self._discovery_timer = discovery_timer
        self.reachability = reachability
        self._get_introduction_problem = meeting_problem

    def listen_addresses(self) -> tuple[str, ...]:
        """List the addresses at which others can dial this device."""
        host = self._config.config.listen.host
        if host is not None and self._network.pending_address:
            return ()
        hosts = interface_addresses() if host is None else [host]
        return tuple(join_address(host, self._network.port) for host in hosts)

    async def list_peers(self) -> Peers:
        """List the peers for the user, and speed up the mDNS search, as the user may be awaiting a peer."""
        self._discovery_timer.renew()
        return await self.network_status()

    async def network_status(self) -> Peers:
        """List the peers for a health check. Unlike `list_peers`, this does not speed up the search."""
        known_peers = await self._read_peers()
        unreached = self._unreached_peers()
        alerts = tuple(self._own_alerts())
        is_explained = unreached or alerts or any(peer.state is PeerState.ONLINE for peer in known_peers)
        hint = "" if is_explained else self._no_peers_hint()
        is_hidden_mode = self._config.config.hidden
        announcement = self._discovery.announcement_state
        return Peers(
            known_peers,
            self.listen_addresses(),
            announcement,
            hint,
            self.reachability(),
            is_hidden_mode,
            unreached,
            alerts,
        )

    async def alerts(self) -> list[Alert]:
        """List alerts about what now prevents connections to peers.

        A device that is seen on the local network but not reached usually gets only a hint. It counts as a
        fault if it belongs to a friend or colleague and seems to be blocked, for example by a firewall.
        """
        alerts = self._own_alerts()
        unreached_peers = self._unreached_peers()
        if alerts or not unreached_peers:
            return alerts
        stale_before = self._env.monotonic() - USER_WAIT_SECONDS
        if any(
            not target.is_blocked or (target.announced_at or 0) < stale_before
            for target in self._dialer.unreached_targets().values()
        ):
            self._discovery_timer.renew(RECHECK_SECONDS)
        blocked_peers = self._unreached_peers(only_faults=True)
        names = [
            f"{peer.name or 'a computer'} at {peer.address_book[0].address}"
            for peer in blocked_peers or unreached_peers
        ]
        text = f"seen on this network, but not reached: {summarise_names(names, _MAX_NAMED_PEERS)}"
        return [
            AlertKind.BLOCKED_NEIGHBOUR.fault(text)
            if blocked_peers
            else AlertKind.UNREACHED_NEIGHBOUR.note(text)
        ]

    def _own_alerts(self) -> list[Alert]:
        if missing_address := self._network.pending_address:
            text = f"pkn waits for the address {missing_address.host}, which this computer does not have"
            return [AlertKind.LISTEN_ABSENT.fault(text)]
        return self._discovery.alerts()

    def _unreached_peers(self, *, only_faults: bool = False) -> tuple[UnreachedPeer, ...]:
        view = self._people.view
        unreached_peers = []
        for key, target in self._dialer.unreached_targets().items():
            author = self._neighbour_candidates.author_of(key)
            is_near = author and (author in (view.me, *view.trusted) or view.circles_with(author))
            if (is_near and target.is_blocked) or not only_faults:
                seen_at = self._env.now() - round(1000 * (self._env.monotonic() - (target.announced_at or 0)))
                device = key.hex() if isinstance(key, bytes) else None
                name = view.label(author) if author else None
                unreached_peers.append(
                    UnreachedPeer(device, name, seen_at, _to_peer_addresses(target.address_book))
                )
        return tuple(unreached_peers)

    async def find_peer(self, ref: str) -> Peer:
        """Find a device by the beginning of its key, by its name, or by its owner's name."""
        self._discovery_timer.renew()
        all_peers = await self._read_peers()
        text = ref.casefold()
        matching = [
            peer
            for peer in all_peers
            if len(text) >= _MIN_DEVICE_PREFIX_CHARS and peer.device.startswith(text)
        ]
        matching = matching or await self._find_by_name(ref, all_peers)
        if not matching:
            if re.fullmatch(f"[0-9a-f]{{{_MIN_DEVICE_PREFIX_CHARS},}}", text):
                raise DomainError(
                    ErrorCode.NO_SUCH_PEER, f"no device matches {ref!r}", NextStep(Step.LIST_PEERS)
                )
            hint = f"type a name, or {_MIN_DEVICE_PREFIX_CHARS} or more characters of a device"
            raise DomainError(
                ErrorCode.BAD_REFERENCE, f"no peer is called {ref!r}", Notice(hint, NextStep(Step.LIST_PEERS))
            )
        if len(matching) > 1:
            candidates = tuple(Candidate(peer.device[:16], peer.name or "") for peer in matching)
            raise DomainError(ErrorCode.AMBIGUOUS, f"{ref!r} matches several devices", "name one", candidates)
        return matching[0]

    async def _find_by_name(self, name: str, all_peers: Sequence[Peer]) -> list[Peer]:
        try:
            person = await self._env.store.read(lambda db: find_person(db, self._people.view, name))
        except DomainError:
            # A claimed name will do here, since it gives nobody a right.
            padded_name = f" {strip_name_marks(name).casefold()} "
            return [
                peer
                for peer in all_peers
                if padded_name in f" {peer.petname or ''} {peer.name or ''} ".casefold()
            ]
        return [peer for peer in all_peers if peer.author == did_key(person)]

    async def connect(self, request: ConnectRequest) -> Peer:
        host, port = parse_address(request.address)
        device, author = await self._parse_expected_peer(request.id)
        owner = author or (None if device is None else self._neighbour_candidates.author_of(device))
        if is_refused(self._people.view, owner, device):
            problem = f"{request.address} is not called: you have blocked that person, or it was removed"
            raise DomainError(ErrorCode.UNREACHABLE, problem, NextStep(Step.LIST_PEOPLE))
        try:
            connection = await self._dial_typed_address(host, port, device, author)
        except ChannelError as error:
            code = ErrorCode.NOT_THIS_HOST if error.code is CloseCode.WRONG_DEVICE else ErrorCode.UNREACHABLE
            hint = (
                ""
                if error.code is not CloseCode.SELF
                else Notice("a copy of your home needs a key of its own", NextStep(Step.JOIN_DEVICE))
            )
            raise DomainError(code, f"{request.address}: {error.reason}", hint) from error
        except ProxyFailed as error:
            raise DomainError(
                ErrorCode.UNREACHABLE,
                f"{request.address} was not reached directly, and {error}",
                "check the address, and the setting proxy",
            ) from error
        except OSError as error:
            failure = explain_failure(error)
            problem = f"{join_address(host, port)}: {failure.problem}"
            raise DomainError(
                ErrorCode.UNREACHABLE, problem, failure.advice or "check the address"
            ) from error
        await self.remember_manual_peer(connection, None if connection.route.is_tor else (host, port))
        return await self.find_peer(connection.peer.device.hex())

    async def _dial_typed_address(
        self, host: str, port: int, device: DeviceId | None, author: AuthorId | None
    ) -> Connection:
        """Dial an address. An onion name goes to the user's proxy if there is one, and else to pkn's tor."""
        onion = onion_key(host)
        if onion and (await self._network.routes.choose(Traffic.PEER, host, port)).proxy is None:
            async with asyncio.timeout(_ONION_TIMEOUT_SECONDS):
                return await self._network.dial_onion(onion, expected=device, person=author)
        async with asyncio.timeout(CONNECT_TIMEOUT_SECONDS):
            return await self._network.dial(host, port, expected=device, person=author)

    async def remember_manual_peer(
        self, connection: Connection, address: tuple[str, int] | None = None
    ) -> None:
        """Remember a device that answered at an address that the user gave.

        If both sides dialled, the connection that was kept may be the inbound one. Then only `address` says
        where the device listens.
        """
        if address is not None or (connection.outbound and connection.route.kind is RouteKind.DIALLED):
            self._dialer.found_by[connection.peer.device] = "manual"
            self._dialer.add_addresses(connection.peer.device, (address or connection.remote,), "manual")
        await self.remember_connection(connection)

    async def remember_inviter(self, connection: Connection, addresses: Iterable[Address]) -> None:
        """Remember the device that answered an invitation, with all of the invitation's addresses.

        The addresses are left out if dialling them would reveal this machine's address, which the setting
        `reach` can forbid.
        """
        device = connection.peer.device
        is_dialled = connection.route.kind is RouteKind.DIALLED
        if is_dialled and connection.outbound:
            self._dialer.found_by.setdefault(device, "manual")
        if is_dialled or self._config.config.reach == "direct":
            self._dialer.add_entries(
                device,
                [AddressEntry((address.host, address.port), INVITATION) for address in addresses],
                "manual",
            )
        await self.remember_connection(connection, is_wanted=True)

    async def reassign_address(
        self, device: DeviceId, address: tuple[str, int], actual_device: DeviceId
    ) -> None:
        """Move an invitation's address from `device` to `actual_device`, which answered at that address.

        This happens only if `actual_device` is a colleague's. If a stranger answered, nothing changes: a
        server that starts without its data volume looks like a stranger for a while.
        """
        author = await self._env.store.read(lambda db: author_of(db, actual_device))
        view = self._people.view
        if author is None or not view.circles_with(author) or (author, actual_device) in view.removed_devices:
            return
        if self._neighbour_candidates.author_of(actual_device) is None:
            self._neighbour_candidates.add_device(actual_device, author)
        self._dialer.address_book(device).remove(address)
        self._dialer.add_entries(actual_device, [AddressEntry(address, INVITATION)], Found.INTRODUCED.value)
        books = {peer: to_saved_book(self._dialer.address_book(peer)) for peer in (device, actual_device)}

        def save_address_books(db: sqlite3.Connection) -> None:
            add_address(db, actual_device, author, join_address(*address), Found.INTRODUCED)
            for peer, book in books.items():
                save_address_book(db, peer, book)

        await self._env.store.write(save_address_books)

    async def load_saved_peers(self) -> None:
        """Give the dialer the devices that were saved in earlier runs.

        Their public addresses are included only if the setting `reach` is "direct".
        """
        rows = await self._env.store.read(peers)
        is_direct = self._config.config.reach == "direct"
        for row in reversed(rows):  # the devices met last come first
            self._neighbour_candidates.add_device(row.device, row.author)
        for row in rows:
            if not is_direct:
                self._dialer.address_book(row.device).set_public(None)
            # The user's other computers add to `addresses` alone.
            book: SavedAddressBook = dict.fromkeys(row.addresses, (Found.INTRODUCED.value, None))
            book |= {
                address: saved_entry
                for address, saved_entry in row.address_book.items()
                if is_direct or saved_entry[0] != PUBLIC
            }
            self._dialer.add_entries(
                row.device,
                [AddressEntry(parse_address(address), *book[address]) for address in book],
                row.found_via,
            )
            if row.public_address and is_direct:
                self._dialer.address_book(row.device).set_public(parse_address(row.public_address))

    async def remember_connection(self, connection: Connection, *, is_wanted: bool = False) -> None:
        """Remember an authenticated connection. A device that was dialled by mistake is not dialled again."""
        port = connection.remote[1] if connection.outbound else connection.peer.port
        listener = (
            (connection.remote[0], port) if port and connection.route.kind is RouteKind.DIALLED else None
        )
        address = None if listener is None else join_address(*listener)
        is_introduced = connection.is_relayed or connection.route.contact is not None
        found_by = (
            self._dialer.discovery_method(connection.peer.device)
            or (Found.INTRODUCED if is_introduced else Found.INBOUND).value
        )
        peer = connection.peer
        now = self._env.now()
        if listener is not None:
            # Whoever dialled us is dialled when the connection is lost, also if they have forgotten us.
            if is_wanted or found_by != Found.INBOUND or not connection.outbound:
                outbound_origin = Found.MDNS if found_by == Found.MDNS else Found.INTRODUCED
                origin = outbound_origin if connection.outbound else Found.INBOUND
                self._dialer.add_entries(peer.device, [AddressEntry(listener, origin.value, now)], found_by)
            self._dialer.address_book(peer.device).record_success(listener, now)
        book = to_saved_book(self._dialer.address_book(peer.device))

        def save_connection(db: sqlite3.Connection) -> None:
            record_connection(
                db, peer.device, peer.author, address=address, found_via=found_by, version=peer.agent, now=now
            )
            save_address_book(db, peer.device, book)

        await self._env.store.write(save_connection)

    async def on_disconnected(self, connection: Connection) -> None:
        """Store when the peer of an ended connection was last heard, its round-trip time and its traffic."""

        def save_disconnection(db: sqlite3.Connection) -> None:
            record_disconnection(
                db,
                connection.peer.device,
                now=connection.last_heard,
                rtt_ms=connection.rtt_ms,
                bytes_in=connection.bytes_in,
                bytes_out=connection.bytes_out,
                is_helper=connection.is_helper,
            )

        await self._env.store.write(save_disconnection)

    async def _parse_expected_peer(self, peer_id: str | None) -> tuple[DeviceId | None, AuthorId | None]:
        if peer_id is None:
            return None, None
        if peer_id.startswith(("did:key:", "z")):
            try:
                author = parse_did_key("did:key:" + peer_id.removeprefix("did:key:"))
            except BadId as error:
                raise DomainError(ErrorCode.BAD_REFERENCE, str(error)) from error
            devices = await self._env.store.read(lambda db: devices_of(db, author))
            return (devices[0] if len(devices) == 1 else None), author
        try:
            device = bytes.fromhex(peer_id)
        except ValueError:
            device = b""
        if len(device) != 32:
            raise DomainError(
                ErrorCode.BAD_REFERENCE,
                f"{peer_id!r} is neither a device nor a did:key",
                NextStep(Step.SHOW_IDENTITY),
            )
        return DeviceId(device), None

    async def _read_peers(self) -> tuple[Peer, ...]:
        view = self._people.view
        progress = self._sync.progress_by_device()
        steps = {device: self._sync.step_state(link) for device, link in self._network.connections.items()}
        return await self._env.store.read(lambda db: self._describe_peers(db, view, progress, steps))

    def _describe_peers(
        self,
        db: sqlite3.Connection,
        view: PeopleView,
        progress: Mapping[DeviceId, Progress],
        steps: Mapping[DeviceId, StepState],
    ) -> tuple[Peer, ...]:
        note_counts = count_notes_by_author(db)
        rows = {row.device: row for row in peers(db)}
        connections = self._network.connections
        names = device_names(db)
        has_trusted = trust_shown(db, view.me)
        saved_match_times = match_times(db)
        described = []
        for device in {**rows, **connections}:
            connection = connections.get(device)
            row = rows.get(device)
            stored_author = None if row is None else row.author
            author = stored_author if connection is None else connection.peer.author
            peer = self._describe_device(device, row)
            if author is not None:
                peer = _with_owner(peer, author, view, note_counts)
            if connection is None:
                peer = replace(peer, problem=self._explain_absence(device, peer.address_book))
            else:
                peer = _with_connection(peer, connection, view)
            if author == view.me:
                peer = replace(peer, petname=names.get(device))
            step = steps.get(device, StepState())
            described.append(
                replace(
                    peer,
                    fetching=fetching_status(progress.get(device, Progress())),
                    trusted_you=None if author is None else has_trusted.get(author),
                    in_step=step.is_in_step,
                    last_in_step=step.last_match.time if step.last_match else saved_match_times.get(device),
                )
            )
        return tuple(
            sorted(
                described,
                key=lambda peer: (peer.state is not PeerState.ONLINE, peer.distance or 9, peer.device),
            )
        )

    def _describe_device(self, device: DeviceId, row: PeerRow | None) -> Peer:
        """Describe a device as it was last seen, without its owner or a present connection."""
        first_found_by = Found.INBOUND.value if row is None else row.found_via
        return Peer(
            device=device.hex(),
            author=None,
            name=None,
            petname=None,
            trust=Trust.NONE,
            distance=None,
            state=PeerState.OFFLINE,
            found=Found(self._dialer.discovery_method(device) or first_found_by),
            addresses=() if row is None else row.addresses,
            last_seen=None if row is None else row.last_seen,
            rtt_ms=None if row is None else row.rtt_ms,
            version=None if row is None else row.version,
            items=0,
            bytes_in=0,
            bytes_out=0,
            address_book=_to_peer_addresses(self._dialer.address_book(device)),
        )

    def _explain_absence(self, device: DeviceId, book: Iterable[PeerAddress]) -> str | None:
        """Say why a device is not connected, if the reason is known."""
        errors = (entry.error for entry in book if entry.failing)
        return self._get_introduction_problem(device) or next(errors, None)

    def _no_peers_hint(self) -> str:
        addresses = self.listen_addresses()
        announcement = self._discovery.announcement_state
        port = addresses[0].rpartition(":")[2] if addresses else str(DEFAULT_PORT)
        if self._config.config.hidden:
            return "this computer hides from strangers, so meet people by an invitation"
        if announcement is Announcement.OFF:
            if addresses and all(is_loopback(parse_address(address)[0]) for address in addresses):
                local_connect_step = NextStep(Step.CONNECT, {"port": "PORT"})
                return Notice(
                    "mDNS is off, and by the setting listen only this computer can reach you",
                    local_connect_step,
                )
            return Notice("mDNS is off", NextStep(Step.CONNECT_FROM_THERE, {"port": port}))
        connect_step = NextStep(Step.CONNECT, {"port": str(DEFAULT_PORT)})
        if announcement is Announcement.SEEN:
            return Notice(
                "no other device was found on this network yet; a guest Wi-Fi may keep them apart",
                connect_step,
            )
        return Notice("this network may block multicast", connect_step)


def _with_owner(peer: Peer, author: AuthorId, view: PeopleView, note_counts: Mapping[AuthorId, int]) -> Peer:
    return replace(
        peer,
        author=did_key(author),
        name=view.names.get(author),
        petname=view.petname(author),
        trust=view.trust(author),
        distance=view.distances.get(author),
        circles=view.circles_with(author),
        member_name=view.member_names.display_names.get(author),
        former_circles=view.circles_left_by(author),
        met_in=view.past_shared_circles.get(author, ()),
        items=note_counts.get(author, 0),
        untrusted=author in view.untrusted,
    )


def _with_connection(peer: Peer, connection: Connection, view: PeopleView) -> Peer:
    addresses = peer.addresses
    if not addresses and not connection.is_relayed:
        addresses = (join_address(*connection.remote),)
    return replace(
        peer,
        state=PeerState.ONLINE,
        addresses=addresses,
        last_seen=connection.last_heard,
        rtt_ms=connection.rtt_ms,
        version=connection.peer.agent,
        bytes_in=connection.bytes_in,
        bytes_out=connection.bytes_out,
        way="relayed" if connection.is_relayed else "direct",
        through=_name_relay(connection, view),
    )


def _name_relay(connection: Connection, view: PeopleView) -> str | None:
    if connection.route.is_tor:
        return "Tor"
    relay = connection.route.relay
    return None if relay is None else view.label(relay.author)


def to_saved_book(book: AddressBook) -> SavedAddressBook:
    return {join_address(*entry.address): (entry.origin, entry.last_success) for entry in book.entries}


def _to_peer_addresses(book: AddressBook) -> tuple[PeerAddress, ...]:
    addresses = []
    for entry in book.entries:
        error, hint = (entry.failure.problem, entry.failure.advice) if entry.failure else (None, "")
        address = join_address(*entry.address)
        addresses.append(
            PeerAddress(
                address, entry.origin, entry.last_success, entry.last_failure, entry.is_failing, error, hint
            )
        )
    return tuple(addresses)


def fetching_status(progress: Progress) -> Fetching | None:
    """Return how many of the missing records have been received, or None if none is missing."""
    return Fetching(progress.come, progress.known) if progress.known else None


def parse_address(text: str, default_port: int = DEFAULT_PORT) -> tuple[str, int]:
    """Parse HOST[:PORT] or [IPv6][:PORT] into host and port.

    Raises:
        DomainError: the text has neither form.
    """
    host = text.strip()
    port = str(default_port)
    if host.startswith("["):
        host, _, rest = host[1:].partition("]")
        port = rest.removeprefix(":") or port
    elif host.count(":") == 1:
        host, _, port = host.partition(":")
    if ":" in host and not _is_ipv6(host):
        host = ""
    if not host or not (port.isascii() and port.isdigit() and 0 < int(port) < 65_536):
        raise DomainError(
            ErrorCode.BAD_REQUEST, f"{text!r} is not an address", f"write it as 192.0.2.7:{DEFAULT_PORT}"
        )
    return host, int(port)


def _is_ipv6(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).version == 6
    except ValueError:
        return False


def join_address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
