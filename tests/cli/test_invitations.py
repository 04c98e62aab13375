"""`pkn invite` and `pkn join`: a code that a phone can read, and an answer that says how it stands."""

import re
from dataclasses import replace

import segno

from pkn_protocol.control.invitations import (
    Invitation,
    InvitationRange,
    InvitationState,
    Joining,
    Joins,
    JoinState,
    Unreached,
)
from pkn_protocol.control.people import Readable, Trust
from tests.cli.conftest import Run, Terminal
from tests.cli.daemon import FakeDaemon
from tests.cli.shapes import BEA_PERSON, NOW

TEXT = "PKN20PT0F2SEYZ6SEKGHKP3CBJYVMT7BR51V9B42ZQ8BRN9XAMFKEGQ7AR1QA0M0160N00GAWY9"
HOUR = 3_600_000
INVITATION = Invitation(
    3, TEXT, "person", NOW, NOW + 5 * HOUR, InvitationState.OPEN, ("192.168.1.5:7867",), local=False
)
JOINING = Joining(1, "person", JoinState.TRYING, NOW, NOW + HOUR, ("192.168.1.5:7867",))


def test_the_code_on_a_terminal_has_the_invitation(daemon: FakeDaemon, on_terminal: Terminal) -> None:
    daemon.on("POST", "/v1/invitations", INVITATION, 201)
    expected = [[bool(m) for m in row] for row in segno.make(TEXT, error="l", boost_error=False).matrix]
    for plain in ("", "1"):
        status, shown = on_terminal("invite", "--expires", "5h", NO_COLOR=plain, LINES="25", COLUMNS="80")
        assert status == 0
        lines = re.sub(r"\x1b\[[0-9;]*m", "", shown).replace("\r", "").split("\n")
        code = lines[: lines.index(TEXT)]
        # Without colours a full block is a light module.
        drawn = [
            [(char in blocks) != bool(plain) for char in line] for line in code for blocks in ("▀█", "▄█")
        ]
        assert [row[2:-2] for row in drawn[2 : 2 + len(expected)]] == expected
        assert ("\x1b[38;5;16;48;5;231m" in shown) != bool(plain)
    assert daemon.body()["minutes"] == 300
    status, shown = on_terminal("invite", LINES="15", COLUMNS="80")
    assert "▀" not in shown and "pkn join CODE" in shown


def test_only_a_no_leads_to_the_offer_to_make_notes_private(
    daemon: FakeDaemon, on_terminal: Terminal
) -> None:
    daemon.on("GET", "/v1/readable", Readable(81, {"note": 81}, 0, ("Drag",), ("Tom",)))
    daemon.on("POST", "/v1/invitations", INVITATION, 201)
    status, shown = on_terminal("invite", "--name", "Sven", typed="\n")
    assert status == 0 and "Sven will be able to read 81 notes" in shown and "Tom" not in shown
    status, shown = on_terminal("invite", "--name", "Sven", typed="n\n\n")
    assert status == 1 and "deleted for Tom" in " ".join(shown.split()) and TEXT not in shown


def test_a_script_gets_the_text_alone(daemon: FakeDaemon, run: Run) -> None:
    daemon.on("POST", "/v1/invitations", INVITATION, 201)
    assert run("invite").stdout == f"{TEXT}\n"
    daemon.on("POST", "/v1/invitations", replace(INVITATION, local=True), 201)
    assert "on this computer" in run("invite").stderr
    assert run("invite", "--expires", "soon").exit_code == 2


def test_joining_says_why_it_is_not_connected(daemon: FakeDaemon, run: Run) -> None:
    problem = Unreached("192.168.1.5:7867", "no answer: the machine is off")
    daemon.on("POST", "/v1/joins", replace(JOINING, problems=(problem,)))
    result = run("join", TEXT[:40], TEXT[40:], "--name", "Bea")
    assert result.exit_code == 1
    assert problem.address in result.stdout and problem.problem in result.stdout
    assert "goes on trying" in result.stderr
    assert daemon.body() == {"invitation": f"{TEXT[:40]} {TEXT[40:]}", "petname": "Bea"}
    friend = replace(BEA_PERSON, trust=Trust.TRUSTED, petname="Bea")
    daemon.on("POST", "/v1/joins", replace(JOINING, state=JoinState.JOINED, person=friend))
    result = run("join", TEXT)
    assert result.exit_code == 0
    assert "pkn untrust Bea" in result.stderr


def test_the_list_advises_on_each_stuck_invitation_by_its_number(daemon: FakeDaemon, run: Run) -> None:
    nearby = replace(JOINING, number=2, out_of_range=InvitationRange.NETWORK)
    daemon.on("GET", "/v1/joins", Joins((JOINING, nearby, replace(JOINING, number=3, needs_tor=True))))
    advice = run("join").stderr
    assert "number 2: the invitation works only in the inviter's network" in advice
    assert "number 3: from another network, the inviter is reached through Tor" in advice
    assert "number 1" not in advice
