"""The own state in the store: changes here become `setting` records, and received ones take effect."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.model import Record
from pkn_protocol.records.settings import UNSET, OwnSetting, own_setting, sign_setting
from pknd import log
from pknd.devices.topics import TOPICS, TRUST, trust_since
from pknd.environment import Environment
from pknd.errors import DomainError
from pknd.people.devices import name_if_unnamed
from pknd.store.erasure import erasure_needed
from pknd.store.ingest import Status, ingest
from pknd.store.own_settings import held_settings, keep_setting, setting_blocks
from pknd.store.people import device_block, devices_of

CONFIG = "config"
"""The topic of the person's settings. They are in a file, which no transaction can write."""
_UNKNOWN_AGE = 0


@dataclass(frozen=True, slots=True)
class OwnState:
    """The own state within one transaction. `config` has the person's settings as the file has them now."""

    db: sqlite3.Connection
    env: Environment
    config: Mapping[str, str | None]

    def sign_changes(self, *, is_source: bool = False) -> set[str]:
        """Sign all that was changed on this machine, and return the topics.

        A home that has never shared its state may be an old backup, so its values yield to all others.
        `is_source` says that it is none: the user invites a device from it.
        """
        db, keys = self.db, self.env.keys
        name_if_unnamed(db, keys.device)
        held, values = held_settings(db), self._values()
        now = self.env.now() if held or is_source else _UNKNOWN_AGE
        gone = {key: UNSET for key, one in held.items() if _can_unset(one.setting)}
        topics = set()
        for key, value in (gone | values).items():
            setting, seen = held.get(key, (None, UNSET))
            if value == seen:
                continue
            if setting is None or value != setting.value:
                time = trust_since(value) if key.startswith(f"{TRUST}/") else now
                try:
                    setting = sign_setting(
                        key, value, author=keys.author, device_key=keys.device_key, time=time, after=setting
                    )
                except ValueError as error:
                    log.event("devices.not_shared", LogLevel.WARNING, key=key, error=str(error))
                    continue
                topics.add(setting.topic)
            keep_setting(db, setting, seen=value)
            if value == UNSET:
                erasure_needed(db)
        return topics

    def take(self, records: Sequence[Record]) -> set[str]:
        """Take the verified records of another device, and return the topics that have changed."""
        db, topics = self.db, self.sign_changes()
        for record in sorted(records, key=lambda one: one.kind != "device"):
            if record.is_standing and ingest(db, record, now=self.env.now()).status is Status.ADDED:
                topics.add(record.kind)
        new = self._newer(records)
        written = self._write(new)
        values = self._values()
        for one in new:
            # A name that had to change because it was taken here counts as a change, and goes back.
            is_exact = _can_unset(one) and one.key in written
            keep_setting(db, one, seen=one.value if is_exact else values.get(one.key, UNSET))
        return topics | {one.topic for one in new}

    def blocks(self) -> list[bytes]:
        """Collect all that another device needs: the settings, and the records that say whose they are."""
        joined = (device_block(self.db, device) for device in devices_of(self.db, self.env.keys.author))
        return [*filter(None, joined), *setting_blocks(self.db)]

    def config_changes(self) -> dict[str, str | None]:
        """Find the settings that have another value elsewhere; None is the default."""
        held = held_settings(self.db)
        found = {name: one.setting.value for name in self.config if (one := held.get(f"{CONFIG}/{name}"))}
        texts = {name: value.decode(errors="replace") or None for name, value in found.items()}
        return {name: text for name, text in texts.items() if text != self.config[name]}

    def _values(self) -> dict[str, bytes]:
        values = {f"{CONFIG}/{name}": (text or "").encode() for name, text in self.config.items()}
        for title, topic in TOPICS.items():
            values |= {f"{title}/{name}": value for name, value in topic.read(self.db, self.env.keys).items()}
        return values

    def _newer(self, records: Iterable[Record]) -> list[OwnSetting]:
        me = self.env.keys.author
        last = {key: one.setting for key, one in held_settings(self.db).items()}
        new = {}
        for record in records:
            one = own_setting(record, me)
            if one is not None and one.follows(last.get(one.key)) and record.by in devices_of(self.db, me):
                new[one.key] = last[one.key] = one
        return list(new.values())

    def _write(self, settings: Sequence[OwnSetting]) -> set[str]:
        """Write settings into the tables, and return the keys of those that could be read."""
        values, written = self._values(), set()
        for title, topic in TOPICS.items():
            changed = [
                one for one in settings if one.topic == title and one.value != values.get(one.key, UNSET)
            ]
            # Names are set free first: two people may have swapped theirs.
            for one in changed:
                if topic.can_unset and one.key in values:
                    topic.write(self.db, self.env.keys, one.name, UNSET)
            for one in changed:
                try:
                    topic.write(self.db, self.env.keys, one.name, one.value)
                    written.add(one.key)
                except (ValueError, DomainError) as error:
                    log.event("devices.bad_setting", LogLevel.WARNING, topic=title, error=str(error))
        return written


def _can_unset(setting: OwnSetting) -> bool:
    return setting.topic in TOPICS and TOPICS[setting.topic].can_unset
