"""Whom this machine answers and calls where it is not visible (SPEC, Discovery, Where it is not visible)."""

import asyncio
from collections.abc import Sequence
from hmac import compare_digest

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.handshake import INTRODUCTION_PASS, PeerAuthenticated
from pkn_protocol.invitations.proof import PROOF_BYTES
from pkn_protocol.reach.hashes import lookup_hash
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.network.channel.connection import Access
from pknd.network.invitations.admission import InvitationHost
from pknd.network.invitations.joining import Joiner
from pknd.network.peers.discoverability import Discoverability
from pknd.network.reach.service import Reach
from pknd.network.sync.changes import ChangeExchange
from pknd.social.people.recovery import Recovery
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.keys.secrets import is_recovering
from pknd.storage.store.social.invitations import saved_invitations

_REPEAT_JOIN_WINDOW_MS = 10 * 60_000
"""How long after an admission a guest who missed the answer can ask again."""


@value_class
class StrangerGate:
    """The `StrangerFilter` that admits only known people and guests where this machine is not visible."""

    env: Environment
    config: ConfigFile
    people: CurrentView
    discoverability: Discoverability
    host: InvitationHost
    joiner: Joiner
    changes: ChangeExchange
    reach: Reach
    recovery: Recovery

    async def is_visible_to(self, host: str) -> bool:
        return await self.discoverability.confirm_visible_to(host)

    def is_known(self, author: AuthorId | None) -> bool:
        view = self.people.view
        # Former members must hear of removals, and an inviter's friend may be the only way to the inviter.
        known_people_sets = (
            view.friends_and_colleagues,
            view.all_time_colleagues,
            view.past_shared_circles,
            self.changes.uninformed_members,
            self.reach.memory.introducers,
        )
        return any(author in people for people in known_people_sets)

    def is_welcome(self, peer: PeerAuthenticated) -> bool:
        """Tell whether a peer may stay connected without an invitation of the user."""
        is_inviter = any(attempt.content.is_by(peer.author) for attempt in self.joiner.open_attempts())
        return self.is_known(peer.author) or is_inviter

    async def access_of(self, peer: PeerAuthenticated, passes: Sequence[bytes]) -> Access | None:
        if self.is_welcome(peer):
            return Access.FULL
        for guest_pass in passes:
            request = m.Join(guest_pass[:PROOF_BYTES], data=guest_pass[PROOF_BYTES:])
            if await self.host.recognises(peer, request):
                return Access.FULL
        if self.config.config.hidden:
            return None
        if await self._helps_recovery(peer, passes):
            return Access.RECEIVING
        may_introduce = INTRODUCTION_PASS in passes and not self.reach.friends.is_off
        return Access.INTRODUCTIONS if may_introduce else None

    async def _helps_recovery(self, peer: PeerAuthenticated, passes: Sequence[bytes]) -> bool:
        """Tell whether a caller seeks the user, who was recovered by her words and so knows nobody yet."""
        own_hash = lookup_hash(self.env.keys.author, peer.transcript)
        return (
            any(compare_digest(own_hash, guest_pass) for guest_pass in passes)
            and await self.recovery.recent_recovery() is not None
            and await asyncio.to_thread(is_recovering, self.env.home / "keys")
        )

    async def expects_guests(self) -> bool:
        """Tell whether an invitation is open, or was used so lately that its guest may ask again."""
        view = self.people.view
        teams = [team for team in view.teams.values() if team.id in view.circles and view.me in team.admins]
        expiry_times = [
            expires_at
            for team in teams
            for expires_at, is_suspended in team.links.values()
            if not is_suspended
        ]
        if self.env.now() < max(expiry_times, default=0):
            return True
        own_invitations = await self.env.store.read(lambda db: saved_invitations(db, own=True))
        expiry_times += (
            saved.content.expires if saved.joined_at is None else saved.joined_at + _REPEAT_JOIN_WINDOW_MS
            for saved in own_invitations
        )
        return self.env.now() < max(expiry_times, default=0)

    async def admit(self, peer: PeerAuthenticated, request: m.Join) -> m.Joined:
        return await self.host.answer(peer, request)
