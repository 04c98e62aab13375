"""The devices that have a page open in the editor, as their announcements say (SPEC, Live, Presence)."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import Cid, DeviceId

REPEAT_SECONDS = 20.0
LIFE_SECONDS = 45.0
"""An announcement outlasts one that is lost."""
_DOUBT_SECONDS = 2.0
MAX_ANNOUNCEMENTS = 1024
MAX_PER_NEIGHBOUR = 256
"""Announcements that came from one neighbour, so that a liar leaves room for the others."""


class Presence:
    def __init__(self) -> None:
        self._heard: dict[tuple[Cid, DeviceId], tuple[m.Writing, float, DeviceId | None]] = {}

    @property
    def due(self) -> float | None:
        return min((until for _, until, _ in self._heard.values()), default=None)

    def hear(self, said: m.Writing, source: DeviceId | None, now: float) -> bool:
        """Note an announcement. Return whether it is new, and so has to be passed on."""
        key = said.item, said.writer.device
        if (known := self._heard.get(key)) is not None:
            if said.count <= known[0].count:
                return False
        elif source is not None and (
            len(self._heard) >= MAX_ANNOUNCEMENTS
            or sum(one[2] == source for one in self._heard.values()) >= MAX_PER_NEIGHBOUR
        ):
            return False
        self._heard[key] = said, now + LIFE_SECONDS, source
        return True

    def doubt(self, device: DeviceId, now: float) -> None:
        """Let the announcements of a lost neighbour end soon. If it still writes, it repeats them."""
        for key, (said, until, source) in self._heard.items():
            if said.writer.device == device:
                self._heard[key] = said, min(until, now + _DOUBT_SECONDS), source

    def expire(self, now: float) -> None:
        self._heard = {key: one for key, one in self._heard.items() if one[1] > now}

    def source(self, item: Cid, device: DeviceId) -> DeviceId | None:
        return known[2] if (known := self._heard.get((item, device))) else None

    def writing(self, item: Cid | None = None) -> list[m.Writing]:
        found = (said for said, _, _ in self._heard.values())
        return [said for said in found if not said.left and item in (None, said.item)]
