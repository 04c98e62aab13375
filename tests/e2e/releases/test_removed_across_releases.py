"""The notice for a removed computer, where computers of a release share the mailbox."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.harness import running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.released import ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("release")]


def test_a_released_computer_is_told_and_a_released_member_goes_on(tmp_path: Path) -> None:
    desk = InsideNode("Anna", tmp_path)
    laptop, bruno = (ReleasedNode(name, tmp_path, "0.9.0") for name in ("Laptop", "Bruno"))
    (drive := tmp_path / "drive").mkdir()
    start = ("up", "--listen", "127.0.0.1:0", "--no-mdns")
    try:
        with running(desk):
            desk.pkn("team", "new", "aero")
            desk.pkn("team", "mailbox", "aero", str(drive))
            with running(bruno):
                bruno.pkn("join", desk.pkn("invite", "--team", "aero")["invitation"], "--mailbox", str(drive))
            laptop.pkn(*start, "--join", desk.pkn("device", "invite")["invitation"])
            wait_for("the team", lambda: laptop.run("team", "show", "aero").returncode == 0)
            laptop.pkn("team", "mailbox", "aero", str(drive))
            device = laptop.pkn("status")["device"]
            laptop.pkn("down")
            desk.pkn("device", "remove", device, "--force", "--yes")
            page = desk.publish("# Rota\n\nMonday\n", "--to", "aero")
            settle(45)
        laptop.pkn(*start)
        wait_for("the laptop to be told", lambda: laptop.pkn("status")["removed"])
    finally:
        laptop.run("down")
    with running(bruno):
        wait_for("the page", lambda: "Monday" in bruno.run("get", page).stdout)
        assert not [alert for alert in bruno.pkn("status")["alerts"] if alert["code"].startswith("mailbox")]
