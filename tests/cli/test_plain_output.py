"""A terminal gets no ids. A pipe gets the same words, with technical columns and fields."""

import re
import time
from collections.abc import Callable
from dataclasses import replace

import pytest

from pkn_protocol.control.backups import WORDS_CONFIRMED, WORDS_SHOWN, WORDS_UNSEEN, OnlyHere, Safety
from pkn_protocol.control.circles import Circle, CircleMember
from pkn_protocol.control.codec import to_json
from pkn_protocol.control.discovering import WHO, Expert, Experts, FarExpert
from pkn_protocol.control.folders import FollowedFolder
from pkn_protocol.control.people import Announcement, Peers, PeerState, People, Trust
from pkn_protocol.control.query import QueryResult, Suggestion, describe_exclusions
from pkn_protocol.control.reach import Reachability
from pkn_protocol.control.status import Alert
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.control.work import FileNote
from tests.cli.conftest import Run, Terminal
from tests.cli.daemon import FakeDaemon
from tests.cli.shapes import ADA, BEA, BEA_PERSON, DETAIL, HIT, ITEM, NOW, PEER, STATUS

Screen = Callable[..., list[str]]
TWO_DAYS_AGO = NOW - 2 * 86_400_000
NOTE = replace(
    DETAIL,
    time=TWO_DAYS_AGO,
    author_name="Carla",
    author_claimed=False,
    trust=Trust.TRUSTED,
    distance=1,
    tags=(),
)


@pytest.fixture
def screen(on_terminal: Terminal) -> Screen:
    def lines_of(*words: str) -> list[str]:
        status, shown = on_terminal(*words, NO_COLOR="1", COLUMNS="80")
        assert status == 0, shown
        return shown.splitlines()

    return lines_of


def cells(line: str) -> list[str]:
    return re.split("  +", line)


def test_peers_begins_with_names_and_says_how_and_when(daemon: FakeDaemon, screen: Screen, run: Run) -> None:
    friend = replace(PEER, petname="Bea", trust=Trust.TRUSTED, way="relayed", through="Carla")
    friend = replace(friend, items=311, trusted_you=True, in_step=True, circles=("aero",))
    absent = replace(friend, petname="Emil", state=PeerState.OFFLINE, last_seen=TWO_DAYS_AGO)
    absent = replace(absent, items=0, trusted_you=False, in_step=False, last_in_step=TWO_DAYS_AGO)
    absent = replace(absent, author="did:key:z6MkEmilEmilEmil", circles=())
    daemon.on("GET", "/v1/peers", Peers((friend, absent), (), Announcement.SEEN))
    lines = screen("peers")
    assert [cells(line) for line in lines[:3]] == [
        ["name", "relation", "state", "items"],
        ["Bea", "friend, in team aero", "online, through Carla", "311"],
        ["Emil", "friend", "seen 2 d ago"],
    ]
    assert lines[3].startswith("Emil has not trusted you yet (last connected 2 days ago)")
    header, _, piped = map(cells, run("peers").stdout.splitlines())
    assert header == ["device", "name", "person", "trust", "state", "rtt", "items", "found"]
    assert piped[3:5] == ["friend", "seen 2 d ago"]


def test_people_and_teams_have_the_table_of_peers(daemon: FakeDaemon, screen: Screen) -> None:
    friend = replace(BEA_PERSON, petname="Bea", trust=Trust.TRUSTED, circles=("aero",), online=True, items=0)
    daemon.on("GET", "/v1/people", People((friend,)))
    header = ["name", "relation", "state"]
    assert [*map(cells, screen("people"))] == [header, ["Bea", "friend, in team aero", "online"]]
    founder = CircleMember(ADA, "Ada", admin=True)
    member = CircleMember(BEA, "Bea", past=False, last_heard=TWO_DAYS_AGO)
    daemon.on("GET", "/v1/circles/aero", Circle("aero", founder, True, True, (member,), 0))
    assert [*map(cells, screen("team", "show", "aero")[1:])] == [
        header,
        ["you", "admin, founder"],
        ["Bea", "writer, cannot read earlier pages", "last heard 2 days ago"],
    ]


def test_connect_waits_for_the_name(daemon: FakeDaemon, screen: Screen) -> None:
    daemon.on("POST", "/v1/peers/connect", replace(PEER, name=None))
    daemon.on("GET", f"/v1/peers/{PEER.device}", PEER)
    assert screen("connect", "127.0.0.1")[0] == "Connected to “Bea” (unverified) · stranger"


def test_show_has_ids_only_on_request(daemon: FakeDaemon, screen: Screen, run: Run) -> None:
    daemon.on("GET", "/v1/items/x", replace(NOTE, title="Rye", text="Keep it warm.", audience="trusted"))
    assert screen("show", "x") == [
        "Rye",
        "Carla · friend · 2 days ago · shared with friends",
        "",
        "Keep it warm.",
    ]
    assert ["item", ITEM] in map(cells, screen("show", "x", "--ids"))
    assert (
        "\nh2kq7xmv3a · Carla · friend · 2 days ago · shared with friends\nitem " in run("show", "x").stdout
    )


def test_named_readers_are_joined_as_in_a_sentence(daemon: FakeDaemon, screen: Screen) -> None:
    readers = (Contributor(ADA, "Ada", False, own=True), Contributor(BEA, "Bea", True))
    daemon.on("GET", "/v1/items/x", replace(NOTE, audience="you, “Bea”", named_readers=readers))
    assert "shared with you and “Bea”" in " ".join(screen("show", "x"))


def test_show_keeps_its_warnings(daemon: FakeDaemon, screen: Screen) -> None:
    daemon.on("GET", "/v1/items/x", replace(NOTE, trashed=TWO_DAYS_AGO, unconfirmed_since=TWO_DAYS_AGO))
    shown = " ".join(screen("show", "x"))
    assert "moved to the trash" in shown and "may have changed or deleted it" in shown


@pytest.mark.parametrize(
    ("good", "silent", "ending"),
    [
        (True, (), ["results may be missing: Emil was not reached"]),
        (True, ("Carla",), ["not complete: Carla did not answer; Emil was not reached"]),
        (
            False,
            (),
            [
                "results may be missing: Emil was not reached",
                "to send your friends a question: pkn ask drag --to trusted (or --to aero)",
            ],
        ),
        (
            False,
            ("Carla",),
            [
                "not complete: Carla did not answer; Emil was not reached; --timeout 20 waits longer",
                "to send your friends a question: pkn ask drag --to trusted (or --to aero)",
            ],
        ),
    ],
)
def test_query_gives_every_warning_and_one_advice_unless_a_result_is_good(
    good: bool, silent: tuple[str, ...], ending: list[str], daemon: FakeDaemon, screen: Screen
) -> None:
    hit = replace(HIT, trust=Trust.TRUSTED, distance=1, time=time.time_ns() // 1_000_000)
    result = QueryResult("drag", not silent, 2, 1, 1, 2.5, (hit,), asked=("Carla",), silent=silent)
    result = replace(result, offline=("Emil",), askable=("trusted", "aero"), good=good)
    daemon.stream("POST", "/v1/query", {"event": "final", "result": to_json(result)})
    lines = screen("query", "drag", "--timeout", "10")
    assert "· friend · just now" in lines[1]
    first_notice = "Carla got these words, and may forward them without your name; --local asks nobody"
    assert " ".join(lines).endswith(" ".join([*ending, first_notice]))
    assert " ".join(screen("query", "drag", "--timeout", "10")).endswith(" ".join(ending))


@pytest.mark.parametrize(
    ("hint", "good", "is_shown"),
    [
        (describe_exclusions(["lift"]), True, False),
        (describe_exclusions(["lift"]), False, True),
        ("* works only at the end of a word", True, True),
    ],
)
def test_a_good_result_gets_warnings_but_no_hint_on_the_minus(
    hint: str, good: bool, is_shown: bool, daemon: FakeDaemon, screen: Screen
) -> None:
    result = QueryResult("drag -lift", True, 0, 0, 0, 2.5, (HIT,), hint, excluded=("lift",), good=good)
    daemon.stream("POST", "/v1/query", {"event": "final", "result": to_json(result)})
    assert (hint in " ".join(screen("query", "drag -lift"))) == is_shown


def test_follow_counts_kept_back_files_as_waiting(daemon: FakeDaemon, screen: Screen, run: Run) -> None:
    folder = FollowedFolder("/notes", "trusted", 60, "following", kept_back=(FileNote("day.md", "ignored"),))
    daemon.on("GET", "/v1/folders", {"folders": [to_json(folder)]})
    assert cells(screen("follow")[1])[4] == "1 held back"
    assert cells(run("follow").stdout.splitlines()[1])[4] == "1 held back"


def test_status_has_eight_rows_and_leaves_the_rest_to_all(
    daemon: FakeDaemon, screen: Screen, run: Run
) -> None:
    status = replace(
        STATUS,
        listen=("192.168.1.4:7000",),
        reach=Reachability("introduced", "reachable through Bea"),
        online=("Bea", "Carla"),
        safety=Safety(WORDS_CONFIRMED, None, OnlyHere(items=436)),
        news=3,
        to_read=1,
    )
    daemon.on("GET", "/v1/status", status)
    rows = [cells(row) for row in screen("status")]
    assert len(rows) == 8
    assert ["connected", "Bea, Carla"] in rows
    assert ["safety", "436 items are only on this computer, with no backup"] in rows
    for details in (run("status").stdout, " ".join(screen("status", "--all"))):
        assert all(word in details for word in ("records", "indexes", "process", "disk space"))


def test_status_asks_for_the_recovery_words_until_they_were_shown(screen: Screen, daemon: FakeDaemon) -> None:
    for words, is_asked in ((WORDS_UNSEEN, True), (WORDS_SHOWN, False)):
        safety = Safety(words, None, OnlyHere(items=1), is_at_risk=True)
        daemon.on("GET", "/v1/status", replace(STATUS, safety=safety))
        assert ("pkn identity recovery-words" in " ".join(screen("status"))) is is_asked


def test_alerts_that_ask_for_one_act_share_a_row(daemon: FakeDaemon, screen: Screen, run: Run) -> None:
    alerts = (
        Alert("clock", "the clock is wrong", "correct it"),
        Alert("folder-conflict", "a.md has a conflict", "see pkn follow"),
        Alert("folder-narrowed", "b.md stays private", hint="see pkn follow"),
    )
    daemon.on("GET", "/v1/status", replace(STATUS, alerts=alerts))
    shown = screen("status")
    assert "a.md has a conflict; b.md stays private" in shown and "the clock is wrong" in shown
    assert "".join(shown).count("see pkn follow") == 1
    assert all(f"{alert.code}: {alert.text}" in run("status").stdout for alert in alerts)


@pytest.mark.parametrize(
    ("audience", "in_circle", "readers"),
    [("trusted", False, "friends"), ("friends", True, "team friends"), ("Bea", False, "Bea")],
)
def test_a_team_is_called_a_team(
    audience: str, in_circle: bool, readers: str, daemon: FakeDaemon, screen: Screen
) -> None:
    daemon.on("GET", "/v1/items/x", replace(NOTE, audience=audience, in_circle=in_circle))
    assert screen("show", "x")[1].endswith(f"shared with {readers}")


def test_no_tip_displaces_the_advice_to_ask(daemon: FakeDaemon, screen: Screen) -> None:
    result = QueryResult("drag", True, 1, 0, 0, 2.5, (), askable=("trusted",))
    result = replace(result, did_you_mean=(Suggestion("drag", "drab", 1),))
    daemon.stream("POST", "/v1/query", {"event": "final", "result": to_json(result)})
    daemon.on("GET", "/v1/network", Peers((PEER,), (), Announcement.SEEN))
    *_, tip, advice = screen("query", "drag")
    assert "pkn trust" in tip and "pkn ask" in advice


def test_a_narrow_screen_tells_a_colleagues_computers_apart(
    daemon: FakeDaemon, on_terminal: Terminal
) -> None:
    laptop = replace(PEER, device="a" * 64, circles=("aero",), member_name="Bea")
    daemon.on("GET", "/v1/peers", Peers((laptop, replace(laptop, device="b" * 64)), (), Announcement.SEEN))
    _, shown = on_terminal("peers", NO_COLOR="1", COLUMNS="40")
    rows = map(cells, shown.splitlines()[1:])
    assert [(row[0], row[-1]) for row in rows] == [("Bea", "a" * 12), ("Bea", "b" * 12)]


@pytest.mark.parametrize("address", ["127.0.0.1:7000", "[::1]:7000"])
def test_status_offers_nobody_a_loopback_address(
    address: str, daemon: FakeDaemon, screen: Screen, run: Run
) -> None:
    reach = Reachability("closed", "not reachable: pkn accepts connections only from this computer")
    daemon.on("GET", "/v1/status", replace(STATUS, listen=(address,), reach=reach))
    shown = " ".join(screen("status"))
    assert f"{address}; it works only on this computer" in shown
    assert ["from outside", reach.summary] in map(cells, run("status").stdout.splitlines())


def test_friends_friends_change_no_piped_row_of_who(daemon: FakeDaemon, screen: Screen, run: Run) -> None:
    bea = Expert(
        author=HIT.author,
        author_name="Bea",
        author_claimed=True,
        trust=Trust.NONE,
        distance=None,
        score=1.0,
        matching=1,
        items=(),
    )
    experts = Experts(query="drag", people=(bea,))
    daemon.on(WHO.method, WHO.path, experts)
    rows = run("who", "drag").stdout
    far_bea = FarExpert(bea.author, "Bea", "did:key:carla", "Carla", False, 1.0, 1, ())
    daemon.on(WHO.method, WHO.path, replace(experts, friends_friends=(far_bea,)))
    assert run("who", "drag").stdout == rows
    shown = " ".join(screen("who", "drag"))
    assert shown.count("Bea") == 1 and "“Bea” (unverified), through Carla" in shown
