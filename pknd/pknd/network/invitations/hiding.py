"""The setting `hidden`: strangers get nothing unless they have an invitation (SPEC, Discovery)."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.network.invitations.admission import InvitationHost
from pknd.network.reach.memory import ReachMemory
from pknd.network.sync.changes import ChangeExchange
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import saved_invitations

_REPEAT_JOIN_WINDOW_MS = 10 * 60_000
"""How long after an admission a guest who missed the answer can ask again."""


@value_class
class HiddenModeFilter:
    """The `StrangerFilter` that shuts out uninvited strangers while the setting `hidden` is on."""

    env: Environment
    config: ConfigFile
    people: CurrentView
    host: InvitationHost
    changes: ChangeExchange
    reach_memory: ReachMemory

    def is_shut_out(self, author: AuthorId | None) -> bool:
        if not self.config.config.hidden:
            return False
        view = self.people.view
        # Former members must hear of removals, and an inviter's friend may be the only way to the inviter.
        known_people_sets = (
            view.neighbours,
            view.all_time_colleagues,
            view.past_shared_circles,
            self.changes.uninformed_members,
            self.reach_memory.introducers,
        )
        return not any(author in people for people in known_people_sets)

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
