"""Two members write together beside a colleague on release 0.3.0."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support import settling
from tests.support.harness import running, wait_for
from tests.support.inside_node import Background, InsideNode
from tests.support.live import editor
from tests.support.released import ReleasedNode

pytestmark = [pytest.mark.long, pytest.mark.needs("release")]


def test_an_old_release_ignores_the_draft_and_shows_its_version(tmp_path: Path) -> None:
    anna, chiara, bruno = (
        InsideNode("Anna", tmp_path),
        InsideNode("Chiara", tmp_path),
        ReleasedNode("Bruno", tmp_path, "0.3.0"),
    )
    with running(anna, bruno, chiara):
        anna.pkn("circle", "new", "aero")
        for guest in (bruno, chiara):
            guest.pkn("join", anna.pkn("invite", "--circle", "aero")["invitation"])
        item = anna.publish("# Minutes\n\nWe agreed", "--to", "aero", "--kind", "page")
        wait_for("the page", lambda: bool(chiara.titles("agreed", "--local")))
        chiara.pkn("show", item)
        connections = anna.inside.daemon.network.channel.connections
        [old] = (one for one in connections.values() if one.peer.device != chiara.inside.env.keys.device)

        async def write() -> None:
            async with editor(anna.inside, item) as first, editor(chiara.inside, item) as second:
                await settling.settle(1)
                second.type("quickly")
                await settling.settle(1)
                await first.done()

        Background.current().run(write())
        wait_for("the version", lambda: "We agreed quickly" in (bruno.pkn("show", item)["text"] or ""))
        assert not old.closed and "violation" not in bruno.log_path.read_text()
        assert "with Chiara" in anna.run("history", item).stdout
