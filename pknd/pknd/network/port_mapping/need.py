"""The rule for when the router is asked for a port by default."""

from __future__ import annotations

import sqlite3

from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import saved_invitations
from pknd.storage.store.social.people import devices_of


async def expects_others(env: Environment, people: CurrentView) -> bool:
    """Tell whether the user has a trusted person, a circle, another machine or an open invitation."""

    def work(db: sqlite3.Connection) -> bool:
        return len(devices_of(db, env.keys.author)) > 1 or any(
            one.joined is None and one.content.expires > env.now() for one in saved_invitations(db, own=True)
        )

    return bool(people.view.trusted or people.view.circles) or await env.store.read(work)
