"""Facts about ways to friends that outlast a restart."""

from __future__ import annotations

import sqlite3
from typing import Any

from cachetools import FIFOCache

from pkn_protocol.channel.messages import Contact, Endpoint
from pkn_protocol.records.ids import AuthorId, DeviceId
from pknd.storage.environment import Environment
from pknd.storage.store.settings import REACH

UNPUNCHABLE_MS = 24 * 3_600_000
"""Routers are seldom replaced, but laptops move."""
_MAX_ENTRIES = 256


class Memory:
    """Devices that could not be punched, people who met through an introducer, addresses of colleagues."""

    def __init__(self, env: Environment) -> None:
        self.guests: list[AuthorId] = []
        """People who joined by an invitation with introducers, the latest last."""
        self.inviters: list[tuple[AuthorId, AuthorId]] = []
        """People whose invitation the user accepted, each with one of its introducers."""
        self.listed: FIFOCache[Contact, Endpoint] = FIFOCache(_MAX_ENTRIES)
        """Colleagues who let this machine name their address to others."""
        self.named: FIFOCache[Contact, Endpoint] = FIFOCache(_MAX_ENTRIES)
        """Addresses that colleagues have named."""
        self._unpunchable: FIFOCache[DeviceId, int] = FIFOCache(_MAX_ENTRIES)
        self._env = env
        self._saved: dict[str, Any] | None = None
        """None until the facts are loaded. A write before that would erase them."""

    async def load(self) -> None:
        saved = await self._env.store.read(REACH.get)
        self._saved = found = saved or self._encoded()
        self.guests = [_author(guest) for guest in found.get("guests", ())]
        self.inviters = [(_author(inviter), _author(friend)) for inviter, friend in found.get("inviters", ())]
        self.listed.update(_listeners(found.get("listed", [])))
        self.named.update(_listeners(found.get("named", [])))
        self._unpunchable.update(
            {DeviceId(bytes.fromhex(device)): at for device, at in found.get("unpunchable", ())}
        )

    async def save(self) -> None:
        """Write what has changed."""
        if self._saved is not None and (encoded := self._encoded()) != self._saved:
            # The write happens even if this call is cancelled.
            self._saved = {}
            await self._env.store.write(lambda db: REACH.put(db, encoded))
            self._saved = encoded

    def is_unpunchable(self, device: DeviceId) -> bool:
        return 0 <= self._env.now() - self._unpunchable.get(device, 0) < UNPUNCHABLE_MS

    def note_punch(self, device: DeviceId, *, worked: bool) -> None:
        self._unpunchable.pop(device, None)
        if not worked:
            self._unpunchable[device] = self._env.now()

    def forget_punches(self) -> None:
        self._unpunchable.clear()

    def _encoded(self) -> dict[str, Any]:
        return {
            "guests": [guest.hex() for guest in self.guests[-_MAX_ENTRIES:]],
            "inviters": [[inviter.hex(), friend.hex()] for inviter, friend in self.inviters[-_MAX_ENTRIES:]],
            "listed": [[one.device.hex(), one.author.hex(), *at] for one, at in self.listed.items()],
            "named": [[one.device.hex(), one.author.hex(), *at] for one, at in self.named.items()],
            "unpunchable": [[device.hex(), at] for device, at in self._unpunchable.items()],
        }


def note_introducer(db: sqlite3.Connection, inviter: AuthorId, friend: AuthorId) -> None:
    """Add to `Memory.inviters` before the daemon starts."""
    facts = REACH.get(db) or {}
    facts.setdefault("inviters", []).append((inviter.hex(), friend.hex()))
    REACH.put(db, facts)


def _listeners(saved: list[tuple[str, str, str, int]]) -> dict[Contact, Endpoint]:
    return {
        Contact(DeviceId(bytes.fromhex(device)), _author(author)): (host, port)
        for device, author, host, port in saved
    }


def _author(text: str) -> AuthorId:
    return AuthorId(bytes.fromhex(text))
