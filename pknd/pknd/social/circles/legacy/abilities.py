"""Table of the features that earlier releases lack. Peers report only their release, not their features."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from enum import IntEnum

from pkn_protocol.records.ids import AuthorId
from pknd.storage.store.records.admission.removed_devices import removed_devices
from pknd.storage.store.social.peers import peers


class Ability(IntEnum):
    """A feature that older releases lack. The value is the N of the first release 0.N that has it."""

    TEAM_LOG = 3
    """Reading the log of member changes of a circle with several admins."""
    ROLES = SECTIONS = ERASING = LASTING_REMOVALS = 4
    LEVELS = 5
    """Erasure levels: numbers that tell which erasure of words a page's version comes after."""
    DEVICES_OF_ANY_DATE = CORRECTED_ROSTERS = 7
    """Two features for records that were written under a wrong clock.

    `DEVICES_OF_ANY_DATE` is accepting future-dated records that add or remove a device. `CORRECTED_ROSTERS`
    is letting a member list with a corrected date replace its misdated original.
    """
    PARCELS = 13
    """Keeping parcels as a helper."""
    HASHED_READERS = 14
    """Listing, as a helper, a parcel for the person whose key has its reader as a hash."""


def lacks_ability(agent: str | None, ability: Ability) -> bool:
    """Tell whether the version string `agent` names a pkn release without a feature.

    An unknown program counts as having all features.
    """
    return (agent or "").startswith(tuple(f"pkn/0.{minor_version}." for minor_version in range(1, ability)))


def people_without_ability(
    db: sqlite3.Connection, people: Collection[AuthorId], ability: Ability
) -> set[AuthorId]:
    """Find the people who have a device that last connected with a release that lacks `ability`."""
    return {
        person
        for person, agent in known_peer_versions(db)
        if person in people and lacks_ability(agent, ability)
    }


def known_peer_versions(db: sqlite3.Connection) -> list[tuple[AuthorId, str]]:
    """List the owner and version string of each known peer device, except removed devices."""
    removed_pairs = removed_devices(db)
    return [
        (peer.author, peer.version)
        for peer in peers(db)
        if peer.author is not None and peer.version and (peer.author, peer.device) not in removed_pairs
    ]
