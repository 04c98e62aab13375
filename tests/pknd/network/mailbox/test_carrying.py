"""All that a mailbox carries between daemons that never meet."""

from pathlib import Path
from typing import Any
from unittest.mock import ANY

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.sign_offs import AskRequest, SignRequest
from pkn_protocol.mailbox.bodies import Letter
from pkn_protocol.mailbox.files import Cover
from pkn_protocol.records.ids import AuthorId, parse_cid
from pknd.base.version import PEER_AGENT
from pknd.network.mailbox.letters import OpenedLetter
from pknd.network.mailbox.membership import find_team
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.social.disputes import people_refusing_changes
from pknd.storage.store.social.mailboxes import SavedMailbox
from tests.support.apart import Apart, alerts, awake, publish_file, visit
from tests.support.authoring import refused, text_of
from tests.support.inside import Inside
from tests.support.machines import another_machine, meet, readable, write
from tests.support.settling import settle
from tests.support.sharing import comments, rows, type_words
from tests.support.wiki import CIRCLE, change, page, wiki

MIB = 1024 * 1024


async def names(person: Inside) -> set[str]:
    shown = await person.daemon.social.circles.circle(CIRCLE)
    return {one.name for one in (shown.owner, *shown.members)}


async def test_pages_comments_files_and_signatures_arrive_and_are_confirmed(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    async with awake(anna) as daemon:
        await publish_file(anna, MIB + 1)
        rota = await page(anna, "# Rota of the week\n\nMonday.\n")
        await daemon.items.sign_offs.ask_to_read(rota, AskRequest(people=("Bruno",)))
        await settle()
        assert rows(anna, "SELECT stage FROM undelivered") == {(3,)}
    async with awake(bruno) as daemon:
        assert len(readable(bruno)) == 2
        await daemon.items.sign_offs.sign(rota, SignRequest())
        await change(bruno, rota, "Monday", "Tuesday")
        await daemon.items.remarks.comment(rota, CommentRequest(text="Moved by a day"))
        written = rows(bruno, "SELECT id FROM record WHERE kind = 'comment'")
    async with awake(anna) as daemon:
        assert await text_of(daemon, rota) == "# Rota of the week\n\nTuesday.\n"
        assert "Moved by a day" in comments(anna)
        assert rows(anna, "SELECT id FROM record WHERE kind = 'comment'") == written
        assert not rows(anna, "SELECT stage FROM undelivered")
        assert not await alerts(daemon)
        assert rows(anna, "SELECT version FROM peer") == {(PEER_AGENT,)}
    stored = b"".join(one.read_bytes() for one in team.files())
    keys = [key for one in (anna, bruno) for key in (one.env.keys.author, one.env.keys.device)]
    assert not [one for one in (b"Rota of", b"Monday", b"Bruno", b"/aero", *keys) if one in stored]


@pytest.mark.slow
async def test_a_leaver_hands_in_the_last_page_and_an_old_link_is_refused(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    await visit(anna)
    async with awake(bruno) as daemon:
        await write(bruno, "Handover", CIRCLE)
        await daemon.social.circles.leave(CIRCLE)
    async with awake(anna):
        assert (await names(anna), readable(anna)) == ({"Anna"}, {"Handover"})
    await team.knock(carla := Inside("Carla", tmp_path))
    await visit(anna)
    async with awake(carla) as daemon:
        [joining] = (await daemon.network.joins.list_joins()).joins
        assert "no longer works" in (joining.ended or "")
        assert not await daemon.network.mailboxes.states()


@pytest.mark.long
async def test_a_continuation_keeps_the_mailbox_and_its_end_reaches_all(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno", "Carla")
    anna, bruno, carla = await team.found()
    async with awake(anna):
        await write(anna, "Handbook", CIRCLE)
    async with awake(bruno) as daemon:
        await daemon.social.circles.continue_circle(CIRCLE, CircleRequest(yes=True))
        await write(bruno, "Fresh start", CIRCLE)
    async with awake(carla) as daemon:
        assert readable(carla) == {"Handbook"}
        await daemon.social.circles.join(CIRCLE, CircleRequest(yes=True))
        await settle()
        assert readable(carla) == {"Handbook", "Fresh start"}
    type_words(new := another_machine(carla), carla)
    async with awake(new) as daemon:
        await daemon.network.mailboxes.use(CIRCLE, str(team.drive))
        assert "Fresh start" in readable(new)
    async with awake(bruno) as daemon:
        await daemon.network.mailboxes.end(CIRCLE)
    async with awake(carla) as daemon:
        assert not await daemon.network.mailboxes.states()
        await refused(daemon.network.mailboxes.use(CIRCLE, str(team.drive)), "conflict")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["flight", CIRCLE], ids=["renamed", "name of a deleted team"])
async def test_a_recovered_home_finds_its_team_by_the_present_name(tmp_path: Path, name: str) -> None:
    team = Apart(tmp_path, "Anna")
    [anna] = await team.found()
    async with awake(anna) as daemon:
        if name == CIRCLE:
            await daemon.social.circles.delete(CIRCLE)
            await settle(60)
            await daemon.social.circles.create(CIRCLE, CircleRequest())
            await daemon.network.mailboxes.use(CIRCLE, str(team.drive), yes=True)
        else:
            await daemon.social.circles.rename(CIRCLE, CircleRequest(name=name))
        await write(anna, "Handbook", name)
    type_words(new := another_machine(anna), anna)
    async with awake(new) as daemon:
        await daemon.network.mailboxes.use(name, str(team.drive))
        assert readable(new) == {"Handbook"}


async def test_a_strangers_letter_does_not_rename_the_users_team(tmp_path: Path) -> None:
    anna = Inside("Anna", tmp_path)
    async with anna.running() as daemon:
        await daemon.social.circles.create(CIRCLE, CircleRequest())
        await daemon.social.circles.rename(CIRCLE, CircleRequest(name="flight"))
        [circle] = daemon.social.people.view.teams
        renaming = [block for row in rows(anna, "SELECT device, block FROM circle_change") for block in row]
        me, device = anna.env.keys.author, anna.env.keys.device

    def letter(author: AuthorId, changes: list[Any]) -> OpenedLetter:
        return OpenedLetter(ANY, Cover(b"", author, device, 0), Letter(circle, changes), {})

    saved = SavedMailbox(1, "drive", 0, name="flight")
    forged = letter(AuthorId(bytes(32)), renaming)
    assert find_team(saved, [], [forged], me) == circle
    assert find_team(saved, [], [forged, letter(me, [])], me) is None


@pytest.mark.long
async def test_a_removed_admins_revenge_is_refused_by_a_member_who_has_heard(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno", "Carla")
    anna, bruno, carla = await team.found()
    async with awake(anna) as daemon:
        await daemon.social.circles.promote(CIRCLE, CircleRequest(("Bruno",)))
    await visit(bruno, carla)
    async with awake(anna) as daemon:
        await daemon.social.circles.remove(CIRCLE, CircleRequest(("Bruno",), yes=True))
    async with awake(carla):
        assert "Bruno" in await names(carla)
        await settle(310)
        assert await names(carla) == {"Anna", "Carla"}
    for file in team.files("notice"):
        file.unlink()
    async with awake(bruno) as daemon:
        assert await alerts(daemon) == ["mailbox-halted"]
        await daemon.social.circles.remove(CIRCLE, CircleRequest(("Anna",), yes=True))
    async with awake(carla):
        await settle(310)
        assert await names(carla) == {"Anna", "Carla"}
    async with awake(bruno) as daemon:
        [circle] = daemon.social.people.view.teams
        assert await bruno.env.store.read(lambda db: people_refusing_changes(db, circle)) == {
            carla.env.keys.author
        }


@pytest.mark.slow
async def test_a_removal_that_only_the_removed_member_knows_reaches_a_team_that_has_moved(tmp_path):
    team = Apart(tmp_path, "Anna", "Bruno", "Carla")
    anna, bruno, carla = await team.found()
    async with awake(anna) as daemon:
        await daemon.social.circles.promote(CIRCLE, CircleRequest(("Bruno",)))
    await visit(bruno, carla)
    (new := tmp_path / "new").mkdir()
    async with awake(anna) as daemon:
        await daemon.social.circles.remove(CIRCLE, CircleRequest(("Bruno",), yes=True))
        await daemon.network.mailboxes.use(CIRCLE, str(new), hint="New")
    team.drive.rename(tmp_path / "away")
    async with awake(bruno) as daemon, awake(carla):
        await meet(bruno, carla)
        await daemon.social.circles.remove(CIRCLE, CircleRequest(("Carla",), yes=True))
    (tmp_path / "away").rename(team.drive)

    await visit(carla, seconds=310)
    async with awake(anna):
        await settle(310)
        assert await names(anna) == {"Anna"}


@pytest.mark.long
async def test_a_file_of_100_mib_comes_on_request_and_a_larger_one_stays_home(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    async with awake(anna):
        film = await publish_file(anna, 100 * MIB)
        await publish_file(anna, 100 * MIB + 1)
    assert sum(one.stat().st_size for one in team.files()) < 101 * MIB
    async with awake(bruno) as daemon:
        held = await bruno.env.store.read(lambda db: get_record(db, parse_cid(film)))
        assert held and await daemon.network.fetcher.fetch(held, 60)


@pytest.mark.slow
async def test_connected_members_carry_for_one_without_the_mailbox(tmp_path: Path) -> None:
    (drive := tmp_path / "drive").mkdir()
    async with wiki(tmp_path, "Anna", "Bruno", "Carla", "Dario") as (anna, bruno, carla, _):
        await carla.stop()
        await anna.daemon.network.mailboxes.use(CIRCLE, str(drive))
        await anna.daemon.social.circles.remove(CIRCLE, CircleRequest(("Dario",)))
        await write(bruno, "Wifi", CIRCLE)
        await settle(45)
        assert not await alerts(anna.daemon)
    async with awake(carla) as daemon:
        await daemon.network.mailboxes.use(CIRCLE, str(drive))
        assert (readable(carla), await names(carla)) == ({"Wifi"}, {"Anna", "Bruno", "Carla"})
