"""The releases that the peers' devices run, and the people who must upgrade."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import AuthorId
from pknd.base.version import upgrade_demand
from pknd.storage.store.records.admission.removed_devices import removed_devices
from pknd.storage.store.social.peers import peers


def people_who_must_upgrade(db: sqlite3.Connection) -> set[AuthorId]:
    return {person for person, agent in known_peer_versions(db) if upgrade_demand(agent)}


def known_peer_versions(db: sqlite3.Connection) -> list[tuple[AuthorId, str]]:
    """List the owner and version string of each known peer device, except removed devices."""
    removed_pairs = removed_devices(db)
    return [
        (peer.author, peer.version)
        for peer in peers(db)
        if peer.author is not None and peer.version and (peer.author, peer.device) not in removed_pairs
    ]
