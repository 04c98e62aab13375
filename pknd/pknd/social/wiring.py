"""Wiring of people and circles."""

from __future__ import annotations

from pknd.social.circles.roles import RoleCommands
from pknd.social.circles.service import CircleService
from pknd.social.people.default_audience import UserSettings
from pknd.social.people.founding_records import write_founding_records
from pknd.social.people.recovery import Recovery
from pknd.social.people.service import People
from pknd.storage.store.records.void_records import resume_removals
from pknd.storage.store.settings import DEVICE, OWNER
from pknd.storage.wiring import StorageWing


async def open_social(storage: StorageWing) -> SocialWing:
    """Found the user's identity if it is new, finish what the last run left, and read whom they trust."""
    env, settings = storage.env, storage.config.config
    await env.store.write(lambda db: write_founding_records(db, env, settings.name))
    await env.store.write(lambda db: OWNER.put(db, env.keys.author))
    await env.store.write(lambda db: DEVICE.put(db, env.keys.device))
    await env.store.write(lambda db: resume_removals(db, env.keys.device))
    social = SocialWing(storage)
    await social.recovery.resume()
    await social.people.refresh()
    return social


class SocialWing:
    circles: CircleService
    """Made by the network wing, because its commands talk to peers."""
    roles: RoleCommands

    def __init__(self, storage: StorageWing) -> None:
        env, config = storage.env, storage.config
        self.people = people = People(
            env, max_disk=storage.max_disk, give_leads=lambda: config.config.give_leads
        )
        self.recovery = Recovery(env, storage.home.keys, people)
        self.settings = UserSettings(config, people)
        config.computed_default = self._computed_default

    def _computed_default(self, key: str) -> str | None:
        """Give the value that holds for a setting which is not set."""
        view = self.people.view
        if key == "give_leads":
            return "true" if view.leads_by_default else "false"
        return view.names.get(view.me) if key == "name" else None
