"""The setting `hidden`: strangers get nothing unless they have an invitation (SPEC, Discovery)."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.network.invitations.admission import Host
from pknd.network.reach.memory import Memory
from pknd.network.sync.changes import ChangeExchange
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import saved_invitations

_USED_MS = 10 * 60_000
"""A guest who missed the answer can ask again for so long."""


@value_class
class Hiding:
    """The channel's `Gate`."""

    env: Environment
    config: ConfigFile
    people: CurrentView
    host: Host
    changes: ChangeExchange
    memory: Memory

    def shuts_out(self, author: AuthorId | None) -> bool:
        if not self.config.config.hidden:
            return False
        view = self.people.view
        # Former members must hear of removals, and an inviter's friend may be the only way to the inviter.
        introducers = {friend for _, friend in self.memory.inviters}
        known = (view.neighbours, view.writers, view.met_in, self.changes.uninformed, introducers)
        return not any(author in people for people in known)

    async def expects_guests(self) -> bool:
        view = self.people.view
        teams = [team for team in view.teams.values() if team.id in view.circles and view.me in team.admins]
        ends = [until for team in teams for until, is_suspended in team.links.values() if not is_suspended]
        if self.env.now() < max(ends, default=0):
            return True
        own = await self.env.store.read(lambda db: saved_invitations(db, own=True))
        ends += (saved.content.expires if saved.joined is None else saved.joined + _USED_MS for saved in own)
        return self.env.now() < max(ends, default=0)

    async def admit(self, peer: PeerAuthenticated, request: m.Join) -> m.Joined:
        return await self.host.answer(peer, request)
