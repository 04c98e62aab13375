"""Records that delete old versions by their author (SPEC, Records, Dropped versions).

Earlier programs keep this kind unread, so it has the form of an unknown kind here too.
"""

from __future__ import annotations

from collections.abc import Sequence

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import REPLACES

KIND = "drop"


def in_drops(versions: Sequence[Cid]) -> list[tuple[Cid, ...]]:
    """Divide versions into the `replaces` of as few records as possible."""
    return [tuple(versions[at : at + REPLACES]) for at in range(0, len(versions), REPLACES)]
