"""Wiring of the home: its store, settings and backups."""

from __future__ import annotations

from pknd.base.listeners import Listeners
from pknd.base.tasks import Loop
from pknd.storage.backup.nightly import NightlyBackups
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.store.changes import Topic


class StorageWing:
    def __init__(self, env: Environment, config: ConfigFile, home: Home) -> None:
        self.env, self.config, self.home = env, config, home
        self.backups = NightlyBackups(env, config)
        self.config_changed = Listeners[[Config]](lambda _: env.store.changes.tell(Topic.SETTINGS))
        """Reactions that must be done before a change of a setting is confirmed."""
        config.on_change = self.config_changed.tell
        self.loops: dict[str, Loop] = {"back up": self.backups.run}

    def max_disk(self) -> int:
        return self.config.config.disk_ceiling(self.env.home)
