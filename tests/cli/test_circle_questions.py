"""Circle commands that ask on a terminal, and go on without a question in a script."""

from __future__ import annotations

import pytest

from pkn_protocol.control.circles import Circle, CircleMember
from tests.cli.conftest import Run, Terminal
from tests.cli.daemon import FakeDaemon
from tests.cli.shapes import ADA, BEA

AERO = Circle(
    "aero", CircleMember(ADA, "Ada", admin=True), True, True, (CircleMember(BEA, "Bea"),), 0, admin=True
)


@pytest.mark.parametrize("words", [("admin", "aero", "Bea"), ("delete", "aero")])
def test_a_no_changes_nothing(
    daemon: FakeDaemon, on_terminal: Terminal, run: Run, words: tuple[str, ...]
) -> None:
    daemon.on("GET", "/v1/circles/aero", AERO)
    daemon.on("POST", f"/v1/circles/aero/{words[0]}", AERO)
    status, shown = on_terminal("circle", *words, typed="n\n")
    assert status == 1 and "nothing was changed" in shown
    assert "POST" not in [one.method for one in daemon.asked]
    assert run("circle", *words).exit_code == 0
    assert daemon.asked[-1].method == "POST"
