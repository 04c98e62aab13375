"""Disputed removals, leaving and continuations in a team with members and admins on release 0.3.0."""

from __future__ import annotations

from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.channel import messages as m
from pkn_protocol.control.circles import CIRCLE
from pknd.network.channel.connection import Connection
from pknd.network.sync.changes import ChangeExchange
from tests.support.comparisons import Comparisons
from tests.support.harness import AnyNode, running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.released import ReleasedNode

pytestmark = [pytest.mark.long, pytest.mark.needs("release")]


def aero(node: AnyNode) -> Any:
    return node.control.json(CIRCLE.of("aero"))


def roster(node: AnyNode) -> set[str]:
    shown = aero(node)
    people = [*shown["members"], *([] if shown["owner_left"] else [shown["owner"]])]
    return {one["name"] for one in people}


def has_rights(node: AnyNode, *, admin: bool) -> bool:
    return bool(aero(node)["admin"] == admin)


def agree(nodes: list[AnyNode], *people: AnyNode) -> None:
    names = {one.name for one in people}
    wait_for(f"the roster {sorted(names)}", lambda: all(roster(node) == names for node in nodes))


def found_aero(admin: AnyNode, *guests: AnyNode) -> None:
    admin.pkn("circle", "new", "aero")
    link = admin.pkn("invite", "--circle", "aero")["invitation"]
    for one in guests:
        one.pkn("join", link)
    agree([admin, *guests], admin, *guests)


def connection_to(old: AnyNode, node: InsideNode) -> Connection:
    node.connect(old)
    device = bytes.fromhex(old.pkn("id")["device"])
    return next(one for key, one in node.inside.daemon.network.channel.connections.items() if key == device)


@pytest.fixture
def replies(monkeypatch: pytest.MonkeyPatch) -> list[tuple[Connection, m.Changes]]:
    """Collect what the new daemons reply to `changed` and `pull`."""
    found, answer = [], ChangeExchange.answer

    async def collecting(
        exchange: ChangeExchange, connection: Connection, request: m.Changed | m.Pull
    ) -> AsyncIterator[m.Changes]:
        async for reply in answer(exchange, connection, request):
            found.append((connection, reply))
            yield reply

    monkeypatch.setattr(ChangeExchange, "answer", collecting)
    return found


@pytest.mark.parametrize("has_dario_heard", [True, False])
def test_an_admin_on_release_0_3_strikes_back_and_does_not_keep_the_team(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    replies: list[tuple[Connection, m.Changes]],
    has_dario_heard: bool,
) -> None:
    comparisons = Comparisons(monkeypatch)
    anna, chiara, elena = (InsideNode(name, tmp_path) for name in ("Anna", "Chiara", "Elena"))
    bruno, dario = ReleasedNode("Bruno", tmp_path, "0.3.0"), ReleasedNode("Dario", tmp_path, "0.3.0")
    with running(anna, bruno, chiara, dario, elena):
        found_aero(anna, bruno, chiara, dario, elena)
        anna.pkn("circle", "admin", "aero", "Bruno")
        wait_for("his role", lambda: has_rights(bruno, admin=True))
        bruno.stop()
        if not has_dario_heard:
            dario.stop()
        anna.pkn("circle", "remove", "aero", "Bruno", "--yes")
        agree([chiara, elena, *[dario] * has_dario_heard], anna, chiara, dario, elena)
        for one in (anna, chiara, elena, dario):
            one.stop()
        bruno.start()
        bruno.pkn("circle", "remove", "aero", "Anna", "Chiara", "--yes")

        chiara.start()
        refusing = connection_to(bruno, chiara)
        wait_for("the refusal", lambda: any(reply.refused for _, reply in replies))
        assert roster(chiara) == {"Anna", "Chiara", "Dario", "Elena"}
        assert [one["remover"] for one in chiara.pkn("news")["refused"]] == ["Bruno"]
        dario.start()
        dario.connect(bruno)
        if not has_dario_heard:
            agree([dario], bruno, dario, elena)
        dario.connect(chiara)
        if not has_dario_heard:
            # The release refuses a witness who is out, and waits for somebody whom it counts.
            wait_for("Chiara to be out", lambda: not chiara.pkn("circle", "list")["circles"])
            assert roster(dario) == {"Bruno", "Dario", "Elena"}
        elena.start()
        kept = connection_to(dario, elena)
        anna.start()
        anna.connect(elena)
        chiara.connect(elena)
        left: list[AnyNode] = [anna, chiara, dario, elena] if has_dario_heard else [dario, elena]
        agree(left, *left)

        dario.publish("# Afterwards", "--to", "aero")
        wait_for("the note", lambda: bool(elena.titles("Afterwards", "--local")))
        [(tag,)] = dario.asked_of_disk(
            "SELECT scope FROM record WHERE kind = 'sealed' ORDER BY rowid DESC LIMIT 1"
        )
        assert not bruno.asked_of_disk("SELECT 1 FROM epoch WHERE tag = ?", tag)

        def is_quiet() -> bool:
            before = len(replies)
            comparisons.come_to_rest(elena, "the dispute")
            return all(one.peer.agent != "pkn/0.3.0" for one, _ in replies[before:])

        wait_for("the release to stop asking for changes", is_quiet)
        assert kept.ended is None and refusing.ended is None
        assert not bruno.events("sync.bad_change") and not dario.events("sync.bad_change")

        old_command = ReleasedNode("Elena", tmp_path, "0.3.0")
        for words in (("status",), ("news",), ("circle", "show", "aero")):
            done = old_command.run(*words)
            assert done.returncode == 0, done.stderr


def test_a_member_on_release_0_3_leaves_for_good_and_follows_a_continuation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    comparisons = Comparisons(monkeypatch)
    anna, chiara, elena = (InsideNode(name, tmp_path) for name in ("Anna", "Chiara", "Elena"))
    bruno, dario = ReleasedNode("Bruno", tmp_path, "0.3.0"), ReleasedNode("Dario", tmp_path, "0.3.0")
    with running(anna, bruno, chiara, dario, elena):
        found_aero(anna, bruno, chiara, dario, elena)
        kept = connection_to(bruno, anna)
        for role in ("reader", "admin", "writer"):
            anna.pkn("circle", "role", "aero", "Bruno", role, "--yes")
            comparisons.come_to_rest(anna, f"the role {role}")
            wait_for(role, partial(has_rights, bruno, admin=role == "admin"))

        dario.pkn("circle", "leave", "aero", "--yes")
        agree([anna, bruno, chiara, elena], anna, bruno, chiara, elena)
        assert [one["asked"] for one in anna.pkn("news")["members"] if not one["present"]] == [True]
        dario.connect(anna)
        back = dario.run("circle", "join", "aero")
        assert back.returncode != 0 and "cannot come back" in back.stderr
        dario.run("join", anna.pkn("invite", "--circle", "aero")["invitation"])
        wait_for("the request", lambda: bool(aero(anna)["returning"]))
        assert "Dario" not in roster(anna)
        comparisons.come_to_rest(anna, "the leaving")
        assert kept.ended is None
        dario.stop()

        anna.stop()
        bruno.connect(chiara)
        elena.connect(chiara)
        chiara.pkn("circle", "continue", "aero", "--yes")
        wait_for("the offer", lambda: all(aero(one)["continuations"] for one in (bruno, elena)))
        asked = elena.run("circle", "join", "aero")
        assert asked.returncode != 0 and "Chiara continues aero" in asked.stderr
        assert "Anna" in roster(elena)
        bruno.pkn("circle", "join", "aero")
        agree([bruno, chiara], bruno, chiara, elena)

        # The released command has no --yes here, so the full name is its user's answer.
        old_command = ReleasedNode("Elena", tmp_path, "0.3.0")
        assert old_command.run("circle", "join", "aero").returncode != 0 and "Anna" in roster(elena)
        old_command.pkn("circle", "join", "Chiara/aero")
        agree([elena], bruno, chiara, elena)


def test_the_released_command_manages_a_team_with_roles_a_section_and_a_dispute(tmp_path: Path) -> None:
    people = [InsideNode(name, tmp_path) for name in ("Anna", "Bruno", "Chiara", "Dario", "Elena")]
    anna, bruno, chiara, dario, elena = people

    def old(node: AnyNode, *words: str) -> str:
        done = ReleasedNode(node.name, tmp_path, "0.3.0").run(*words)
        assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
        return done.stdout

    with running(*people):
        found_aero(*people)
        old(anna, "circle", "admin", "aero", "Bruno")
        anna.pkn("circle", "role", "aero", "Dario", "reader")
        anna.pkn("circle", "new", "board", "--in", "aero", "Chiara", "Dario")
        settle()
        bruno.stop()
        old(anna, "circle", "remove", "aero", "Bruno", "--yes")
        settle()
        for one in (anna, chiara, dario, elena):
            one.stop()
        bruno.start()
        old(bruno, "circle", "remove", "aero", "Anna", "Chiara", "--yes")
        for one in (anna, chiara, dario, elena):
            one.start()
        for one in (bruno, chiara, dario, elena):
            one.connect(anna)
        settle()
        assert anna.pkn("news", "--peek")["refused"]
        for one in (anna, bruno, dario):
            old(one, "status")
            old(one, "news")
        assert "Dario" in old(anna, "circle", "show", "aero")
        assert "Dario" in old(chiara, "circle", "show", "board")
        old(anna, "circle", "remove", "aero", "Dario", "--yes")
        assert "You have left aero" in old(chiara, "circle", "leave", "aero", "--yes")
        settle()
        assert roster(anna) == {"Anna", "Elena"}
        assert not anna.pkn("circle", "show", "board")["members"]
