"""The own state in the store: changes here become `setting` records, and received ones take effect."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping, Sequence

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.model import Record
from pkn_protocol.records.settings import CONFIG, TRUST, UNSET, OwnSetting, own_setting, sign_setting
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.network.devices.topics import TOPICS, trust_since
from pknd.social.people.devices import name_if_unnamed
from pknd.storage.environment import Environment
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.ingest import Status, ingest
from pknd.storage.store.records.removed_devices import is_listed, removal_notices, removed_at
from pknd.storage.store.social.own_settings import (
    HeldSetting,
    held_settings,
    keep_setting,
    setting_blocks,
    undo_void_settings,
)
from pknd.storage.store.social.people import devices_of, opinions
from pknd.storage.store.social.teams import (
    circle_people,
)

_SAFE_CONFIG = {"default_audience": b"private", "give_leads": b"false"}
"""Values in place of a thief's. Other settings go back to their defaults."""
_UNKNOWN_AGE = 0


@value_class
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
        if removed_at(db, keys.author, keys.device) is not None:
            return set()
        name_if_unnamed(db, keys.device)
        topics = self._replace_void()
        held = held_settings(db)
        # A release that did not know feeds has kept them without following them.
        feeds = (one for one in held.values() if one.setting.topic == "feed")
        if unread := [one.setting for one in feeds if one.seen == UNSET != one.setting.value]:
            self._write(unread)
        values = self._values()
        now = self.env.now() if held or is_source else _UNKNOWN_AGE
        gone = {key: UNSET for key, one in held.items() if _can_unset(one.setting)}
        for key, value in (gone | values).items():
            last = held.get(key)
            if value == (UNSET if last is None else last.seen):
                continue
            if last is not None and value == last.setting.value:
                keep_setting(db, last._replace(seen=value))
                continue
            time = trust_since(value) if key.startswith(f"{TRUST}/") else now
            topics |= self._sign(key, value, time, seen=value, after=None if last is None else last.setting)
        return topics

    def take(self, records: Sequence[Record]) -> set[str]:
        """Take the verified records of another device, and return the topics that have changed."""
        db, topics = self.db, set()
        for record in sorted(records, key=lambda one: one.kind != "device"):
            if record.is_standing and ingest(db, record, now=self.env.now()).status is Status.ADDED:
                topics.add(record.kind)
        topics |= self.sign_changes()
        new = self._newer(records)
        written = self._write(new)
        values = self._values()
        for one in new:
            # A name that had to change because it was taken here counts as a change, and goes back.
            is_exact = _can_unset(one) and one.key in written
            seen = one.value if is_exact else values.get(one.key, UNSET)
            keep_setting(db, HeldSetting(one, seen, self.env.now()))
        return topics | {one.topic for one in new}

    def blocks(self) -> list[bytes]:
        """Collect the settings, the records that say whose they are, and the removals of devices.

        A device that had a new key before a removal would give it on to the thief.
        """
        db, me = self.db, self.env.keys.author
        own = db.execute(
            "SELECT block FROM record WHERE kind = 'device' AND author = ?1 UNION ALL"
            " SELECT block FROM device_retraction AS said JOIN record ON record.rowid = said.record"
            " WHERE said.author = ?1",
            (me,),
        )
        others = removal_notices(db, (circle_people(db) | opinions(db).keys()) - {me})
        return [*(block for (block,) in own), *others, *setting_blocks(db)]

    def config_changes(self) -> dict[str, str | None]:
        """Find the settings that have another value elsewhere; None is the default."""
        held = held_settings(self.db)
        found = {name: one.setting.value for name in self.config if (one := held.get(f"{CONFIG}/{name}"))}
        texts = {name: value.decode(errors="replace") or None for name, value in found.items()}
        return {name: text for name, text in texts.items() if text != self.config[name]}

    def _sign(
        self, key: str, value: bytes, time: int, *, seen: bytes, after: OwnSetting | None = None
    ) -> set[str]:
        keys = self.env.keys
        try:
            setting = sign_setting(
                key, value, author=keys.author, device_key=keys.device_key, time=time, after=after
            )
        except ValueError as error:
            log.event("devices.not_shared", LogLevel.WARNING, key=key, error=str(error))
            return set()
        keep_setting(self.db, HeldSetting(setting, seen, None))
        if value == UNSET:
            erasure_needed(self.db)
        return {setting.topic}

    def _replace_void(self) -> set[str]:
        """Sign what is left of the settings that a removal has made void."""
        void = undo_void_settings(self.db, self.env.keys.author, now=self.env.now())
        values, topics = self._values() if void else {}, set()
        for setting, _, received in void:
            value = seen = values.get(setting.key, UNSET)
            if setting.topic == CONFIG and received is not None:
                value = _SAFE_CONFIG.get(setting.name, UNSET)
            topics |= self._sign(setting.key, value, min(setting.record.time, self.env.now()), seen=seen)
        return topics

    def _values(self) -> dict[str, bytes]:
        values = {f"{CONFIG}/{name}": (text or "").encode() for name, text in self.config.items()}
        for title, topic in TOPICS.items():
            values |= {f"{title}/{name}": value for name, value in topic.read(self.db, self.env.keys).items()}
        return values

    def _newer(self, records: Iterable[Record]) -> list[OwnSetting]:
        me = self.env.keys.author
        last = {key: one.setting for key, one in held_settings(self.db).items()}
        new, devices = {}, devices_of(self.db, me)
        for record in records:
            one = own_setting(record, me)
            is_valid = record.by in devices or is_listed(self.db, record)
            if one is not None and is_valid and one.follows(last.get(one.key)):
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
                if topic.can_unset and not topic.in_place and one.key in values:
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
