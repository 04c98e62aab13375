"""The new machine's side of adding a device: getting its `device` record before its daemon starts."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import field
from functools import partial
from hashlib import blake2b

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Found
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.invitations.devices import GUEST_AGENT, Consent, read_admission
from pkn_protocol.invitations.invitation import Invitation, Kind
from pkn_protocol.invitations.proof import proof_of
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import value_class
from pkn_system import presence
from pknd.base.disk import set_aside
from pknd.base.errors import DomainError
from pknd.base.version import VERSION, explain_refusal
from pknd.formats.http_client.routes import RouteChooser
from pknd.network.channel.connection import Connection, ConnectionEnd
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.network.invitations.accepting import checked_invitation
from pknd.network.invitations.introducers import dial_through
from pknd.network.invitations.joining import ANSWER_TIMEOUT_SECONDS, CLOCK_TOLERANCE_MS, EXPIRED_MESSAGE
from pknd.network.invitations.reaching import InviterNotReached, dial_inviter, passes_of
from pknd.network.peers.address_book import INVITATION
from pknd.network.peers.service import join_address
from pknd.network.reach.memory import save_introducer
from pknd.social.people.devices import host_name
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import Config, ListenAddress
from pknd.storage.home import Home
from pknd.storage.keys.secrets import (
    SEED_BYTES,
    finish_joining,
    is_recovering,
    read_author_id,
    read_joining_seed,
    save_joining_seed,
)
from pknd.storage.store.engine.database import is_unused, read_database_owner, wal_path
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.social.peers import add_address, save_address_book
from pknd.storage.store.social.recovery import begin_recovery, mark_state_restored
from pknd.storage.store.store import Store

_INVITER_WAIT_SECONDS = 45.0
"""Time for which a server waits to be dialled. `pkn up` gives up after a minute."""
_REFUSAL_MESSAGES = {
    m.JoinState.UNKNOWN: "the other computer no longer has this invitation",
    m.JoinState.EXPIRED: EXPIRED_MESSAGE,
    m.JoinState.USED: "another computer has used this invitation",
}


def read_device_invitation(text: str, *, now: int) -> Invitation:
    """Parse and check an invitation to become another device of the inviter.

    Raises:
        DomainError: the text is not an invitation, is not an invitation for a device, or has expired.
    """
    invitation = checked_invitation(text)
    if invitation.kind is not Kind.DEVICE:
        raise DomainError(
            ErrorCode.BAD_INVITATION,
            "this invitation is for another person, not for a further computer",
            NextStep(Step.INVITE_DEVICE),
        )
    if invitation.expires + CLOCK_TOLERANCE_MS < now:
        raise DomainError(ErrorCode.CONFLICT, EXPIRED_MESSAGE, NextStep(Step.INVITE_DEVICE))
    return invitation


def _set_identity_aside(home: Home) -> None:
    """Make room in a home whose identity the installation has made, and the user has never used."""
    # The database goes last, since after an interruption it shows that this work is to be done.
    for path in (home.keys, wal_path(home.database), home.database):
        if presence.exists(path):
            set_aside(path)


@value_class
class DeviceJoin:
    """One attempt to join this machine to the inviter's identity, as a further device.

    `home` is this machine's data folder. It must be new or unused, or already belong to the inviter, for
    example as a copy of another machine's home. Such a copy keeps all its data, and gets a new device key.

    `now` is in ms since 1970.
    """

    home: Home
    invitation: Invitation
    now: int
    monotonic: Callable[[], float]
    random_bytes: Callable[[int], bytes]
    start_settings: Mapping[str, str] = field(default_factory=dict)
    """The settings that options and variables give for this run."""

    async def run(self) -> None:
        """Join, and prepare the keys and the database for the daemon's first start.

        Raises:
            DomainError: the home belongs to another person, the inviter could not be reached, or the inviter
                refused.
        """
        home = self.home
        is_new = not presence.exists(self.home.database)
        owner = read_author_id(home.keys) or (None if is_new else read_database_owner(home.database) or b"")
        has_other_identity = owner is not None and not self.invitation.is_by(AuthorId(owner))
        if has_other_identity and not is_unused(home.database):
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{home.folder} already has another identity",
                "name a new home with --home",
            )
        settings = ConfigFile(home.config, self.start_settings)
        seed = read_joining_seed(home.keys) or self.random_bytes(SEED_BYTES)
        connection, records = await self._request_admission(settings.config, seed)
        if has_other_identity:
            _set_identity_aside(home)
            save_joining_seed(home.keys, seed)
            is_new = True
        if settings.personal_settings()["name"] is not None and settings.is_writable:
            # A name such as "Server" would rename the user on all computers.
            await settings.unset("name")
        finish_joining(home.keys, connection.peer.author, records[0].block)

        def store_admission(db: sqlite3.Connection) -> None:
            for record in records:
                ingest(db, record, now=max(self.now, record.time))
            if connection.outbound:
                self._save_inviter_addresses(db, connection)
            if is_new:
                # Else friends would get an empty state to keep, in place of the person's.
                begin_recovery(db, self.now)
            else:
                # The inviter sends the own state, which is added to this home's. A state from friends would
                # replace it.
                mark_state_restored(db, now=self.now, by_words=is_recovering(home.keys))

        store = Store.open(home.folder, now=lambda: self.now)
        try:
            await store.write(store_admission)
        finally:
            await store.close()

    def _save_inviter_addresses(self, db: sqlite3.Connection, connection: Connection) -> None:
        if connection.route.relay is not None:
            save_introducer(db, connection.peer.author, connection.route.relay.author)
        dialled_peer = connection.route.relay or connection.peer
        add_address(
            db, dialled_peer.device, dialled_peer.author, join_address(*connection.remote), Found.MANUAL
        )
        invitation_addresses = [
            (address.host, address.port) for address in self.invitation.addresses if not connection.is_relayed
        ]
        save_address_book(
            db,
            dialled_peer.device,
            {
                join_address(*address): (INVITATION, None)
                for address in invitation_addresses or [connection.remote]
            },
        )

    async def _await_inviter(self, handlers: _GuestHandlers, listen: ListenAddress) -> Connection:
        try:
            return await asyncio.wait_for(handlers.inviter, _INVITER_WAIT_SECONDS)
        except TimeoutError:
            raise DomainError(
                ErrorCode.UNREACHABLE,
                f"your other computer has not dialled {listen} within {_INVITER_WAIT_SECONDS:.0f} s",
                "allow this port in the firewall; if the address that you gave there is wrong, or pkn was "
                "restarted there, make a new invitation",
            ) from None

    async def _request_admission(self, config: Config, seed: bytes) -> tuple[Connection, list[Record]]:
        network = self._create_guest_network(config, seed)
        network.make_passes = partial(passes_of, self.invitation)
        handlers = _GuestHandlers(self.invitation)
        is_for_server = self.invitation.is_for_server
        listen = config.listen if is_for_server else ListenAddress("127.0.0.1", 0)
        await network.start(listen, handlers, keeps_port=True)
        try:
            if is_for_server:
                connection = await self._await_inviter(handlers, listen)
            else:
                connection = await dial_inviter(network, partial(dial_through, network), self.invitation)
            return connection, await self._send_join_request(connection, seed)
        except InviterNotReached as error:
            if handlers.refusal:
                raise handlers.refusal from None
            problems = "; ".join(f"{unreached.address}: {unreached.problem}" for unreached in error.problems)
            raise DomainError(
                ErrorCode.UNREACHABLE,
                f"the other computer was not reached ({problems})",
                "check that pkn runs there, and try again; if this computer is a server, let the other one "
                "dial it, by an invitation for a server",
            ) from None
        except ConnectionClosed, TimeoutError:
            raise DomainError(ErrorCode.UNREACHABLE, "the connection ended too early", "try again") from None
        finally:
            await network.stop()

    async def _send_join_request(self, connection: Connection, seed: bytes) -> list[Record]:
        device_consent = Consent.of(connection.peer.author, Ed25519Key.from_seed(seed), self.now)
        proof = proof_of(Kind.DEVICE, self.invitation.secret, connection.peer.transcript)
        # If the answer is lost, the next try is by the same guest and gets it again.
        save_joining_seed(self.home.keys, seed)
        reply = await connection.request(
            m.Join(proof, host_name(), device_consent.encode()), timeout_s=ANSWER_TIMEOUT_SECONDS
        )
        if isinstance(reply, m.Joined) and reply.state in _REFUSAL_MESSAGES:
            save_joining_seed(self.home.keys, None)
            raise DomainError(
                ErrorCode.CONFLICT, _REFUSAL_MESSAGES[reply.state], NextStep(Step.INVITE_DEVICE)
            )
        try:
            data = reply.data if isinstance(reply, m.Joined) else b""
            return read_admission(data, connection.peer.author, device_consent.device)
        except ValueError:
            raise DomainError(
                ErrorCode.UNREACHABLE,
                "the other computer could not admit this one",
                "check the clocks of both, and the log there",
            ) from None

    def _create_guest_network(self, config: Config, seed: bytes) -> Network:
        """Create a `Network` with temporary keys, to be used only for the join request.

        The real device key cannot be used yet. Connecting needs a `device` record, and a device key belongs
        for ever to the first person who signs such a record for it.
        """
        author_key, device_key = (
            Ed25519Key.from_seed(blake2b(key=seed, person=personalisation, digest_size=SEED_BYTES).digest())
            for personalisation in (b"pkn guest author", b"pkn guest device")
        )
        author = AuthorId(author_key.public)
        return Network(
            author=author,
            device_key=device_key,
            device_record=Consent.of(author, device_key, self.now).signed_by(author_key).block,
            agent=f"{GUEST_AGENT}{VERSION}",
            random_bytes=self.random_bytes,
            clock=self.monotonic,
            now=lambda: self.now,
            routes=RouteChooser(lambda: config.route_settings),
        )


class _GuestHandlers:
    """Connection handlers for a machine that has no data and makes only one request."""

    def __init__(self, invitation: Invitation) -> None:
        self._invitation = invitation
        self.inviter: asyncio.Future[Connection] = asyncio.get_running_loop().create_future()
        """The first connection, which is the inviter's if the invitation is for a server."""
        self.refusal: DomainError | None = None
        """The error for an inviter that has proved too old."""

    def check_peer(self, peer: PeerAuthenticated) -> None:
        if self._invitation.is_for_server and not self._invitation.is_by(peer.author):
            raise ChannelError(CloseCode.GOING_AWAY, "pkn there is being set up")
        if reason := explain_refusal(peer.agent):
            if self._invitation.is_by(peer.author):
                self._refuse_inviter(reason)
            raise ChannelError(CloseCode.NO_COMMON_VERSION, reason)

    def _refuse_inviter(self, reason: str) -> None:
        advice = "upgrade pkn on your other computer, and make a new invitation there"
        self.refusal = DomainError(ErrorCode.UNREACHABLE, reason, advice)
        if self._invitation.is_for_server and not self.inviter.done():
            self.inviter.set_exception(self.refusal)

    def on_removal_claimed(self, removal: bytes) -> None:
        pass

    def is_near(self, author: AuthorId) -> bool:
        return False

    async def read_device_record(self, device: DeviceId) -> bytes | None:
        return None

    def on_peer_time(self, device: DeviceId, time_ms: int) -> None:
        pass

    async def serve(self, connection: Connection) -> None:
        if not self.inviter.done():
            self.inviter.set_result(connection)
        await asyncio.Event().wait()

    async def on_message(self, connection: Connection, message: m.Message) -> None:
        pass

    async def on_request(self, connection: Connection, message: m.Message) -> AsyncIterator[m.Message]:
        yield m.Unsupported(type(message).__name__.lower())

    async def read_block(self, connection: Connection, cid: Cid) -> bytes | None:
        return None

    def on_violation(self, peer: PeerAuthenticated, end: ConnectionEnd) -> None:
        pass

    def on_disconnected(self, connection: Connection) -> None:
        pass
