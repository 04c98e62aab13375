"""Contents of files between the two passes of an import, in bounded memory."""

from __future__ import annotations

import pickle
from dataclasses import fields
from operator import attrgetter

from pknd.formats.capture.captured import Captured

KEPT_BYTES = 32 * 1024 * 1024
"""Some 15,000 notes."""
_NAMES = [one.name for one in fields(Captured)]
_TEXT = _NAMES.index("text")
_values_of = attrgetter(*_NAMES)


class KeptContents:
    """Captured files by number, each packed into one block of memory.

    Unpacked, their many small objects would leave gaps all over Python's arenas. Lasting objects would settle
    there, and the daemon could not give those arenas back.
    """

    def __init__(self, room: int = KEPT_BYTES) -> None:
        self._packed: dict[int, bytes] = {}
        self._room = room

    def put(self, number: int, captured: Captured) -> None:
        """Keep a file's content, if there is room for it."""
        if len(captured.data or b"") > self._room:
            return
        values = list(_values_of(captured))
        if captured.text is not None and captured.text.encode("utf-8", "surrogatepass") == captured.data:
            # Pickle writes an object once, so the text takes no room.
            values[_TEXT] = captured.data
        packed = pickle.dumps(values)
        if len(packed) <= self._room:
            self._packed[number] = packed
            self._room -= len(packed)

    def take(self, number: int) -> Captured | None:
        """Remove and return a file's content; None if it was not kept."""
        packed = self._packed.pop(number, None)
        if packed is None:
            return None
        self._room += len(packed)
        values = pickle.loads(packed)  # noqa: S301 - written by `put`
        if isinstance(values[_TEXT], bytes):
            values[_TEXT] = values[_TEXT].decode("utf-8", "surrogatepass")
        return Captured(*values)
