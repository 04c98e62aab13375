"""A circle's changes beside members who know only rosters, and through a rollback and a repair."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pknd.base.errors import DomainError
from pknd.storage.repair import repair
from tests.support.inside import Inside
from tests.support.machines import befriend, key, meet, readable, write
from tests.support.settling import settle
from tests.support.titles import titles

pytestmark = pytest.mark.slow


def is_admin(person: Inside) -> bool:
    view = person.daemon.social.people.view
    return any(view.me in one.admins for one in view.circles.values())


async def test_members_who_get_no_changes_follow_the_founders_rosters(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bruno, chiara, dario = (Inside(name, tmp_path) for name in ("Anna", "Bruno", "Chiara", "Dario"))
    async with anna.running() as a, bruno.running() as b:
        monkeypatch.setattr("pknd.network.wiring.PEER_AGENT", "pkn/0.1.0")
        async with chiara.running() as c, dario.running() as d:
            for one in (bruno, chiara, dario):
                await befriend(anna, one)
            await a.social.circles.create("aero", CircleRequest(("Bruno", "Dario")))
            await write(anna, "Early", "aero")
            await a.social.circles.add("aero", CircleRequest(("Chiara",)))
            await settle()
            assert "Early" in readable(dario)
            with pytest.raises(DomainError, match="too old"):
                await a.social.circles.promote("aero", CircleRequest(("Dario",)))
            shown = await a.social.circles.promote("aero", CircleRequest(("Bruno",)))
            assert {one.name for one in shown.outdated} == {"Chiara", "Dario"}
            await settle()
            assert is_admin(bruno)
            await b.social.people.block(key(dario))
            assert [one.code for one in await b.network.mirror.alerts()] == ["circle-blocked"]
            await b.social.circles.remove("aero", CircleRequest((key(dario),)))
            await write(bruno, "Question", "aero")
            await settle()
            assert "Question" in readable(chiara)
            await write(chiara, "Answer", "aero")
            await settle()
            assert "Answer" in readable(bruno)
            assert not d.social.people.view.circles
            assert (titles(dario), titles(chiara)) == ({"Early"}, {"Question", "Answer"})
            assert not c.social.people.view.teams
            with pytest.raises(DomainError, match="Chiara would get nothing new"):
                await a.social.circles.leave("aero")
            await a.social.circles.leave("aero", CircleRequest(yes=True))
            assert not (await a.social.circles.circles()).circles


@pytest.mark.parametrize("table", ["peer", "circle_change", "circle_key"])
async def test_changes_and_keys_survive_a_repair_or_come_back(tmp_path: Path, table: str) -> None:
    anna, bruno = Inside("Anna", tmp_path), Inside("Bruno", tmp_path)
    async with bruno.running():
        async with anna.running() as a:
            await befriend(anna, bruno)
            await a.social.circles.create("aero", CircleRequest(("Bruno",)))
            await a.social.circles.promote("aero", CircleRequest(("Bruno",)))
            await settle()
            assert is_admin(bruno)
        with closing(sqlite3.connect(anna.folder / "pkn.db")) as db:
            [at] = db.execute(
                "SELECT (rootpage - 1) * page_size FROM sqlite_master, pragma_page_size WHERE name = ?",
                (table,),
            ).fetchone()
        with (anna.folder / "pkn.db").open("r+b") as file:
            file.seek(at)
            file.write(bytes(100))
        repair(anna.folder, now=anna.now())
        await write(bruno, "Meanwhile", "aero")
    async with anna.running() as a:
        if table == "circle_change":
            with pytest.raises(DomainError, match="lacks the latest changes"):
                await a.social.circles.remove("aero", CircleRequest(("Bruno",)))
        else:
            assert (await a.social.circles.circle("aero")).members[0].admin
        async with bruno.running():
            await meet(anna, bruno)
            await settle()
            assert "Meanwhile" in readable(anna)
            assert is_admin(anna)
            assert (await a.social.circles.circle("aero")).admin
