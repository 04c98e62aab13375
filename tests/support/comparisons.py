"""Proof that a daemon's sync with a peer on release 0.3.0 has come to rest."""

from __future__ import annotations

from collections import Counter

import pytest

from pkn_protocol.channel.messages import Message, Same
from pknd.network.channel.connection import Connection
from pknd.network.sync.service import Sync
from tests.support.harness import wait_for
from tests.support.inside_node import Background, InsideNode


class Comparisons:
    """Count of the comparisons with the released peer that found no difference, by the asking daemon."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self._same = Counter[Sync]()
        receive = Sync.receive

        async def counting(sync: Sync, connection: Connection, message: Message) -> None:
            self._same[sync] += isinstance(message, Same) and connection.peer.agent == "pkn/0.3.0"
            await receive(sync, connection, message)

        monkeypatch.setattr(Sync, "receive", counting)

    def come_to_rest(self, node: InsideNode, after: str) -> None:
        sync = node.inside.daemon.network.sync
        before = self._same[sync]

        async def compare() -> None:
            # As a minute later, when the records that came lately may be fetched again.
            if sync.is_caught_up(compared=True):
                sync._driver.run_effects(
                    sync._node.device_removed(
                        node.inside.daemon.social.people.view.neighbours, node.inside.now()
                    )
                )

        def is_same() -> bool:
            Background.current().run(compare())
            return self._same[sync] > before

        wait_for(f"{node.name}'s comparisons to rest after {after}", is_same)
